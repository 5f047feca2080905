//! Checks of the chart, the kustomization, the licenses and the workflows that need no cluster.

use std::collections::BTreeMap;

use e2e::{Helm, chart_directory, conda_program, standalone_kubectl};
use serde::Deserialize;
use serde_json::{Value, json};
use testbed::host::{HostError, Progress, project_root, read, run, run_with_stdin, write};
use testbed::image::KATAZUKE;
use testbed::tools::{self, Tool};

/// Objects by `kind/name`.
type Objects = BTreeMap<String, Value>;

const OPERATOR: &str = "Deployment/katazuke-operator";
const GAME_DAYS: &str = "Deployment/katazuke-gameday";

fn parse(yaml: &str) -> Objects {
    let documents = serde_yaml_ng::Deserializer::from_str(yaml);
    let objects = documents.map(|document| Value::deserialize(document).unwrap());
    by_name(objects.filter(|object| !object.is_null()))
}

fn by_name(objects: impl Iterator<Item = Value>) -> Objects {
    let key = |it: &Value| format!("{}/{}", it["kind"], it["metadata"]["name"]).replace('"', "");
    objects.map(|object| (key(&object), object)).collect()
}

/// Renders the chart with each version of Helm, and requires the same objects.
fn render(namespace: &str, values: &Value) -> Objects {
    let [old, new] = Helm::ALL.map(|helm| render_with(helm, namespace, values).unwrap());
    assert!(old.keys().eq(new.keys()), "Helm 3 yields {:?}", old.keys());
    for (name, object) in &new {
        assert_eq!(&old[name], object, "Helm 3 and 4 differ in {name}");
    }
    new
}

fn render_with(helm: Helm, namespace: &str, values: &Value) -> Result<Objects, HostError> {
    let mut helm = helm.command();
    helm.args(["template", "any-name"]).arg(chart_directory());
    helm.args(["--namespace", namespace, "--values", "-"]);
    helm.args(["--kube-version", "1.32.0"]);
    Ok(parse(&run_with_stdin(&mut helm, &values.to_string())?))
}

fn pod<'a>(objects: &'a Objects, deployment: &str) -> &'a Value {
    &objects[deployment]["spec"]["template"]["spec"]
}

fn env(pod: &Value) -> Value {
    let variables = pod["containers"][0]["env"].as_array().unwrap().iter();
    let literal = variables.filter(|it| it["value"].is_string());
    literal
        .map(|it| (it["name"].as_str().unwrap(), it["value"].clone()))
        .collect()
}

#[test]
fn the_chart_passes_helm_lint() {
    for helm in Helm::ALL {
        let lint = ["lint", "--strict", "--kube-version", "1.32.0"];
        run(helm.command().args(lint).arg(chart_directory())).unwrap();
    }
}

#[test]
fn the_default_values_yield_deploy_and_keep_the_crds_and_policies() {
    let files = manifests::install(KATAZUKE).unwrap().into_iter();
    let mut expected = by_name(files.flat_map(|file| file.documents));
    expected.remove("Namespace/katazuke-system").unwrap();
    for (name, object) in &mut expected {
        if name.starts_with("CustomResourceDefinition") || name.starts_with("ValidatingAdmission") {
            object["metadata"]["annotations"]["helm.sh/resource-policy"] = json!("keep");
        }
    }
    let rendered = render("katazuke-system", &json!({}));
    assert!(rendered.keys().eq(expected.keys()), "{:?}", rendered.keys());
    for (name, object) in &expected {
        assert_eq!(&rendered[name], object, "{name}");
    }
}

#[test]
fn arm64_nodes_are_admitted_unless_the_values_exclude_them() {
    let term = |values: &[&str]| {
        let expression = json!({"key": "kubernetes.io/arch", "operator": "In", "values": values});
        json!({"matchExpressions": [expression]})
    };
    let required = "requiredDuringSchedulingIgnoredDuringExecution";
    let preferred = "preferredDuringSchedulingIgnoredDuringExecution";
    let both = json!({"nodeSelectorTerms": [term(&["amd64", "arm64"])]});
    let amd64 = term(&["amd64"]);
    for (image, affinity, variable) in [
        (
            json!({}),
            json!({required: both, preferred: [{"weight": 100, "preference": amd64}]}),
            Value::Null,
        ),
        (
            json!({"architectures": ["any"]}),
            json!({required: both}),
            Value::Null,
        ),
        (
            json!({"architectures": ["amd64"]}),
            json!({required: {"nodeSelectorTerms": [amd64]}}),
            json!("amd64"),
        ),
    ] {
        let objects = render(
            "ops",
            &json!({"image": image, "gameDays": {"enabled": true}}),
        );
        for name in [OPERATOR, GAME_DAYS] {
            assert_eq!(pod(&objects, name)["affinity"]["nodeAffinity"], affinity);
        }
        let env = env(pod(&objects, OPERATOR));
        assert_eq!(env["KATAZUKE_IMAGE_ARCHITECTURES"], variable);
    }
}

#[test]
fn the_values_reach_both_deployments() {
    let zone = json!({"key": "zone", "operator": "In", "values": ["a"]});
    let required = "requiredDuringSchedulingIgnoredDuringExecution";
    let section = json!({
        "resources": {"limits": {"memory": "1Gi"}},
        "tolerations": [{"operator": "Exists"}],
        "priorityClassName": "high",
        "podLabels": {"team": "db", "app.kubernetes.io/name": "other"},
        "affinity": {"nodeAffinity": {required: {"nodeSelectorTerms": [{"matchExpressions": [zone]}, {}]}}},
    });
    let digest = format!("sha256:{}", "0".repeat(64));
    let mut values = json!({
        "image": {"repository": "example.com/k", "digest": digest, "architectures": ["amd64", "arm64"]},
        "imagePullSecrets": [{"name": "registry"}],
        "platformAssignedIds": true, "clusterDomain": "k8s.example", "logLevel": "debug",
        "operator": section, "gameDays": section,
    });
    values["gameDays"]["enabled"] = json!(true);
    values["gameDays"]["operatorFaults"] = json!(["db/shop", "db/mall"]);
    let objects = render("123", &values);
    assert!(!json!(objects).to_string().contains("katazuke-system"));

    let image = format!("example.com/k@{digest}");
    let arch = json!({"key": "kubernetes.io/arch", "operator": "In", "values": ["amd64", "arm64"]});
    for name in [OPERATOR, GAME_DAYS] {
        assert_eq!(objects[name]["metadata"]["namespace"], "123");
        let labels = &objects[name]["spec"]["template"]["metadata"]["labels"];
        assert_eq!(
            [&labels["team"], &labels["app.kubernetes.io/name"]],
            ["db", "katazuke"]
        );
        let pod = pod(&objects, name);
        assert_eq!(pod["containers"][0]["image"], image);
        assert_eq!(pod["containers"][0]["resources"]["limits"]["memory"], "1Gi");
        assert_eq!(pod["imagePullSecrets"], values["imagePullSecrets"]);
        assert_eq!(pod["tolerations"], section["tolerations"]);
        assert_eq!(pod["priorityClassName"], "high");
        let security = json!({"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}});
        assert_eq!(pod["securityContext"], security);
        let terms = json!([{"matchExpressions": [zone, arch]}, {"matchExpressions": [arch]}]);
        assert_eq!(
            pod["affinity"]["nodeAffinity"][required]["nodeSelectorTerms"],
            terms
        );
    }
    assert_eq!(env(pod(&objects, GAME_DAYS)), json!({"RUST_LOG": "debug"}));
    let expected = json!({
        "KATAZUKE_IMAGE": image, "KATAZUKE_IMAGE_ARCHITECTURES": "amd64,arm64",
        "KATAZUKE_CLUSTER_DOMAIN": "k8s.example", "KATAZUKE_PLATFORM_ASSIGNED_IDS": "true",
        "KATAZUKE_GAME_DAYS": "true", "KATAZUKE_OPERATOR_FAULTS": "db/shop,db/mall",
        "KATAZUKE_PROTECT_CRD": "true", "RUST_LOG": "debug",
    });
    assert_eq!(env(pod(&objects, OPERATOR)), expected);
}

#[test]
fn the_operator_leaves_a_failed_node_unless_the_values_tolerate_it() {
    let failed = |taint: &str, seconds: u32| {
        json!({
            "key": format!("node.kubernetes.io/{taint}"), "operator": "Exists",
            "effect": "NoExecute", "tolerationSeconds": seconds,
        })
    };
    let dedicated = json!({"key": "dedicated", "operator": "Exists"});
    let own = json!([dedicated, failed("not-ready", 600)]);
    let objects = render("ops", &json!({"operator": {"tolerations": own}}));
    assert_eq!(
        pod(&objects, OPERATOR)["tolerations"],
        json!([own[0], own[1], failed("unreachable", 30)])
    );
}

#[test]
fn a_namespace_scoped_release_needs_no_cluster_scoped_object() {
    let values = json!({"watchNamespace": "db", "clusterResources": false});
    let objects = render("ops", &values);
    let places = objects
        .iter()
        .map(|(name, it)| (name, it["metadata"]["namespace"].clone()));
    let expected = json!({
        OPERATOR: "ops",
        "PodDisruptionBudget/katazuke-operator": "ops",
        "ServiceAccount/katazuke-operator": "ops",
        "Role/katazuke-operator": "ops",
        "RoleBinding/katazuke-operator": "ops",
        "Role/katazuke-operator-clusters": "db",
        "RoleBinding/katazuke-operator-clusters": "db",
    });
    assert_eq!(places.collect::<Value>(), expected);
    let env = env(pod(&objects, OPERATOR));
    assert_eq!(env["KATAZUKE_WATCH_NAMESPACE"], "db");
    assert_eq!(env["KATAZUKE_PROTECT_CRD"], Value::Null);
}

#[test]
fn each_shard_has_a_deployment_and_may_renew_its_lease() {
    let objects = render("ops", &json!({"operator": {"shards": ["a", "b"]}}));
    assert_eq!(env(pod(&objects, OPERATOR))["KATAZUKE_SHARD"], Value::Null);
    for shard in ["a", "b"] {
        let name = format!("{OPERATOR}-{shard}");
        assert_eq!(env(pod(&objects, &name))["KATAZUKE_SHARD"], shard);
        let selector = &objects[&name]["spec"]["selector"]["matchLabels"];
        assert_eq!(selector[manifests::labels::SHARD], shard);
    }
    let leases = ["a", "b"].map(|shard| manifests::names::operator_lease(Some(shard)));
    let role = &objects["Role/katazuke-operator-shards"];
    assert_eq!(role["rules"][0]["resourceNames"], json!(leases));
}

#[test]
fn monitoring_objects_keep_the_alert_templates() {
    let monitoring =
        json!({"podMonitors": true, "prometheusRule": true, "labels": {"release": "p"}});
    let values = json!({"monitoring": monitoring, "gameDays": {"enabled": true}});
    let rendered = render("katazuke-system", &values);
    let expected = read(&project_root().join("monitoring/prometheus-operator.yaml")).unwrap();
    for (name, mut object) in parse(&expected) {
        object["metadata"]["labels"]["release"] = json!("p");
        assert_eq!(rendered[&name], object, "{name}");
    }
    let scoped = render(
        "ops",
        &json!({"monitoring": monitoring, "watchNamespace": "db"}),
    );
    let selector = &scoped["PodMonitor/katazuke-agent"]["spec"]["namespaceSelector"];
    assert_eq!(*selector, json!({"matchNames": ["db"]}));
}

#[test]
fn each_alert_links_to_its_runbook() {
    let url = "https://docs.example.com/runbooks/{alert}/";
    let values = json!({"monitoring": {"prometheusRule": true, "runbookUrl": url}});
    let objects = render("ops", &values);
    let groups = objects["PrometheusRule/katazuke"]["spec"]["groups"]
        .as_array()
        .unwrap();
    for rule in groups.iter().flat_map(|it| it["rules"].as_array().unwrap()) {
        let expected = rule["alert"]
            .as_str()
            .map(|name| format!("https://docs.example.com/runbooks/{name}/"));
        assert_eq!(rule["annotations"]["runbook_url"], json!(expected));
    }
}

/// The local cluster does not enforce NetworkPolicies, so this compares them with the Pods.
#[test]
fn network_policies_select_the_pods_and_have_no_rule_without_peers() {
    let policy = json!({"enabled": true, "namespaces": ["db"], "clients": [], "monitoring": []});
    let objects = render("ops", &json!({"networkPolicy": policy}));
    let spec = |name: &str| &objects[&format!("NetworkPolicy/katazuke-{name}")]["spec"];
    let peer = |name: &str| json!({"podSelector": spec(name)["podSelector"]});
    let operator = json!({
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "ops"}},
        "podSelector": objects[OPERATOR]["spec"]["selector"],
    });
    let rule = |port: u16, from: Value| json!({"ports": [{"port": port, "protocol": "TCP"}], "from": from});
    let proxies = peer("proxies");
    let mysql = rule(3306, json!([peer("instances"), peer("backups"), proxies]));
    let agent = rule(8443, json!([operator, peer("instances"), proxies]));
    assert_eq!(spec("instances")["ingress"], json!([mysql, agent]));
    let status = rule(8080, json!([operator, peer("instances")]));
    assert_eq!(spec("backups")["ingress"], json!([status]));
    assert_eq!(spec("controllers")["ingress"], Value::Null);
    assert_eq!(spec("proxies")["ingress"], Value::Null);

    let key = &spec("proxies")["podSelector"]["matchExpressions"][0]["key"];
    assert_eq!(key, manifests::proxy::POD_LABEL);
    let key = &spec("backups")["podSelector"]["matchExpressions"][0]["key"];
    assert_eq!(key, manifests::backup::POD_LABEL);
    let instance = read(&project_root().join("crates/manifests/tests/golden/pod.yaml")).unwrap();
    let instance = parse(&instance).into_values().next().unwrap();
    for (key, value) in spec("instances")["podSelector"]["matchLabels"]
        .as_object()
        .unwrap()
    {
        assert_eq!(&instance["metadata"]["labels"][key], value);
    }
}

#[test]
fn proxies_admit_only_clients_and_monitoring() {
    let [clients, monitoring] =
        ["shop", "prometheus"].map(|app| json!([{"podSelector": {"matchLabels": {"app": app}}}]));
    let policy = json!({
        "enabled": true, "namespaces": ["db"], "clients": clients, "monitoring": monitoring,
    });
    let objects = render("ops", &json!({"networkPolicy": policy}));
    let expected = json!([
        {"ports": [{"port": 3306, "protocol": "TCP"}], "from": clients},
        {"ports": [{"port": 8080, "protocol": "TCP"}], "from": monitoring},
    ]);
    let spec = &objects["NetworkPolicy/katazuke-proxies"]["spec"];
    assert_eq!(spec["ingress"], expected);
}

#[test]
fn invalid_values_are_refused() {
    for (values, words) in [
        (json!({"watchNamespaces": "db"}), "watchNamespaces"),
        (json!({"watchNamespace": "a,b"}), "watchNamespace"),
        (
            json!({"image": {"repository": "example.com/k:1"}}),
            "repository",
        ),
        (json!({"image": {"architectures": []}}), "architectures"),
        (json!({"operator": {"replicas": "two"}}), "replicas"),
        (json!({"operator": {"shards": ["A"]}}), "shards"),
        (
            json!({"watchNamespace": "db", "gameDays": {"enabled": true}}),
            "cannot be combined with watchNamespace",
        ),
    ] {
        for helm in Helm::ALL {
            let error = render_with(helm, "ops", &values).unwrap_err().to_string();
            assert!(error.contains(words), "{helm:?}, {values}: {error}");
        }
    }
}

#[test]
fn a_kustomize_overlay_changes_every_use_of_the_image() {
    let overlay = tempfile::tempdir().unwrap();
    std::os::unix::fs::symlink(project_root().join("deploy"), overlay.path().join("base")).unwrap();
    let image =
        json!({"name": "localhost/katazuke/katazuke", "newName": "example.com/k", "newTag": "1"});
    let kustomization = json!({"resources": ["base", "base/game-days"], "images": [image]});
    write(
        &overlay.path().join("kustomization.yaml"),
        kustomization.to_string(),
    )
    .unwrap();
    let mut kubectl = standalone_kubectl();
    let rendered = parse(&run(kubectl.arg("kustomize").arg(overlay.path())).unwrap());
    let files = [
        manifests::install("example.com/k:1"),
        manifests::game_days::install("example.com/k:1"),
    ];
    let files = files.into_iter().flat_map(Result::unwrap);
    let expected = by_name(files.flat_map(|file| file.documents));
    assert!(rendered.keys().eq(expected.keys()), "{:?}", rendered.keys());
    // Kustomize prints the schemas' limit 1.0 as 1.
    let text = |object: &Value| object.to_string().replace(".0,", ",").replace(".0}", "}");
    for (name, object) in &expected {
        assert_eq!(text(&rendered[name]), text(object), "{name}");
    }
}

#[test]
fn dependencies_have_allowed_licenses_and_sources() {
    let mut deny = conda_program("cargo-deny", tools::CARGO_DENY);
    run(deny
        .current_dir(project_root())
        .args(["--locked", "check", "licenses", "sources"]))
    .unwrap();
}

#[test]
fn workflows_pass_actionlint() {
    let workflows = project_root().join(".github/workflows").read_dir().unwrap();
    let files = workflows.map(|entry| entry.unwrap().path());
    run(conda_program("actionlint", tools::ACTIONLINT).args(files)).unwrap();
}

#[test]
fn the_argo_cd_health_checks_pass_their_tests() {
    // Go's test cache does not track the files that the tests read outside the module.
    let mut go = tools::ARGO_HEALTH_CHECKS.go("test").unwrap();
    run(go.arg("-count=1")).unwrap();
}

#[test]
fn the_dashboard_assets_pass_the_linter_and_the_type_checker() {
    let tool = |package: Tool, name| {
        let modules = package.install(&Progress::stderr());
        let mut command = std::process::Command::new(modules.unwrap().join(".bin").join(name));
        command.current_dir(
            project_root().join("crates/kubectl-katazuke/src/commands/dashboard/assets"),
        );
        command
    };
    let lint = "check --indent-style=space --error-on-warnings .";
    run(tool(tools::BIOME, "biome").args(lint.split(' '))).unwrap();
    let check = "--noEmit --strict --checkJs --target es2022 --moduleDetection force page.js";
    run(tool(tools::TYPESCRIPT, "tsc").args(check.split(' '))).unwrap();
}
