//! Copies user variables with their types, collations and values. Nothing here is `Debug`, because
//! values must not reach a log.

use data_encoding::HEXLOWER;
use mysql_common::constants::ColumnType;

use super::invalid;
use super::pipeline::{self, Column};
use crate::backend::{Backend, BackendError};

/// The total length of a session's values. With the collations, the row fits the limit of
/// `Link::read_packet`.
const VALUE_BYTES_MAX: usize = 60 << 10;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Type {
    Signed,
    Unsigned,
    Decimal,
    Double,
    String,
}

impl Type {
    fn of(column: &Column) -> Option<Self> {
        let integer = if column.is_unsigned {
            Self::Unsigned
        } else {
            Self::Signed
        };
        let types = [
            (ColumnType::MYSQL_TYPE_LONGLONG, integer),
            (ColumnType::MYSQL_TYPE_NEWDECIMAL, Self::Decimal),
            (ColumnType::MYSQL_TYPE_DOUBLE, Self::Double),
            (ColumnType::MYSQL_TYPE_VAR_STRING, Self::String),
            (ColumnType::MYSQL_TYPE_BLOB, Self::String),
            (ColumnType::MYSQL_TYPE_MEDIUM_BLOB, Self::String),
            (ColumnType::MYSQL_TYPE_LONG_BLOB, Self::String),
        ];
        let found = types.iter().find(|it| u8::from(it.0) == column.type_code);
        found.map(|it| it.1)
    }

    /// The collation and the value, as binary strings so that no character set applies. A direct
    /// cast would round a number, whereas JSON keeps every digit.
    fn select(self, name: &str) -> String {
        let value = if self == Self::String {
            name.to_owned()
        } else {
            format!("JSON_ARRAY({name})")
        };
        format!("CAST(COLLATION({name}) AS BINARY) c,CAST({value} AS BINARY) v")
    }

    /// Takes the results of [`Self::select`]. Assigning NULL does not set the collation, so another
    /// value comes first.
    fn assignment(self, name: &str, collation: &[u8], value: Option<&[u8]>) -> Option<String> {
        let value = value.filter(|it| self == Self::String || *it != b"[null]");
        let number = || {
            let text = str::from_utf8(value.unwrap_or(b"[0]")).ok()?;
            text.strip_prefix('[')?.strip_suffix(']')
        };
        let with = |mark: char, suffix: &str| {
            let number = number()?;
            Some([number, if number.contains(mark) { "" } else { suffix }].concat())
        };
        let literal = match self {
            Self::Signed => format!("CAST({} AS SIGNED)", number()?),
            Self::Unsigned => format!("CAST({} AS UNSIGNED)", number()?),
            Self::Decimal => with('.', ".")?,
            Self::Double => with('e', "e0")?,
            Self::String => {
                let collation = str::from_utf8(collation).ok()?;
                let character_set = collation.split('_').next()?;
                // Hexadecimal means the same under every `sql_mode`.
                let digits = HEXLOWER.encode(value.unwrap_or_default());
                format!("_{character_set} X'{digits}' COLLATE `{collation}`")
            }
        };
        Some(match value {
            Some(_) => format!("{name}={literal}"),
            None => format!("{name}={literal},{name}=NULLIF({literal},{literal})"),
        })
    }
}

/// The settings of a session that affect the proxy's statements.
#[derive(Clone, Copy)]
pub(super) struct Settings<'a> {
    pub(super) character_set_client: &'a str,
    pub(super) max_allowed_packet: usize,
}

#[derive(Default, PartialEq, Eq)]
pub(super) struct UserVariables {
    names: Vec<String>,
    /// The `SET` statement that recreates them.
    statement: String,
}

impl UserVariables {
    /// Returns `None` if they are too large or have an unknown type.
    pub(super) async fn read(
        backend: &mut Backend,
        names: &[String],
        settings: Settings<'_>,
    ) -> Result<Option<Self>, BackendError> {
        if names.is_empty() {
            return Ok(Some(Self::default()));
        }
        let quote = |name: &String| format!("@`{}`", name.replace('`', "``"));
        let quoted: Vec<String> = names.iter().map(quote).collect();
        let query = format!("SELECT {} v LIMIT 0", quoted.join(" v,"));
        let columns = select(backend, &query, settings).await?.columns;
        let types: Vec<Type> = columns.iter().filter_map(Type::of).collect();
        if types.len() != names.len() {
            return Ok(None);
        }
        let variables = || types.iter().zip(&quoted);
        let list: Vec<_> = variables().map(|(it, name)| it.select(name)).collect();
        // A cast gives NULL for a value that is longer than `max_allowed_packet`.
        let query = format!(
            "SELECT {} FROM DUAL WHERE IFNULL(LENGTH({}),0)<={} LIMIT 1",
            list.join(","),
            quoted.join("),0)+IFNULL(LENGTH("),
            VALUE_BYTES_MAX.min(settings.max_allowed_packet)
        );
        let values = select(backend, &query, settings).await?.values;
        let pairs = variables().zip(values.as_chunks().0);
        let assignments = pairs.filter_map(|((it, name), [collation, value])| {
            it.assignment(name, collation.as_deref()?, value.as_deref())
        });
        let assignments: Vec<String> = assignments.collect();
        let statement = format!("SET {}", assignments.join(","));
        let is_complete = assignments.len() == names.len() && settings.allows(&statement);
        let names = names.to_vec();
        Ok(is_complete.then_some(Self { names, statement }))
    }

    /// `character_set_client` must be `utf8mb4`.
    pub(super) async fn restore(
        &self,
        backend: &mut Backend,
        settings: Settings<'_>,
    ) -> Result<(), BackendError> {
        if self.names.is_empty() {
            return Ok(());
        }
        if !settings.allows(&self.statement) {
            return Err(invalid("the user variables exceed max_allowed_packet"));
        }
        pipeline::run(backend, [&self.statement]).await?;
        if Self::read(backend, &self.names, settings).await?.as_ref() == Some(self) {
            Ok(())
        } else {
            Err(invalid(
                "a user variable differs from its saved type or value",
            ))
        }
    }
}

impl Settings<'_> {
    /// mysqld closes a connection that exceeds the limit.
    fn allows(self, statement: &str) -> bool {
        statement.len() + 1 < self.max_allowed_packet
    }
}

/// Runs a query that is written in UTF-8. The reply is empty if the query is too long.
async fn select(
    backend: &mut Backend,
    query: &str,
    settings: Settings<'_>,
) -> Result<pipeline::Reply, BackendError> {
    if !settings.allows(query) {
        return Ok(pipeline::Reply::default());
    }
    let own = settings.character_set_client;
    let [enter, leave] = ["utf8mb4", own].map(|name| match own {
        "utf8mb4" => String::new(),
        _ => format!("SET character_set_client=_ascii'{name}'"),
    });
    let [_, reply, _] = pipeline::run(backend, [&enter, query, &leave]).await?;
    Ok(reply)
}
