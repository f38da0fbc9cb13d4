//! Breadth-first search through all reachable states of a model.
//!
//! The search stops at the first state in which `check` finds a violation. Because it is breadth
//! first, no shorter sequence of steps leads to any violation, so the reported trace is a shortest
//! one.

use rustc_hash::FxHashSet;
use std::fmt;
use std::hash::Hash;
use std::rc::Rc;

/// The result of an exploration.
pub(crate) struct Outcome<S, A, V> {
    /// How many different states were reached, the initial one included.
    pub(crate) states: usize,
    pub(crate) violation: Option<Trace<S, A, V>>,
}

/// The steps that lead to a violation.
pub(crate) struct Trace<S, A, V> {
    pub(crate) kind: V,
    pub(crate) steps: Vec<A>,
    pub(crate) last: S,
}

/// A state, and how it was first reached: the index of the previous state and the action taken
/// there, or `None` for the initial state.
type Discovered<S, A> = (Rc<S>, Option<(usize, A)>);

/// Visits every state that `next` can reach from `initial`, until `check` finds a violation.
pub(crate) fn explore<S, A, V>(
    initial: S,
    next: impl Fn(&S) -> Vec<(A, S)>,
    check: impl Fn(&S) -> Option<V>,
) -> Outcome<S, A, V>
where
    S: Clone + Eq + Hash,
    A: Copy,
{
    let initial = Rc::new(initial);
    // Unoptimised, the hasher of the standard library is slow.
    let mut visited = FxHashSet::default();
    visited.insert(Rc::clone(&initial));
    // In the order of discovery.
    let mut discovered: Vec<Discovered<S, A>> = vec![(initial, None)];
    let mut place = 0;
    while place < discovered.len() {
        let state = Rc::clone(&discovered[place].0);
        if let Some(kind) = check(&state) {
            let trace = Trace {
                kind,
                steps: steps_to(place, &discovered),
                last: (*state).clone(),
            };
            return Outcome {
                states: discovered.len(),
                violation: Some(trace),
            };
        }
        for (action, successor) in next(&state) {
            if !visited.contains(&successor) {
                let successor = Rc::new(successor);
                visited.insert(Rc::clone(&successor));
                discovered.push((successor, Some((place, action))));
            }
        }
        place += 1;
    }
    Outcome {
        states: discovered.len(),
        violation: None,
    }
}

fn steps_to<S, A: Copy>(place: usize, discovered: &[Discovered<S, A>]) -> Vec<A> {
    let mut steps = Vec::new();
    let mut place = place;
    while let Some((parent, action)) = discovered[place].1 {
        steps.push(action);
        place = parent;
    }
    steps.reverse();
    steps
}

impl<S: fmt::Debug, A: fmt::Debug, V: fmt::Debug> Outcome<S, A, V> {
    /// Returns the number of states; panics if there is a violation.
    #[track_caller]
    pub(crate) fn assert_no_violation(self) -> usize {
        if let Some(trace) = self.violation {
            panic!("after {} states:\n{trace}", self.states);
        }
        self.states
    }

    /// Returns the shortest trace to a violation; panics if there is none.
    #[track_caller]
    pub(crate) fn assert_violation(self) -> Trace<S, A, V> {
        let states = self.states;
        self.violation
            .unwrap_or_else(|| panic!("no violation in {states} states"))
    }
}

impl<S: fmt::Debug, A: fmt::Debug, V: fmt::Debug> fmt::Display for Trace<S, A, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{:?} in {} steps:", self.kind, self.steps.len())?;
        for step in &self.steps {
            writeln!(f, "  {step:?}")?;
        }
        writeln!(f, "in the end {:?}", self.last)
    }
}

#[test]
fn the_shortest_trace_to_a_violation_is_reported() {
    let next = |&n: &u32| {
        if n < 100 {
            vec![("add one", n + 1), ("double", n * 2)]
        } else {
            Vec::new()
        }
    };
    let trace = explore(1, next, |&n| (n == 10).then_some("ten")).assert_violation();
    assert_eq!(trace.steps, ["add one", "double", "add one", "double"]);
    assert_eq!((trace.kind, trace.last), ("ten", 10));
}

#[test]
fn every_state_is_visited_once() {
    let next = |&(a, b): &(u8, u8)| vec![("a", ((a + 1) % 4, b)), ("b", (a, (b + 1) % 5))];
    assert_eq!(
        explore((0, 0), next, |_| None::<()>).assert_no_violation(),
        20
    );
}
