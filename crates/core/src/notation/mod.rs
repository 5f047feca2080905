//! A compact text format for cluster snapshots and plans, used by scenario files, `katazuke
//! explain` and the simulator's trace. The kubectl plugin parses some keywords, so they are stable.
//!
//! ```text
//! spec: replicas=3 silence=5s
//! record: v=7 e=2 primary=0/a k=1 ackers=1/b,2/c watermark=a:1-10
//! shop-0: running=a executed=a:1-12 writes k=1 end=2:500 role=primary
//! shop-1: running=b executed=a:1-12 reads from=a acks pos=2:500 role=replica
//! shop-2: silent=6s
//! ```
//!
//! A single hex digit abbreviates the UUID that repeats it. Omitted values default to a steady
//! state: the Pod is running and the agent's report is at the record's version.
//!
//! Only tests read the format, so its parser is in `testing/scenario`.

mod print;
mod print_agent;
mod print_differences;
mod print_first_start;
mod print_snapshot;

pub use print::{format_gtids, format_plan, format_uuid, role_keyword};
pub use print_snapshot::{Token, format_snapshot, instance_tokens};
