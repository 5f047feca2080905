//! What the preflight knows about the standby, and the extensions of both servers.

use std::collections::{BTreeMap, BTreeSet};

use server::option_file::OptionFile;

use super::{Target, Version, parse_version};
use crate::sql::catalog::Catalog;
use crate::sql::session::SqlError;

pub(super) const NATIVE_PASSWORD: &str = "mysql_native_password";

/// The cluster that would get the source's data.
#[derive(Debug, Clone)]
pub(crate) struct Standby {
    pub(crate) version: String,
    pub(crate) file: OptionFile,
    pub(crate) app_user: Option<String>,
    pub(crate) free_bytes: Option<u64>,
    /// Known only once the cluster has its data.
    pub(crate) live: Option<LiveStandby>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct LiveStandby {
    pub(super) variables: BTreeMap<String, String>,
    pub(super) extensions: Extensions,
    /// The dynamic privileges that exist.
    pub(super) privileges: Vec<String>,
    /// Whether the application Secret's password already logs in.
    pub(super) accepts_app_password: bool,
}

impl Standby {
    pub(super) fn version(&self) -> Version {
        parse_version(&self.version)
    }

    pub(super) fn target(&self) -> Target {
        let case = self.variable("lower_case_table_names").unwrap_or("0");
        Target {
            version: self.version.clone(),
            lower_case_table_names: case.to_owned(),
        }
    }

    /// `None` means MySQL's default.
    pub(super) fn variable(&self, name: &str) -> Option<&str> {
        match (&self.live, name) {
            // A standby suspends its scheduler.
            (None, _) | (_, "event_scheduler") => self.file.get(name),
            (Some(live), _) => live.variables.get(name).map(String::as_str),
        }
    }

    pub(super) fn is_enabled(&self, name: &str) -> bool {
        self.variable(name).is_some_and(is_on)
    }

    /// Returns what the standby will have, given the extensions that a clone brings along.
    pub(super) fn extensions(&self, cloned: Option<&Extensions>) -> Extensions {
        if let Some(live) = &self.live {
            return live.extensions.clone();
        }
        let mut extensions = cloned.cloned().unwrap_or_default();
        let configured = [self.file.plugin_libraries(), self.file.components()];
        let configured = configured.concat().into_iter().map(str::to_owned);
        extensions.libraries = extensions.installed.clone();
        extensions.libraries.extend(configured);
        let mut built_in = vec!["caching_sha2_password", "sha256_password"];
        if self.version().0 == 8 && self.is_enabled(NATIVE_PASSWORD) {
            built_in.push(NATIVE_PASSWORD);
        }
        let plugin = |name: &str| (name.to_owned(), String::new());
        extensions.plugins = built_in.into_iter().map(plugin).collect();
        extensions
    }
}

pub(super) fn is_on(value: &str) -> bool {
    !["0", "OFF", "FALSE", "DISABLED"].contains(&value.to_ascii_uppercase().as_str())
}

/// Plugins, components and loadable functions. Library names have no `.so`.
#[derive(Debug, Clone, Default)]
pub(super) struct Extensions {
    /// The active plugins and their libraries, which are empty for built-in ones.
    pub(super) plugins: BTreeMap<String, String>,
    /// Of all active plugins and components.
    pub(super) libraries: BTreeSet<String>,
    /// The libraries that system tables list.
    pub(super) installed: BTreeSet<String>,
    pub(super) functions: BTreeSet<String>,
}

impl Extensions {
    pub(super) async fn query(server: &mut impl Catalog) -> Result<Self, SqlError> {
        let plugins = "SELECT plugin_name, TRIM(TRAILING '.so' FROM plugin_library) \
             FROM information_schema.plugins WHERE plugin_status='ACTIVE'";
        let installed = "SELECT TRIM(TRAILING '.so' FROM dl) FROM mysql.plugin";
        let components = "SELECT SUBSTRING_INDEX(component_urn, '/', -1) FROM mysql.component";
        let plugins: BTreeMap<String, String> = server
            .texts(plugins)
            .await?
            .into_iter()
            .map(Into::into)
            .collect();
        let installed = server.names(installed).await?;
        let components = server.names(components).await?;
        let libraries = plugins.values().filter(|it| !it.is_empty());
        Ok(Self {
            libraries: libraries.chain(&components).cloned().collect(),
            installed: installed.into_iter().chain(components).collect(),
            functions: BTreeSet::from_iter(server.names("SELECT name FROM mysql.func").await?),
            plugins,
        })
    }

    pub(super) fn has_plugin(&self, name: &str, source: &Self) -> bool {
        let library = source.plugins.get(name).filter(|it| !it.is_empty());
        self.plugins.contains_key(name)
            || self
                .libraries
                .contains(library.map_or(name, String::as_str))
    }
}
