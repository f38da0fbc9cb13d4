//! Checks that the files named in ARCHITECTURE.md and docs/guarantees.md exist, and that each function of the guarantees
//! exists in the file named before it.

use std::collections::BTreeMap;
use std::fs::{read_dir, read_to_string};
use std::path::{Path, PathBuf};
use testkit::repository::repository;

#[test]
fn the_architecture_names_only_existing_files() {
    let path = repository("ARCHITECTURE.md");
    let text = read_to_string(path).expect("ARCHITECTURE.md can be read");
    let names = text.lines().flat_map(code_in);
    let missing: Vec<&str> = names
        .filter(|name| {
            is_path(name.trim_end_matches('/')) && !PathBuf::from(repository(name)).exists()
        })
        .collect();
    assert!(missing.is_empty(), "these do not exist: {missing:?}");
}

#[test]
fn the_guarantees_name_only_existing_files_and_functions() {
    let mut wrong = Vec::new();
    let mut functions = 0;
    for (line, text) in (1..).zip(guarantees().lines()) {
        let mut file = None;
        for word in code_in(text) {
            if is_path(word) {
                let path = PathBuf::from(repository(word));
                if !path.exists() {
                    wrong.push(format!("line {line}: {word} does not exist"));
                }
                file = Some((word, path));
            } else if let Some((name, path)) = file.as_ref().filter(|_| is_function(word)) {
                functions += 1;
                if !defines(path, word) {
                    wrong.push(format!("line {line}: {name} has no function {word}"));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(functions > 50, "only {functions} functions are named");
}

#[test]
fn every_guarantee_and_failure_window_names_its_test() {
    let guarantees = guarantees();
    let mut rows: BTreeMap<&str, usize> = BTreeMap::new();
    for line in guarantees.lines() {
        let Some(name) = line
            .strip_prefix("| ")
            .and_then(|row| row.split(' ').next())
        else {
            continue;
        };
        let count = rows.entry(name).or_default();
        *count += 1;
        // The first row of a guarantee is for a single process. It may name the checker or a whole file as its test.
        let needs_test = is_numbered(name, 'W') || is_numbered(name, 'L');
        if needs_test || is_numbered(name, 'I') && *count == 2 {
            let words = code_in(line);
            let names_a_test = words.iter().any(|word| is_path(word))
                && words.iter().any(|word| is_function(word));
            assert!(names_a_test, "{name} names no test: {line}");
        }
    }
    for number in 1..=65 {
        let name = format!("W{number}");
        assert_eq!(rows.get(name.as_str()), Some(&1), "rows of {name}");
    }
    for number in 1..=12 {
        let name = format!("I{number}");
        // One row for a single process, and one for the cluster.
        assert_eq!(rows.get(name.as_str()), Some(&2), "rows of {name}");
    }
}

fn guarantees() -> String {
    let path = repository("docs/guarantees.md");
    read_to_string(path).expect("docs/guarantees.md can be read")
}

/// The words between backticks.
fn code_in(line: &str) -> Vec<&str> {
    line.split('`').skip(1).step_by(2).collect()
}

/// Whether the word is a path from the root of the repository. `../gaps` is not one.
fn is_path(word: &str) -> bool {
    word.contains('/') && !word.starts_with(['.', '/']) && !word.contains(' ')
}

fn is_function(word: &str) -> bool {
    word.contains('_')
        && word
            .bytes()
            .all(|byte| byte == b'_' || byte.is_ascii_lowercase() || byte.is_ascii_digit())
}

fn is_numbered(name: &str, letter: char) -> bool {
    name.strip_prefix(letter)
        .is_some_and(|number| number.parse::<u8>().is_ok())
}

/// Whether this file, or a file in this directory, defines the function.
fn defines(path: &Path, function: &str) -> bool {
    if path.is_dir() {
        let Ok(entries) = read_dir(path) else {
            return false;
        };
        return entries
            .flatten()
            .any(|entry| defines(&entry.path(), function));
    }
    let head = format!("fn {function}(");
    read_to_string(path).is_ok_and(|text| text.contains(&head))
}
