//! Debian's Chromium without a window, controlled by the WebDriver protocol
//! (<https://www.w3.org/TR/webdriver2/>).

use crate::eventually::eventually;
use crate::process::Process;
use crate::skip::require_programs;
use base64::prelude::{BASE64_STANDARD, Engine};
use reqwest::Method;
use serde_json::{Value, json};
use std::io::{BufRead, BufReader};
use std::process::{ChildStdout, Command};
use std::time::Duration;
use tempfile::TempDir;
use tokio::task::spawn_blocking;

/// How long a page may take to show an element on a busy machine.
const ELEMENT_TIMEOUT: Duration = Duration::from_secs(60);
const STARTED: &str = "started successfully on port ";

/// Starts browsers. They end when it is dropped.
pub struct Chromium {
    address: String,
    http: reqwest::Client,
    _driver: Process,
    _output: BufReader<ChildStdout>,
    /// The log and the profiles.
    dir: TempDir,
}

impl Chromium {
    /// Skips the test and returns `None` if Chromium is missing.
    pub async fn start() -> Option<Self> {
        if !require_programs(&["chromium:chromium", "chromedriver:chromium-driver"]) {
            return None;
        }
        let dir = tempfile::tempdir().expect("a directory can be made");
        let mut driver = Command::new("chromedriver");
        driver.arg("--port=0").env("TMPDIR", dir.path());
        let (process, stdout) = Process::spawn(driver, &dir.path().join("log"));
        let started = spawn_blocking(|| {
            let mut output = BufReader::new(stdout);
            let mut line = String::new();
            while !line.contains(STARTED) {
                line.clear();
                let length = output.read_line(&mut line).expect("the output is text");
                assert!(length > 0, "chromedriver did not start");
            }
            (output, line)
        });
        let (output, line) = started.await.expect("chromedriver starts");
        let port = line.split(STARTED).nth(1).unwrap_or_default();
        let http = crate::http::builder();
        Some(Self {
            address: format!("http://127.0.0.1:{}", port.trim().trim_end_matches('.')),
            http: http.build().expect("a client for plain HTTP can be built"),
            _driver: process,
            _output: output,
            dir,
        })
    }

    /// Opens a page in a browser with a new profile.
    pub async fn open(&self, url: &str) -> Browser {
        let arguments = [
            "--headless=new",
            "--window-size=1100,800",
            // Chromium refuses to run as root with its sandbox, and containers have little shared
            // memory.
            "--no-sandbox",
            "--disable-dev-shm-usage",
            // The browser ends together with the driver.
            "--remote-debugging-pipe",
        ];
        let options = json!({ "goog:chromeOptions": { "args": arguments } });
        let mut browser = Browser {
            session: format!("{}/session", self.address),
            http: self.http.clone(),
        };
        let new = json!({ "capabilities": { "alwaysMatch": options } });
        let session = browser.call(Method::POST, "", new).await;
        let session = session.unwrap_or_else(|error| panic!("{error}\n{}", self.log()));
        let id = session["sessionId"].as_str().expect("a session has an id");
        browser.session = format!("{}/session/{id}", self.address);
        browser.go_to(url).await;
        browser
    }

    fn log(&self) -> String {
        std::fs::read_to_string(self.dir.path().join("log")).unwrap_or_default()
    }
}

/// A browser with one page.
pub struct Browser {
    session: String,
    http: reqwest::Client,
}

impl Browser {
    /// Opens another address in the same tab.
    pub async fn go_to(&self, url: &str) {
        let opened = self.call(Method::POST, "/url", json!({ "url": url }));
        opened.await.expect("the page is served");
    }

    /// Types into the element that matches this CSS selector, as soon as the page shows it.
    pub async fn type_into(&self, selector: &str, text: &str) {
        let body = json!({ "text": text });
        self.on_element(selector, "value", &body).await;
    }

    pub async fn click(&self, selector: &str) {
        self.on_element(selector, "click", &json!({})).await;
    }

    /// The texts of all elements that match.
    pub async fn texts(&self, selector: &str) -> Vec<String> {
        let script =
            "return [...document.querySelectorAll(arguments[0])].map((found) => found.textContent)";
        let texts = self.run(script, &[selector]).await;
        serde_json::from_value(texts).expect("the script returns texts")
    }

    /// Runs JavaScript in the page, and returns its result.
    pub async fn run(&self, script: &str, arguments: &[&str]) -> Value {
        let body = json!({ "script": script, "args": arguments });
        let result = self.call(Method::POST, "/execute/sync", body).await;
        result.expect("the script does not fail")
    }

    /// The visible part of the page as PNG.
    pub async fn screenshot(&self) -> Vec<u8> {
        let image = self.call(Method::GET, "/screenshot", Value::Null).await;
        let image = image.expect("the page can be drawn");
        let decoded = BASE64_STANDARD.decode(image.as_str().unwrap_or_default());
        decoded.expect("the image is base64")
    }

    /// Repeats the action until it succeeds, because the element may be drawn again at any time.
    async fn on_element(&self, selector: &str, action: &str, body: &Value) {
        let find = json!({ "using": "css selector", "value": selector });
        let act = async || {
            let element = self.call(Method::POST, "/element", find.clone()).await?;
            let mut references = element.as_object().into_iter().flatten();
            let id = references.find_map(|(_, id)| id.as_str());
            let path = format!("/element/{}/{action}", id.unwrap_or_default());
            self.call(Method::POST, &path, body.clone()).await
        };
        let done = eventually(ELEMENT_TIMEOUT, act, Result::is_ok).await;
        done.expect("`eventually` returns a success");
    }

    /// Returns the value of the response, or the error of the driver.
    async fn call(&self, method: Method, path: &str, body: Value) -> Result<Value, String> {
        let mut request = self.http.request(method, format!("{}{path}", self.session));
        if !body.is_null() {
            request = request.json(&body);
        }
        let response = request.send().await.expect("chromedriver answers");
        let is_success = response.status().is_success();
        let mut body: Value = response.json().await.expect("the response is JSON");
        if is_success {
            Ok(body["value"].take())
        } else {
            Err(body["value"]["message"].to_string())
        }
    }
}
