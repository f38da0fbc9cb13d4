//! Reads the rules and dashboards in `dashboards/`, which the charts install.

use crate::repository::repository;
use serde_json::Value;
use std::fs::{read_dir, read_to_string};
use std::path::{Path, PathBuf};

/// A query of a panel.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PanelQuery {
    /// The titles of the dashboard and of the panel.
    pub panel: String,
    pub expression: String,
}

/// The groups of rules in all files, as Prometheus reads them.
pub fn rule_groups() -> Vec<Value> {
    let files = files("dashboards", "yaml").into_iter().map(|file| {
        let rules: Result<Value, _> = serde_saphyr::from_str(&read(&file));
        rules.unwrap_or_else(|error| panic!("{file:?}: {error}"))
    });
    let groups = files.flat_map(|rules| list(&rules["groups"]).cloned().collect::<Vec<_>>());
    groups.collect()
}

/// All rules that have this field: `alert` or `record`.
pub fn rules(field: &str) -> Vec<Value> {
    let groups = rule_groups();
    let rules = groups.iter().flat_map(|group| list(&group["rules"]));
    rules
        .filter(|rule| !rule[field].is_null())
        .cloned()
        .collect()
}

/// Calls `change` with every rule of these groups.
pub fn change_rules(groups: &mut [Value], change: impl FnMut(&mut Value)) {
    let rules = groups
        .iter_mut()
        .filter_map(|group| group["rules"].as_array_mut());
    rules.flatten().for_each(change);
}

/// Lets an alert fire one second after its condition becomes true.
pub fn fire_at_once(rule: &mut Value) {
    if let Some(time) = rule.get_mut("for") {
        *time = "1s".into();
    }
}

pub fn dashboards() -> Vec<Value> {
    let files = files("dashboards", "json").into_iter().map(|file| {
        let dashboard = serde_json::from_str(&read(&file));
        dashboard.unwrap_or_else(|error| panic!("{file:?}: {error}"))
    });
    files.collect()
}

/// The queries of all panels.
pub fn queries() -> Vec<PanelQuery> {
    let mut queries = Vec::new();
    for dashboard in dashboards() {
        for panel in list(&dashboard["panels"]) {
            let panel_name = format!("{} / {}", text(&dashboard["title"]), text(&panel["title"]));
            queries.extend(list(&panel["targets"]).map(|target| PanelQuery {
                panel: panel_name.clone(),
                expression: text(&target["expr"]).to_owned(),
            }));
        }
    }
    queries
}

/// The metrics of ChatSystem's programs in an expression. Names with a colon belong to recording
/// rules.
pub fn metrics_in(expression: &str) -> impl Iterator<Item = &str> {
    let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == ':';
    let names = expression.split(move |c| !is_name(c));
    names.filter(|name| {
        let is_metric = name.starts_with("chat_") || name.starts_with("process_");
        is_metric && !name.contains(':')
    })
}

/// All files with this extension in a directory of the repository and its subdirectories.
pub fn files(dir: &str, extension: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut dirs = vec![PathBuf::from(repository(dir))];
    while let Some(dir) = dirs.pop() {
        for entry in read_dir(&dir).expect("the directory exists").flatten() {
            let path = entry.path();
            if path.is_dir() {
                dirs.push(path);
            } else if path.extension().is_some_and(|is| is == extension) {
                found.push(path);
            }
        }
    }
    assert!(!found.is_empty(), "{dir} has no {extension} file");
    found
}

pub fn read(path: impl AsRef<Path>) -> String {
    let path = path.as_ref();
    read_to_string(path).unwrap_or_else(|error| panic!("{path:?}: {error}"))
}

/// The elements of a JSON array. Empty for any other value.
pub fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

/// A JSON string. Empty for any other value.
pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
