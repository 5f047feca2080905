//! The my.cnf options that enable plugins and components.

use mycnf::option_name;
use std::collections::BTreeMap;

/// Lists the components for the agent to install. mysqld ignores it because of the prefix.
pub(crate) const COMPONENTS_OPTION: &str = "loose_katazuke_components";

pub(crate) fn is_component_name(name: &str) -> bool {
    !name.is_empty()
        && name
            .bytes()
            .all(|b| matches!(b, b'a'..=b'z' | b'0'..=b'9' | b'_'))
}

/// Returns the value of [`COMPONENTS_OPTION`], in the user's order.
pub(crate) fn component_list(names: &[String]) -> String {
    let names = names
        .iter()
        .map(|name| format!("component_{}", name.trim_start_matches("component_")));
    without_duplicates(names).join(",")
}

pub(super) fn check(key: &str, value: &str) -> Result<(), String> {
    if option_name(key) == option_name(COMPONENTS_OPTION)
        && !value.split(',').all(is_component_name)
    {
        return Err(format!("remove {key}: use spec.components"));
    }
    if !is_plugin_list(key) {
        return Ok(());
    }
    let is_plain = |b: u8| b.is_ascii_alphanumeric() || b"_-.=".contains(&b);
    if !entries(value).all(|entry| entry.bytes().all(is_plain)) {
        return Err(format!(
            "{key} must list libraries without a directory, such as auth_socket.so;rewriter.so"
        ));
    }
    if value.contains("group_replication") {
        return Err(format!(
            "remove group_replication from {key}: Katazuke uses semi-sync replication"
        ));
    }
    Ok(())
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

pub(super) fn is_plugin_list(key: &str) -> bool {
    let name = option_name(key);
    name.ends_with("plugin_load") || name.ends_with("plugin_load_add")
}

pub(super) fn entries(list: &str) -> impl Iterator<Item = &str> {
    list.split([';', ':', ','])
        .map(str::trim)
        .filter(|entry| !entry.is_empty())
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
