//! Logging for all Katazuke processes: JSON or text on standard output, with a filter that can be
//! overridden at runtime. Logging errors must not stop the process.

mod answer;
mod asked;
mod filter;
mod json;
mod level;
mod served;

use std::io::{self, IsTerminal};

use tracing::Subscriber;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::layer::{Layer, Layered, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{EnvFilter, Registry, fmt, reload};

pub use answer::{Answer, Failure, print_answer, send};
pub use asked::{Question, ask};
pub use filter::{Filter, FilterError};
pub use level::{Level, LevelError};
pub use served::{LOOPBACK, router, serve_on_socket};

/// The log output format.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Format {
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
pub struct Options {
    /// Log output format.
    #[arg(long, value_enum, default_value_t)]
    pub log_format: Format,
    /// Log filter: comma-separated `level` or `target=level`. Defaults to RUST_LOG, then `info`.
    #[arg(long, value_name = "FILTER")]
    pub log_level: Option<Filter>,
}

/// Used when `--log-level` is not set.
const ENVIRONMENT: &str = "RUST_LOG";

/// Installs a global subscriber that logs to standard output, unless one is already installed.
pub fn start(options: &Options) -> Level {
    let mut options = options.clone();
    let environment = std::env::var(ENVIRONMENT).ok();
    let given = environment.filter(|given| options.log_level.is_none() && !given.trim().is_empty());
    let given = given.map(|given| given.parse::<Filter>());
    let refused = match given {
        None => None,
        Some(Ok(filter)) => {
            options.log_level = Some(filter);
            None
        }
        Some(Err(error)) => Some(error),
    };
    let (subscriber, level) = subscriber(&options, io::stdout);
    let _set_already = subscriber.try_init();
    if let Some(error) = refused {
        tracing::warn!(%error, filter = %level.usual(), "ignoring invalid {ENVIRONMENT}");
    }
    level
}

type Filtered = Layered<reload::Layer<EnvFilter, Registry>, Registry>;

/// Builds the subscriber that [`init`] installs, with a custom writer.
pub fn subscriber<W>(
    options: &Options,
    writer: W,
) -> (impl Subscriber + Send + Sync + use<W>, Level)
where
    W: for<'w> MakeWriter<'w> + Send + Sync + 'static,
{
    let usual = options.log_level.clone().unwrap_or_default();
    let (filter, handle) = reload::Layer::new(usual.to_env_filter());
    let lines: Box<dyn Layer<Filtered> + Send + Sync> = match options.log_format {
        Format::Json => fmt::layer()
            .with_writer(writer)
            .fmt_fields(fmt::format::JsonFields::new())
            .event_format(json::Json)
            .boxed(),
        Format::Text => fmt::layer()
            .with_writer(writer)
            .with_ansi(is_coloured())
            .boxed(),
    };
    let subscriber = Registry::default().with(filter).with(lines);
    (subscriber, Level::new(usual, handle))
}

/// Any non-empty `NO_COLOR` disables color (<https://no-color.org>).
fn is_coloured() -> bool {
    io::stdout().is_terminal() && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
}
