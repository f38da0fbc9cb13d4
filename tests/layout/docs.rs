//! Checks that the files named in ARCHITECTURE.md and docs/guarantee-tests.md exist, that each
//! function on that page exists in the file named before it, and that each guarantee has a test.

use crate::repository::{absolute, read, sources};
use model::PoolKind;
use std::collections::BTreeSet;
use strum::VariantNames;

#[test]
fn the_architecture_names_only_existing_files() {
    let text = read("ARCHITECTURE.md");
    let names = text.lines().flat_map(code_in);
    let missing: Vec<&str> = names
        .filter(|name| is_path(name.trim_end_matches('/')) && !absolute(name).exists())
        .collect();
    assert!(missing.is_empty(), "these do not exist: {missing:?}");
}

/// `tests/ports/servers/redis/bounds.rs` does the same for the keys in Redis.
#[test]
fn every_table_is_documented_with_its_bound() {
    let page = read("docs/limits.md");
    let (_, section) = page.split_once("### In the database").unwrap();
    let rows = section.lines().take_while(|line| !line.starts_with('#'));
    let cells = rows.filter_map(|row| row.strip_prefix("| ")?.split_once(" | "));
    let documented: BTreeSet<&str> = cells.flat_map(|(names, _)| code_in(names)).collect();
    let schemas = ["mysql", "sqlite"].map(|name| {
        let files = std::fs::read_dir(absolute(&format!("migrations/{name}"))).unwrap();
        let texts = files.map(|file| std::fs::read_to_string(file.unwrap().path()).unwrap());
        texts.collect::<String>()
    });
    let statements = schemas
        .iter()
        .flat_map(|text| text.split("CREATE TABLE ").skip(1));
    let names = statements.map(|rest| rest.trim_start_matches("IF NOT EXISTS "));
    let tables: BTreeSet<&str> = names.filter_map(|rest| rest.split(' ').next()).collect();
    assert_eq!(tables, documented);
}

#[test]
fn every_pool_is_documented() {
    let page = read("docs/limits.md");
    for kind in PoolKind::VARIANTS {
        assert!(page.contains(&format!("| `{kind}` |")), "{kind}");
    }
}

#[test]
fn the_guarantees_name_only_existing_files_and_functions() {
    let mut wrong = Vec::new();
    let mut functions = 0;
    let page = read("docs/guarantee-tests.md");
    for text in page.split("\n\n").flat_map(|block| block.split("\n- ")) {
        let mut file = None;
        for word in code_in(text) {
            if is_path(word) {
                if !absolute(word).exists() {
                    wrong.push(format!("{word} does not exist"));
                }
                file = Some(word);
            } else if let Some(name) = file.filter(|_| is_function(word)) {
                functions += 1;
                if !defines(name, word) {
                    wrong.push(format!("{name} has no function {word}"));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(functions > 50, "only {functions} functions are named");
}

#[test]
fn every_guarantee_and_failure_window_names_its_test() {
    let page = read("docs/guarantee-tests.md");
    let entries: Vec<&str> = page
        .split("\n\n")
        .filter_map(|block| block.strip_prefix("- **"))
        .collect();
    for entry in &entries {
        let (_, tests) = entry.split_once("- Test").unwrap_or_default();
        let words = code_in(tests);
        let names_a_test =
            words.iter().any(|word| is_path(word)) && words.iter().any(|word| is_function(word));
        assert!(names_a_test, "this names no test: {entry}");
    }
    let promises = read("docs/guarantees.md");
    let promised = promises
        .lines()
        .filter_map(|line| line.strip_prefix("| ")?.split_once(" | "));
    let promised = promised.map(|(name, _)| name.to_owned());
    let expected: Vec<String> = promised
        .chain((1..=67).map(|number| format!("W{number}")))
        .collect();
    let names: Vec<&str> = entries
        .iter()
        .filter_map(|entry| entry.split("**").next())
        .collect();
    assert_eq!(names, expected);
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

/// Whether this file, or a file in this directory, defines the function.
fn defines(path: &str, function: &str) -> bool {
    let head = format!("fn {function}(");
    sources(path).iter().any(|file| read(file).contains(&head))
}
