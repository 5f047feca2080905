//! Accounts with `mysql_native_password`, which only MySQL 8.4 has.

use wire::{AgentState, Command, VolumeState};

use super::clients::run_php;
use crate::proxy::{
    Transport::{Plaintext, Tls},
    administer,
    client::{CLOSED, Client, Plugins},
    connect_driver,
};
use crate::tier::{Cluster, proxy::Proxy, sql::Sql};

const ACCOUNTS: &str = "CREATE USER legacy IDENTIFIED WITH mysql_native_password BY 'old';
    ALTER USER legacy IDENTIFIED BY 'new' RETAIN CURRENT PASSWORD;
    CREATE USER legacy@localhost IDENTIFIED WITH mysql_native_password BY 'local';
    CREATE USER blank IDENTIFIED WITH mysql_native_password;
    CREATE USER locked IDENTIFIED WITH mysql_native_password BY 'new' ACCOUNT LOCK;
    CREATE USER secure IDENTIFIED WITH mysql_native_password BY 'new' REQUIRE SSL;
    CREATE USER near@'127.0.0.1' IDENTIFIED WITH mysql_native_password BY 'new';
    CREATE USER counted IDENTIFIED WITH mysql_native_password BY 'new' \
        FAILED_LOGIN_ATTEMPTS 2 PASSWORD_LOCK_TIME 1;
    CREATE USER modern IDENTIFIED BY 'new'";

async fn start_8_4() -> Cluster {
    let mut cluster = Cluster::start_empty(2).await;
    for instance in &mut cluster.instances {
        instance.append_to_my_cnf("mysql_native_password=ON");
        instance.kill_agent();
        instance.mysql_root_variable = "KATAZUKE_MYSQL_8_4_ROOT";
        instance.start();
        let is_empty = |state: &AgentState| state.volume == VolumeState::Empty;
        instance.wait_for_state("empty volume", is_empty).await;
    }
    cluster.bootstrap().await;
    cluster.start_clone(1, 0).await;
    cluster.join(1, 0).await;
    cluster.execute(0, Command::SemiSync { k: 1 }).await;
    cluster.execute(0, Command::Open { k: 1 }).await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn native_accounts_are_judged_by_mysqld_and_their_sessions_move() {
    let cluster = start_8_4().await;
    administer(&cluster, 0, ACCOUNTS).await;
    let proxy = Proxy::start(&cluster).await;
    let mut sessions = Vec::new();
    for plugins in [Plugins::Announced, Plugins::Unsupported] {
        administer(&cluster, 0, "ALTER USER counted ACCOUNT UNLOCK").await;
        for (account, expected) in [
            (("legacy", "new"), None),
            (("legacy", "old"), None),
            (("blank", ""), None),
            (("legacy", "local"), Some("error 1045")),
            (("legacy", ""), Some("error 1045")),
            (("blank", "new"), Some("error 1045")),
            (("locked", "new"), Some("error 3118")),
            (("secure", "new"), Some("error 1045")),
            (("near", "new"), Some("error 1045")),
            (("counted", "wrong"), Some("error 1045")),
            (("counted", "wrong"), Some("error 3955")),
            (("counted", "new"), Some("error 3955")),
        ] {
            let login = Client::log_in_native(proxy.port, account, plugins).await;
            let refusal = login.as_ref().err().map(String::as_str);
            assert_eq!(refusal, expected, "{account:?}, {plugins:?}");
            sessions.extend(login);
        }
    }
    let login = Client::log_in_native(proxy.port, ("modern", "new"), Plugins::Unsupported).await;
    assert_eq!(login.err().as_deref(), Some("error 1251"));
    let change_user = "$c = new mysqli($host, 'legacy', 'new');
        foreach (['modern', 'legacy'] as $user) {
            $c->change_user($user, 'new', '');
            echo $c->query('SELECT CURRENT_USER()')->fetch_column(), ' ';
        }";
    assert_eq!(run_php(&proxy, change_user), "modern@% legacy@%");
    let mut drivers = Vec::new();
    for transport in [Plaintext, Tls] {
        let login = connect_driver(&cluster, &proxy, ("legacy", "new"), transport);
        drivers.push(login.await.unwrap());
    }

    cluster.switch_over(0, 1).await;
    let new_primary = cluster.uuid(1).await.to_string();
    for session in &mut sessions {
        assert_eq!(session.row("SELECT @@server_uuid").await, new_primary);
    }
    for driver in &mut drivers {
        let server: String = driver.value("SELECT @@server_uuid").await;
        assert_eq!(server, new_primary);
    }

    // A session moves only while the password of its login is valid.
    administer(&cluster, 1, "ALTER USER legacy DISCARD OLD PASSWORD").await;
    sessions[1].execute("DO 1").await;
    cluster.switch_over(1, 0).await;
    sessions[0].execute("DO 1").await;
    assert_eq!(sessions[1].run("DO 1").await, CLOSED);
}
