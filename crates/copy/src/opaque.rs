//! Rebuilds the values of a JSON document that keep the column type from which they came. No cast
//! yields most of these types, so a stored function on the target passes each value through a
//! variable or column of its type.

use base64::{Engine, engine::general_purpose::STANDARD};

use crate::connection::{Connection, Error};
use crate::table::append_quoted;

/// Names the function, and the temporary table that it uses, in the default database.
const HELPER: &str = "katazuke_json_value";
const BIT_BYTES_MAX: usize = 8;
const BINARY_BYTES_MAX: usize = 255;

/// The function takes the name of a type and the value, and returns JSON.
fn function() -> String {
    // A variable of any BLOB type counts as a BLOB, so the other sizes need a column.
    let columns = ["TINYBLOB", "MEDIUMBLOB", "LONGBLOB"].map(|name| {
        format!(
            "WHEN '{name}' THEN UPDATE {HELPER} SET `{name}`=x; \
             RETURN (SELECT CAST(`{name}` AS JSON) FROM {HELPER});"
        )
    });
    let bits = (1..=BIT_BYTES_MAX).map(|length| format!("BIT({})", length * 8));
    let binaries = (0..=BINARY_BYTES_MAX).map(|length| format!("BINARY({length})"));
    let variables = bits.chain(binaries).map(|name| {
        format!("WHEN '{name}' THEN BEGIN DECLARE v {name} DEFAULT x; RETURN CAST(v AS JSON); END;")
    });
    let cases: Vec<String> = columns.into_iter().chain(variables).collect();
    // A TIMESTAMP in a document is a local time, which can be outside the type's range in UTC.
    format!(
        "CREATE FUNCTION IF NOT EXISTS {HELPER}(name VARBINARY(20), x LONGBLOB) RETURNS JSON \
         DETERMINISTIC CASE name \
         WHEN 'BLOB' THEN RETURN CAST(x AS JSON); \
         WHEN 'TIMESTAMP' THEN BEGIN DECLARE v TIMESTAMP(6); DECLARE j JSON; \
         SET time_zone=IF(x<'2000', '-13:59', '+14:00'); SET v=x; SET j=CAST(v AS JSON); \
         SET time_zone='+00:00'; RETURN j; END; {} END CASE",
        cases.join(" ")
    )
}

fn temporary_table() -> String {
    format!(
        "CREATE TEMPORARY TABLE {HELPER} (id INT PRIMARY KEY, `TINYBLOB` TINYBLOB, \
         `MEDIUMBLOB` MEDIUMBLOB, `LONGBLOB` LONGBLOB) ENGINE=InnoDB SELECT 1 AS id"
    )
}

pub(crate) async fn create_function(target: &mut Connection) -> Result<(), Error> {
    target.run("USE mysql").await?;
    target.run(function()).await
}

pub(crate) async fn drop_function(target: &mut Connection) -> Result<(), Error> {
    target.run(format!("DROP FUNCTION mysql.{HELPER}")).await
}

/// Lets this session call the function.
pub(crate) async fn prepare_session(target: &mut Connection) -> Result<(), Error> {
    target.run("USE mysql").await?;
    target.run(temporary_table()).await
}

/// What the `mysql` client must run before and after `statements`.
pub(crate) fn client_statements(statements: &[u8]) -> (String, String) {
    if !String::from_utf8_lossy(statements).contains(HELPER) {
        return (String::new(), String::new());
    }
    let before = format!(
        "DELIMITER //\n{}//\nDELIMITER ;\n{};\n",
        function(),
        temporary_table()
    );
    (before, format!("DROP FUNCTION {HELPER};\n"))
}

pub(crate) fn append_call(type_name: &str, value: &[u8], sql: &mut Vec<u8>) {
    sql.extend(format!("{HELPER}('{type_name}',").bytes());
    append_quoted(value, sql);
    sql.push(b')');
}

/// Appends an expression for a binary value, given its JSON text without the quotes. Returns `None`
/// if no expression has its type and length.
pub(crate) fn append(text: &[u8], sql: &mut Vec<u8>) -> Option<()> {
    let (field_type, value) = parse(text)?;
    let mut literal = |introducer: &str| {
        sql.extend(introducer.bytes());
        append_quoted(&value, sql);
        Some(())
    };
    // The numbers are those of MySQL's `enum_field_types`.
    let type_name = match (field_type, value.len()) {
        (15, _) => return literal("_binary"),
        (16, length @ 1..=BIT_BYTES_MAX) => format!("BIT({})", length * 8),
        (249, ..=0xff) => "TINYBLOB".to_owned(),
        (250, ..=0xff_ffff) => "MEDIUMBLOB".to_owned(),
        (251, _) => "LONGBLOB".to_owned(),
        (252, _) => "BLOB".to_owned(),
        (253, length) if length % 2 == 0 => return literal("_ucs2"),
        (254, length @ ..=BINARY_BYTES_MAX) => format!("BINARY({length})"),
        _ => return None,
    };
    append_call(&type_name, &value, sql);
    Some(())
}

/// Returns the field type and the bytes. A string in UCS-2, UTF-16 or UTF-32 has the type 253, and
/// is printed as its escaped bytes.
fn parse(text: &[u8]) -> Option<(u8, Vec<u8>)> {
    let Some(rest) = text.strip_prefix(b"base64:type") else {
        return Some((253, unescape(text)?));
    };
    let (field_type, lines) = str::from_utf8(rest).ok()?.split_once(':')?;
    let value = STANDARD.decode(lines.replace("\\n", "")).ok()?;
    Some((field_type.parse().ok()?, value))
}

fn unescape(text: &[u8]) -> Option<Vec<u8>> {
    let mut bytes = text.iter().copied();
    let mut value = Vec::new();
    while let Some(byte) = bytes.next() {
        value.push(match byte {
            b'\\' => match bytes.next()? {
                b'b' => 0x08,
                b'f' => 0x0c,
                b'n' => b'\n',
                b'r' => b'\r',
                b't' => b'\t',
                b'u' => {
                    let digits: String = bytes.by_ref().take(4).map(char::from).collect();
                    u8::from_str_radix(&digits, 16).ok()?
                }
                escaped => escaped,
            },
            plain => plain,
        });
    }
    Some(value)
}
