//! Creates the source's definitions on the target.

use session::code::{ER_TABLESPACE_MISSING, ER_TABLESPACE_MISSING_WITH_NAME};

use crate::catalog::{Catalog, Database, Program, show_unchanged};
use crate::connection::{Connection, Error, TARGET_SETTINGS};
use crate::table::Table;

pub(crate) async fn create(
    source: &mut Connection,
    target: &mut Connection,
    catalog: &mut Catalog,
) -> Result<(), Error> {
    for database in &catalog.databases {
        target.run_for(&database.name, &database.create).await?;
    }
    for table in &catalog.tables {
        let create = table.exact_create(show_unchanged(source, table).await?)?;
        create_table(target, table, create)
            .await
            .map_err(|it| it.about(&table.name))?;
    }
    for program in catalog.programs.iter().filter(|it| it.kind != "VIEW") {
        create_program(target, &catalog.databases, program)
            .await
            .map_err(|it| it.about(&program.name))?;
        // It must not fire for the copied rows.
        if program.kind == "TRIGGER" {
            target.run(format!("DROP TRIGGER {}", program.name)).await?;
        }
    }
    for [kind, name] in &catalog.system_routines {
        let name = format!("mysql.{}", syntax::quote::identifier(name));
        target
            .run_for(&name, placeholder_routine(kind, &name))
            .await?;
    }
    create_views(target, catalog).await
}

/// A managed service's routines, such as `mysql.rds_kill`, administer that service and must not run
/// here. A copied or replicated `GRANT` or `REVOKE` on one needs a routine of that name.
fn placeholder_routine(kind: &str, name: &str) -> String {
    let (returns, result) = match kind {
        "FUNCTION" => ("RETURNS INT", "RETURN NULL;"),
        _ => ("", ""),
    };
    format!(
        "CREATE DEFINER='mysql.sys'@'localhost' {kind} {name}() {returns} NO SQL SQL SECURITY INVOKER \
         BEGIN SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT='This routine is a placeholder. Routines in \
         the mysql schema are not migrated.'; {result} END"
    )
}

async fn create_table(
    target: &mut Connection,
    table: &Table,
    create: Vec<u8>,
) -> Result<(), Error> {
    target.run(format!("USE {}", table.database)).await?;
    if let Err(error) = target.run(&create).await {
        if !matches!(
            error.code(),
            Some(ER_TABLESPACE_MISSING | ER_TABLESPACE_MISSING_WITH_NAME)
        ) {
            return Err(error);
        }
        let text = String::from_utf8_lossy(&create);
        let rest = text.split_once("\n) /*!50100 TABLESPACE ");
        let name = rest.and_then(|it| it.1.split_once(" */")).ok_or(error)?.0;
        target.run(format!("CREATE TABLESPACE {name}")).await?;
        target.run(&create).await?;
    }
    Ok(())
}

async fn create_program(
    target: &mut Connection,
    databases: &[Database],
    program: &Program,
) -> Result<(), Error> {
    let name = &program.database;
    let then = &program.database_collation;
    target.run(format!("USE {name}")).await?;
    // A program keeps the collation that its database had at its creation.
    let now = databases
        .binary_search_by(|it| it.name.cmp(name))
        .ok()
        .map(|index| &databases[index])
        .filter(|it| !then.is_empty() && it.collation != *then);
    let alter = |to: &str| {
        format!(
            "ALTER DATABASE {name} COLLATE {}",
            syntax::quote::literal(to)
        )
    };
    if now.is_some() {
        target.run(alter(then)).await?;
    }
    target.run(&program.settings).await?;
    let created = target.run(&program.create).await;
    target.run(TARGET_SETTINGS).await?;
    if let Some(database) = now {
        target.run(alter(&database.collation)).await?;
    }
    created
}

/// Removes the created views from the catalog. A view can need others, so this makes several passes.
async fn create_views(target: &mut Connection, catalog: &mut Catalog) -> Result<(), Error> {
    loop {
        let count = catalog.programs.len();
        for program in std::mem::take(&mut catalog.programs) {
            if program.kind == "VIEW" {
                match create_program(target, &catalog.databases, &program).await {
                    Ok(()) => continue,
                    Err(error) if error.code().is_some() => {}
                    Err(error) => return Err(error),
                }
            }
            catalog.programs.push(program);
        }
        if catalog.programs.len() == count {
            return Ok(());
        }
    }
}

/// Creates the remaining views. One that is broken on the source becomes a broken placeholder, so
/// that a replicated `ALTER VIEW` or `DROP VIEW` succeeds. Returns their descriptions.
pub(crate) async fn finish_views(
    source: &mut Connection,
    target: &mut Connection,
    catalog: &mut Catalog,
) -> Result<Vec<String>, Error> {
    create_views(target, catalog).await?;
    let mut broken = Vec::new();
    for view in catalog.programs.iter().filter(|it| it.kind == "VIEW") {
        let name = &view.name;
        let Err(error) = source.run(format!("SELECT * FROM {name} LIMIT 0")).await else {
            create_program(target, &catalog.databases, view)
                .await
                .map_err(|it| it.about(name))?;
            continue;
        };
        let code = error.code().ok_or(error)?;
        let table = format!("{}.katazuke_broken_view", view.database);
        target.run(format!("CREATE TABLE {table} (a INT)")).await?;
        target
            .run(format!("CREATE VIEW {name} AS TABLE {table}"))
            .await?;
        target.run(format!("DROP TABLE {table}")).await?;
        broken.push(format!(
            "the view {name} (broken on the source, error {code})"
        ));
    }
    Ok(broken)
}

/// Rows are inserted in UTC, which has no ambiguous hour. A column or index that is generated
/// from a `TIMESTAMP` must have the value that it gets in the server's time zone.
pub(crate) async fn recompute_generated_columns(
    target: &mut Connection,
    tables: &[Table],
) -> Result<(), Error> {
    target.run("SET time_zone=DEFAULT").await?;
    for table in tables.iter().filter(|it| it.has_generated_column) {
        if table.columns.iter().any(|it| it.data_type == "timestamp") {
            let rebuild = format!("ALTER TABLE {} FORCE", table.name);
            target.run_for(&table.name, rebuild).await?;
            // An assigned column is exempt from ON UPDATE CURRENT_TIMESTAMP.
            let columns = table
                .columns
                .iter()
                .filter(|it| ["timestamp", "datetime"].contains(&&*it.data_type));
            let list: Vec<String> = columns.map(|it| format!("{0}={0}", it.name)).collect();
            let update = format!("UPDATE {} SET {}", table.name, list.join(","));
            target.run_for(&table.name, update).await?;
        }
    }
    target.run(TARGET_SETTINGS).await
}

/// Adds what must follow the rows.
pub(crate) async fn finish(target: &mut Connection, catalog: &Catalog) -> Result<(), Error> {
    for table in &catalog.tables {
        // Every ALTER TABLE rounds the FLOAT defaults that it does not set, so this is the last one.
        if !table.corrections.is_empty() {
            let alter = format!("ALTER TABLE {} {}", table.name, table.corrections.join(","));
            target.run_for(&table.name, alter).await?;
        }
        target.run(format!("ANALYZE TABLE {}", table.name)).await?;
    }
    for trigger in catalog.programs.iter().filter(|it| it.kind == "TRIGGER") {
        create_program(target, &catalog.databases, trigger)
            .await
            .map_err(|it| it.about(&trigger.name))?;
    }
    for database in catalog.databases.iter().filter(|it| it.is_read_only) {
        let statement = format!("ALTER DATABASE {} READ ONLY=1", database.name);
        target.run(statement).await?;
    }
    Ok(())
}
