//! Checks that alert rules, dashboards, runbooks and programs are consistent. `make charts` checks
//! them with promtool, and `make monitoring` with a running Prometheus.

use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use testkit::dashboards::{dashboards, files, list, metrics_in, queries, read, rules, text};
use testkit::repository::repository;

const CHAT_METRICS: &str = "crates/telemetry/src/metrics";
const OPERATOR_METRICS: [&str; 2] = ["operator/src/metrics.rs", "operator/src/gauges.rs"];
const RUNBOOKS: &str = "https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks";

#[test]
fn every_alert_has_a_runbook_and_every_runbook_an_alert() {
    let pages = files("docs/runbooks", "md");
    let names: BTreeSet<String> = pages.iter().map(|page| stem(page)).collect();
    assert_eq!(alerts().into_keys().collect::<BTreeSet<_>>(), names);
    for page in pages {
        let (name, page) = (stem(&page), read(&page));
        assert!(page.starts_with(&format!("# {name}\n")), "{name}");
        for title in ["## Meaning", "## Diagnosis", "## Fix"] {
            assert!(page.contains(&format!("\n{title}\n")), "{name}: {title}");
        }
    }
}

#[test]
fn every_alert_has_a_severity_a_description_and_a_link_to_its_runbook() {
    for (name, rule) in alerts() {
        let annotations = &rule["annotations"];
        for annotation in ["summary", "description"] {
            assert_ne!(text(&annotations[annotation]), "", "{name}: {annotation}");
        }
        assert_eq!(annotations["runbook_url"], format!("{RUNBOOKS}/{name}.md"));
        let severity = text(&rule["labels"]["severity"]);
        assert!(["critical", "warning"].contains(&severity), "{name}");
        let page = read(repository(&format!("docs/runbooks/{name}.md")));
        let line = format!("\nSeverity: {severity}.\n");
        assert!(
            page.contains(&line),
            "the runbook of {name} lacks the line {line}"
        );
    }
}

#[test]
fn every_alert_has_a_test_that_it_fires_and_one_that_it_stays_quiet() {
    let tests: String = files("tests/scripts/monitoring", "yaml")
        .iter()
        .map(read)
        .collect();
    for name in alerts().keys() {
        for behaviour in ["fires", "stays quiet"] {
            let test = format!("- name: {name} {behaviour} ");
            assert!(tests.contains(&test), "the test {test:?} is missing");
        }
    }
}

#[test]
fn every_alert_is_named_once_in_the_cluster_test() {
    let sources = ["alerts.rs", "alerts/reasons.rs"];
    let sources = sources.map(|file| read(repository(&format!("tests/kubernetes/{file}"))));
    let sources = sources.concat();
    for name in alerts().keys() {
        let count = sources.matches(&format!("\"{name}\"")).count();
        assert_eq!(count, 1, "{name} in tests/kubernetes/alerts");
    }
}

#[test]
fn rules_and_panels_use_only_existing_metrics() {
    let of_chat = files(CHAT_METRICS, "rs").into_iter().map(read);
    let of_operator = OPERATOR_METRICS.map(|path| read(repository(path)));
    let definitions_of_metrics: String = of_chat.chain(of_operator).collect();
    let rules = [rules("alert"), rules("record")].concat();
    let of_rules = rules.iter().map(|rule| text(&rule["expr"]).to_owned());
    let of_panels = queries().into_iter().map(|query| query.expression);
    let of_variables = dashboards().into_iter().flat_map(|dashboard| {
        let variables = list(&dashboard["templating"]["list"]);
        let definitions = variables.map(|variable| text(&variable["definition"]).to_owned());
        definitions.collect::<Vec<_>>()
    });
    let expressions: Vec<String> = of_rules.chain(of_panels).chain(of_variables).collect();
    let metrics = expressions
        .iter()
        .flat_map(|expression| metrics_in(expression));
    let metrics: BTreeSet<_> = metrics.filter(|name| name.starts_with("chat_")).collect();
    assert!(metrics.len() > 15, "only {metrics:?} are used");
    let is_unknown =
        |name: &&str| !definitions_of_metrics.contains(&format!("\"{}\"", family(name)));
    let unknown: Vec<_> = metrics.into_iter().filter(is_unknown).collect();
    assert!(unknown.is_empty(), "no program exports {unknown:?}");
}

/// Other programs export these metrics, too. If all systems are selected, `chatsystem=~".*"` also
/// matches series without this label.
#[test]
fn panels_about_processes_select_only_those_of_chatsystem() {
    for query in queries() {
        let parts: Vec<&str> = query.expression.split('{').collect();
        for pair in parts.windows(2) {
            let metric = pair[0]
                .rsplit(|c: char| !c.is_ascii_alphanumeric() && c != '_')
                .next();
            let is_shared = metric.is_some_and(|name| name == "up" || name.starts_with("process_"));
            let selects_chatsystem = pair[1]
                .split('}')
                .next()
                .is_some_and(|labels| labels.contains("chatsystem!=\"\""));
            assert!(selects_chatsystem || !is_shared, "{query:?}");
        }
    }
}

#[test]
fn dashboards_have_unique_names_and_work_with_any_data_source() {
    let mut uids = BTreeSet::new();
    let mut titles = BTreeSet::new();
    for dashboard in dashboards() {
        let title = text(&dashboard["title"]);
        assert!(titles.insert(title.to_owned()), "{title}");
        assert!(uids.insert(text(&dashboard["uid"]).to_owned()), "{title}");
        // Grafana assigns this id.
        assert_eq!(dashboard["id"], Value::Null, "{title}");
        let variables: Vec<&str> = list(&dashboard["templating"]["list"])
            .map(|variable| text(&variable["name"]))
            .collect();
        assert_eq!(
            variables,
            ["datasource", "cluster", "namespace", "chatsystem"]
        );
        let mut ids = BTreeSet::new();
        for panel in list(&dashboard["panels"]) {
            assert!(ids.insert(panel["id"].as_u64()), "{title}: {panel}");
            let place = &panel["gridPos"];
            let right = place["x"].as_u64().zip(place["w"].as_u64());
            assert!(right.is_some_and(|(x, w)| x + w <= 24), "{title}: {panel}");
        }
        for source in values_of(&dashboard, "datasource") {
            assert_eq!(source["uid"], "${datasource}", "{title}");
        }
    }
    assert!(uids.len() > 2, "there are only {uids:?}");
}

#[test]
fn runbooks_name_only_existing_pages() {
    for page in files("docs/runbooks", "md") {
        let text = read(&page);
        let links = text.split("](").skip(1);
        for target in links.filter_map(|rest| rest.split([')', '#']).next()) {
            let exists = page.with_file_name(target).exists();
            assert!(exists, "{page:?}: {target} does not exist");
        }
    }
}

fn stem(path: &Path) -> String {
    let stem = path.file_stem().and_then(|stem| stem.to_str());
    stem.expect("names of files are text").to_owned()
}

/// The rules of all alerts by name.
fn alerts() -> BTreeMap<String, Value> {
    let mut all = BTreeMap::new();
    for rule in rules("alert") {
        let name = text(&rule["alert"]).to_owned();
        let before = all.insert(name, rule);
        assert!(
            before.is_none(),
            "two alerts have the same name: {before:?}"
        );
    }
    all
}

/// The values of all fields with this name, at any depth.
fn values_of<'a>(value: &'a Value, name: &str) -> Vec<&'a Value> {
    match value {
        Value::Array(values) => values.iter().flat_map(|v| values_of(v, name)).collect(),
        Value::Object(fields) => fields
            .iter()
            .flat_map(|(field, v)| {
                if field == name {
                    vec![v]
                } else {
                    values_of(v, name)
                }
            })
            .collect(),
        _ => Vec::new(),
    }
}

/// The metric to which a series belongs: the series of a histogram have additional endings.
fn family(series: &str) -> &str {
    let endings = ["_bucket", "_count", "_sum"];
    let ending = endings.iter().find_map(|end| series.strip_suffix(end));
    ending.unwrap_or(series)
}
