//! Prometheus metrics for the agent and mysqld, rendered on each scrape. The endpoint is
//! unauthenticated, so it must not expose secrets or use user input as labels.

mod exporter;
mod sampler;
mod text;
mod value;

use std::time::Duration;

use wire::{AgentState, Mysqld, Replication, Server, layout};

use crate::{agent::Agent, certificate, probes::serves};
pub(crate) use sampler::Sampler;
use text::Text;

/// Values available without querying mysqld.
struct Known {
    state: AgentState,
    uptime: Duration,
    operator_silent: Duration,
    certificate_expiry: Option<i64>,
    flush: Option<Duration>,
}

/// Renders all metrics as OpenMetrics text.
pub(crate) async fn page(agent: &Agent, sampler: &Sampler) -> String {
    let known = Known {
        state: agent.state(),
        uptime: agent.uptime(),
        operator_silent: agent.audience.silence(),
        certificate_expiry: certificate::expiry(&agent.options.tls(layout::TLS_CERT)).ok(),
        flush: agent.flushes.typical(),
    };
    let answers = match (&known.state.mysqld, agent.running()) {
        (Mysqld::Running { .. }, Some(running)) => sampler.answers(&running).await,
        (Mysqld::Running { .. } | Mysqld::Starting | Mysqld::Gated { .. }, _) => None,
    };
    let mut text = Text::default();
    add_own(&mut text, &known);
    exporter::add(&mut text, answers.as_deref());
    text.to_string()
}

fn add_own(text: &mut Text, known: &Known) {
    let Known {
        state,
        uptime,
        operator_silent,
        certificate_expiry,
        flush,
    } = known;
    text.gauge(
        "katazuke_agent_uptime_seconds",
        "Time since the agent started",
        uptime.as_secs(),
    );
    if let Some(expiry) = certificate_expiry {
        text.gauge(
            "katazuke_agent_certificate_expiry_time_seconds",
            "Unix time at which the instance certificate expires",
            expiry,
        );
    }
    text.gauge(
        "katazuke_agent_version_seen",
        "Highest HA record version received from the operator",
        state.seen.version,
    );
    add_disk(text, state);
    if let Some(flush) = flush {
        text.gauge(
            "katazuke_agent_disk_flush_seconds",
            "Median of recent fsync latencies on the data volume",
            flush.as_secs_f64(),
        );
    }
    add_alone(text, state, *operator_silent);
    let server = match &state.mysqld {
        Mysqld::Running { server } => Some(server),
        Mysqld::Gated { .. } | Mysqld::Starting => None,
    };
    text.gauge(
        "katazuke_agent_mysqld_up",
        "1 if mysqld is running and has finished starting",
        u8::from(server.is_some()),
    );
    text.gauge(
        "katazuke_agent_mysqld_serving",
        "1 if mysqld is serving reads or writes",
        u8::from(serves(state)),
    );
    if let Some(server) = server {
        add_server(text, server);
    }
}

fn add_disk(text: &mut Text, state: &AgentState) {
    let wire::Disk {
        total_bytes,
        free_bytes,
    } = state.disk;
    text.gauge(
        "katazuke_agent_disk_total_bytes",
        "Size of the data volume",
        total_bytes,
    );
    text.gauge(
        "katazuke_agent_disk_free_bytes",
        "Space available to MySQL on the data volume",
        free_bytes,
    );
    text.gauge(
        "katazuke_agent_disk_used_bytes",
        "Space on the data volume that is used or reserved by the file system",
        total_bytes.saturating_sub(free_bytes),
    );
}

fn add_alone(text: &mut Text, state: &AgentState, operator_silent: Duration) {
    let alone = state.alone.clone().unwrap_or_default();
    text.gauge(
        "katazuke_agent_operator_silent_seconds",
        "Time since an operator was last connected; 0 while connected",
        operator_silent.as_secs(),
    );
    text.gauge(
        "katazuke_agent_closed_alone",
        "1 if no operator is connected and the agent cannot safely resume mysqld",
        u8::from(alone.stays.is_some()),
    );
    text.gauge(
        "katazuke_agent_resumed_alone_time_seconds",
        "Unix time at which the primary resumed writes without an operator; 0 if it has not \
         under the current HA record version",
        alone.resumed_at_seconds.unwrap_or_default(),
    );
}

fn add_server(text: &mut Text, server: &Server) {
    text.gauge(
        "katazuke_agent_mysqld_read_only",
        "1 if super_read_only is in effect",
        u8::from(server.read_only),
    );
    text.gauge(
        "katazuke_agent_mysqld_executed_transactions",
        "Transactions in gtid_executed",
        server.executed.count(),
    );
    text.gauge(
        "katazuke_agent_mysqld_waiting_sessions",
        "Nonzero if commits are waiting for a semi-sync acknowledgement",
        server.semi_sync.waiting,
    );
    text.gauge(
        "katazuke_agent_mysqld_unacknowledged_transactions",
        "Commits completed without a semi-sync acknowledgement",
        server.semi_sync.no_tx,
    );
    text.gauge(
        "katazuke_agent_mysqld_clients",
        "Client connections",
        server.clients,
    );
    if let Some(replication) = &server.replication {
        add_replication(text, replication);
    }
}

fn add_replication(text: &mut Text, replication: &Replication) {
    text.gauge(
        "katazuke_agent_mysqld_acknowledges",
        "1 if this replica sends semi-sync acknowledgements",
        u8::from(replication.semi_sync_active),
    );
    if let Some(lag) = replication.lag_seconds {
        text.gauge(
            "katazuke_agent_mysqld_lag_seconds",
            "Replication lag (Seconds_Behind_Source)",
            lag,
        );
    }
}

#[cfg(test)]
mod tests;
