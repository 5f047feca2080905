//! Schemas, mistakes and later histories from seeds. `KATAZUKE_SEEDS` selects others.

use std::collections::{BTreeMap, BTreeSet};

use differential::seeds_from_environment;
use fastrand::Rng;
use gtid::GtidSet;
use mysql_async::{Conn, Row, prelude::Queryable};

use super::{Incident, mistake, numbers, on_both, rows};
use crate::tier::sql::Sql;

const ROWS: u32 = 40;
const SEEDS_PER_RECOVERY: usize = 6;
const ALTERATIONS: [&str; 6] = [
    "ALTER TABLE $ ADD # TEXT",
    "ALTER TABLE $ ADD # INT NOT NULL DEFAULT 3 AFTER id",
    "ALTER TABLE $ ADD # CHAR(3) NOT NULL DEFAULT 'x'; ALTER TABLE $ ALTER # SET DEFAULT 'y'",
    "ALTER TABLE $ ADD INDEX (a)",
    "ALTER TABLE $ MODIFY b VARCHAR(50)",
    "ALTER TABLE $ MODIFY a BIGINT",
];

/// The values of each row, by table and key. A row without a key is named by its values.
type Contents = BTreeMap<(String, String), BTreeMap<String, String>>;

struct Table {
    name: String,
    /// It has only its two references.
    is_keyless: bool,
    /// The parent and the `ON DELETE` action of the columns `r0`, `r1`.
    references: Vec<(String, &'static str)>,
    has_timestamp: bool,
    trigger: Option<&'static str>,
}

struct History {
    random: Rng,
    tables: Vec<Table>,
    /// Makes each later value and time a new one.
    step: u32,
}

impl History {
    fn new(seed: u64) -> Self {
        let mut random = Rng::with_seed(seed);
        let count = random.usize(2..=4);
        let mut tables = Vec::new();
        for index in 0..count + usize::from(random.bool()) {
            let is_keyless = index == count;
            let references = (0..if is_keyless { 2 } else { random.usize(0..=2) }).map(|_| {
                let cascades = is_keyless || random.u8(0..3) == 0;
                let action = if cascades { "CASCADE" } else { "SET NULL" };
                (format!("s{seed}_{}", random.usize(..count)), action)
            });
            tables.push(Table {
                name: format!("s{seed}_{index}"),
                is_keyless,
                references: references.collect(),
                has_timestamp: !is_keyless && random.bool(),
                trigger: ["INSERT", "UPDATE", "DELETE"]
                    .get(random.usize(..20))
                    .copied(),
            });
        }
        let step = 1000;
        Self {
            random,
            tables,
            step,
        }
    }

    /// Only `shop` has triggers and unique values, so that the twin accepts every later write.
    fn create(&self, database: &str) -> String {
        let mut script = vec![format!("USE {database}")];
        let unique = if database == "shop" { "UNIQUE" } else { "" };
        for table in &self.tables {
            let mut columns = Vec::new();
            if !table.is_keyless {
                columns.push(format!(
                    "id INT PRIMARY KEY, a INT, b VARCHAR(9), u INT {unique}"
                ));
            }
            if table.has_timestamp {
                columns.push("at TIMESTAMP DEFAULT '2020-01-01' ON UPDATE NOW()".to_owned());
            }
            columns.extend((0..table.references.len()).map(|it| format!("r{it} INT")));
            script.push(format!(
                "CREATE TABLE {} ({})",
                table.name,
                columns.join(", ")
            ));
        }
        for Table {
            name,
            references,
            trigger,
            ..
        } in &self.tables
        {
            script.extend(references.iter().enumerate().map(|(index, (parent, action))| {
                format!(
                    "ALTER TABLE {name} ADD FOREIGN KEY (r{index}) REFERENCES {parent} (id) \
                     ON DELETE {action}"
                )
            }));
            script.extend(trigger.filter(|_| database == "shop").map(|event| {
                format!(
                    "CREATE TRIGGER {name} BEFORE {event} ON {name} FOR EACH ROW \
                     INSERT INTO fired () VALUES ()"
                )
            }));
        }
        script.join(";")
    }

    /// References stay among four neighbors, which gives cycles and limits the depth of a cascade.
    fn fill(&mut self) -> String {
        let mut script = vec!["SET foreign_key_checks=0".to_owned()];
        for table in &self.tables {
            let (mut columns, mut values) = (Vec::new(), Vec::new());
            if !table.is_keyless {
                columns.push("id, a, b, u".to_owned());
                values.push("i, i, i, i".to_owned());
            }
            for index in 0..table.references.len() {
                let salt = self.random.u32(..);
                columns.push(format!("r{index}"));
                values.push(format!(
                    "(i-1) DIV 4 * 4 + NULLIF(CRC32(i + {salt}) % 5, 0)"
                ));
            }
            let [columns, values] = [columns, values].map(|it| it.join(", "));
            let (name, numbers) = (&table.name, numbers(ROWS));
            script.push(format!(
                "INSERT INTO {name} ({columns}) SELECT {values} FROM {numbers}"
            ));
        }
        script.join(";") + "; SET foreign_key_checks=1"
    }

    async fn make_mistake(&mut self, client: &mut Conn) -> GtidSet {
        let table = &self.tables[self.random.usize(..self.tables.len())];
        let (name, end) = (&table.name, self.random.u32(10..=ROWS));
        let script = match self.random.u8(0..6) {
            0 => {
                let names: Vec<&str> = self.tables.iter().map(|it| &*it.name).collect();
                let gtids = mistake(client, &format!("DROP TABLE {}", names.join(", "))).await;
                client.run(self.create("shop")).await;
                return gtids;
            }
            _ if table.is_keyless => format!("DELETE FROM {name} WHERE r0<={end}"),
            1 => format!("DELETE FROM {name} WHERE id<={end}"),
            2 => vec![format!("DELETE FROM {name} ORDER BY id LIMIT 7"); 3].join(";"),
            3 => format!("UPDATE {name} SET a=0 WHERE id<={end}"),
            4 => format!("UPDATE {name} SET a=a MOD 2, b=NULL"),
            _ => format!("UPDATE {name} SET b='bad'; DELETE FROM {name} WHERE id>{end}"),
        };
        // Another session, or the end of a segment, can come between any two statements. A row that
        // both damage is then saved twice.
        let other = "; SET gtid_next=AUTOMATIC; INSERT INTO fired () VALUES (); \
            SET gtid_next='AUTOMATIC:bad';";
        let script = script.replacen(';', other, end as usize % 2);
        mistake(client, &format!("SET timestamp=1700000000; {script}")).await
    }

    async fn pick(&mut self, client: &mut Conn, table: &str) -> String {
        let ids = rows(client, &format!("SELECT id FROM shop.{table}")).await;
        self.random
            .choice(ids.concat())
            .unwrap_or("NULL".to_owned())
    }

    /// Runs a statement that an application could run on what it sees in `shop`.
    async fn go_on(&mut self, client: &mut Conn) {
        self.step += 1;
        let (step, index) = (self.step, self.random.usize(..self.tables.len()));
        let name = self.tables[index].name.clone();
        let mut references = Vec::new();
        for (number, (parent, _)) in self.tables[index].references.clone().iter().enumerate() {
            references.push(format!("r{number}={}", self.pick(client, parent).await));
        }
        let statement = if self.tables[index].is_keyless {
            format!("INSERT INTO {name} SET {}", references.join(", "))
        } else {
            let id = self.pick(client, &name).await;
            let mut insert = |id: u32, unique: u32| {
                references.push(format!("id={id}, a={step}, b='new', u={unique}"));
                let values = references.join(", ");
                format!("INSERT INTO {name} SET {values} ON DUPLICATE KEY UPDATE {values}")
            };
            let old = self.random.u32(1..=ROWS);
            let is_taken = format!("SELECT 1 FROM shop.{name} WHERE {old} IN (id, u)");
            let is_free = rows(client, &is_taken).await.is_empty();
            match self.random.u8(0..20) {
                0 if is_free => insert(old, step),
                1 if is_free => insert(step, old),
                0..=5 => insert(step, step),
                6 => format!("DELETE FROM {name} WHERE id={id}"),
                7 | 8 => {
                    let script = self.random.choice(ALTERATIONS).unwrap();
                    script.replace('$', &name).replace('#', &format!("c{step}"))
                }
                9 | 10 => format!("UPDATE {name} SET a={step} WHERE id={id}"),
                11 | 12 => format!("UPDATE {name} SET b={step} WHERE id={id}"),
                _ => format!("UPDATE {name} SET u={step} WHERE id={id}"),
            }
        };
        let image = ["FULL", "MINIMAL"][self.random.usize(..2)];
        let settings = format!("SET timestamp=1700000000+{step}, binlog_row_image={image}");
        on_both(client, &format!("{settings}; {statement}")).await;
    }
}

async fn read(client: &mut Conn, database: &str, tables: &[&Table], condition: &str) -> Contents {
    let mut contents = Contents::new();
    for table in tables {
        let query = format!("SELECT * FROM {database}.{} WHERE {condition}", table.name);
        for row in client.query::<Row, _>(query).await.unwrap() {
            let names = row.columns();
            let names = names.iter().map(|it| it.name_str().into_owned());
            let values = row.unwrap().into_iter().map(|it| it.as_sql(false));
            let values: BTreeMap<_, _> = names.zip(values).collect();
            let key = match values.get("id") {
                Some(id) => id.clone(),
                None => format!("{values:?}"),
            };
            let mut key = (table.name.clone(), key);
            while table.is_keyless && contents.contains_key(&key) {
                key.1.push('+');
            }
            contents.insert(key, values);
        }
    }
    contents
}

/// The rows that are back, and all damaged ones.
#[derive(Debug, Default)]
struct Share(u32, u32);

impl Share {
    fn add(&mut self, is_back: bool) {
        (self.0, self.1) = (self.0 + u32::from(is_back), self.1 + 1);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_row_equals_the_twins_or_is_reported() {
    let mut it = Incident::start(&[], "CREATE TABLE fired (id SERIAL)").await;
    let seeds: Vec<u64> = seeds_from_environment(1..=6).unwrap().collect();
    let [mut all, mut untouched, mut accepted] = <[Share; 3]>::default();
    for seeds in seeds.chunks(SEEDS_PER_RECOVERY) {
        let (database, client) = (format!("r{}", seeds[0]), &mut it.client);
        let mut histories: Vec<History> = seeds.iter().copied().map(History::new).collect();
        let schemas: Vec<History> = seeds.iter().copied().map(History::new).collect();
        let tables: Vec<&Table> = schemas.iter().flat_map(|it| &it.tables).collect();
        for history in &mut histories {
            client
                .run(history.create("twin") + ";" + &history.create("shop"))
                .await;
            on_both(client, &history.fill()).await;
        }
        let original = read(client, "shop", &tables, "TRUE").await;
        let mut gtids = GtidSet::new();
        for history in &mut histories {
            gtids = gtids.union(&history.make_mistake(client).await);
        }
        let damaged = read(client, "shop", &tables, "TRUE").await;
        for history in &mut histories {
            for _ in 0..30 {
                history.go_on(client).await;
            }
        }
        let before = read(client, "shop", &tables, "TRUE").await;
        let fired = rows(client, "TABLE shop.fired").await;
        it.save(&gtids, &database).await;
        let report = it.apply(&database, &["--merge"]).await;

        let client = &mut it.client;
        assert_eq!(rows(client, "TABLE shop.fired").await, fired);
        for table in &tables {
            for (index, (parent, _)) in table.references.iter().enumerate() {
                let orphans = format!(
                    "SELECT 1 FROM shop.{} AS c WHERE r{index} IS NOT NULL \
                     AND NOT EXISTS (SELECT 1 FROM shop.{parent} AS p WHERE p.id=c.r{index})",
                    table.name
                );
                assert!(rows(client, &orphans).await.is_empty(), "{orphans}");
            }
        }
        let reported = |name: &str| report.tables.iter().find(|it| it.table.contains(name));
        let mut saved = tables.clone();
        saved.retain(|it| reported(&it.name).is_some());
        let is_not_back = "katazuke_state<>'restored'";
        let left = read(client, &database, &saved, is_not_back).await;
        // A key can have several saved versions, and each one counts.
        for table in &report.tables {
            let count = format!(
                "SELECT COUNT(*) FROM {} WHERE {is_not_back}",
                table.saved_in
            );
            assert_eq!(table.left(), client.value::<u64>(&count).await);
        }
        let twin = read(client, "twin", &tables, "TRUE").await;
        let after = read(client, "shop", &tables, "TRUE").await;
        let keys: BTreeSet<_> = [&original, &before, &twin, &after]
            .into_iter()
            .flatten()
            .map(|it| it.0)
            .collect();
        for key in keys {
            let [original, damaged, before, twin, after] =
                [&original, &damaged, &before, &twin, &after].map(|it| it.get(key));
            let is_left =
                left.contains_key(&(key.0.clone(), key.1.trim_end_matches('+').to_owned()));
            assert!(
                after == twin || (is_left && after == before),
                "{key:?}: {after:?} {twin:?}"
            );
            let value =
                |row: Option<&BTreeMap<String, String>>, name: &str| row?.get(name).cloned();
            let columns = || before.or(damaged).into_iter().flat_map(BTreeMap::keys);
            let is_later = |name: &str| value(before, name) != value(damaged, name);
            for name in columns().filter(|it| is_later(it)) {
                assert_eq!(value(after, name), value(before, name), "{key:?}");
            }
            if original.is_some() && original != damaged {
                let is_damaged = |name: &str| value(original, name) != value(damaged, name);
                all.add(after == twin && !is_left);
                if !columns().any(|it| it != "at" && is_later(it) && is_damaged(it)) {
                    untouched.add(after == twin);
                    // A trigger also keeps the children of its table out.
                    let seed = key.0.split_inclusive('_').next().unwrap();
                    if !report
                        .tables
                        .iter()
                        .any(|it| it.table.contains(seed) && it.refusal.is_some())
                    {
                        accepted.add(after == twin);
                    }
                }
            }
        }
        eprintln!("seeds {seeds:?}: {:?}", super::causes(&report));
    }
    eprintln!("all {all:?}, untouched {untouched:?}, of those without a refusal {accepted:?}");
    assert!(
        accepted.0 * 100 >= accepted.1 * 95 && accepted.1 > 0,
        "{accepted:?}"
    );
}
