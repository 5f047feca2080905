//! Converts a planned `AgentCommand` to a wire request with addresses and the HA record version.

use std::time::Duration;

use gtid::Uuid;
use katazuke_core::record::{DurabilityLevel, Member, Ordinal};
use katazuke_core::replication::semisync::allowed_replicas;
use katazuke_core::{AgentCommand, Observed};
use wire::{Command, CommandRequest, MysqlEndpoint, RecordRevision, Topology, proxy};

use crate::pki::InstanceName;

const COMMAND_TIMEOUT: Duration = Duration::from_secs(5);
/// The agent looks for blocking sessions and checks the target.
const LOOK_AHEAD_MILLISECONDS: u64 = 4_000;
/// The proxies save their idle sessions, and the agent looks ahead again.
pub(super) const PROXY_PREPARATION_MILLISECONDS: u64 = proxy::SAVE_MILLISECONDS
    + LOOK_AHEAD_MILLISECONDS
    + proxy::RELEASE_MILLISECONDS
    + proxy::FINISH_MILLISECONDS;
/// Everything that the agent does before it blocks writes.
pub(super) const FREEZE_PREPARATION_MILLISECONDS: u64 =
    LOOK_AHEAD_MILLISECONDS + PROXY_PREPARATION_MILLISECONDS + proxy::HOLD_MILLISECONDS;
/// Added to the wait time of a `Freeze` command to get its timeout.
const FREEZE_TIMEOUT_MARGIN: Duration =
    Duration::from_millis(FREEZE_PREPARATION_MILLISECONDS + 3_000);

pub(crate) struct ClusterIdentity<'a> {
    pub name: &'a str,
    pub namespace: &'a str,
    pub uid: &'a str,
}

/// Builds the request for a command, stamped with the committed HA record.
pub(crate) fn build_request(
    cluster: &ClusterIdentity<'_>,
    observed: &Observed,
    to: Ordinal,
    uuid: Option<Uuid>,
    command: &AgentCommand,
) -> CommandRequest {
    let record = &observed.record;
    CommandRequest {
        cluster_uid: cluster.uid.to_owned(),
        uuid,
        revision: RecordRevision {
            version: record.version.0,
            epoch: record.epoch.0,
        },
        peers: allowed_peers(observed, to),
        topology: Some(build_topology(cluster, observed)),
        acknowledge: match record.enforce {
            DurabilityLevel::Received => wire::DurabilityLevel::Received,
            DurabilityLevel::Fsynced => wire::DurabilityLevel::Fsynced,
        },
        command: to_wire_command(cluster, command),
    }
}

pub(crate) fn command_timeout(command: &AgentCommand) -> Duration {
    if let AgentCommand::Freeze {
        wait_milliseconds, ..
    } = command
    {
        Duration::from_millis(*wait_milliseconds) + FREEZE_TIMEOUT_MARGIN
    } else {
        COMMAND_TIMEOUT
    }
}

/// Returns the part of the HA record that an agent needs when no operator is connected
/// (docs/internals/clustering.md, section 12).
fn build_topology(cluster: &ClusterIdentity<'_>, observed: &Observed) -> Topology {
    let record = &observed.record;
    let member = |member: &Member| {
        let (instance, host) = instance_and_host_name(cluster, member.ordinal);
        wire::TopologyMember {
            instance,
            uuid: member.uuid,
            incarnation: member.incarnation.clone(),
            host,
            port: wire::layout::AGENT_PORT,
        }
    };
    Topology {
        instances: observed.spec.replicas,
        primary: record.primary.as_ref().map(member),
        k: record.k,
        ackers: record.ackers.iter().map(member).collect(),
        watermark: record.watermark.clone(),
        transition: record.transition.as_ref().map(|active| active.id.clone()),
        standby: record.standby,
        demotion: record.demotion.clone(),
    }
}

/// The peers that may replicate from the instance.
fn allowed_peers(observed: &Observed, to: Ordinal) -> Vec<String> {
    let peers = allowed_replicas(observed, to).into_iter();
    let name =
        |ordinal| wire::peer_name(&observed.name(ordinal), observed.record.generation(ordinal));
    peers.map(name).collect()
}

fn mysql_endpoint(cluster: &ClusterIdentity<'_>, ordinal: Ordinal, uuid: Uuid) -> MysqlEndpoint {
    let (instance, host) = instance_and_host_name(cluster, ordinal);
    MysqlEndpoint {
        host,
        port: wire::layout::MYSQL_PORT,
        uuid,
        instance,
    }
}

fn instance_and_host_name(cluster: &ClusterIdentity<'_>, ordinal: Ordinal) -> (String, String) {
    let instance = format!("{}-{ordinal}", cluster.name);
    let names = InstanceName {
        instance: &instance,
        cluster: cluster.name,
        namespace: cluster.namespace,
    };
    let host = names.server_name();
    (instance, host)
}

fn to_wire_command(cluster: &ClusterIdentity<'_>, command: &AgentCommand) -> Command {
    match command {
        AgentCommand::Initialize => Command::Initialise,
        AgentCommand::Clone { donor, donor_uuid } => Command::Clone {
            donor: mysql_endpoint(cluster, *donor, *donor_uuid),
        },
        AgentCommand::Boot => Command::Boot,
        AgentCommand::Resume => Command::Resume,
        AgentCommand::StartReplication {
            source,
            source_uuid,
            within,
            acknowledge,
            defer_applier,
        } => Command::Follow {
            source: mysql_endpoint(cluster, *source, *source_uuid),
            within: within.clone(),
            acknowledge: *acknowledge,
            defer_applier: *defer_applier,
        },
        AgentCommand::Admit { source_uuid } => Command::Admit {
            source: *source_uuid,
        },
        AgentCommand::Fence => Command::Fence,
        AgentCommand::FenceSelf => Command::FenceSelf,
        AgentCommand::CatchUp => Command::CatchUp,
        AgentCommand::UnblockApplier => Command::UnblockApplier,
        AgentCommand::Warm {
            source,
            source_uuid,
        } => Command::Warm {
            source: mysql_endpoint(cluster, *source, *source_uuid),
        },
        AgentCommand::Promote { until, k } => Command::Promote {
            until: until.clone(),
            k: *k,
        },
        AgentCommand::SemiSync { k } => Command::SemiSync { k: *k },
        AgentCommand::Open { k } => Command::Open { k: *k },
        AgentCommand::ServeReads => Command::ServeReads,
        AgentCommand::OpenReads => Command::OpenReads,
        AgentCommand::CloseReads => Command::CloseReads,
        AgentCommand::Freeze {
            id,
            wait_milliseconds,
            target,
        } => Command::Freeze {
            id: id.clone(),
            wait_milliseconds: *wait_milliseconds,
            target: target.map(|ordinal| instance_and_host_name(cluster, ordinal).0),
        },
        AgentCommand::RenewUuid => Command::RenewUuid,
        AgentCommand::Stop => Command::Stop,
        AgentCommand::TruncateBinlog { epoch, kept } => Command::Trim {
            epoch: epoch.0,
            kept: kept.clone(),
        },
        AgentCommand::Discard { epoch, kept } => Command::Discard {
            epoch: epoch.0,
            kept: kept.clone(),
        },
        AgentCommand::DiscardRelayLogs { kept } => Command::DiscardRelayLogs { kept: kept.clone() },
        AgentCommand::DropArchive {
            name,
            gtids,
            older_than_seconds,
        } => Command::DropArchive {
            name: name.clone(),
            gtids: gtids.clone(),
            older_than_seconds: *older_than_seconds,
        },
        AgentCommand::EnsureApp => Command::EnsureApp,
        AgentCommand::Enforce => Command::Peers,
        AgentCommand::CommitEmpty { gtids } => Command::CommitEmpty {
            gtids: gtids.clone(),
        },
        AgentCommand::RevertSettings { settings } => Command::PutBack {
            settings: settings.clone(),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Agents base autonomous decisions on this topology, so it must match the HA record.
    #[test]
    fn request_topology_matches_ha_record() {
        let snapshot = "record: v=9 e=3 primary=0/a/i1 k=1 ackers=1/b/i2 watermark=a:1-4 transition=failover/fencing/9/0/-\n\
                       shop-0: running=a executed=a:1-5 k=1 end=1:100 writes role=primary\n\
                       shop-1: running=b executed=a:1-5 reads from=a acks pos=1:100 role=replica\n";
        let observed = scenario::parse_snapshot(snapshot).unwrap();
        let cluster = ClusterIdentity {
            name: "shop",
            namespace: "db",
            uid: "uid-1",
        };
        let sent =
            build_request(&cluster, &observed, Ordinal(1), None, &AgentCommand::Fence).topology;
        let record = &observed.record;
        let member = |member: &Member, instance: &str| wire::TopologyMember {
            instance: instance.to_owned(),
            uuid: member.uuid,
            incarnation: member.incarnation.clone(),
            host: format!("{instance}.shop.db.svc"),
            port: wire::layout::AGENT_PORT,
        };
        assert_eq!(
            sent,
            Some(Topology {
                instances: observed.spec.replicas,
                primary: record.primary.as_ref().map(|p| member(p, "shop-0")),
                k: 1,
                ackers: vec![member(&record.ackers[0], "shop-1")],
                watermark: record.watermark.clone(),
                transition: record.transition.as_ref().map(|active| active.id.clone()),
                standby: record.standby,
                demotion: wire::demotion::Demotion::default(),
            })
        );
    }
}
