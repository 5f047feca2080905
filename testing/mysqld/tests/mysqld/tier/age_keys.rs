//! A directory of age keys from Debian's `age-keygen`, in place of a mounted Secret.

use std::{fs, path::PathBuf, process::Command};

use testbed::host::{Progress, run};
use testbed::tools;
use tokio::task::block_in_place;

use super::backup::Backups;

pub struct AgeKey {
    /// The output of `age-keygen`.
    pub file: PathBuf,
    pub public: String,
}

impl Backups {
    /// Installs `age` and `zstd` if they are missing.
    pub fn generate_key(&self, name: &str) -> AgeKey {
        for tool in [tools::AGE, tools::ZSTD] {
            block_in_place(|| tool.install(&Progress::stderr())).unwrap();
        }
        let file = self.path(name);
        run(Command::new("age-keygen").arg("-o").arg(&file)).unwrap();
        let public = run(Command::new("age-keygen").arg("-y").arg(&file)).unwrap();
        let public = public.trim().to_owned();
        AgeKey { file, public }
    }

    /// Passes the key directory to the commands that start from now on.
    pub fn mount_keys(&mut self) {
        fs::create_dir(self.path("keys")).unwrap();
        let option = format!("--encryption-dir={}", self.path("keys").display());
        self.store.push(option);
    }

    /// Replaces the file atomically, as the kubelet does.
    pub fn write_key_file(&self, name: &str, content: &str) {
        fs::write(self.path("keys/.next"), content).unwrap();
        fs::rename(self.path("keys/.next"), self.path("keys").join(name)).unwrap();
    }

    pub fn set_identities(&self, keys: &[&AgeKey]) {
        let files = keys.iter().map(|it| fs::read_to_string(&it.file).unwrap());
        self.write_key_file("identities", &files.collect::<String>());
    }
}
