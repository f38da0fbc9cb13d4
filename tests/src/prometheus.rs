//! A client of a running Prometheus, and a check that every panel, rule and alert has data.

use crate::dashboards::{list, metrics_in, queries, text};
use crate::eventually::eventually;
use crate::http::http;
use crate::queues::{DEAD, Message, Queues};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::Duration;

/// Time for a scrape and an evaluation of the rules on a busy machine.
const ALERT_TIMEOUT: Duration = Duration::from_secs(60);
/// Folding, indexing and reconciling take a while before they have data.
const DATA_TIMEOUT: Duration = Duration::from_secs(180);

pub struct Prometheus {
    http: reqwest::Client,
    api: String,
}

/// The name of a panel, rule or metric that has no data in a test, and the reason.
pub type Absent = (&'static str, &'static str);

impl Prometheus {
    /// `address` is a URL without a path.
    pub fn at(address: &str) -> Self {
        Self {
            http: http(),
            api: format!("{address}/api/v1"),
        }
    }

    /// The field `data` of a response, or the error message.
    async fn get(&self, path: &str, parameters: &[(&str, &str)]) -> Result<Value, String> {
        let request = self.http.get(format!("{}/{path}", self.api));
        let response = request.query(parameters).send().await;
        let response = response.map_err(|error| error.to_string())?;
        let mut response: Value = response.json().await.map_err(|error| error.to_string())?;
        match response["status"].as_str() {
            Some("success") => Ok(response["data"].take()),
            _ => Err(text(&response["error"]).to_owned()),
        }
    }

    /// The values of all series that the expression returns, without those that are not a number.
    pub async fn values(&self, expression: &str) -> Result<Vec<f64>, String> {
        let data = self.get("query", &[("query", expression)]).await?;
        let values =
            list(&data["result"]).filter_map(|series| text(&series["value"][1]).parse().ok());
        Ok(values.filter(|value: &f64| !value.is_nan()).collect())
    }

    /// The labels of all targets that are up.
    pub async fn targets(&self) -> Result<Vec<Value>, String> {
        let targets = self.get("targets", &[("state", "active")]).await?;
        let up = list(&targets["activeTargets"]).filter(|target| target["health"] == "up");
        Ok(up.map(|target| target["labels"].clone()).collect())
    }

    /// The names of all alerts that fire.
    pub async fn firing(&self) -> Result<BTreeSet<String>, String> {
        let alerts = self.get("alerts", &[]).await?;
        let firing = list(&alerts["alerts"]).filter(|alert| alert["state"] == "firing");
        let names = firing.map(|alert| text(&alert["labels"]["alertname"]).to_owned());
        Ok(names.collect())
    }

    /// Waits until the alert fires.
    #[track_caller]
    pub fn wait_until_firing(&self, alert: &str) -> impl Future<Output = ()> {
        self.wait_until(move |firing| firing.contains(alert))
    }

    /// Waits until the alert does not fire.
    #[track_caller]
    pub fn wait_until_resolved(&self, alert: &str) -> impl Future<Output = ()> {
        self.wait_until(move |firing| !firing.contains(alert))
    }

    #[track_caller]
    fn wait_until(
        &self,
        condition: impl Fn(&BTreeSet<String>) -> bool,
    ) -> impl Future<Output = ()> {
        let condition = move |firing: &Result<_, _>| firing.as_ref().is_ok_and(&condition);
        let firing = eventually(ALERT_TIMEOUT, || self.firing(), condition);
        async { drop(firing.await) }
    }

    /// Checks that an invalid command raises an alert, and another one as long as it is in the
    /// queue of dead letters.
    pub async fn check_dead_letter_alerts(&self, queues: &Queues) {
        let invalid = Message {
            routing_key: "chat.messages.0".to_owned(),
            properties: json!({}),
            payload: "invalid".to_owned(),
        };
        self.wait_until_resolved("ChatCommandsFail").await;
        self.wait_until_resolved("ChatDeadLetters").await;
        queues.put(&invalid).await;
        self.wait_until_firing("ChatCommandsFail").await;
        self.wait_until_firing("ChatDeadLetters").await;
        queues.take_all(DEAD).await;
        self.wait_until_resolved("ChatDeadLetters").await;
    }

    /// Waits until every panel and every recording rule returns data, every metric of an alert
    /// exists, and every rule can be evaluated. The entries of `absent` must have no data.
    pub async fn wait_for_all_data(&self, absent: &[Absent]) {
        eventually(DATA_TIMEOUT, || self.faults(absent), Vec::is_empty).await;
    }

    async fn faults(&self, absent: &[Absent]) -> Vec<String> {
        let rules: Vec<Value> = match self.get("rules", &[]).await {
            Ok(rules) => list(&rules["groups"])
                .flat_map(|group| list(&group["rules"]).cloned())
                .collect(),
            Err(error) => return vec![error],
        };
        if rules.is_empty() {
            return vec!["Prometheus has no rules".to_owned()];
        }
        let mut faults = Vec::new();
        for rule in rules.iter().filter(|rule| rule["health"] != "ok") {
            faults.push(format!(
                "{} is not evaluated: {}",
                rule["name"], rule["lastError"]
            ));
        }
        for (name, expression) in expressions(&rules) {
            let values = self.values(&expression).await;
            let reason = absent.iter().find(|(absent, _)| *absent == name);
            match (values.as_deref(), reason) {
                (Err(error), _) => faults.push(format!("{name}: {error}")),
                (Ok([]), None) => faults.push(format!("{name} has no data")),
                (Ok([_, ..]), Some((_, reason))) => {
                    faults.push(format!("{name} has data, which was not expected: {reason}"))
                }
                _ => {}
            }
        }
        faults
    }
}

/// All expressions that must have data, by name: the queries of panels, recording rules, and the
/// metrics of alerts.
fn expressions(rules: &[Value]) -> BTreeSet<(String, String)> {
    let panels = queries()
        .into_iter()
        .map(|query| (query.panel, select_all_systems(&query.expression)));
    let mut expressions: BTreeSet<_> = panels.collect();
    for rule in rules {
        let names = if rule["type"] == "alerting" {
            metrics_in(text(&rule["query"])).collect()
        } else {
            vec![text(&rule["name"])]
        };
        expressions.extend(
            names
                .into_iter()
                .map(|name| (name.to_owned(), name.to_owned())),
        );
    }
    expressions
}

/// Replaces the variables of Grafana so that all systems are selected.
fn select_all_systems(expression: &str) -> String {
    expression
        .replace("$__rate_interval", "1m")
        .replace("$cluster", ".*")
        .replace("$namespace", ".*")
        .replace("$chatsystem", ".*")
}
