//! The order of a certificate change, and the checks of a supplied certificate.

use super::*;
use crate::pki::{generate_ca, issue_instance_certificate};

const START: i64 = 1_800_000_000;
const NAMES: [&str; 2] = ["*.shop.db.svc", "shop-primary.db.svc"];

fn at(seconds: i64) -> OffsetDateTime {
    OffsetDateTime::from_unix_timestamp(START + seconds).unwrap()
}

fn authority(name: &str) -> CertificateAndKey {
    generate_ca(name, at(0)).unwrap()
}

fn issued_by(ca: &CertificateAndKey, names: &[&str]) -> ServerTls {
    let names = names.iter().map(|&name| name.to_owned()).collect();
    ServerTls {
        certificate: Some(issue_instance_certificate(ca, "db", names, at(0)).unwrap()),
        roots: supplied::root_certificates(&ca.certificate),
        changed_at: 0,
    }
}

/// Each step goes through a Secret, as it does between two passes.
fn step(state: ServerTls, target: &ServerTls, seconds: i64) -> ServerTls {
    let next = state.advance(target, START + seconds);
    let mut secret = Secret::default();
    add_trust(&mut secret, &next, &authority("cluster").certificate);
    add_certificate(&mut secret, &next);
    ServerTls::from_instance_secret(&secret)
}

#[test]
fn new_ca_is_trusted_before_use_and_old_ca_after_use() {
    let [old, new] = ["old", "new"].map(|name| issued_by(&authority(name), &NAMES));
    let both = [old.roots.clone(), new.roots.clone()].concat();
    let mut state = old.clone();
    for (seconds, presented, roots) in [
        (0, &old, &both),
        (119, &old, &both),
        (120, &new, &both),
        (239, &new, &both),
        (240, &new, &new.roots),
    ] {
        state = step(state, &new, seconds);
        assert_eq!(
            (&state.certificate, &state.roots),
            (&presented.certificate, roots),
            "{seconds}"
        );
    }
    assert_eq!(step(state.clone(), &new, 9999), state);
}

#[test]
fn renewal_and_removal_take_effect_at_once() {
    let ca = authority("company");
    let renewed = issued_by(&ca, &NAMES);
    let state = step(issued_by(&ca, &NAMES), &renewed, 0);
    assert_eq!(state, renewed);
    let removed = step(state, &ServerTls::default(), 1);
    assert_eq!(
        (&removed.certificate, &removed.roots),
        (&None, &renewed.roots)
    );
    assert_eq!(
        step(removed, &ServerTls::default(), 121),
        ServerTls::default()
    );
}

#[test]
fn rejects_certificates_that_replicas_would_reject() {
    let cluster = manifests::validate(&compat::load("clusters/example.yaml")).unwrap();
    let ca = authority("company");
    let valid = issued_by(&ca, &NAMES);
    assert_eq!(valid.verify(&cluster, at(0)), Ok(()));
    let with_roots = |bundle: &str| ServerTls {
        roots: supplied::root_certificates(bundle),
        ..valid.clone()
    };
    let mut wrong_key = valid.clone();
    wrong_key.certificate.as_mut().unwrap().key = ca.key.clone();
    let leaf = valid.certificate.clone().unwrap().certificate;
    for (server, seconds, problem) in [
        (
            issued_by(&ca, &NAMES[1..]),
            0,
            "does not cover shop-0.shop.db.svc",
        ),
        (
            issued_by(&ca, &NAMES[..1]),
            0,
            "does not cover shop-primary.db.svc",
        ),
        (
            valid.clone(),
            90 * 86_400 - 60,
            "has expired or is about to",
        ),
        (
            with_roots(&authority("other").certificate),
            0,
            "does not chain",
        ),
        (with_roots(&leaf), 0, "has no root CA certificate"),
        (wrong_key, 0, "does not match tls.crt"),
    ] {
        let error = server.verify(&cluster, at(seconds)).unwrap_err();
        assert!(error.contains(problem), "{problem}: {error}");
    }
}

#[test]
fn renewal_is_overdue_in_the_last_sixth_of_the_validity_period() {
    let pair = issued_by(&authority("company"), &NAMES)
        .certificate
        .unwrap();
    let expiry_on_day = |day: i64| supplied::overdue_expiry(&pair.certificate, at(day * 86_400));
    assert_eq!(expiry_on_day(74), None);
    assert_eq!(expiry_on_day(76), Some(at(90 * 86_400)));
}

#[test]
fn proxy_name_is_covered_exactly_or_by_a_wildcard() {
    for (name, expected) in [
        ("shop-proxy.db.svc", true),
        ("*.db.svc", true),
        (NAMES[0], false),
    ] {
        let pair = issued_by(&authority("company"), &[name])
            .certificate
            .unwrap();
        let actual = supplied::covers(&pair.certificate, "shop-proxy.db.svc");
        assert_eq!(actual, expected, "{name}");
    }
}
