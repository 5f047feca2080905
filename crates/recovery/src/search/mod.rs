//! The filters and the report of `backup search`, without I/O. `katazuke backup search` reads the
//! archive, and the kubectl plugin runs that command in the archiver's container.

mod filter;
mod report;
mod statement;
mod table;
mod text;
mod time;

use std::time::Duration;

pub use filter::{Filter, Kind};
pub use report::{Group, Match, Message, Report, RowCounts, TableRows, XaState};
pub use statement::Statement;
pub use table::TablePattern;
pub use time::TimeBound;

/// How often the plugin writes to the standard input of a search, to show that it is connected.
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);
