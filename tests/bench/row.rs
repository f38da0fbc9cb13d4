//! One row of the report: a measurement, the value that it is compared with, and its target.

use serde::Serialize;

#[derive(Serialize)]
pub(crate) struct Row {
    pub(crate) title: String,
    /// NaN if the part that measures it did not run.
    pub(crate) measured: f64,
    pub(crate) unit: &'static str,
    /// The value of the baseline or of a small system. If there is one, the target is a ratio.
    pub(crate) baseline: Option<f64>,
    pub(crate) target: Option<Target>,
}

#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Target {
    AtLeast(f64),
    AtMost(f64),
}

impl Row {
    pub(crate) fn titled(self, title: impl Into<String>) -> Self {
        let title = title.into();
        Self { title, ..self }
    }

    pub(crate) fn at_least(self, bound: f64) -> Self {
        let target = Some(Target::AtLeast(bound));
        Self { target, ..self }
    }

    pub(crate) fn at_most(self, bound: f64) -> Self {
        let target = Some(Target::AtMost(bound));
        Self { target, ..self }
    }

    pub(crate) fn ratio(&self) -> Option<f64> {
        self.baseline.map(|baseline| self.measured / baseline)
    }

    /// `None` if there is no target.
    pub(crate) fn meets_target(&self) -> Option<bool> {
        let value = self.ratio().unwrap_or(self.measured);
        self.target.map(|target| match target {
            Target::AtLeast(bound) => value >= bound,
            Target::AtMost(bound) => value <= bound,
        })
    }
}
