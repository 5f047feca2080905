//! Drives headless Chromium through the DevTools protocol on a pipe.

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, ChildStdout, Stdio};

use base64::Engine;
use serde_json::{Value, json};
use tempfile::TempDir;
use testbed::host::{Progress, command_killed_with_parent, write};
use testbed::tools;

/// Chromium reads commands from descriptor 3 and answers on 4.
const LAUNCH: &str = r#"exec chromium "$@" 3<&0 4>&1 </dev/null >/dev/null 2>&1"#;
const FLAGS: &str = "--headless --remote-debugging-pipe --disable-gpu --disable-quic \
                     --no-first-run --disable-background-networking --disable-component-update \
                     --disable-sync --no-proxy-server --hide-scrollbars";
/// No name resolves, so that a page works only if it needs nothing but loopback.
const OFFLINE: &str = "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1";

/// One tab of the `chromium` on `PATH`.
#[derive(Debug)]
pub struct Browser {
    child: Child,
    replies: BufReader<ChildStdout>,
    session: Option<Value>,
    _profile: TempDir,
}

impl Browser {
    pub fn start() -> Self {
        tools::CHROMIUM.install(&Progress::stderr()).unwrap();
        let profile = tempfile::tempdir().unwrap();
        let mut child = command_killed_with_parent("sh")
            .args(["-c", LAUNCH, "chromium", OFFLINE])
            .args(FLAGS.split(' '))
            .args(nix::unistd::geteuid().is_root().then_some("--no-sandbox"))
            .arg(format!("--user-data-dir={}", profile.path().display()))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let replies = BufReader::new(child.stdout.take().unwrap());
        let mut browser = Self {
            child,
            replies,
            session: None,
            _profile: profile,
        };
        let tab = browser.call("Target.createTarget", &json!({"url": "about:blank"}));
        let attach = json!({"targetId": tab["targetId"], "flatten": true});
        browser.session = Some(browser.call("Target.attachToTarget", &attach)["sessionId"].take());
        browser.call("Page.enable", &json!({}));
        browser
    }

    /// Sends a DevTools command and returns its result.
    pub fn call(&mut self, method: &str, parameters: &Value) -> Value {
        let mut request = json!({"id": 1, "method": method, "params": parameters});
        if let Some(session) = &self.session {
            request["sessionId"] = session.clone();
        }
        write!(self.child.stdin.as_mut().unwrap(), "{request}\0").unwrap();
        let mut reply = self.receive(|message| message["id"] == 1);
        assert!(reply["error"].is_null(), "{request}: {reply}");
        reply["result"].take()
    }

    fn receive(&mut self, is_wanted: impl Fn(&Value) -> bool) -> Value {
        loop {
            let mut bytes = Vec::new();
            self.replies.read_until(0, &mut bytes).unwrap();
            assert_eq!(bytes.pop(), Some(0), "Chromium has exited");
            let message = serde_json::from_slice(&bytes).unwrap();
            if is_wanted(&message) {
                return message;
            }
        }
    }

    /// Returns once the page has loaded.
    pub fn open(&mut self, url: &str) {
        self.call("Page.navigate", &json!({"url": url}));
        self.receive(|message| message["method"] == "Page.loadEventFired");
    }

    /// Follows the link that has the focus, and returns once its page has loaded.
    pub fn press_enter(&mut self) {
        assert_eq!(self.evaluate("document.activeElement.tagName"), "A");
        let key =
            json!({"type": "keyDown", "key": "Enter", "windowsVirtualKeyCode": 13, "text": "\r"});
        self.call("Input.dispatchKeyEvent", &key);
        self.receive(|message| message["method"] == "Page.loadEventFired");
    }

    /// Evaluates JavaScript as if after a click, and awaits its result.
    pub fn evaluate(&mut self, expression: &str) -> Value {
        let parameters = json!({"expression": expression, "returnByValue": true, "awaitPromise": true, "userGesture": true});
        let mut result = self.call("Runtime.evaluate", &parameters);
        assert!(
            result["exceptionDetails"].is_null(),
            "{expression}: {result}"
        );
        result["result"]["value"].take()
    }

    /// Waits until the visible text of the page contains `wanted`, and returns that text.
    pub fn wait_for_text(&mut self, wanted: &str) -> String {
        let wanted = json!(wanted);
        let text = self.evaluate(&format!(
            "new Promise(done => {{
                const read = () => document.body.innerText;
                const check = () => read().includes({wanted}) && done(read());
                new MutationObserver(check).observe(document.body, {{subtree: true, childList: true, attributes: true}});
                setTimeout(() => done(read()), 90000);
                check();
            }})"
        ));
        let text = text.as_str().unwrap();
        assert!(
            text.contains(wanted.as_str().unwrap()),
            "{wanted} is not on the page:\n{text}"
        );
        text.to_owned()
    }

    /// Saves the page in light and dark, wide and narrow, and asserts that it fits each width.
    pub fn save_screenshots(&mut self, folder: &Path, name: &str) {
        for (size, width) in [("narrow", 390), ("wide", 1280)] {
            let metrics =
                json!({"width": width, "height": 400, "deviceScaleFactor": 1, "mobile": false});
            self.call("Emulation.setDeviceMetricsOverride", &metrics);
            for scheme in ["dark", "light"] {
                let media =
                    json!({"features": [{"name": "prefers-color-scheme", "value": scheme}]});
                self.call("Emulation.setEmulatedMedia", &media);
                let shot = self.call(
                    "Page.captureScreenshot",
                    &json!({"captureBeyondViewport": true}),
                );
                let png = base64::prelude::BASE64_STANDARD.decode(shot["data"].as_str().unwrap());
                write(
                    &folder.join(format!("{name}-{size}-{scheme}.png")),
                    png.unwrap(),
                )
                .unwrap();
            }
            assert_eq!(
                self.evaluate("document.documentElement.scrollWidth"),
                width,
                "{name}"
            );
        }
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        // Chromium exits when its pipe closes, and `wait` closes it.
        let _ = self.child.wait();
    }
}
