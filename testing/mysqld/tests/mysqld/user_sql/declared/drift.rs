//! The periodic comparison of a declared account with its privileges in MySQL.

use wire::sql_object::User;

use super::users::{applied, ensure, grant, user};
use super::{Resource, rows};
use crate::tier::{Cluster, sql::Sql};
use crate::user_sql::{admin, statement_total};

#[tokio::test(flavor = "multi_thread")]
async fn reverts_every_kind_of_grant_without_reading_those_of_other_accounts() {
    let cluster = Cluster::start_writable_with(1, &["partial_revokes=ON"]).await;
    let mut session = cluster.admin(0).await;
    let others: Vec<String> = (0..200).map(|it| format!("tenant{it}")).collect();
    let others = others.join(",");
    let setup = format!(
        "SET GLOBAL sql_quote_show_create=OFF; CREATE USER {others}; \
         GRANT ALL ON other.* TO {others}; CREATE ROLE `ON`, `a,b`, everyone; \
         GRANT SELECT ON common.* TO everyone; SET GLOBAL mandatory_roles='everyone'; USE shop; \
         CREATE TABLE t (id INT); CREATE TABLE `TO` (`a``, (` INT, `,` INT); \
         CREATE PROCEDURE p() DO 1; CREATE FUNCTION f() RETURNS INT RETURN 1"
    );
    session.run(&setup).await;
    let desired = User {
        grants: vec![
            grant("Tenant_1", None, &["ALL"]),
            grant("shop", Some("t"), &["ALL"]),
        ],
        global_privileges: vec![
            "REPLICATION SLAVE".to_owned(),
            "REPLICATION CLIENT".to_owned(),
        ],
        ..user("secret")
    };
    let resource = Resource::new(&cluster, "web");
    assert_eq!(resource.send(ensure(&desired)).await, applied(false));
    let declared = rows(&cluster, 0, "SHOW GRANTS FOR web").await;

    let drift = "GRANT ALL ON *.* TO web WITH GRANT OPTION; REVOKE INSERT ON mysql.* FROM web; \
         GRANT `ON`, `a,b` TO web WITH ADMIN OPTION; SET DEFAULT ROLE ALL TO web; \
         GRANT SELECT (`a``, (`, `,`), UPDATE (`,`), SHOW VIEW ON `TO` TO web WITH GRANT OPTION; \
         GRANT ALL ON PROCEDURE p TO web WITH GRANT OPTION; GRANT EXECUTE ON FUNCTION f TO web; \
         GRANT ALL ON other.* TO web; GRANT USAGE ON Tenant_1.* TO web WITH GRANT OPTION; \
         REVOKE DROP ON t FROM web";
    session.run(drift).await;
    assert_eq!(resource.send(ensure(&desired)).await, applied(false));
    assert_eq!(rows(&cluster, 0, "SHOW GRANTS FOR web").await, declared);

    let mut session = admin(&cluster, 0).await;
    let mut examined = async || {
        let mut rows =
            async |pattern| statement_total(&mut session, "sum_rows_examined", pattern).await;
        rows("%_privileges`%").await + rows("%`has_old_password`%").await
    };
    let before = examined().await;
    assert_eq!(
        resource.send_without_write(ensure(&desired)).await,
        applied(false)
    );
    assert_eq!(examined().await - before, 1);
}
