//! Tests of the preflight decisions.

use super::*;

fn source(version: &str, privileges: &str) -> SourceFacts {
    let variables = [
        ("version", version),
        ("version_compile_machine", std::env::consts::ARCH),
        ("log_bin", "ON"),
        ("gtid_mode", "ON"),
        ("binlog_format", "ROW"),
        ("log_replica_updates", "ON"),
        ("lower_case_table_names", "0"),
    ];
    let grant = format!("GRANT {privileges} ON *.* TO `copy`@`%`");
    SourceFacts {
        variables: variables
            .map(|(name, value)| (name.into(), value.into()))
            .into(),
        privileges: global_privileges(&grant).into_iter().collect(),
        plugins: vec!["clone".to_owned()],
        has_binlog_filter: false,
    }
}

fn target(version: &str) -> Target {
    Target {
        version: version.to_owned(),
        lower_case_table_names: "0".to_owned(),
    }
}

const DUMP: &str =
    "SELECT, RELOAD, REPLICATION SLAVE, REPLICATION CLIENT, SHOW VIEW, EVENT, TRIGGER";

#[test]
fn clones_only_within_a_series_and_with_the_privilege() {
    let all = format!("{DUMP},BACKUP_ADMIN");
    for (version, privileges, expected) in [
        ("8.4.2", all.as_str(), SeedMethod::Clone),
        ("8.4.2", DUMP, SeedMethod::Logical),
        ("8.0.40-31", &all, SeedMethod::Logical),
    ] {
        let tables = (&TableFacts::default(), 0);
        let plan = source(version, privileges).plan_seed(&target("8.4.7"), None, tables);
        assert_eq!(plan, (expected, Vec::new()), "{version} {privileges}");
    }
}

#[test]
fn does_not_clone_the_old_semi_sync_plugins() {
    let mut facts = source("8.4.2", &format!("{DUMP},BACKUP_ADMIN"));
    facts.plugins.push("rpl_semi_sync_master".to_owned());
    let plan = facts.plan_seed(&target("8.4.2"), None, (&TableFacts::default(), 0));
    assert_eq!(plan, (SeedMethod::Logical, Vec::new()));
}

#[test]
fn replicates_within_a_series_or_to_the_next() {
    for (from, to, is_supported) in [
        ("8.0.22", "8.4.2", true),
        ("8.4.7", "8.4.2", true),
        ("8.4.2", "9.7.4", true),
        ("8.0.40", "9.7.4", false),
        ("9.7.4", "8.4.2", false),
        ("5.7.44-log", "8.4.2", false),
        ("10.11.6-MariaDB", "8.4.2", false),
    ] {
        let obstacles = source(from, DUMP).obstacles(&target(to), &[]);
        assert_eq!(obstacles.is_empty(), is_supported, "{from} to {to}");
    }
}

#[test]
fn lists_every_obstacle_at_once() {
    let mut facts = source("8.0.40", "SELECT");
    facts.variables.insert("gtid_mode".into(), "OFF".into());
    facts.has_binlog_filter = true;
    let tables = TableFacts {
        non_innodb: vec!["shop.log".into()],
        bytes: 3 << 20,
    };
    let requested = Some(SeedMethod::Clone);
    let (_, obstacles) = facts.plan_seed(&target("8.4.2"), requested, (&tables, 2 << 20));
    let expected = [
        "Set gtid_mode=ON on the source (now 'OFF').",
        "Remove binlog-do-db",
        "Grant REPLICATION SLAVE, REPLICATION CLIENT, BACKUP_ADMIN ON *.*",
        "A clone needs the same MySQL series",
        "Convert these tables to InnoDB: shop.log.",
        "Increase spec.storage.size: the source has 3 MiB",
    ];
    assert_eq!(obstacles.len(), expected.len(), "{obstacles:?}");
    for (obstacle, start) in obstacles.iter().zip(expected) {
        assert!(obstacle.starts_with(start), "{obstacle}");
    }
}

#[test]
fn detects_an_unrelated_source_and_purged_binlogs() {
    let set = |digit: &str, range: &str| -> GtidSet {
        let uuid = [8, 4, 4, 4, 12]
            .map(|length| digit.repeat(length))
            .join("-");
        format!("{uuid}:{range}").parse().unwrap()
    };
    let check = |source, purged| history_obstacle(&set("1", "1-5"), &source, &purged);
    assert_eq!(check(set("1", "1-9"), set("1", "1-5")), None);
    assert!(
        check(set("1", "1-9"), set("1", "1-6"))
            .unwrap()
            .contains("purged")
    );
    assert!(
        check(set("2", "1-9"), GtidSet::new())
            .unwrap()
            .contains("none of")
    );
}

#[test]
fn an_object_name_cannot_pose_as_a_global_grant() {
    let grant = "GRANT SELECT ON `x, RELOAD ON *.* TO `.* TO `copy`@`%`";
    assert_eq!(global_privileges(grant), Vec::<String>::new());
}
