//! Logging for all Katazuke processes: JSON or text on standard output, with a filter that can be
//! overridden at runtime. Logging errors must not stop the process.

mod cli;
mod filter;
mod json;
mod level;
mod response;
mod server;

use std::io::{self, IsTerminal};

use tracing::Subscriber;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::layer::{Layer, Layered, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{EnvFilter, Registry, fmt, reload};

pub use cli::{LogLevelArgs, run_log_level};
pub use filter::{FilterError, LogFilter};
pub use level::{LogLevelError, LogLevelHandle};
pub use response::print_response;
pub use server::{DEFAULT_LOCAL_ADDRESS, router, serve_on_socket};

/// The log output format.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum LogFormat {
    /// One JSON object per line.
    #[default]
    Json,
    /// Human-readable text.
    Text,
}

/// Logging options.
// An explicit group ID avoids a collision with the struct that flattens this one.
#[derive(Debug, Clone, Default, clap::Args)]
#[group(id = "Logging")]
pub struct LogOptions {
    /// Log output format.
    #[arg(long, value_enum, default_value_t)]
    pub log_format: LogFormat,
    /// Log filter: comma-separated `level` or `target=level`. Defaults to RUST_LOG, then `info`.
    #[arg(long, value_name = "FILTER")]
    pub log_level: Option<LogFilter>,
}

/// Used when `--log-level` is not set.
const FILTER_ENV_VAR: &str = "RUST_LOG";

/// Installs a global subscriber that logs to standard output, unless one is already installed.
pub fn init(options: &LogOptions) -> LogLevelHandle {
    let mut options = options.clone();
    let environment = std::env::var(FILTER_ENV_VAR).ok();
    let env_filter = environment
        .filter(|env_filter| options.log_level.is_none() && !env_filter.trim().is_empty())
        .map(|env_filter| env_filter.parse::<LogFilter>());
    let parse_error = match env_filter {
        None => None,
        Some(Ok(filter)) => {
            options.log_level = Some(filter);
            None
        }
        Some(Err(error)) => Some(error),
    };
    let (subscriber, level) = subscriber(&options, io::stdout);
    let _set_already = subscriber.try_init();
    if let Some(error) = parse_error {
        tracing::warn!(%error, filter = %level.startup_filter(), "ignoring invalid {FILTER_ENV_VAR}");
    }
    level
}

type FilteredRegistry = Layered<reload::Layer<EnvFilter, Registry>, Registry>;

/// Builds the subscriber that [`init`] installs, with a custom writer.
pub fn subscriber<W>(
    options: &LogOptions,
    writer: W,
) -> (impl Subscriber + Send + Sync + use<W>, LogLevelHandle)
where
    W: for<'w> MakeWriter<'w> + Send + Sync + 'static,
{
    let startup_filter = options.log_level.clone().unwrap_or_default();
    let (filter, handle) = reload::Layer::new(startup_filter.to_env_filter());
    let lines: Box<dyn Layer<FilteredRegistry> + Send + Sync> = match options.log_format {
        LogFormat::Json => fmt::layer()
            .with_writer(writer)
            .fmt_fields(fmt::format::JsonFields::new())
            .event_format(json::FlatJsonFormat)
            .boxed(),
        LogFormat::Text => fmt::layer()
            .with_writer(writer)
            .with_ansi(should_use_color())
            .boxed(),
    };
    let subscriber = Registry::default().with(filter).with(lines);
    (subscriber, LogLevelHandle::new(startup_filter, handle))
}

/// Any non-empty `NO_COLOR` disables color (<https://no-color.org>).
fn should_use_color() -> bool {
    io::stdout().is_terminal() && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
}
