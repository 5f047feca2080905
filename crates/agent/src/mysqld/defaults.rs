//! Defaults that the agent derives from the container's memory, CPUs and volume at each start of
//! mysqld. my.cnf overrides them.

use std::fs;

use nix::sys::resource::{Resource, getrlimit};
use server::option_file::{OptionFile, Setting};

use crate::options::Options;
use crate::volume::disk_space::read_disk_space;

const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;
/// Memory for the agent and for an idle mysqld without its buffer pool.
const BASE_MEMORY_BYTES: u64 = 512 * MIB;
/// MySQL's default for both the buffer pool and its chunks.
const CHUNK_BYTES: u64 = 128 * MIB;
/// The least memory in which the default sizes fit under load.
pub(crate) const MEMORY_BYTES_MIN: u64 = 768 * MIB;
/// MySQL's default without `NO_ENGINE_SUBSTITUTION`, so that InnoDB replaces a disabled engine.
const SQL_MODE: &str = "ONLY_FULL_GROUP_BY,STRICT_TRANS_TABLES,NO_ZERO_IN_DATE,NO_ZERO_DATE,\
     ERROR_FOR_DIVISION_BY_ZERO";
/// MySQL's defaults for `max_connections` and `table_open_cache`.
const CONNECTIONS_MIN: u64 = 151;
const OPEN_TABLES_MIN: u64 = 4000;
const CONNECTIONS_MAX: u64 = 10_000;
const OPEN_TABLES_MAX: u64 = 65_536;
/// The memory outside the buffer pool that permits one connection, and one open table. Both exceed
/// the usual need several times, because they share it with each other and with temporary tables.
const BYTES_PER_CONNECTION: u64 = 4 * MIB;
const BYTES_PER_OPEN_TABLE: u64 = MIB / 2;
/// MySQL's default for `replica_parallel_workers`.
const WORKERS_MIN: u64 = 4;
/// A change of primary stops or starts each worker, and writes its row in `slave_worker_info`.
const WORKERS_MAX: u64 = 32;
const BYTES_PER_WORKER: u64 = 16 * MIB;
/// With fewer workers, 64 writing sessions leave a backlog that prolongs a failover by seconds.
const WORKERS_FROM_1_GIB: u64 = 16;
/// An idle worker uses 9 MiB, because it fills its queue of 16,384 entries when it starts. The
/// buffer pool gives up half of that. A primary, which has the most sessions, runs no workers.
const POOL_BYTES_PER_WORKER: u64 = 9 * MIB / 2;
/// MySQL's default for `innodb_online_alter_log_max_size`.
const ALTER_LOG_BYTES_MIN: u64 = 128 * MIB;
const SESSION_BUFFERS: [&str; 5] = [
    "sort_buffer_size",
    "join_buffer_size",
    "read_buffer_size",
    "read_rnd_buffer_size",
    "binlog_cache_size",
];

pub(crate) fn derive(options: &Options, file: &OptionFile) -> Vec<Setting> {
    let disk = read_disk_space(&options.agent_dir);
    let is_volume_known = disk.total_bytes > 0;
    // A larger redo log must not fill a volume that is already nearly full.
    let redo_max = (disk.total_bytes / 20).min(redo_log_bytes(options) + disk.free_bytes / 4);
    let memory = options.usable_memory_bytes();
    let mut sizes = sizes(memory, is_volume_known.then_some(redo_max), file);
    if let Some(memory) = memory
        && let Ok((_, files_max)) = getrlimit(Resource::RLIMIT_NOFILE)
    {
        sizes.extend(capacities(memory, files_max, file));
    }
    if let Some(memory) = memory {
        sizes.extend(applier_workers(memory, file).map(|it| ("replica_parallel_workers", it)));
        let alter_log = alter_log_bytes(memory, disk.total_bytes);
        sizes.push(("innodb_online_alter_log_max_size", alter_log));
    }
    if is_volume_known {
        // Logs are purged in whole files.
        let file_bytes = (disk.total_bytes / 32 / MIB * MIB).clamp(4 * MIB, GIB);
        sizes.push(("max_binlog_size", file_bytes));
        // A promotion deletes the last relay logs, and the agent reads them after mysqld exits.
        sizes.push(("max_relay_log_size", file_bytes.min(16 * MIB)));
        sizes.push(("relay_log_space_limit", disk.total_bytes / 4));
    }
    // Otherwise only SUPER may create triggers and functions. The check protects statement-based
    // replication, and `binlog_format` is ROW.
    let mut defaults = vec![Setting::new("log_bin_trust_function_creators", "ON")];
    defaults.push(Setting::new("sql_mode", SQL_MODE));
    let cpus = fs::read_to_string(options.config_dir.join(wire::layout::CPUS_FILE));
    defaults.extend(threads(
        cpus.ok().and_then(|it| it.parse().ok()).unwrap_or(0),
    ));
    // With the SQL-layer foreign keys of MySQL 9.7, REPLACE of a parent row keeps its child rows on
    // the source and deletes them on every replica. Only they can fire triggers, though.
    if !file.is_enabled("enable_cascade_triggers") {
        defaults.push(Setting::new("loose_innodb_native_foreign_keys", "ON"));
    }
    defaults.extend(
        sizes
            .iter()
            .map(|(name, size)| Setting::new(name, &size.to_string())),
    );
    defaults
}

/// MySQL 9.7's own rules, for the Pod's CPUs instead of the node's. Each read thread takes 256 of the
/// node's slots for asynchronous I/O.
fn threads(cpus: u64) -> [Setting; 2] {
    let readers = (cpus / 2).clamp(4, 64).to_string();
    let has_log_writers = if cpus >= 32 { "ON" } else { "OFF" };
    [
        Setting::new("innodb_read_io_threads", &readers),
        Setting::new("innodb_log_writer_threads", has_log_writers),
    ]
}

fn redo_log_bytes(options: &Options) -> u64 {
    let files = fs::read_dir(options.datadir.join("#innodb_redo"))
        .into_iter()
        .flatten();
    files
        .filter_map(|file| Some(file.ok()?.metadata().ok()?.len()))
        .sum()
}

fn sizes(
    memory: Option<u64>,
    redo_max: Option<u64>,
    file: &OptionFile,
) -> Vec<(&'static str, u64)> {
    let sets_any = |names: &[&str]| names.iter().any(|name| file.get(name).is_some());
    let mut sizes = Vec::new();
    sizes.extend(memory.map(|it| ("temptable_max_ram", (it / 16).clamp(16 * MIB, 4 * GIB))));
    if file.is_enabled("innodb_dedicated_server") {
        return sizes;
    }
    if let Some(memory) = memory.filter(|_| !sets_any(&["innodb_buffer_pool_size"])) {
        let added = applier_workers(memory, file).map_or(0, |it| it - WORKERS_MIN);
        let budget = buffer_pool_budget(memory).saturating_sub(added * POOL_BYTES_PER_WORKER);
        // InnoDB would round the pool up to a whole number of chunks per instance.
        let configured = |name| file.get(name).and_then(wire::variables::parse_size);
        let instances = configured("innodb_buffer_pool_instances")
            .unwrap_or((budget / GIB).min(8))
            .max(1);
        let chunk = configured("innodb_buffer_pool_chunk_size").unwrap_or(CHUNK_BYTES);
        let unit = chunk.saturating_mul(instances).clamp(1, budget.max(1));
        sizes.push((
            "innodb_buffer_pool_size",
            (budget / unit * unit).max(CHUNK_BYTES),
        ));
        sizes.push(("innodb_buffer_pool_instances", instances));
    }
    // MySQL 8.4 ignores the older redo log options if the capacity is set.
    if let Some(redo_max) = redo_max
        && !sets_any(&["innodb_log_file_size", "innodb_log_files_in_group"])
    {
        let redo = memory
            .unwrap_or(0)
            .saturating_sub(BASE_MEMORY_BYTES)
            .clamp(100 * MIB, 4 * GIB)
            .min(redo_max)
            .max(32 * MIB);
        sizes.push(("innodb_redo_log_capacity", redo / MIB * MIB));
    }
    sizes
}

const fn buffer_pool_budget(memory: u64) -> u64 {
    memory.saturating_sub(BASE_MEMORY_BYTES) / 3 * 2
}

/// The memory that neither the buffer pool nor an idle server needs.
fn spare_memory(memory: u64, file: &OptionFile) -> u64 {
    let configured = file.get("innodb_buffer_pool_size");
    let pool = match configured.and_then(wire::variables::parse_size) {
        // A smaller pool may have been chosen because the sessions need the memory.
        Some(pool) => pool.max(buffer_pool_budget(memory)),
        None if file.is_enabled("innodb_dedicated_server") => memory / 4 * 3,
        None => buffer_pool_budget(memory),
    };
    memory
        .saturating_sub(BASE_MEMORY_BYTES)
        .saturating_sub(pool)
}

/// A replica commits at most one transaction per worker with each fsync, and the primary one per
/// session. Workers mostly wait for the disk, so their number follows the memory and not the CPUs.
fn applier_workers(memory: u64, file: &OptionFile) -> Option<u64> {
    let is_set = |name| file.get(name).is_some();
    // A pool that cannot shrink leaves the workers only a small part of the sessions' memory.
    let is_fixed = is_set("innodb_buffer_pool_size") || file.is_enabled("innodb_dedicated_server");
    let share = spare_memory(memory, file) / if is_fixed { 2 } else { 1 };
    let mut workers = share / BYTES_PER_WORKER / WORKERS_MIN * WORKERS_MIN;
    if memory >= GIB && !is_fixed {
        workers = workers.max(WORKERS_FROM_1_GIB);
    }
    let is_chosen = is_set("replica_parallel_workers") || is_set("slave_parallel_workers");
    (workers > WORKERS_MIN && !is_chosen).then_some(workers.min(WORKERS_MAX))
}

/// An online `ALTER TABLE` fails if the concurrent writes exceed this log. The log grows on demand in
/// `tmpdir`, whose limit follows the volume. Its rest is applied under a table lock, hence the cap.
fn alter_log_bytes(memory: u64, volume_bytes: u64) -> u64 {
    let bytes = (memory / 4).min(volume_bytes / 20);
    (bytes / MIB * MIB).clamp(ALTER_LOG_BYTES_MIN, 4 * GIB)
}

/// Returns the limits on connections and cached tables that can exceed MySQL's defaults.
///
/// mysqld requests five file descriptors per connection, or else ten plus one per connection and two
/// per open table. Beyond `files_max`, it would shrink the table cache, even below its default.
fn capacities(memory: u64, files_max: u64, file: &OptionFile) -> Vec<(&'static str, u64)> {
    let configured = |name| file.get(name).and_then(wire::variables::parse_size);
    let spare = spare_memory(memory, file);
    let files = configured("open_files_limit").filter(|it| *it > 0);
    let files = files.unwrap_or(files_max).min(files_max).saturating_sub(10);
    let buffers = SESSION_BUFFERS.into_iter().filter_map(configured);
    let own_tables = configured("table_open_cache");
    let table_files = own_tables.unwrap_or(OPEN_TABLES_MIN).saturating_mul(2);
    let connections = (spare / buffers.fold(BYTES_PER_CONNECTION, u64::saturating_add))
        .min(files / 5)
        .min(files.saturating_sub(table_files))
        .clamp(CONNECTIONS_MIN, CONNECTIONS_MAX);
    let connection_files = connections.max(configured("max_connections").unwrap_or(0));
    let tables = (spare / BYTES_PER_OPEN_TABLE)
        .min(files.saturating_sub(connection_files) / 2)
        .min(OPEN_TABLES_MAX);
    let mut capacities = Vec::new();
    if connections > CONNECTIONS_MIN {
        capacities.push(("max_connections", connections));
    }
    if tables > OPEN_TABLES_MIN {
        capacities.push(("table_open_cache", tables));
        if own_tables.is_none_or(|it| it >= tables) {
            capacities.push(("table_definition_cache", tables / 2));
        }
    }
    capacities
}

#[cfg(test)]
mod tests {
    use super::*;

    fn values(memory: Option<u64>, redo_max: u64, my_cnf: &str) -> Vec<u64> {
        let sizes = sizes(memory, Some(redo_max), &OptionFile::parse(my_cnf));
        sizes.into_iter().map(|(_, size)| size).collect()
    }

    #[test]
    fn sizes_follow_memory_and_volume() {
        assert_eq!(
            values(Some(4 * GIB), GIB, ""),
            [256 * MIB, 2048 * MIB, 2, GIB]
        );
        for (my_cnf, pool) in [("", 896 * MIB), ("replica_parallel_workers=4", GIB)] {
            assert_eq!(
                values(Some(2 * GIB), 4 * GIB, my_cnf)[1..],
                [pool, 1, 1536 * MIB]
            );
        }
        assert_eq!(
            values(Some(400 * MIB), MIB, ""),
            [25 * MIB, 128 * MIB, 1, 32 * MIB]
        );
        assert_eq!(values(None, GIB, ""), [100 * MIB]);
    }

    #[test]
    fn capacities_fit_the_memory_the_file_limit_and_user_settings() {
        for (gibibytes, files_max, my_cnf, expected) in [
            (2, u64::MAX, "", &[][..]),
            (4, u64::MAX, "", &[298]),
            (16, u64::MAX, "", &[1322, 10_581, 5290]),
            (512, u64::MAX, "", &[10_000, 65_536, 32_768]),
            (16, 4096, "", &[]),
            (16, u64::MAX, "open_files_limit=8510", &[500]),
            (16, 20_010, "max_connections=4000", &[1322, 8000, 4000]),
            (16, u64::MAX, "innodb_buffer_pool_size=15G", &[]),
            (16, u64::MAX, "innodb_dedicated_server=", &[896, 7168, 3584]),
            (16, u64::MAX, "sort_buffer_size=4M", &[661, 10_581, 5290]),
            (16, u64::MAX, "table_open_cache=500", &[1322, 10_581]),
        ] {
            let limits = capacities(gibibytes * GIB, files_max, &OptionFile::parse(my_cnf));
            let values: Vec<u64> = limits.into_iter().map(|(_, value)| value).collect();
            assert_eq!(values, expected, "{gibibytes} GiB, {files_max}, {my_cnf}");
        }
    }

    #[test]
    fn applier_workers_follow_the_spare_memory() {
        for (memory, my_cnf, expected) in [
            (768 * MIB, "", None),
            (GIB, "", Some(16)),
            (2 * GIB, "", Some(32)),
            (512 * GIB, "", Some(32)),
            (2 * GIB, "innodb_buffer_pool_size=1G", Some(16)),
            (2 * GIB, "innodb_buffer_pool_size=1536M", None),
            (2 * GIB, "slave-parallel-workers=2", None),
        ] {
            let workers = applier_workers(memory, &OptionFile::parse(my_cnf));
            assert_eq!(workers, expected, "{memory}, {my_cnf}");
        }
    }

    #[test]
    fn no_size_has_fewer_workers_than_in_earlier_releases() {
        for memory in (512..=8192).step_by(16).map(|it| it * MIB) {
            let earlier = ((memory - BASE_MEMORY_BYTES) / (192 * MIB) * 4).clamp(4, 32);
            let workers = applier_workers(memory, &OptionFile::parse("")).unwrap_or(WORKERS_MIN);
            assert!(workers >= earlier, "{workers} workers with {memory} bytes");
        }
    }

    #[test]
    fn the_alter_log_follows_memory_and_volume() {
        let sizes = [(1, 1), (2, 0), (2, 100), (64, 20), (64, 1024)]
            .map(|(memory, volume)| alter_log_bytes(memory * GIB, volume * GIB) / MIB);
        assert_eq!(sizes, [128, 128, 512, 1024, 4096]);
    }

    #[test]
    fn related_user_settings_disable_defaults() {
        for my_cnf in [
            "innodb_dedicated_server=",
            "innodb_buffer_pool_size=1G\ninnodb_log_file_size=1G",
        ] {
            assert_eq!(values(Some(4 * GIB), GIB, my_cnf), [256 * MIB]);
        }
    }
}
