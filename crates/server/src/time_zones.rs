//! Fills a server's time zone tables from the image's time zone database.

/// Prints the statements for [`ZONEINFO_DIR`]. It is installed beside mysqld, or in `PATH`.
pub const CONVERTER: &str = "mysql_tzinfo_to_sql";
pub const ZONEINFO_DIR: &str = "/usr/share/zoneinfo";
/// Returns a row if the tables are filled.
pub const LOADED_QUERY: &str = "SELECT 1 FROM mysql.time_zone LIMIT 1";

/// Splits the converter's output into statements, which insert in one transaction.
pub fn statements(script: &str) -> Result<Vec<&str>, String> {
    if !script.ends_with("COMMIT;\n") {
        return Err(format!("{CONVERTER} {ZONEINFO_DIR} failed"));
    }
    // The converter reads every zone in the slim TZif format as UTC.
    if !script.contains("INSERT INTO time_zone_transition ") {
        return Err(format!(
            "the image's {ZONEINFO_DIR} is empty or not in the fat TZif format"
        ));
    }
    let statements = script.split_terminator(";\n");
    Ok(["USE mysql"].into_iter().chain(statements).collect())
}
