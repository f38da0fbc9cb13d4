//! The tests on a real API server must grant the operator exactly the rights that its chart grants.

#[path = "../control_plane/rights/granted.rs"]
mod granted;

use granted::{RIGHTS, granted_rights};
use serde_json::Value;

const CHART: &str = include_str!("../../../charts/chat-operator/templates/rbac.yaml");

#[test]
fn the_tests_grant_what_the_chart_grants() {
    let tested: Value = serde_saphyr::from_str(RIGHTS).unwrap();
    let (_, rules) = CHART
        .split_once("{{- define \"chat-operator.rules\" -}}\n")
        .unwrap();
    let (rules, _) = rules.split_once("\n{{- end }}\n").unwrap();
    // Apart from the optional list of Secret names, which the chart leaves out by default, they are
    // plain YAML.
    let plain: Vec<_> = rules.lines().filter(|line| !line.contains("{{")).collect();
    let rules = serde_saphyr::from_str(&plain.join("\n")).unwrap();
    assert_eq!(granted_rights(&tested), granted_rights(&rules));
}
