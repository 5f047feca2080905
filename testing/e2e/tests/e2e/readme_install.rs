//! Runs the README's Install section as written: a release build, a push with skopeo, and a pull by
//! the nodes from a registry in the local cluster's network.

use e2e::{require_fresh_cluster, shell_in_checkout, substitute_official_mysql_image, test_bed};
use fixtures::code_blocks_in;
use testbed::cluster::Registry;
use testbed::harness::{MysqlClusterName, TestHarness, WaitOptions};
use testbed::host::{project_root, read, run};
use testbed::terminal::Terminal;

#[test]
fn the_install_section_yields_a_healthy_cluster() {
    require_fresh_cluster();
    substitute_official_mysql_image();
    let cluster = &test_bed().cluster;
    let folder = tempfile::tempdir().unwrap();
    let registry = Registry::start(cluster, folder.path()).unwrap();
    wait_until("the registry to listen", |_| {
        registry.log().unwrap().contains("listening on")
    });

    let commands = install_block("sh")
        .replace("REGISTRY", &Registry::ADDRESS.to_string())
        .replace("TAG", "readme");
    // The artifacts of an earlier version would hide an outdated file name.
    for file in commands
        .split_whitespace()
        .filter(|it| it.contains("target/dist/"))
    {
        assert!(file.contains(env!("CARGO_PKG_VERSION")), "{file}");
    }
    // The host has no route to the registry, so `skopeo` stands for the shell's arguments, which
    // run it on the client host.
    let skopeo = registry.skopeo().unwrap();
    let mut shell = shell_in_checkout(&format!("alias skopeo='\"$0\" \"$@\"'\n{commands}"));
    shell.arg(skopeo.get_program()).args(skopeo.get_args());
    print!("{}", run(&mut shell).unwrap());

    let established = "wait crd --all --for=condition=Established";
    cluster.kubectl(established.split(' ')).unwrap();
    cluster.apply(&install_block("yaml")).unwrap();
    wait_until("containerd to pull the image", |_| {
        let is_pull =
            |line: &str| line.contains("/katazuke/blobs/") && line.contains("containerd/");
        registry.log().unwrap().lines().any(is_pull)
    });
    wait_until("the cluster to be healthy", |harness| {
        let status = harness.snapshot(&shop()).unwrap();
        status.is_some_and(|status| status.is_ready_and_healthy())
    });
    cluster
        .kubectl(["get", "service/shop-primary", "secret/shop-app"])
        .unwrap();
}

/// The first block in `language` after the heading.
fn install_block(language: &str) -> String {
    let readme = read(&project_root().join("README.md")).unwrap();
    let (_, section) = readme.split_once("\n## Install\n").unwrap();
    code_blocks_in(section, language).next().unwrap().to_owned()
}

fn shop() -> MysqlClusterName {
    MysqlClusterName::new("default", "shop")
}

fn wait_until(what: &'static str, condition: impl Fn(&TestHarness) -> bool) {
    let options = WaitOptions {
        what,
        seconds_max: 360,
    };
    let check = |harness: &TestHarness| Ok(condition(harness).then_some(()));
    test_bed()
        .wait(&options, &mut Terminal::new(), &shop(), check)
        .unwrap();
}
