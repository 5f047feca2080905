//! Sets of MySQL's global transaction identifiers (GTIDs), with tags.
//!
//! Failover decisions depend on this crate, so it works without a MySQL server. Malformed
//! input returns an error instead of causing a panic or yielding an empty set.
//!
//! ```
//! use gtid::GtidSet;
//! let primary: GtidSet = "3E11FA47-71CA-11E1-9E33-C80AA9429562:1-5:7".parse()?;
//! let replica: GtidSet = "3e11fa47-71ca-11e1-9e33-c80aa9429562:1-3".parse()?;
//! assert!(primary.contains(&replica));
//! assert_eq!(
//!     primary.subtract(&replica).to_string(),
//!     "3e11fa47-71ca-11e1-9e33-c80aa9429562:4-5:7"
//! );
//! # Ok::<(), gtid::ParseError>(())
//! ```

#![warn(missing_docs)]

mod error;
mod intervals;
mod parse;
mod serialization;
mod set;
mod tag;
mod transaction;
mod uuid;

pub use error::{Expected, ParseError};
pub use intervals::{Interval, NUMBER_MAX, NUMBER_MIN};
pub use set::GtidSet;
pub use tag::Tag;
pub use transaction::Gtid;
pub use uuid::Uuid;
