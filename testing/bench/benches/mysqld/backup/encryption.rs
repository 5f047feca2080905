//! Measures what client-side encryption adds to an upload and a restore.

use bench::statistics::sorted;

use super::{MEMORY, restore};
use crate::mysqld::process::Process;
use crate::tier::{Cluster, backup::Backups, stores::ObjectStore};

const RATIO_TARGET: f64 = 1.15;

/// One of two archives of the same server, and its times in seconds.
struct Variant {
    backups: Backups,
    _archiver: Process,
    uploads: Vec<f64>,
    restores: Vec<f64>,
}

impl Variant {
    /// Takes the first backup, which is always verified, as a warm-up.
    fn start(cluster: &Cluster, store: &ObjectStore, mut backups: Backups) -> Self {
        backups.store.splice(..1, store.arguments());
        backups.route_to(cluster, 0);
        let variant = Self {
            _archiver: Process::start(&backups.archive_arguments(cluster)),
            backups,
            uploads: Vec::new(),
            restores: Vec::new(),
        };
        variant.upload(cluster);
        variant
    }

    fn upload(&self, cluster: &Cluster) -> f64 {
        let more = ["--name=measured", MEMORY, "--verify-every-seconds=86400"];
        let backup = Process::start(&self.backups.create_arguments(cluster, &[0], &more)).wait();
        backup
            .between("upload started", "upload finished")
            .as_secs_f64()
    }

    async fn run_round(&mut self, cluster: &Cluster) {
        self.uploads.push(self.upload(cluster));
        let source = format!("--cluster=db/shop/{}", self.backups.cluster_uid);
        let restored = restore(&self.backups, &[MEMORY, &source]).await;
        self.restores.push(restored.duration.as_secs_f64());
    }
}

pub(crate) async fn measure(cluster: &Cluster, store: &ObjectStore, rounds: u32) {
    let mut backups = Backups::new().await;
    backups.cluster_uid = "plaintext";
    let mut plain = Variant::start(cluster, store, backups);
    let mut backups = Backups::new().await;
    backups.cluster_uid = "encrypted";
    backups.mount_keys();
    backups.set_identities(&[&backups.generate_key("key")]);
    let mut encrypted = Variant::start(cluster, store, backups);

    // Alternating the order cancels the effects of caches and of a growing store.
    let mut order = [&mut plain, &mut encrypted];
    for _ in 0..rounds {
        for variant in &mut order {
            variant.run_round(cluster).await;
        }
        order.reverse();
    }
    println!("medians of {rounds} rounds; target for upload and restore: ratio {RATIO_TARGET}");
    report("upload", &encrypted.uploads, &plain.uploads);
    report("restore", &encrypted.restores, &plain.restores);
}

fn report(what: &str, encrypted: &[f64], plain: &[f64]) {
    let [(encrypted, encrypted_range), (plain, plain_range)] = [encrypted, plain].map(|times| {
        let times = sorted(times);
        let last = times.len() - 1;
        let median = times[last / 2].midpoint(times[last.div_ceil(2)]);
        (median, format!("{:.2} to {:.2}", times[0], times[last]))
    });
    println!(
        "{what}: encrypted {encrypted:.2} s ({encrypted_range}); plaintext {plain:.2} s \
         ({plain_range}); ratio {:.2}",
        encrypted / plain
    );
}
