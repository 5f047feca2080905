//! Reads the `ENUM` and `SET` members that MySQL does not print exactly.

use session::texts;

use crate::connection::{Connection, Error};
use crate::table::Table;

/// A condition on `information_schema.columns`. MySQL prints a four-byte character as `?`, and
/// drops the leading zeros of bytes in a binary member. Copying such a column needs the privilege
/// `CREATE TEMPORARY TABLES`.
pub const HAS_UNCLEAR_MEMBERS: &str = "data_type IN ('enum', 'set') \
     AND IF(IFNULL(character_set_name, 'binary')='binary', \
     LOCATE(' x''', REPLACE(REPLACE(column_type, '(', ' '), ',', ' ')), \
     LOCATE('?', column_type) AND character_set_name NOT IN ('ascii', 'latin1', 'utf8', 'utf8mb3'))";
const SET_MEMBERS_MAX: usize = 64;

/// Returns the column's type with the exact members. Only a row reveals a member, so they are
/// inserted into a temporary table, which is not written to a row-based binary log.
pub(crate) async fn read_exact_type(
    source: &mut Connection,
    table: &Table,
    column: &str,
    printed_type: &str,
) -> Result<String, Error> {
    // A member can contain a comma, so this is an upper limit.
    let count = printed_type.split(',').count();
    let (keyword, numbers): (_, Vec<u64>) = if printed_type.starts_with("set") {
        let bits = 0..count.min(SET_MEMBERS_MAX);
        ("set", bits.map(|bit| 1 << bit).collect())
    } else {
        ("enum", (1..=count as u64).collect())
    };
    let rows: Vec<_> = numbers.iter().map(|it| format!("({it},{it})")).collect();
    let scratch = format!("{}.katazuke_members", table.database);
    for statement in [
        "SET transaction_read_only=0".to_owned(),
        format!(
            "CREATE TEMPORARY TABLE {scratch} (n BIGINT UNSIGNED PRIMARY KEY) \
             SELECT 0 AS n, {column} AS m FROM {} LIMIT 0",
            table.name
        ),
        format!("INSERT IGNORE INTO {scratch} VALUES {}", rows.join(",")),
    ] {
        source.run(statement).await?;
    }
    let query = format!("SELECT HEX(m) FROM {scratch} WHERE CAST(m AS UNSIGNED)=n ORDER BY n");
    let members = source.query(&query).await?;
    source
        .run(format!("DROP TEMPORARY TABLE {scratch}"))
        .await?;
    let members: Vec<_> = members
        .iter()
        .flat_map(texts::<1>)
        .map(|hex| format!("X'{hex}'"))
        .collect();
    Ok(format!("{keyword}({})", members.join(",")))
}
