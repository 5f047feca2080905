//! Changes by other controllers and users are either preserved, or reverted and reported, without
//! update loops or restarts (the W rules in docs/testing.md). Writes are counted in the audit log.

use std::time::{Duration, Instant};

use e2e::{Field, position, stage};
use serde_json::{Value, json};
use testbed::image::MYSQL;

/// Covers every operator timer except the ten-minute retry for yielded fields.
const REST: Duration = Duration::from_secs(20);

fn healthy(test: &str, spec: &Value) -> Field {
    let field = Field::with(test, spec);
    field.is_healthy();
    Field::settle(&[&field]);
    field
}

/// Waits for the predicate and returns the elapsed time.
fn until(field: &Field, what: &str, is_so: impl Fn() -> bool) -> Duration {
    let begun = Instant::now();
    field.until(what, |_| is_so());
    begun.elapsed()
}

#[test]
fn w2_labels_and_annotations_of_others_stay_and_cost_no_write() {
    let field = healthy("w2", &json!({"replicas": 2}));
    let (children, pods) = (field.children(), field.pods());
    assert_eq!(children.len(), 13, "{children:#?}");
    let foreign = json!({"metadata": {
        "labels": {"team.example/owner": "them"},
        "annotations": {"team.example/note": "theirs"},
    }});
    for child in &children {
        field.apply_as("argocd", child, &foreign);
    }
    Field::are_quiet(&[&field], REST);
    for child in &children {
        let metadata = field.json(child)["metadata"].clone();
        assert_eq!(metadata["labels"]["team.example/owner"], "them", "{child}");
        assert_eq!(
            metadata["annotations"]["team.example/note"], "theirs",
            "{child}"
        );
    }
    assert_eq!(field.pods(), pods, "no Pod was recreated");
}

/// Simulates a policy that replaces a tag with a digest.
fn rewritten_image() -> String {
    format!("{MYSQL}-as-rewritten")
}

/// Adds a label, an annotation, and a variable to every Pod, and rewrites its
/// image; sets the type of Services.
fn policy(namespace: &str) -> [Value; 2] {
    let name = format!("rewrite-{namespace}");
    let rules = json!([{
        "apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE", "UPDATE"],
        "resources": ["pods", "services"],
    }]);
    let expression = r#"
        object.kind == "Service" ? [
          JSONPatch{op: "add", path: "/spec/sessionAffinity", value: "ClientIP"},
          JSONPatch{op: "replace", path: "/spec/type", value: has(object.spec.clusterIP) && object.spec.clusterIP == "None" ? "ClusterIP" : "NodePort"}
        ] : (has(object.metadata.annotations) && "policy.example/seen" in object.metadata.annotations) ? [] : [
          JSONPatch{op: "add", path: "/metadata/labels/policy.example~1seen", value: "yes"},
          JSONPatch{op: "add", path: "/metadata/annotations/policy.example~1seen", value: "yes"},
          JSONPatch{op: "add", path: "/spec/containers/0/env", value: [{"name": "POLICY", "value": "was here"}]},
          JSONPatch{op: "replace", path: "/spec/containers/0/image", value: "IMAGE"}
        ]"#;
    let expression = expression.replace("IMAGE", &rewritten_image());
    let group = "admissionregistration.k8s.io/v1beta1";
    [
        json!({
            "apiVersion": group, "kind": "MutatingAdmissionPolicy", "metadata": {"name": name},
            "spec": {
                "matchConstraints": {"resourceRules": rules},
                "failurePolicy": "Fail", "reinvocationPolicy": "Never",
                "mutations": [{"patchType": "JSONPatch", "jsonPatch": {"expression": expression}}],
            },
        }),
        json!({
            "apiVersion": group, "kind": "MutatingAdmissionPolicyBinding", "metadata": {"name": name},
            "spec": {
                "policyName": name,
                "matchResources": {"namespaceSelector": {"matchLabels": {
                    "kubernetes.io/metadata.name": namespace,
                }}},
            },
        }),
    ]
}

#[test]
fn w4_a_field_that_another_manager_takes_is_left_or_taken_back_as_the_table_says() {
    let field = healthy("w4", &json!({}));
    let pods = field.pods();
    let service = "service/shop-primary";
    field.apply_as("argocd", service, &json!({"spec": {"type": "NodePort"}}));
    let told = until(&field, "the conflict to be reported", || {
        let told = field.told("FieldConflict");
        told.iter()
            .any(|note| note.contains(".spec.type") && note.contains("argocd"))
    });
    println!("spec.type: reported after {:.1} s", told.as_secs_f64());
    assert!(told < Duration::from_secs(5), "{told:?}");
    field.until("the condition", |picture| {
        let said = picture.condition("FieldConflict");
        said.is_some_and(|said| said.status == "True" && said.message.contains("argocd"))
    });
    assert_eq!(field.field(service, "/spec/type"), "NodePort", "left");
    Field::settle(&[&field]);
    Field::are_quiet(&[&field], REST);

    let selector = json!({"spec": {"selector": {"mysql.katazuke.dev/role": "nobody"}}});
    field.apply_as("argocd", service, &selector);
    let role = "/spec/selector/mysql.katazuke.dev~1role";
    let back = until(&field, "the selector to be back", || {
        field.field(service, role) == "primary"
    });
    println!("spec.selector: back after {:.1} s", back.as_secs_f64());
    let pod = format!("pod/{}", pods[0].0);
    let label = json!({"metadata": {"labels": {"mysql.katazuke.dev/role": "replica"}}});
    field.apply_as("argocd", &pod, &label);
    let role = "/metadata/labels/mysql.katazuke.dev~1role";
    let back = until(&field, "the role to be back", || {
        field.field(&pod, role) == "primary"
    });
    println!("role label: back after {:.1} s", back.as_secs_f64());
    field.until("both to be reported", |_| {
        let told = field.told("FieldTaken");
        let of = |what: &str| {
            told.iter()
                .any(|note| note.contains(what) && note.contains("argocd"))
        };
        of(".spec.selector") && of("role")
    });
    assert_eq!(field.pods(), pods);
    // Whoever gave the field up is not in the way any more.
    field.apply_as("argocd", service, &json!({}));
    field.until("no conflict", |picture| {
        let said = picture.condition("FieldConflict");
        said.is_some_and(|said| said.status == "False")
    });
    assert_eq!(field.field(service, "/spec/type"), "ClusterIP");
}

#[test]
fn w4_what_another_version_of_us_owned_is_moved_and_given_up_without_a_word() {
    let field = healthy("w4-former", &json!({}));
    let service = "service/shop-primary";
    let former = json!({"spec": {"type": "NodePort"}, "metadata": {"labels": {"former": "one"}}});
    field.apply_as("katazuke/everything", service, &former);
    field.until("the field to be as wanted", |_| {
        field.field(service, "/spec/type") == "ClusterIP"
    });
    field.until("the former manager to hold nothing", |_| {
        let json = field.json(service);
        let managers = json["metadata"]["managedFields"].as_array().unwrap();
        managers
            .iter()
            .all(|entry| entry["manager"] != "katazuke/everything")
    });
    assert_eq!(field.field(service, "/metadata/labels/former"), Value::Null);
    assert_eq!(field.told("FieldTaken"), Vec::<String>::new());
    assert_eq!(field.told("FieldConflict"), Vec::<String>::new());
    Field::settle(&[&field]);
    Field::are_quiet(&[&field], REST);
}

#[test]
fn w5_a_volume_that_somebody_enlarged_stays_so() {
    let field = healthy("w5", &json!({}));
    let (claim, size) = (
        "persistentvolumeclaim/data-shop-0-0",
        "/spec/resources/requests/storage",
    );
    let larger = json!({"spec": {"resources": {"requests": {"storage": "500Mi"}}}});
    field.kubectl(&["patch", claim, "--patch", &larger.to_string()]);
    field.until("the volume to be larger", |_| {
        field.field(claim, "/status/capacity/storage") == "500Mi"
    });
    Field::settle(&[&field]);
    Field::are_quiet(&[&field], REST);
    // A spec that grows, but not as far.
    field.set(&json!({"storage": {"size": "450Mi"}}));
    field.is_healthy();
    Field::settle(&[&field]);
    assert_eq!(field.field(claim, size), "500Mi");
    Field::are_quiet(&[&field], REST);
}

#[test]
fn w7_what_people_do_to_pods_by_hand_restarts_nothing_and_is_put_right_where_it_matters() {
    let field = healthy("w7", &json!({}));
    let pods = field.pods();
    let before = position();
    field.kubectl(&[
        "annotate",
        "pod/shop-0",
        "kubectl.kubernetes.io/restartedAt=now",
    ]);
    field.kubectl(&["label", "pod/shop-0", "team=them"]);
    Field::are_quiet(&[&field], REST);
    // A Pod without the label by which it is found looks deleted.
    for label in [
        "app.kubernetes.io/managed-by",
        "mysql.katazuke.dev/cluster",
        "app.kubernetes.io/component",
        "mysql.katazuke.dev/role",
    ] {
        let pointer = format!("/metadata/labels/{}", label.replace('/', "~1"));
        let was = field.field("pod/shop-0", &pointer);
        field.kubectl(&["label", "pod/shop-0", &format!("{label}-")]);
        let back = until(&field, label, || field.field("pod/shop-0", &pointer) == was);
        println!("{label}: back after {:.1} s", back.as_secs_f64());
    }
    field.is_healthy();
    assert_eq!(field.pods(), pods, "no Pod was recreated");
    let told = field.told("FieldPutBack");
    assert!(
        told.iter().any(|note| note.contains("managed-by")),
        "{told:#?}"
    );
    println!(
        "{} writes for four labels",
        field.written_since(before).len()
    );
    Field::settle(&[&field]);
    Field::are_quiet(&[&field], REST);
}

#[test]
fn w8_what_the_api_server_or_a_cloud_fills_in_is_not_fought_over() {
    let spec = json!({
        "primaryService": {"type": "NodePort", "annotations": {"lb.example/name": "a"}},
        "replicaService": {"type": "LoadBalancer"},
    });
    let field = healthy("w8", &spec);
    let ports = || {
        let of = |service: &str| field.field(service, "/spec/ports/0/nodePort");
        (of("service/shop-primary"), of("service/shop-replica"))
    };
    let before = ports();
    assert!(before.0.is_number() && before.1.is_number(), "{before:?}");
    let local = json!({"spec": {"externalTrafficPolicy": "Local"}}).to_string();
    let address =
        json!({"status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}}).to_string();
    field.kubectl(&["patch", "service/shop-primary", "--patch", &local]);
    let cloud = [
        "patch",
        "service/shop-replica",
        "--subresource=status",
        "--patch",
    ];
    field.kubectl(&[&cloud[..], &[address.as_str()]].concat());
    Field::settle(&[&field]);
    Field::are_quiet(&[&field], REST);
    assert_eq!(ports(), before);
    let policy = field.field("service/shop-primary", "/spec/externalTrafficPolicy");
    assert_eq!(policy, "Local");
    // And a type that is taken away again takes its ports along.
    field.set(&json!({}));
    field.until("no port of the nodes", |_| {
        ports() == (Value::Null, Value::Null)
    });
    let gone = field.field(
        "service/shop-primary",
        "/metadata/annotations/lb.example~1name",
    );
    assert_eq!(
        gone,
        Value::Null,
        "an annotation that is not wanted any more"
    );
}

#[test]
fn w9_the_same_amounts_in_other_units_change_nothing() {
    let amounts = |storage: &str, cpu: &str, memory: &str| {
        json!({
            "storage": {"size": storage},
            "resources": {"requests": {"cpu": cpu, "memory": memory}},
        })
    };
    let field = healthy("w9", &amounts("409600Ki", "50m", "256Mi"));
    let (pods, children) = (field.pods(), versions(&field));
    for other in [
        amounts("400Mi", "0.05", "262144Ki"),
        amounts("419430400", "0.050", "268435456"),
        amounts("0.390625Gi", "50m", "0.25Gi"),
    ] {
        field.set(&other);
        field.is_healthy();
        Field::settle(&[&field]);
    }
    assert_eq!(field.pods(), pods, "no Pod was recreated");
    assert_eq!(versions(&field), children, "nothing was written");
    Field::are_quiet(&[&field], REST);
}

fn versions(field: &Field) -> Vec<(String, Value)> {
    let children = field.children().into_iter();
    let of = |child: String| {
        let version = field.field(&child, "/metadata/resourceVersion");
        (child, version)
    };
    children.map(of).collect()
}

#[test]
fn w3_a_policy_that_rewrites_what_we_write_causes_no_restart_and_no_loop() {
    let field = healthy("w3", &json!({}));
    let namespace = field.name.namespace.clone();
    stage()
        .cluster
        .tag_image(MYSQL, &rewritten_image())
        .unwrap();
    for object in policy(&namespace) {
        stage().apply_text(&object.to_string()).unwrap();
    }
    let probe = [
        "create",
        "service",
        "clusterip",
        "probe",
        "--tcp=80",
        "--dry-run=server",
    ];
    let probe = [&probe[..], &["--output=jsonpath={.spec.sessionAffinity}"]].concat();
    field.until("the policy to be in force", |_| {
        field.kubectl(&probe) == "ClientIP"
    });
    // What is made from now on is rewritten.
    field.kubectl(&["delete", "service/shop-primary", "service/shop-replica"]);
    field.kubectl(&["delete", "pod/shop-0"]);
    let seen = "/metadata/labels/policy.example~1seen";
    let affinity = "/spec/sessionAffinity";
    field.until("the policy to take effect", |picture| {
        let there = field.children();
        let all = ["pod/shop-0", "service/shop-primary", "service/shop-replica"];
        all.iter().all(|one| there.contains(&(*one).to_owned()))
            && field.field("pod/shop-0", seen) == "yes"
            && field.field("service/shop-primary", affinity) == "ClientIP"
            && picture.is_settled()
    });
    let image = field.field("pod/shop-0", "/spec/containers/0/image");
    assert_ne!(image, MYSQL, "the image was rewritten");
    Field::settle(&[&field]);
    let pods = field.pods();
    Field::are_quiet(&[&field], REST);
    assert_eq!(field.pods(), pods, "no Pod was recreated");
    let told = field.told("FieldConflict");
    assert!(
        told.iter().any(|note| note.contains("admission")),
        "{told:#?}"
    );
    for kind in ["mutatingadmissionpolicybinding", "mutatingadmissionpolicy"] {
        let name = format!("rewrite-{namespace}");
        stage().cluster.kubectl(["delete", kind, &name]).unwrap();
    }
}
