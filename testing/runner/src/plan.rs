//! The steps of the default run, of CI and of a full run.

use clap::ValueEnum;

use super::step::Action::{Cargo, CargoTest, Go, OnOldestKubernetes, Xtask};
use super::step::{Action, BUILD_TIMEOUT_MINUTES, Fixture, Part, Step, Tests};
use super::tier::{Machine, Scope, Tier};

type Filters = &'static [&'static str];

/// The integration tests of `gtid` and `core`, which compile without the Kubernetes client.
const CORE_TARGETS: Filters = &["sets", "decisions"];
/// The slowest target of plain `cargo test`, and its tests in the default run.
const OPERATOR_LOOP: &str = "operator_loop";
const DEFAULT_LOOP_TESTS: Filters = &["clusters::"];
/// CI runs it on two servers: conda-forge's in the default run, and the image's, which is newer.
const FAILOVER_TEST: &str = "failover::failover_under_load_loses_no_acknowledged_write";

/// One test per capability of the agent.
const QUICK_AGENT_TESTS: Filters = &[
    "autonomous::killed_primary_resumes_without_operator_or_data_loss",
    "backups::exactness::one_seed",
    "backups::fixture::",
    "backups::point_in_time::updates_after_a_switchover",
    "backups::recover::everyday::a_merge",
    "backups::recover::histories::",
    "backups::search::counts_agree_with_mysqlbinlog",
    "bootstrap::runs_as_unprivileged_user_without_passwd_entry",
    "certificates::",
    "client::",
    FAILOVER_TEST,
    "faults::freeze_fault_ends_on_timeout_or_request",
    "fence_at_source::locked_out_replica_cannot_acknowledge",
    "startup::login_requires_password_or_peer_certificate",
    "durability::fsynced_level_applies_immediately_and_survives_restart",
    "logs::forwards_slow_query_and_reclaims_disk_space",
    "metrics::exports_metrics_used_by_mysqld_exporter_dashboards",
    "orderly_stop::terminating_primary_ends_a_long_update",
    "proxy::failures::switchover_is_only_a_pause_for_sessions_and_logins",
    "proxy::variables::user_variables_move_and_ended_state_pins_no_session",
    "query_logs::writes_resume_on_a_volume_that_a_disabled_log_has_filled",
    "replica::corrupt_relay_logs_are_reported_and_refetched",
    "settings::reports_and_reverts_manual_changes",
    "shutdown_guard::no_request_to_shut_down",
    "standby::managed::a_small_source_is_copied_and_compared",
    "switchover::sigterm_never_confirms_unacknowledged_commit",
    "user_sql::declared::users::awkward_names_stay_data",
    "binlog_truncation::killed_primary_rejoins_with_its_data_and_new_uuid",
];

/// One test per capability of the operator. The demo covers failover, switchover and the proxy.
const QUICK_CLUSTER_TESTS: Filters = &[
    "backup::restores_a_dropped_table",
    "consistency::cascading_delete_is_repaired",
    "dashboard::follows_a_cluster_through_a_failover",
    "diagnostics::a_setting_that_mysqld_refuses",
    "mysql_image::",
    "field_ownership::w4_a_field_that_another_manager_takes_is_yielded_or_reclaimed",
    "in_use::eviction_waits_for_lagging_replicas",
    "real_clients::",
    "regions::one_command",
    "standby::moves_8_4_in_by_clone",
    "users::",
];

/// Too slow for CI, but also run under the production profile.
const SLOW_PRODUCTION_TESTS: Filters = &[
    "cluster::scaling_up_and_down_loses_nothing",
    "deletion::c9_adopts_only_pvcs",
    "platform::customized_cluster_loses_no_write",
    "real_game_days::a_run_of_one_drill_passes",
];

/// The steps of plain `cargo xtask test`, cheapest first. None needs root.
pub(super) fn default_steps(machine: Machine) -> Vec<(Tier, Step)> {
    let pure = |title, minutes, action| (Tier::Pure, step(title, minutes, action));
    let all_crates = Part::AllTargetsBut(&[CORE_TARGETS, &[OPERATOR_LOOP]]);
    let loop_sample = tests(OPERATOR_LOOP, DEFAULT_LOOP_TESTS, 2, Fixture::None);
    let failover = tests("mysqld", &[FAILOVER_TEST], 1, Fixture::CondaMysqld);
    let validation = tests("e2e", &["apiserver::"], 2, Fixture::None);
    let mut steps = vec![
        pure("rustfmt", 5, Cargo("fmt --all --check")),
        pure(
            "cargo test: core",
            20,
            CargoTest(Part::Targets(CORE_TARGETS)),
        ),
        pure("tidy", 5, Xtask("tidy")),
        (
            Tier::Sim,
            step("300 seeds: first 50", 10, Xtask("sim --seeds 50")),
        ),
        pure("cargo test: all crates", 60, CargoTest(all_crates)),
        pure("cargo test: loop sample", 10, loop_sample),
        (Tier::Mysqld, step("failover without root", 10, failover)),
        (Tier::Apiserver, step("CRD validation", 10, validation)),
    ];
    steps.retain(|(tier, _)| machine == Machine::WithMicromamba || tier.needs_only_rust());
    steps
}

pub(super) fn is_default(step: &Step) -> bool {
    let steps = default_steps(Machine::WithMicromamba);
    steps.iter().any(|(_, it)| it == step)
}

/// Whether the step uses a MySQL image, and so root and the programs of the workspace.
pub(super) fn needs_image((tier, step): &(Tier, Step)) -> bool {
    (matches!(tier, Tier::Mysqld | Tier::Conformance) || tier.needs_kubernetes())
        && !is_default(step)
}

/// The steps to run, in order. An empty `tiers` selects all tiers. A tier that has no
/// quick steps runs in full when it is named.
pub(super) fn plan(tiers: &[Tier], scope: Scope) -> Vec<(Tier, Step)> {
    let mut plan = Vec::new();
    for &tier in Tier::value_variants() {
        let is_named = tiers.contains(&tier);
        if !is_named && !tiers.is_empty() {
            continue;
        }
        let mut steps = quick(tier);
        if scope == Scope::Full || (is_named && steps.is_empty()) {
            steps = full(tier);
        }
        plan.extend(steps.into_iter().map(|step| (tier, step)));
    }
    plan
}

/// Builds the programs before the first step that runs them. A stored result cannot replace the
/// build, because the binaries may be missing or come from other code.
pub(super) fn with_build(mut steps: Vec<(Tier, Step)>) -> Vec<(Tier, Step)> {
    if let Some(first) = steps.iter().position(needs_image) {
        steps.insert(first, (steps[first].0, BUILD_PROGRAMS));
    }
    steps
}

pub(super) const BUILD_PROGRAMS: Step = step(
    "build programs",
    BUILD_TIMEOUT_MINUTES,
    Cargo("build --workspace --bins"),
);
const CLIPPY: &str = "clippy --workspace --all-targets -- -D warnings";
/// `--all-targets` omits targets with `test = false` and overrides `--test`, so they need a
/// separate run.
const CLIPPY_INTEGRATION_TESTS: &str = "clippy --workspace --test * -- -D warnings";

/// CI's selection.
fn quick(tier: Tier) -> Vec<Step> {
    let default = default_steps(Machine::WithMicromamba).into_iter();
    let default = default.filter_map(|(of, step)| (of == tier).then_some(step));
    default.chain(added_by_ci(tier)).collect()
}

fn added_by_ci(tier: Tier) -> Vec<Step> {
    match tier {
        Tier::Pure => vec![
            step("clippy", 30, Cargo(CLIPPY)),
            step(
                "clippy integration tests",
                30,
                Cargo(CLIPPY_INTEGRATION_TESTS),
            ),
            step(
                "build tests",
                40,
                Cargo("test --workspace --no-run --lib --bins --test *"),
            ),
            step("cargo test: doc", 10, Cargo("test --workspace --doc")),
            step(
                "cargo test: loop",
                30,
                CargoTest(Part::AllTestsBut(OPERATOR_LOOP, DEFAULT_LOOP_TESTS)),
            ),
        ],
        Tier::Sim => vec![step(
            "300 seeds: others",
            10,
            Xtask("sim --first 50 --seeds 250"),
        )],
        Tier::Mysqld => vec![
            step("agent", 15, mysqld("mysqld", QUICK_AGENT_TESTS, 2)),
            step(
                "verify",
                10,
                mysqld("lost_writes", &["detects_lost_writes"], 2),
            ),
        ],
        Tier::Conformance => vec![step("GTID sets", 10, mysqld("gtid", &[], 1))],
        Tier::Alerts => {
            let monitoring = tests("e2e", &["monitoring::"], 2, Fixture::None);
            vec![step("promtool and Prometheus", 15, monitoring)]
        }
        Tier::Packaging => {
            let packaging = tests("e2e", &["packaging::"], 2, Fixture::None);
            vec![step(
                "chart, health checks, licenses and workflows",
                15,
                packaging,
            )]
        }
        Tier::LocalCluster => vec![
            step("go vet", 20, Go("vet")),
            step("go test", 20, Go("test")),
            step(
                "kstatus",
                10,
                tests("e2e", &["kstatus::"], 1, Fixture::None),
            ),
        ],
        Tier::Apiserver => vec![step(
            "deletion protection",
            10,
            tests("e2e", &["protection::"], 2, Fixture::None),
        )],
        Tier::Cluster => vec![step(
            "production profile",
            30,
            production(QUICK_CLUSTER_TESTS),
        )],
        Tier::Install => vec![step("Helm release", 15, production(&["helm::"]))],
        Tier::Demo => vec![step("demo on MySQL 9.7", 60, Xtask("demo"))],
        Tier::Drills => vec![step("isolated primary", 60, Xtask("e2e --scenario 6"))],
        Tier::Upgrade | Tier::CgroupV2 | Tier::Nightly => Vec::new(),
    }
}

fn full(tier: Tier) -> Vec<Step> {
    let quick_and = |more: &[Step]| [&quick(tier), more].concat();
    match tier {
        Tier::Pure => {
            let crashes = Xtask("crashes --calls 10 --storms 4");
            quick_and(&[step("operator crashes", 40, crashes)])
        }
        Tier::Sim => vec![
            step("2,000 seeds", 60, Xtask("sim --seeds 2000")),
            step("fault catalogue", 60, Xtask("sim --catalogue")),
            step("exhaustive search", 60, Xtask("sim --exhaustive")),
            step("mutants", 180, Xtask("mutants")),
        ],
        Tier::Mysqld => vec![
            step(
                "agent and backups",
                120,
                tests("mysqld", &[], 2, Fixture::BothSeries),
            ),
            step("verify", 10, mysqld("lost_writes", &[], 2)),
        ],
        Tier::Conformance => quick_and(&[step("MySQL model", 20, mysqld("model", &[], 1))]),
        Tier::Alerts => quick(tier),
        Tier::Packaging => quick_and(&[step(
            "site",
            10,
            tests("e2e", &["site::"], 1, Fixture::None),
        )]),
        Tier::Apiserver => {
            let oldest = OnOldestKubernetes("test --tier apiserver");
            quick_and(&[step("oldest Kubernetes", 30, oldest)])
        }
        Tier::LocalCluster => {
            let lifecycle = tests("local_cluster", &[], 1, Fixture::None);
            quick_and(&[step("up, faults and down", 60, lifecycle)])
        }
        Tier::Cluster => quick_and(&[
            step(
                "slow production tests",
                20,
                production(SLOW_PRODUCTION_TESTS),
            ),
            step("invalid specs and scaling", 30, e2e(&["cluster::"], 1)),
            step("deletion", 30, e2e(&["deletion::"], 1)),
            step(
                "other controllers",
                30,
                e2e(&["field_ownership::", "gitops::"], 1),
            ),
            step("status messages", 20, e2e(&["diagnostics::"], 3)),
            step("dashboard", 20, e2e(&["dashboard::"], 1)),
            step("1,000 clusters", 20, e2e(&["fleet_view::"], 1)),
            step("top", 10, e2e(&["top::"], 1)),
            step("real clients", 20, e2e(&["real_clients::"], 1)),
            step("proxy", 75, e2e(&["proxy::"], 1)),
            step("application SQL", 40, e2e(&["applications::"], 1)),
            step("databases and users", 20, e2e(&["users::"], 1)),
            step("config and image changes", 30, e2e(&["rollout::"], 1)),
            step("maintenance window", 20, e2e(&["maintenance::"], 1)),
            step("database in use", 60, e2e(&["in_use::"], 1)),
            step("node shutdowns", 40, e2e(&["node_shutdown::"], 1)),
            step("slow routing", 10, e2e(&["slow_routing::"], 1)),
            step("comparison and repair", 30, e2e(&["consistency::"], 1)),
            step("restricted platforms and TLS", 30, e2e(&["platform::"], 1)),
            step(
                "guarded platform",
                40,
                default_timers(&["guarded::available_"]),
            ),
            step("full quota", 20, default_timers(&["guarded::full_quota::"])),
            step(
                "container limits and kills",
                20,
                default_timers(&["containers::"]),
            ),
            step("password and CA rotation", 20, e2e(&["rotation::"], 1)),
            step("log space and storage changes", 40, e2e(&["storage::"], 1)),
            step("lost node", 30, e2e(&["lost_node::"], 1)),
            step("backup and restore", 60, e2e(&["backup::"], 1)),
            step("scratch volumes", 15, e2e(&["scratch::"], 1)),
            step("restore of a predecessor", 30, e2e(&["predecessor::"], 1)),
            step("recovery of rows", 20, e2e(&["recover::"], 1)),
            step("replacement of a cluster", 20, e2e(&["replace::"], 1)),
            step(
                "copy in another namespace",
                10,
                e2e(&["other_namespace::"], 1),
            ),
            step("migrations and standbys", 30, e2e(&["standby::"], 1)),
            step("moves between regions", 40, e2e(&["regions::"], 1)),
            step("MySQL 8.4 image", 15, e2e(&["mysql_image::"], 1)),
            step("examples of the manual", 60, e2e(&["manual::"], 1)),
        ]),
        Tier::Install => quick_and(&installation_steps()),
        Tier::Demo => quick_and(&[
            step("demo on MySQL 8.4", 20, Xtask("demo --mysql 8.4")),
            step(
                "demo on the oldest Kubernetes",
                20,
                OnOldestKubernetes("demo"),
            ),
            step("demo --context", 30, e2e(&["demo_context::"], 1)),
        ]),
        Tier::Drills => vec![
            step("fault catalogue", 90, Xtask("e2e")),
            step("random faults", 20, Xtask("soak --minutes 3 --seed 1")),
            step("dense faults", 60, Xtask("e2e --dense 300")),
        ],
        Tier::Upgrade => upgrade_steps().to_vec(),
        Tier::CgroupV2 => vec![step("guest kernel", 90, Xtask("cgroup-v2-test"))],
        Tier::Nightly => vec![
            step("idle clusters", 40, e2e(&["nightly::"], 1)),
            step("alerts fire and clear", 20, e2e(&["alerts::"], 1)),
            step("game days", 90, e2e(&["real_game_days::"], 1)),
        ],
    }
}

fn installation_steps() -> Vec<Step> {
    vec![
        step("from deploy/ to Helm", 15, e2e(&["helm_migration::"], 1)),
        step("one namespace", 30, e2e(&["helm_namespace::"], 1)),
        step("its deletion", 10, e2e(&["helm_deleted_namespace::"], 1)),
        step("Helm 3", 15, e2e(&["helm_3::"], 1)),
        step("tutorial", 20, e2e(&["tutorial::"], 1)),
        step("README", 90, e2e(&["readme_install::"], 1)),
        step("Flux", 30, e2e(&["flux::"], 1)),
        step("Argo CD", 45, e2e(&["argo_cd::"], 1)),
    ]
}

fn upgrade_steps() -> [Step; 6] {
    [
        step("from 2079d6fb", 60, e2e(&["upgrade::upgrade_"], 1)),
        step("agents of a fleet", 40, e2e(&["upgrade::fleet::"], 1)),
        step(
            "data of 791a27b",
            40,
            e2e(&["upgrade::stored::data_of_791a27b"], 1),
        ),
        step(
            "data of 731683b0",
            40,
            e2e(&["upgrade::stored::data_of_731683b0"], 1),
        ),
        step(
            "data of 5ee08102",
            40,
            e2e(&["upgrade::stored::data_of_5ee08102"], 1),
        ),
        step(
            "data of 8d289919",
            40,
            e2e(&["upgrade::stored::data_of_8d289919"], 1),
        ),
    ]
}

const fn step(title: &'static str, timeout_minutes: u64, action: Action) -> Step {
    Step {
        title,
        timeout_minutes,
        action,
    }
}

fn tests(target: &'static str, filters: Filters, threads: u8, fixture: Fixture) -> Action {
    Action::Tests(Tests {
        target,
        filters,
        threads,
        fixture,
    })
}

fn mysqld(target: &'static str, filters: Filters, threads: u8) -> Action {
    tests(target, filters, threads, Fixture::Mysqld)
}

fn e2e(filters: Filters, threads: u8) -> Action {
    tests("e2e", filters, threads, Fixture::Cluster("default"))
}

/// End-to-end tests under the production profile.
fn production(filters: Filters) -> Action {
    tests("e2e", filters, 1, Fixture::Cluster("production"))
}

fn default_timers(filters: Filters) -> Action {
    tests("e2e", filters, 1, Fixture::ClusterWithDefaultTimers)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The source of each test in a module and its submodules, starting with its full name.
    fn tests_of_module(path: &std::path::Path, prefix: &str) -> Vec<String> {
        let source = std::fs::read_to_string(path.with_extension("rs"))
            .or_else(|_| std::fs::read_to_string(path.join("mod.rs")))
            .unwrap_or_default();
        let own = source.split("test]\n").skip(1);
        let mut tests: Vec<String> = own.map(|it| it.replacen("fn ", prefix, 1)).collect();
        for line in source.lines() {
            if let Some(child) = line
                .strip_prefix("mod ")
                .and_then(|it| it.strip_suffix(';'))
            {
                tests.extend(tests_of_module(
                    &path.join(child),
                    &format!("{prefix}{child}::"),
                ));
            }
        }
        tests
    }

    fn titles(tiers: &[Tier], scope: Scope) -> Vec<&'static str> {
        let steps = with_build(plan(tiers, scope));
        steps.iter().map(|(_, step)| step.title).collect()
    }

    #[test]
    fn a_tier_without_quick_steps_runs_when_named_or_in_a_full_run() {
        assert!(!titles(&[], Scope::Quick).contains(&"from 2079d6fb"));
        assert!(titles(&[], Scope::Full).contains(&"from 2079d6fb"));
        let named = titles(&[Tier::Upgrade], Scope::Quick);
        assert_eq!(named, titles(&[Tier::Upgrade], Scope::Full));
        assert_eq!(named[..2], ["build programs", "from 2079d6fb"]);
    }

    #[test]
    fn the_mysqld_tier_builds_the_programs_first() {
        for scope in [Scope::Quick, Scope::Full] {
            let mut titles = titles(&[Tier::Mysqld], scope);
            titles.retain(|title| *title != "failover without root");
            assert_eq!(titles[0], "build programs");
        }
    }

    /// Filters match substrings, and some modules must run alone on a new cluster.
    #[test]
    fn no_end_to_end_module_ends_with_the_name_of_another() {
        let root = include_str!("../../e2e/tests/e2e/main.rs");
        let modules = || root.lines().filter_map(|line| line.strip_prefix("mod "));
        for name in modules() {
            let selected: Vec<_> = modules().filter(|it| it.ends_with(name)).collect();
            assert_eq!(selected, [name]);
        }
    }

    #[test]
    fn a_full_run_includes_every_test_that_plain_cargo_test_omits() {
        let steps = plan(&[], Scope::Full);
        let is_run = |target: &str, name: &str| {
            steps.iter().any(|(_, step)| {
                matches!(step.action, Action::Tests(tests) if tests.target == target
                    && (tests.filters.is_empty() || tests.filters.iter().any(|it| name.starts_with(it))))
            })
        };
        let metadata = cargo_metadata::MetadataCommand::new().no_deps().exec();
        let packages = metadata.unwrap().packages;
        let targets = packages.iter().flat_map(|package| &package.targets);
        let omitted: Vec<_> = targets.filter(|it| it.is_test() && !it.test).collect();
        assert_ne!(omitted, [] as [&cargo_metadata::Target; 0]);
        for target in omitted.iter().filter(|target| !is_run(&target.name, "")) {
            let root = std::fs::read_to_string(&target.src_path).unwrap();
            assert!(!root.contains("fn "), "no tier runs {}", target.name);
            for module in root.lines().filter_map(|line| line.strip_prefix("mod ")) {
                let filter = module.replace(';', "::");
                if is_run(&target.name, &filter) {
                    continue;
                }
                // Otherwise, each test of the module must be selected by its name.
                let path = target.src_path.with_file_name(module.trim_end_matches(';'));
                let tests = tests_of_module(path.as_std_path(), &filter);
                assert!(
                    !tests.is_empty() && tests.iter().all(|test| is_run(&target.name, test)),
                    "no tier runs all of {filter}"
                );
            }
        }
    }
}
