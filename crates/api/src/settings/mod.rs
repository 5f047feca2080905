//! The mysqld settings in `spec.config`: their values, and the rules that the admission policy and
//! the operator share. The managed settings are in `crate::managed_settings`.

mod enforced;
mod policy;
mod reference;
mod removed;
mod value;

pub use enforced::is_enforced_value;
pub use policy::settings_policy;
pub use reference::render_settings_page;
pub use removed::{REMOVED_SETTINGS, RemovedSetting, image_series, removed_setting};
pub use value::SettingValue;
