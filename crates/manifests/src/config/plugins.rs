//! The my.cnf options that enable plugins and components.

use std::collections::BTreeMap;
use syntax::mycnf::rules::plugins::{entries, is_plugin_list};

/// Returns the value of `COMPONENTS_OPTION`, in the user's order.
pub(crate) fn component_list(names: &[String]) -> String {
    let names = names
        .iter()
        .map(|name| format!("component_{}", name.trim_start_matches("component_")));
    without_duplicates(names).join(",")
}

/// Replaces all plugin lists by one `plugin_load_add`, without the plugins that the agent loads.
/// The legacy semi-sync libraries would prevent the current ones from loading.
pub(super) fn merge_plugin_lists(settings: &mut BTreeMap<String, String>) {
    let lists = settings.iter().filter(|(key, _)| is_plugin_list(key));
    let plugins = lists
        .flat_map(|(_, list)| entries(list))
        .filter(|entry| !entry.contains("semisync_") && !entry.contains("mysql_clone"));
    let plugins = without_duplicates(plugins).join(";");
    settings.retain(|key, _| !is_plugin_list(key));
    if !plugins.is_empty() {
        settings.insert("plugin_load_add".to_owned(), plugins);
    }
}

fn without_duplicates<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut unique = Vec::new();
    for item in items {
        if !unique.contains(&item) {
            unique.push(item);
        }
    }
    unique
}
