//! The comparison itself accepts additions and rejects everything else.

use serde_json::json;

#[test]
fn a_document_may_only_add_to_the_baseline() {
    let released = json!({"a": null, "b": ["x"]});
    let changes = |current| compat::changes("", &released, &current).join("; ");
    assert_eq!(changes(json!({"a": null, "b": ["y", "x"], "c": 1})), "");
    assert_eq!(changes(json!({"b": ["x"]})), ".a is missing");
    assert_eq!(changes(json!({"a": null, "b": []})), ".b[0] is missing");
    assert_eq!(
        changes(json!({"a": null, "b": ["X"]})),
        r#".b[0] was "x", is "X""#
    );
}

#[test]
#[should_panic(expected = "- operator WritersLed Warning")]
fn a_changed_baseline_line_fails() {
    let renamed = compat::read("status/events.txt").replace("WritersLed", "Renamed");
    compat::assert_lines("status/events.txt", renamed.lines());
}
