//! The refreshing display on a terminal.

use std::io;
use std::time::Duration;

use ratatui::style::{Color, Modifier, Style};
use ratatui::text::{Line, Span};
use ratatui::widgets::Paragraph;
use tokio::io::AsyncReadExt;
use tokio::signal::unix::{SignalKind, signal};

use super::snapshot::Snapshot;
use super::view::{self, LineKind};
use crate::shared::error::PluginError;
use crate::shared::text::{ColorMode, printable};

const RETRY_INTERVAL: Duration = Duration::from_secs(1);
const CTRL_C: u8 = 3;

pub(super) struct Screen {
    snapshot: Snapshot,
    /// Why the latest refresh failed.
    error: Option<String>,
    primary_change: Option<String>,
}

impl Screen {
    pub(super) fn new(snapshot: Snapshot) -> Self {
        Self {
            snapshot,
            error: None,
            primary_change: None,
        }
    }

    pub(super) fn update(&mut self, refresh: Result<Snapshot, PluginError>) {
        match refresh {
            Ok(next) => {
                if next.primary != self.snapshot.primary {
                    self.primary_change = next.primary.as_ref().map(|primary| {
                        format!("The primary changed to {primary}, seen at {}.", next.at)
                    });
                }
                (self.snapshot, self.error) = (next, None);
            }
            Err(error) => self.error = Some(format!("Out of date, retrying: {error}")),
        }
    }

    /// Shows as many rows of each section as fit.
    pub(super) fn lines(&self, width: usize, height: usize) -> Vec<view::Line> {
        let layout = |rows_max| {
            let notices = self.error.iter().chain(&self.primary_change);
            let notices = notices.map(|text| (LineKind::Problem, printable(text)));
            let mut lines = view::lines(&self.snapshot, rows_max);
            if let Some((_, title)) = lines.first_mut() {
                title.push_str(" (q quits)");
            }
            let lines = notices.chain(lines).flat_map(|line| wrap(line, width));
            lines.collect::<Vec<_>>()
        };
        let mut layouts = (1..=height).rev().map(layout);
        layouts.find(|it| it.len() <= height).unwrap_or_else(|| {
            let mut lines = layout(1);
            lines.retain(|(_, text)| !text.is_empty());
            lines
        })
    }
}

fn wrap((kind, text): view::Line, width: usize) -> Vec<view::Line> {
    let continuation = match kind {
        LineKind::Title | LineKind::Header | LineKind::Row => return vec![(kind, text)],
        LineKind::Problem => "",
        LineKind::Command => " \\",
    };
    // A backslash inside quotes would not continue the line.
    let (words, quoted) = text.split_at(match kind {
        LineKind::Command => text.find('\'').unwrap_or(text.len()),
        LineKind::Title | LineKind::Header | LineKind::Row | LineKind::Problem => text.len(),
    });
    let mut lines: Vec<String> = Vec::new();
    for word in words.split(' ').chain([quoted]).filter(|it| !it.is_empty()) {
        match lines.last_mut() {
            Some(line) if Span::raw(format!("{line} {word}{continuation}")).width() <= width => {
                line.push(' ');
                line.push_str(word);
            }
            Some(line) => {
                line.push_str(continuation);
                lines.push(word.to_owned());
            }
            None => lines.push(word.to_owned()),
        }
    }
    lines.into_iter().map(|line| (kind, line)).collect()
}

fn style(kind: LineKind, color: ColorMode) -> Style {
    let style = Style::new();
    match (kind, color) {
        (LineKind::Title, _) | (LineKind::Problem, ColorMode::Disabled) => {
            style.add_modifier(Modifier::BOLD)
        }
        (LineKind::Header, _) => style.add_modifier(Modifier::DIM),
        (LineKind::Problem, ColorMode::Enabled) => style.fg(Color::Red),
        (LineKind::Row | LineKind::Command, _) => style,
    }
}

/// Refreshes until the user quits or the process is told to stop.
pub(super) async fn run<F: Future<Output = Result<Snapshot, PluginError>>>(
    first: Snapshot,
    color: ColorMode,
    refresh: impl Fn() -> F,
) -> Result<(), PluginError> {
    let result = Box::pin(refresh_until_quit(Screen::new(first), color, refresh)).await;
    // After a panic, the hook that ratatui installs restores the terminal.
    let restored = ratatui::try_restore();
    (result.and(restored))
        .map_err(|error| PluginError::failed(format!("failed to use the terminal: {error}")))
}

async fn refresh_until_quit<F: Future<Output = Result<Snapshot, PluginError>>>(
    mut screen: Screen,
    color: ColorMode,
    refresh: impl Fn() -> F,
) -> io::Result<()> {
    let mut resized = signal(SignalKind::window_change())?;
    let mut terminated = signal(SignalKind::terminate())?;
    let mut interrupted = signal(SignalKind::interrupt())?;
    let mut terminal = ratatui::try_init()?;
    let mut stdin = tokio::io::stdin();
    let refresh_after = async |delay| {
        tokio::time::sleep(delay).await;
        refresh().await
    };
    let mut next = Box::pin(refresh_after(Duration::ZERO));
    loop {
        terminal.draw(|frame| {
            let area = frame.area();
            let lines = screen.lines(area.width.into(), area.height.into());
            let styled = |(kind, text)| Line::styled(text, style(kind, color));
            let lines: Vec<Line<'_>> = lines.into_iter().map(styled).collect();
            frame.render_widget(Paragraph::new(lines), area);
        })?;
        tokio::select! {
            result = &mut next => {
                let delay = if result.is_ok() { Duration::ZERO } else { RETRY_INTERVAL };
                screen.update(result);
                next = Box::pin(refresh_after(delay));
            }
            key = stdin.read_u8() => {
                if matches!(key, Ok(b'q' | b'Q' | CTRL_C) | Err(_)) {
                    return Ok(());
                }
            }
            _ = resized.recv() => {}
            _ = terminated.recv() => return Ok(()),
            _ = interrupted.recv() => return Ok(()),
        }
    }
}
