//! The MySQLCluster of `cargo xtask bench in-use`, and the table that compares the write gaps of the
//! database in use with those of the empty database.

use drills::demo::Fault;
use serde_json::json;
use testbed::harness::MysqlClusterName;
use testbed::image::MysqlImage;
use testbed::terminal::Table;

use crate::gaps::{format_gap, gap_cells};
use crate::statistics::median;

pub const FAULTS: [Fault; 2] = [Fault::SwitchOver { to: None }, Fault::KillMysqld];
/// The rows that sysbench uses in the empty database: 2 MB.
pub const INITIAL_ROWS: u64 = 10_000;
/// About four times the buffer pool.
pub const ROWS_IN_USE: u64 = 600_000;
pub const BUFFER_POOL: &str = "32M";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Usage {
    Empty,
    InUse,
}

impl Usage {
    const ALL: [Self; 2] = [Self::Empty, Self::InUse];

    pub fn title(self) -> &'static str {
        match self {
            Self::Empty => "empty",
            Self::InUse => "in use",
        }
    }

    pub fn rows(self) -> u64 {
        match self {
            Self::Empty => INITIAL_ROWS,
            Self::InUse => ROWS_IN_USE,
        }
    }
}

pub fn manifest(name: &MysqlClusterName) -> serde_json::Value {
    json!({
        "apiVersion": format!("{}/{}", api::GROUP, api::VERSION),
        "kind": api::KIND,
        "metadata": {"name": name.name, "namespace": name.namespace},
        "spec": {
            "replicas": 3,
            "image": MysqlImage::default().reference(),
            // The local cluster's volumes are sparse files.
            "storage": {"size": "32Gi"},
            "resources": {
                "requests": {"cpu": "100m", "memory": "384Mi"},
                "limits": {"memory": "2Gi"},
            },
            "config": {
                "innodb_buffer_pool_size": BUFFER_POOL,
                "innodb_redo_log_capacity": "128M",
                "max_binlog_size": "1G",
                // A scan of the binary log pays for each event. With this, bulk writes log one
                // event per row, as small transactions do.
                "binlog_row_event_max_size": "256",
                // The probe opens a connection every 20 ms while writes are blocked.
                "max_connections": "300",
            },
            "deletion": {"policy": "Delete"},
        },
    })
}

/// One measured fault.
#[derive(Debug)]
pub struct Sample {
    pub fault: &'static str,
    pub usage: Usage,
    pub gap_milliseconds: u64,
    /// `writeGapMilliseconds` in the status.
    pub reported_milliseconds: Option<u64>,
    /// sysbench's transactions in each second.
    pub rates: Vec<u64>,
}

/// The medians for each fault and database.
pub fn table(samples: &[Sample]) -> Table {
    let mut table = Table::new(&[
        "fault",
        "database",
        "runs",
        "write gap",
        "(min – max)",
        "ratio to empty",
        "gap in the status",
        "sysbench tps",
    ]);
    for fault in FAULTS.map(|fault| fault.title()) {
        let runs = |usage| {
            samples
                .iter()
                .filter(move |it| it.fault == fault && it.usage == usage)
        };
        let gaps = |usage| -> Vec<u64> { runs(usage).map(|it| it.gap_milliseconds).collect() };
        for usage in Usage::ALL {
            let [gap, range, ratio] = gap_cells(&gaps(usage), median(&gaps(Usage::Empty)));
            let reported: Vec<u64> = runs(usage)
                .filter_map(|it| it.reported_milliseconds)
                .collect();
            let rates: Vec<u64> = runs(usage).flat_map(|it| &it.rates).copied().collect();
            table.row([
                fault.to_owned(),
                usage.title().to_owned(),
                runs(usage).count().to_string(),
                gap,
                range,
                ratio,
                format_gap(median(&reported)),
                median(&rates).map_or("–".to_owned(), |rate| rate.to_string()),
            ]);
        }
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_fault_is_compared_with_its_own_empty_runs() {
        let samples = [
            (0, Usage::Empty, 500, Some(450)),
            (1, Usage::Empty, 800, None),
            (0, Usage::InUse, 900, Some(850)),
            (0, Usage::InUse, 550, Some(500)),
            (0, Usage::InUse, 600, Some(580)),
        ];
        let samples = samples.map(|(fault, usage, gap, reported): (usize, _, _, _)| Sample {
            fault: FAULTS[fault].title(),
            usage,
            gap_milliseconds: gap,
            reported_milliseconds: reported,
            rates: vec![20],
        });
        let text = table(&samples).to_string();
        let unpadded = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
        assert_eq!(
            text.lines().skip(2).map(unpadded).collect::<Vec<_>>(),
            [
                "planned switchover empty 1 500 ms 500 ms – 500 ms 1.00× 450 ms 20",
                "planned switchover in use 3 600 ms 550 ms – 900 ms 1.20× 580 ms 20",
                "kill -9 the primary's mysqld empty 1 800 ms 800 ms – 800 ms 1.00× – 20",
                "kill -9 the primary's mysqld in use 0 – – – – –",
            ]
        );
    }

    #[test]
    fn the_operator_accepts_the_manifest() {
        let mut resource = manifest(&MysqlClusterName::new("db", "shop"));
        resource["metadata"]["uid"] = json!("uid");
        manifests::validate(&serde_json::from_value(resource).unwrap()).unwrap();
    }
}
