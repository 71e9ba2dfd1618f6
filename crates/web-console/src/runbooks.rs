//! The runbooks of the manual. The binary contains them, because an operator may reach nothing but the cluster.

use base::unicode;
use pulldown_cmark::{Event, HeadingLevel, Options, Parser, Tag, TagEnd};

use super::html::{Content as _, Html};
use super::layout::{Page, warning};
use super::request::Fields;

macro_rules! runbooks {
    ($($name:literal),* $(,)?) => {
        &[$(($name, include_str!(concat!("../../../docs/operate/runbooks/", $name, ".md")))),*]
    };
}

/// The name and the text of each file.
const RUNBOOKS: &[(&str, &str)] = runbooks![
    "README",
    "audit-file",
    "audit-store",
    "backup",
    "certificates",
    "conflicts",
    "connections",
    "error-budget",
    "full-disk",
    "high-cpu",
    "inconsistent-data",
    "lock-waits",
    "long-transaction",
    "lost-quorum",
    "memory",
    "node-down",
    "node-not-ready",
    "refused-logins",
    "regions",
    "row-ttl",
    "sick-node",
    "slow-disk",
    "slow-statements",
    "standby",
    "standby-drill",
    "streams",
    "under-replicated",
    "unknown-commits",
    "violated-invariant",
    "wrong-clock",
];
const INDEX: &str = "README";

/// The URL of a runbook, with the time of a query.
pub fn link(name: &str, query: &Fields) -> String {
    Page::Runbooks.link(&query.time().with("name", name))
}

/// The text of a runbook.
pub fn find(name: &str) -> Option<&'static str> {
    RUNBOOKS.iter().find(|(known, _)| *known == name).map(|(_, text)| *text)
}

/// The runbook that the field `name` asks for, or the list of all.
pub fn page(query: &Fields) -> Html {
    let found = find(query.get("name"));
    let unknown = match found.is_none() && !query.get("name").is_empty() {
        true => warning("There is no runbook of this name."),
        false => Html::default(),
    };
    let text = found.or_else(|| find(INDEX)).unwrap_or_default();
    html!(r#"{}<article id="still" class="runbook">{}</article>"#, unknown, render(text))
}

fn render(markdown: &str) -> Html {
    let events: Vec<Event<'_>> = Parser::new_ext(markdown, Options::ENABLE_TABLES).collect();
    let markup = |html: Html| Event::InlineHtml(html.markup().into());
    // The page has a title already.
    let lowered = |level: HeadingLevel| (level as usize + 1).min(6);
    let mut link_end = Html::default();
    let mut shown = Vec::new();
    for (at, event) in events.iter().enumerate() {
        shown.push(match event {
            Event::Start(Tag::Heading { level, .. }) => {
                markup(html!(r#"<h{} id="{}">"#, lowered(*level), anchor(&events[at..])))
            }
            Event::End(TagEnd::Heading(level)) => markup(html!("</h{}>", lowered(*level))),
            Event::Start(Tag::Link { dest_url, .. }) => {
                let (start, end) = link_tags(dest_url);
                link_end = end;
                markup(start)
            }
            Event::End(TagEnd::Link) => markup(std::mem::take(&mut link_end)),
            Event::Html(text) | Event::InlineHtml(text) => Event::Text(text.clone()),
            other => other.clone(),
        });
    }
    let mut out = String::new();
    pulldown_cmark::html::push_html(&mut out, shown.into_iter());
    Html::rendered(out)
}

/// What stands before and after the words of a link. The console lacks the rest of the manual, so it names the file.
fn link_tags(target: &str) -> (Html, Html) {
    let (file, fragment) = target.split_at(target.find('#').unwrap_or(target.len()));
    let href = match file.strip_suffix(".md") {
        _ if file.is_empty() || file.starts_with("https://") => target.to_owned(),
        Some(name) if !name.contains('/') => format!("{}{fragment}", link(name, &Fields::default())),
        _ => {
            let mut path = vec!["docs", "operate", "runbooks"];
            for part in file.split('/') {
                match part {
                    ".." => _ = path.pop(),
                    part => path.push(part),
                }
            }
            return (Html::default(), html!(r#" <span class="note">({})</span>"#, path.join("/")));
        }
    };
    (html!(r#"<a href="{}">"#, href), html!("</a>"))
}

/// The id that links use for the heading with which these events begin.
fn anchor(events: &[Event<'_>]) -> String {
    let mut title = String::new();
    for event in events {
        match event {
            Event::Text(text) | Event::Code(text) => title.push_str(text),
            Event::End(TagEnd::Heading(_)) => break,
            _ => {}
        }
    }
    title.retain(|c| unicode::is_alphanumeric(c) || matches!(c, ' ' | '-' | '_'));
    unicode::to_lowercase(&title).replace(' ', "-")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn the_binary_has_each_runbook() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/operate/runbooks");
        let files: BTreeSet<String> = std::fs::read_dir(folder)
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        let known: BTreeSet<String> = RUNBOOKS.iter().map(|(name, _)| format!("{name}.md")).collect();
        assert_eq!(known, files);
    }

    #[test]
    fn links_stay_in_the_console_or_name_their_file() {
        let markup = render("## A `b`, c\n[d](node-down.md#remedy) [e](../../sql/joins.md#f) <g>").markup();
        for part in [
            r#"<h3 id="a-b-c">A <code>b</code>, c</h3>"#,
            r#"<a href="/runbooks?name=node-down#remedy">d</a>"#,
            r#"e <span class="note">(docs/sql/joins.md)</span> &lt;g&gt;"#,
        ] {
            assert!(markup.contains(part), "{markup}");
        }
    }
}
