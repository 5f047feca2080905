//! The databases that belong to MySQL.

/// Their names, in lower case.
pub const SYSTEM_DATABASES: [&str; 4] =
    ["mysql", "sys", "information_schema", "performance_schema"];
/// [`SYSTEM_DATABASES`] as the operand of `IN`, with its parentheses.
pub const SYSTEM_DATABASES_SQL: &str = "('mysql','sys','information_schema','performance_schema')";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sql_list_has_the_same_names() {
        let names = crate::quote::literals(SYSTEM_DATABASES);
        assert_eq!(SYSTEM_DATABASES_SQL, format!("({names})"));
    }
}
