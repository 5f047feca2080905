//! The options that enable plugins and components.

use crate::mycnf::option_name;

/// Lists the components for the agent to install. mysqld ignores it because of the prefix.
pub const COMPONENTS_OPTION: &str = "loose_katazuke_components";

pub fn is_component_name(name: &str) -> bool {
    !name.is_empty()
        && name
            .bytes()
            .all(|b| matches!(b, b'a'..=b'z' | b'0'..=b'9' | b'_'))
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

pub fn is_plugin_list(key: &str) -> bool {
    let name = option_name(key);
    name.ends_with("plugin_load") || name.ends_with("plugin_load_add")
}

pub fn entries(list: &str) -> impl Iterator<Item = &str> {
    list.split([';', ':', ','])
        .map(str::trim)
        .filter(|entry| !entry.is_empty())
}
