//! Turns the key values of a row event into SQL literals.

use std::fmt::Write as _;

use serde::{Deserialize, Serialize};

use crate::Name;

/// Selects keys in the row events of a table, to find the saved rows that they concern.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Watch {
    pub name: Name,
    pub key: LoggedKey,
    pub scope: Scope,
    /// The quoted columns of the saved rows that correspond to [`LoggedKey::prefix`].
    pub columns: Vec<String>,
    /// For a parent, its columns up to the last one of the key. The others may be altered.
    pub leading_columns: Option<Vec<String>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scope {
    /// The keys that updated and deleted rows had.
    Old,
    /// The old and new keys of all rows.
    Written,
    /// The same, except for updates that keep the key.
    AddedOrRemoved,
    /// The old and new keys of the updates that change the key.
    Changed,
}

/// Where a table's row events have its key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoggedKey {
    /// The position of each key column in the table, from 0.
    pub positions: Vec<usize>,
    /// The types of the leading key columns that have literals.
    pub prefix: Vec<KeyType>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyType {
    Signed,
    Unsigned,
    String,
    Date,
    Datetime,
    Timestamp,
}

impl KeyType {
    /// The arguments are from `information_schema.columns`.
    pub fn of(data_type: &str, column_type: &str) -> Option<Self> {
        let is_integer = ["tinyint", "smallint", "mediumint", "int", "bigint"].contains(&data_type);
        match data_type {
            "char" | "varchar" | "binary" | "varbinary" => Some(Self::String),
            "enum" => Some(Self::Unsigned),
            "date" => Some(Self::Date),
            "datetime" => Some(Self::Datetime),
            "timestamp" => Some(Self::Timestamp),
            _ if column_type.contains("unsigned") => is_integer.then_some(Self::Unsigned),
            _ => is_integer.then_some(Self::Signed),
        }
    }

    /// The literal gives the value when it is inserted into a column of its type, in UTC.
    pub fn literal(self, value: &[u8]) -> String {
        let append = |high: i128, low: &u8| high << 8 | i128::from(*low);
        let little_endian = |sign| value.iter().rfold(sign, append);
        // A time is big-endian. Each byte after the seconds adds two decimal places.
        let time = |bytes: usize| {
            let (whole, fraction) = value.split_at(bytes.min(value.len()));
            let places = fraction.len().min(3) * 2;
            let [whole, fraction] = [whole, fraction].map(|it| it.iter().fold(0, append));
            (whole, format!("{fraction:0places$}"))
        };
        match self {
            Self::Signed if value.last() >= Some(&0x80) => little_endian(-1).to_string(),
            Self::Signed | Self::Unsigned => little_endian(0).to_string(),
            Self::String => {
                let mut literal = "X'".to_owned();
                for byte in value {
                    let _infallible = write!(literal, "{byte:02x}");
                }
                literal + "'"
            }
            Self::Date => {
                let bits = little_endian(0);
                format!("'{:04}-{}-{}'", bits >> 9, (bits >> 5) % 16, bits % 32)
            }
            Self::Datetime => {
                let (bits, fraction) = time(5);
                let [months, day, hour, minute, second] =
                    [(22, 17), (17, 5), (12, 5), (6, 6), (0, 6)]
                        .map(|(shift, width)| (bits >> shift) % (1 << width));
                let (year, month) = (months / 13, months % 13);
                format!("'{year:04}-{month}-{day} {hour}:{minute}:{second}.{fraction}'")
            }
            Self::Timestamp => match time(4) {
                (0, _) => "0".to_owned(),
                (seconds, fraction) => format!("FROM_UNIXTIME({seconds}.{fraction})"),
            },
        }
    }
}
