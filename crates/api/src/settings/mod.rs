//! The mysqld settings in `spec.config`: their values, and the admission policy and reference page
//! that are generated from `syntax::mycnf::rules`.

mod policy;
mod reference;
mod series;
mod value;

pub use policy::settings_policy;
pub use reference::render_settings_page;
pub use series::image_series;
pub use value::SettingValue;
