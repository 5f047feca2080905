//! Renders a page of the manual, which is embedded so that the links of a runbook work offline.

use api::Runbook;
use include_dir::{Dir, include_dir};
use maud::{Markup, PreEscaped, html};
use pulldown_cmark::{CowStr, Event, Options, Parser, Tag, TagEnd, TextMergeStream};

static PAGES: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/../../docs");

/// What the commands of a runbook act on.
#[derive(Default)]
pub(super) struct Subject<'a> {
    /// The namespace and the name of the cluster whose problem has led to the page.
    pub(super) cluster: Option<(&'a str, &'a str)>,
    pub(super) operator_namespace: &'a str,
    pub(super) context_option: &'a str,
}

impl Subject<'_> {
    /// Replaces the names of the manual's example. With real names, a command must not reach the
    /// kubeconfig's current context if the dashboard shows another.
    fn fill_in(&self, code: &str) -> String {
        let (namespace, name) = self.cluster.unwrap_or(("db", "shop"));
        let context = self.context_option;
        let operator = format!("-n {}{context}", self.operator_namespace);
        let parts = code.split("-n db").map(|part| {
            let part = part.replace("shop", name);
            part.replace("-n katazuke-system", &operator)
        });
        Vec::from_iter(parts).join(&format!("-n {namespace}{context}"))
    }
}

/// The address of the manual's root, for a cluster's namespace and name or for none.
fn root(cluster: Option<(&str, &str)>) -> String {
    let prefix = cluster.map(|(namespace, name)| format!("clusters/{namespace}/{name}/"));
    prefix.unwrap_or_default() + "docs/"
}

pub(super) fn runbook_link(runbook: Runbook, cluster: Option<(&str, &str)>) -> Markup {
    html! { a href={ (root(cluster)) "runbooks/" (runbook.name()) ".md" } { "Runbook" } }
}

fn markdown(path: &str) -> Option<&'static str> {
    let file = PAGES.get_file(path)?;
    (file.path().extension()? == "md").then(|| file.contents_utf8())?
}

/// The page and the fragment to which a link on the page `from` leads, if that is embedded.
fn resolve(from: &str, link: &str) -> Option<String> {
    let (file, fragment) = link.split_at(link.find('#').unwrap_or(link.len()));
    let mut path: Vec<&str> = from.split('/').collect();
    if !file.is_empty() {
        path.pop();
        for name in file.split('/') {
            match name {
                ".." => path.pop().map(drop)?,
                name => path.push(name),
            }
        }
    }
    let path = path.join("/");
    markdown(&path).map(|_| path + fragment)
}

/// The fragment that GitHub and the site give a heading, from the events after its start.
fn fragment(events: &[Event<'_>]) -> String {
    let mut title = String::new();
    for event in events {
        if let Event::Text(text) | Event::Code(text) = event {
            title.push_str(text);
        } else if matches!(event, Event::End(TagEnd::Heading(_))) {
            break;
        }
    }
    title.retain(|it| it.is_alphanumeric() || " -_".contains(it));
    title.to_lowercase().replace(' ', "-")
}

/// Only a runbook gets the subject's names. A guide also has examples of other clusters and
/// databases, and commands that must not be run unread.
pub(super) fn section(path: &str, subject: &Subject<'_>) -> Option<Markup> {
    let root = root(subject.cluster);
    let named = path.starts_with("runbooks/Katazuke").then_some(subject);
    let fill_in = |code: &str| CowStr::from(named.map_or(code.to_owned(), |it| it.fill_in(code)));
    let parser = Parser::new_ext(markdown(path)?, Options::ENABLE_TABLES);
    let mut events: Vec<Event<'_>> = TextMergeStream::new(parser).collect();
    // The target of the current link, if the plugin lacks it.
    let (mut outside, mut is_in_code) = (None, false);
    for index in 0..events.len() {
        let (event, rest) = events[index..].split_first_mut()?;
        #[expect(
            clippy::wildcard_enum_match_arm,
            reason = "other events are rendered unchanged"
        )]
        match event {
            Event::Start(Tag::Heading { id, .. }) => *id = Some(fragment(rest).into()),
            Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                if let Some(target) = resolve(path, dest_url) {
                    *dest_url = format!("{root}{target}").into();
                } else if !dest_url.starts_with("https://") {
                    outside = Some(dest_url.trim_start_matches("../").to_owned());
                    *event = Event::Text("".into());
                }
            }
            Event::End(TagEnd::Link | TagEnd::Image) if let Some(target) = outside.take() => {
                *event = Event::Text(format!(" ({target})").into());
            }
            Event::Start(Tag::CodeBlock(_)) => is_in_code = true,
            Event::End(TagEnd::CodeBlock) => is_in_code = false,
            Event::Text(code) if is_in_code => *code = fill_in(code),
            Event::Code(code) => *code = fill_in(code),
            // A placeholder, such as <cluster>.
            Event::InlineHtml(text) if &**text != "<br>" => *event = Event::Text(text.clone()),
            _ => {}
        }
    }
    let mut rendered = String::new();
    pulldown_cmark::html::push_html(&mut rendered, events.into_iter());
    Some(html! {
        section.manual {
            (PreEscaped(rendered))
            p.muted {
                @if named.is_some_and(|it| it.cluster.is_some()) {
                    "The commands name this cluster. Their instances and game days are examples."
                } @else {
                    "Replace the cluster shop and the namespace db with your own."
                }
            }
        }
    })
}
