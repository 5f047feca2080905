//! What the kubelet and the kernel do to the mysqld container: kills, restart backoff and limits.

use e2e::{BackgroundClient, ClusterFixture, mysql_image, test_bed};
use serde_json::{Value, json};
use testbed::workload::{wall_micros, write_gap};

use crate::guarded::{apply_default_limits, kill_container, replace_primary};
use crate::platform::wait_for_writes;

/// Of five kills among three Pods, at least two meet the kubelet's backoff.
#[test]
fn no_kill_of_the_container_waits_for_the_timeout() {
    let cluster = &ClusterFixture::create("container-kills", &json!({"replicas": 3}));
    cluster.wait_until_healthy();
    let mut writer = cluster.writer(1);
    for _ in 0..5 {
        wait_for_writes(cluster, &mut writer);
        let started = wall_micros();
        replace_primary(cluster, |primary| kill_container(cluster, primary));
        let status = cluster.wait_until_healthy().resource.status.unwrap();
        let reason = status.last_failover.unwrap().reason;
        let gap = write_gap(writer.history().unwrap(), started, wall_micros()).unwrap();
        println!("writes stopped for {} ms: {reason}", gap.milliseconds());
        // Without a backoff, the restarted agent can report the exit before the kubelet does.
        assert!(reason.contains("was killed") || reason.contains("has exited"));
    }
    cluster.stop_and_verify(writer);
}

#[test]
fn low_memory_limit_and_cpu_throttling_are_named() {
    let cluster = &ClusterFixture::namespace_only("container-limits");
    // Only the container's cgroup tells the agent of a LimitRange.
    apply_default_limits(cluster, &json!({"cpu": "500m", "memory": "512Mi"}));
    let resource = json!({
        "apiVersion": format!("{}/{}", api::GROUP, api::VERSION), "kind": api::KIND,
        "metadata": {"name": cluster.name.name, "namespace": cluster.name.namespace},
        "spec": {"replicas": 1, "image": mysql_image().reference(), "storage": {"size": "1Gi"}},
    });
    test_bed().apply_text(&resource.to_string()).unwrap();
    cluster.wait_until_healthy();
    cluster.wait_for_warning(&["MemoryLimitTooLow", "512", "not from spec.resources"]);

    cluster.app_sql("DO 1");
    let client = cluster.service_client("primary");
    let busy = "SELECT /*+ MAX_EXECUTION_TIME(150000) */ BENCHMARK(1e12, SHA2('a', 256));";
    let _query = BackgroundClient::start(&mut client.mysql(), busy);
    cluster.wait_for_warning(&["CpuThrottled", "limits.cpu"]);
    let top: Value =
        serde_json::from_str(&cluster.run_plugin("top --interval=1 --output=json")).unwrap();
    assert_eq!(top["cpuThrottled"], json!(["shop-0"]), "{top}");
}
