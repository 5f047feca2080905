//! Parses the switchover annotation.

use katazuke_core::observed::SwitchoverRequest;

fn parse_request(text: &str) -> Result<Option<(String, Option<u32>)>, String> {
    let read = SwitchoverRequest::parse("shop", text)?;
    Ok(read.map(|SwitchoverRequest { id, to }| (id, to.map(|to| to.0))))
}

#[test]
fn parses_id_and_optional_target() {
    for (text, id, to) in [
        ("r1", "r1", None),
        (" r1  to=2 ", "r1", Some(2)),
        ("r1 to=shop-1", "r1", Some(1)),
        ("shop-1", "shop-1", Some(1)),
        ("other-1", "other-1", None),
    ] {
        assert_eq!(parse_request(text), Ok(Some((id.to_owned(), to))), "{text}");
    }
    assert_eq!(parse_request(" "), Ok(None));
}

#[test]
fn rejects_and_truncates_oversized_id() {
    assert!(parse_request(&"é".repeat(64)).is_ok());
    let rejected = parse_request(&"é".repeat(100_000)).unwrap_err();
    assert_eq!(rejected, format!("{}…", "é".repeat(128)));
}

#[test]
fn rejects_malformed_requests() {
    for text in [
        "to=shop-0",
        "to=shop-9",
        "to=shop-0 m8",
        "to=0 to=1",
        "m8 to shop-1",
        "m8 shop-1",
        "m8 to=shop-x",
        "m8 to=other-1",
        "m8 to=",
        "m8 to=shop-1 now",
    ] {
        assert_eq!(parse_request(text), Err(text.to_owned()));
    }
}
