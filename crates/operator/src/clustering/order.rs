//! Converts a planned `AgentCommand` to a wire request with addresses and the HA record version.

use std::time::Duration;

use gtid::Uuid;
use katazuke_core::record::{Acknowledge, Member, Ordinal};
use katazuke_core::semisync::may_replicate;
use katazuke_core::{Directive, Observed};
use wire::{Act, Endpoint, Order, Stamp, Topology};

use crate::pki::InstanceName;

const BOUND: Duration = Duration::from_secs(5);
/// Added to the wait time of a `Freeze` command to get its timeout.
const BOUND_FREEZE_MORE: Duration = Duration::from_secs(3);

/// Identifies the MySQLCluster that a command belongs to.
pub(crate) struct Cluster<'a> {
    pub name: &'a str,
    pub namespace: &'a str,
    pub uid: &'a str,
}

/// Builds the request for a command, stamped with the committed HA record.
pub(crate) fn order(
    cluster: &Cluster<'_>,
    observed: &Observed,
    to: Ordinal,
    uuid: Option<Uuid>,
    directive: &Directive,
) -> Order {
    let record = &observed.record;
    Order {
        cluster_uid: cluster.uid.to_owned(),
        uuid,
        stamp: Stamp {
            version: record.version,
            epoch: record.epoch,
        },
        peers: peers(observed, to),
        topology: Some(topology(cluster, observed)),
        acknowledge: match record.enforce {
            Acknowledge::Received => wire::Acknowledge::Received,
            Acknowledge::Fsynced => wire::Acknowledge::Fsynced,
        },
        act: act(cluster, directive),
    }
}

/// Returns how long to wait for the reply.
pub(crate) fn bound(directive: &Directive) -> Duration {
    match directive {
        Directive::Freeze {
            id: _,
            wait_milliseconds,
        } => Duration::from_millis(*wait_milliseconds) + BOUND_FREEZE_MORE,
        Directive::Initialise
        | Directive::Clone { .. }
        | Directive::Boot
        | Directive::Resume
        | Directive::Stop
        | Directive::RenewUuid
        | Directive::Follow { .. }
        | Directive::Admit { .. }
        | Directive::Fence
        | Directive::FenceSelf
        | Directive::CatchUp
        | Directive::Promote { .. }
        | Directive::SemiSync { .. }
        | Directive::Open { .. }
        | Directive::ServeReads
        | Directive::OpenReads
        | Directive::CloseReads
        | Directive::Trim { .. }
        | Directive::Discard { .. }
        | Directive::DiscardRelayLogs { .. }
        | Directive::DropArchive { .. }
        | Directive::EnsureApp
        | Directive::PutBack { .. }
        | Directive::Enforce => BOUND,
    }
}

/// Returns the part of the HA record that an agent needs when no operator is connected
/// (docs/clustering.md, section 12).
fn topology(cluster: &Cluster<'_>, observed: &Observed) -> Topology {
    let record = &observed.record;
    let member = |member: &Member| {
        let (instance, host) = named(cluster, member.ordinal);
        wire::Member {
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
        transition: record.transition.as_ref().map(|begun| begun.id.clone()),
    }
}

/// Returns the peers that may replicate from the instance.
fn peers(observed: &Observed, to: Ordinal) -> Vec<String> {
    let peers = may_replicate(observed, to).into_iter();
    let name =
        |ordinal| wire::peer_name(&observed.name(ordinal), observed.record.generation(ordinal));
    peers.map(name).collect()
}

fn endpoint(cluster: &Cluster<'_>, ordinal: Ordinal, uuid: Uuid) -> Endpoint {
    let (instance, host) = named(cluster, ordinal);
    Endpoint {
        host,
        port: wire::layout::MYSQL_PORT,
        uuid,
        instance,
    }
}

/// Returns the instance name and the DNS name in its certificate.
fn named(cluster: &Cluster<'_>, ordinal: Ordinal) -> (String, String) {
    let instance = format!("{}-{ordinal}", cluster.name);
    let names = InstanceName {
        instance: &instance,
        cluster: cluster.name,
        namespace: cluster.namespace,
    };
    let host = names.server_name();
    (instance, host)
}

fn act(cluster: &Cluster<'_>, directive: &Directive) -> Act {
    match directive {
        Directive::Initialise => Act::Initialise,
        Directive::Clone { donor, donor_uuid } => Act::Clone {
            donor: endpoint(cluster, *donor, *donor_uuid),
        },
        Directive::Boot => Act::Boot,
        Directive::Resume => Act::Resume,
        Directive::Follow {
            source,
            source_uuid,
            within,
        } => Act::Follow {
            source: endpoint(cluster, *source, *source_uuid),
            within: within.clone(),
        },
        Directive::Admit { source_uuid } => Act::Admit {
            source: *source_uuid,
        },
        Directive::Fence => Act::Fence,
        Directive::FenceSelf => Act::FenceSelf,
        Directive::CatchUp => Act::CatchUp,
        Directive::Promote { until, k } => Act::Promote {
            until: until.clone(),
            k: *k,
        },
        Directive::SemiSync { k } => Act::SemiSync { k: *k },
        Directive::Open { k } => Act::Open { k: *k },
        Directive::ServeReads => Act::ServeReads,
        Directive::OpenReads => Act::OpenReads,
        Directive::CloseReads => Act::CloseReads,
        Directive::Freeze {
            id,
            wait_milliseconds,
        } => Act::Freeze {
            id: id.clone(),
            wait_milliseconds: *wait_milliseconds,
        },
        Directive::RenewUuid => Act::RenewUuid,
        Directive::Stop => Act::Stop,
        Directive::Trim { epoch, kept } => Act::Trim {
            epoch: *epoch,
            kept: kept.clone(),
        },
        Directive::Discard { epoch, kept } => Act::Discard {
            epoch: *epoch,
            kept: kept.clone(),
        },
        Directive::DiscardRelayLogs { kept } => Act::DiscardRelayLogs { kept: kept.clone() },
        Directive::DropArchive {
            name,
            gtids,
            older_than_seconds,
        } => Act::DropArchive {
            name: name.clone(),
            gtids: gtids.clone(),
            older_than_seconds: *older_than_seconds,
        },
        Directive::EnsureApp => Act::EnsureApp,
        Directive::Enforce => Act::Peers,
        Directive::PutBack { settings } => Act::PutBack {
            settings: settings.clone(),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Agents base autonomous decisions on this topology, so it must match the HA record.
    #[test]
    fn an_order_tells_the_record_that_it_rests_on() {
        let picture = "record: v=9 e=3 primary=0/a/i1 k=1 ackers=1/b/i2 watermark=a:1-4 transition=failover/fencing/9/0/-\n\
                       shop-0: running=a executed=a:1-5 k=1 end=1:100 writes role=primary\n\
                       shop-1: running=b executed=a:1-5 reads from=a acks pos=1:100 role=replica\n";
        let observed = katazuke_core::notation::observed(picture).unwrap();
        let cluster = Cluster {
            name: "shop",
            namespace: "db",
            uid: "uid-1",
        };
        let told = order(&cluster, &observed, Ordinal(1), None, &Directive::Fence).topology;
        let record = &observed.record;
        let member = |member: &Member, instance: &str| wire::Member {
            instance: instance.to_owned(),
            uuid: member.uuid,
            incarnation: member.incarnation.clone(),
            host: format!("{instance}.shop.db.svc"),
            port: wire::layout::AGENT_PORT,
        };
        assert_eq!(
            told,
            Some(Topology {
                instances: observed.spec.replicas,
                primary: record.primary.as_ref().map(|p| member(p, "shop-0")),
                k: 1,
                ackers: vec![member(&record.ackers[0], "shop-1")],
                watermark: record.watermark.clone(),
                transition: record.transition.as_ref().map(|begun| begun.id.clone()),
            })
        );
    }
}
