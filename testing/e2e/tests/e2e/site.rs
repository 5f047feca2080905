//! The documentation site in Chromium, which can reach no other host.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};

use e2e::Browser;
use serde_json::{Value, json};
use testbed::host::{command_killed_with_parent, project_root, run};

/// Questions in a user's words, each with the pages that answer it.
const QUESTIONS: [(&str, &[&str]); 10] = [
    ("keep backups for a year", &["guide/backup/"]),
    (
        "Paused",
        &["runbooks/KatazukePauseForgotten/", "reference/reasons/"],
    ),
    ("node reboot", &["guide/failure-modes/"]),
    ("ImagePullBackOff", &["guide/troubleshoot/"]),
    ("undo an accidental delete", &["guide/restore/"]),
    (
        "disk is full",
        &["runbooks/KatazukeDiskNearlyFull/", "guide/storage/"],
    ),
    (
        "how do I change a password",
        &["guide/users/", "guide/applications/"],
    ),
    ("upgrading MySQL to a new version", &["guide/upgrade/"]),
    ("queries are slow", &["guide/slow/"]),
    ("add more replicas", &["guide/scale/"]),
];

struct Server(Child);

impl Drop for Server {
    fn drop(&mut self) {
        let _exited = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// Builds and serves the site, and returns its address.
fn serve() -> (Server, String) {
    run(&mut Command::new(project_root().join("hack/site/build"))).unwrap();
    let mut python = command_killed_with_parent("python3");
    python.args("-u -m http.server 0 --bind 127.0.0.1 --directory".split(' '));
    python.arg(project_root().join("target/site"));
    let mut server = Server(
        python
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap(),
    );
    let mut lines = BufReader::new(server.0.stdout.as_mut().unwrap()).lines();
    let greeting = lines.next().unwrap().unwrap();
    let url = greeting.split(['(', ')']).nth(1).unwrap().to_owned();
    (server, url)
}

/// Waits until a JavaScript expression is neither null nor undefined, and returns its value.
fn wait_for(browser: &mut Browser, expression: &str) -> Value {
    browser.evaluate(&format!(
        "new Promise((done, fail) => {{
            setTimeout(fail, 60000, 'timed out');
            const check = () => {{ const it = {expression}; it == null ? requestAnimationFrame(check) : done(it) }};
            check();
        }})"
    ))
}

#[test]
fn a_diagram_is_drawn() {
    let (_server, url) = serve();
    let mut browser = Browser::start();
    // The theme draws into a closed shadow root, which no script could look into.
    let source = "const attach = Element.prototype.attachShadow;
        Element.prototype.attachShadow = function () { return attach.call(this, {mode: 'open'}) }";
    browser.call(
        "Page.addScriptToEvaluateOnNewDocument",
        &json!({"source": source}),
    );
    browser.open(&format!("{url}concepts/"));
    let drawing = "document.querySelector('div.mermaid')?.shadowRoot?.querySelector('svg')";
    let nodes = wait_for(
        &mut browser,
        &format!("{drawing}?.querySelectorAll('.node').length"),
    );
    assert!(nodes.as_u64().unwrap() > 3, "{nodes}");
}

#[test]
fn a_question_has_its_answer_among_the_first_three_results() {
    let (_server, url) = serve();
    let mut browser = Browser::start();
    for (question, answers) in QUESTIONS {
        browser.open(&format!("{url}?q={question}"));
        let links = "[...document.querySelectorAll('.md-search-result__item > a:first-child')]";
        let first = format!("{links}.length ? {links}.slice(0, 3).map(it => it.pathname) : null");
        let found = wait_for(&mut browser, &first);
        let has = |page| {
            found
                .as_array()
                .unwrap()
                .contains(&json!(format!("/{page}")))
        };
        assert!(answers.iter().any(has), "{question}: {found}");
    }
}

#[test]
fn the_search_finds_every_name_of_a_status() {
    let (_server, url) = serve();
    let mut browser = Browser::start();
    browser.open(&url);
    let of_pods = "ErrImagePull ImagePullBackOff CrashLoopBackOff CreateContainerConfigError OOMKilled Unschedulable";
    let names = api::Reason::ALL.iter().map(|it| it.name());
    let names = json!(Vec::from_iter(names.chain(of_pods.split(' '))));
    let missing = browser.evaluate(&format!(
        "(async () => {{
            const worker = new Worker(JSON.parse(__config.textContent).search);
            const ask = (type, data) => new Promise(done => {{ worker.onmessage = done; worker.postMessage({{type, data}}) }});
            await ask(0, {{...await (await fetch('search/search_index.json')).json(), options: {{}}}});
            const missing = [];
            for (const name of {names}) {{
                const found = (await ask(2, name)).data.data.items.flat();
                if (!found.some(it => (it.title + it.text).includes(`<mark>${{name}}`))) missing.push(name);
            }}
            return missing;
        }})()"
    ));
    assert_eq!(missing, json!([]));
}
