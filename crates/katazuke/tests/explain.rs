//! The JSON of `katazuke explain` and the kubectl plugin's reading of its text must agree.

#[path = "../../kubectl-katazuke/src/shared/explanation/text_fallback.rs"]
mod text_fallback;

use std::collections::BTreeSet;
use std::path::Path;

use katazuke_core::{conditions, judge, plan};
use operator::context::explanations::{OutputFormat, PassExplanation, PassExplanations};
use operator::k8s::cache::ClusterKey;
use wire::explanation::Explanation;

/// The inputs of the core's scenario tests, and states that none of those reaches.
fn snapshots() -> Vec<String> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let read = |path: &Path| std::fs::read_to_string(path).unwrap();
    let topics = root.join("../core/tests/scenarios").read_dir().unwrap();
    let files = topics.flat_map(|topic| topic.unwrap().path().read_dir().unwrap());
    let scenarios = files.map(|file| {
        let text = read(&file.unwrap().path());
        text.split_once("\n---\n").unwrap().0.to_owned()
    });
    let extra = read(&root.join("tests/compat/states.txt"));
    scenarios
        .chain(extra.split("\n\n").map(str::to_owned))
        .collect()
}

#[test]
fn json_and_text_agree_in_every_scenario() {
    let key = ClusterKey {
        namespace: "db".to_owned(),
        name: "shop".to_owned(),
    };
    let explanations = PassExplanations::default();
    let mut state_names = BTreeSet::new();
    for snapshot in snapshots() {
        let observed = scenario::parse_snapshot(&snapshot).unwrap();
        let judgement = judge(&observed);
        let pass = PassExplanation {
            at: "2026-01-01T00:00:00Z".parse().unwrap(),
            plan: plan(&observed, &judgement),
            abnormal_conditions: conditions::conditions(&observed, &judgement),
            observed,
            judgement,
        };
        explanations.store(&key, pass);
        let text = explanations.render(&key).unwrap();
        let json = explanations.render_as(&key, OutputFormat::Json).unwrap();
        let mut from_json: Explanation = serde_json::from_str(&json).unwrap();
        // Only the JSON has these.
        from_json.switchovers.clear();
        assert_eq!(from_json, text_fallback::parse(&text), "{text}");
        let states = from_json.instances.into_iter().flat_map(|it| it.states);
        state_names.extend(states.map(|state| state.name));
    }
    assert!(state_names.len() >= 29, "only covered {state_names:?}");
}
