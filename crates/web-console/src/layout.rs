//! The list of pages, and what they have in common.

use axum::response::Html as Document;
use exec::Observer;

use super::html::{Content as _, Html, Tone};
use super::request::Fields;
use super::units;

/// A table shows at most this many rows at once.
const ROWS_MAX: usize = 100;
/// On a page with several tables, each begins with this many.
const SECTION_ROWS_MAX: usize = 10;

/// A page of the console.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Page {
    Nodes,
    History,
    Tables,
    Ranges,
    HotRanges,
    Sessions,
    Statements,
    Jobs,
    Streams,
    Placement,
    Statement,
    Runbooks,
}

impl Page {
    /// Those that only links lead to.
    pub const LINKED: [Page; 2] = [Page::Statement, Page::Runbooks];
    /// The others, in their order.
    pub const MENU: [Page; 10] = [
        Page::Nodes,
        Page::History,
        Page::Tables,
        Page::Ranges,
        Page::HotRanges,
        Page::Sessions,
        Page::Statements,
        Page::Jobs,
        Page::Streams,
        Page::Placement,
    ];

    pub fn path(self) -> &'static str {
        self.path_and_title().0
    }

    /// Its URL with a query.
    pub fn link(self, query: &Fields) -> String {
        query.link(self.path())
    }

    /// Whether it shows only the present, whatever time is chosen.
    fn ignores_time(self) -> bool {
        !matches!(self, Page::Nodes | Page::History | Page::Tables | Page::Statement | Page::Runbooks)
    }

    fn path_and_title(self) -> (&'static str, &'static str) {
        match self {
            Page::Nodes => ("/", "Nodes"),
            Page::Ranges => ("/ranges", "Ranges"),
            Page::HotRanges => ("/hot-ranges", "Hot ranges"),
            Page::Sessions => ("/sessions", "Sessions"),
            Page::Statements => ("/statements", "Statements"),
            Page::Jobs => ("/jobs", "Jobs"),
            Page::Streams => ("/streams", "Streams"),
            Page::Placement => ("/placement", "Placement"),
            Page::History => ("/history", "History"),
            Page::Tables => ("/tables", "Tables"),
            Page::Statement => ("/statement", "Statement"),
            Page::Runbooks => ("/runbooks", "Runbooks"),
        }
    }

    /// Why a role may not see the page, if SQL would refuse it the same data.
    pub fn refusal(self, observer: &Observer) -> Option<String> {
        let view = match self {
            Page::Sessions => "pg_stat_activity",
            Page::Statements => "pg_stat_statements",
            Page::Jobs => "holdfast_jobs",
            Page::Streams => "pg_replication_slots",
            // Each kind of record has a view of its own, which `Past::read` checks.
            Page::History | Page::Statement | Page::Runbooks => return None,
            _ if observer.sees_cluster() => return None,
            _ => {
                return Some(
                    "This page needs a superuser, or a member of pg_monitor or pg_read_all_stats.".to_owned(),
                );
            }
        };
        (!observer.may_read(view)).then(|| format!("This page needs the privilege SELECT on {view}."))
    }
}

/// What is around the content of a page.
pub struct Frame<'a> {
    /// `None` for the login.
    pub page: Option<Page>,
    /// The role that has logged in.
    pub user: Option<&'a str>,
    pub sql: &'a exec::Node,
    /// The chosen time, which the menu keeps.
    pub time: Fields,
}

impl Frame<'_> {
    /// The whole document.
    pub fn around(&self, content: &Html) -> Document<String> {
        let title = self.page.map_or("Log in", |page| page.path_and_title().1);
        let head = html!(
            r#"<!doctype html><html lang="en"><head><meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1"><title>{} · Holdfast</title>
<link rel="stylesheet" href="/console.css"><link rel="icon" href="/icon.svg">"#,
            title
        );
        let Some(current) = self.page else {
            let body = html!(r#"<main class="login"><h1>Holdfast</h1>{}</main>"#, content);
            return Document(html!("{}</head><body>{}</body></html>", head, body).markup());
        };
        let link = |page: &Page| {
            html!(
                r#"<a href="{}" aria-current="{}">{}</a>"#,
                page.link(&self.time),
                if *page == current { "page" } else { "false" },
                page.path_and_title().1
            )
        };
        let account = match self.user {
            Some(user) => html!(
                r#"<form method="post" action="/logout"><span>{}</span><button>Log out</button></form>"#,
                user
            ),
            None => Tone::Warn.badge("insecure"),
        };
        let present = match current.ignores_time() && !self.time.get("until").is_empty() {
            true => note(
                "This page shows the present. Nodes, History and Tables keep the time that you have chosen.",
            ),
            false => Html::default(),
        };
        let document = html!(
            r#"{}<script type="module" src="/console.js"></script></head><body>
<header><strong>Holdfast</strong><nav>{}</nav><div class="account"><button id="pause" hidden>Pause</button>{}</div></header>
<p id="stale" class="warning" role="alert" hidden></p><p id="held" role="status" hidden></p>
<main><div class="title"><h1>{}</h1><span>as seen by node {} at <time>{} UTC</time></span></div>{}{}</main>
<footer><a href="{}">runbooks</a><a href="/healthz">health</a><a href="/readyz">readiness</a><a href="/metrics">metrics</a></footer></body></html>"#,
            head,
            Page::MENU.iter().map(link).collect::<Html>(),
            account,
            title,
            self.sql.coordinator.node().0,
            units::time(self.sql.now()),
            present,
            content,
            Page::Runbooks.link(&self.time)
        );
        Document(document.markup())
    }
}

/// Says that something is missing or wrong.
pub fn warning(text: impl std::fmt::Display) -> Html {
    html!(r#"<p class="warning">{}</p>"#, text)
}

/// Explains a table.
pub fn note(text: impl std::fmt::Display) -> Html {
    html!(r#"<p class="note">{}</p>"#, text)
}

/// A figure at the top of a page.
pub fn tile(tone: Tone, figure: impl std::fmt::Display, what: &str) -> Html {
    html!(r#"<div class="tile {}"><b>{}</b><span>{}</span></div>"#, tone.class(), figure, what)
}

/// Links that set one field of the query. The first choice is the default.
pub fn choices<'a>(query: &Fields, field: &str, all: impl Iterator<Item = (&'a str, String)>) -> Html {
    let link = |(at, (value, title)): (usize, (&str, String))| {
        let is_chosen = query.get(field) == value || (at == 0 && query.get(field).is_empty());
        let href = query.with("page", "").with(field, value);
        html!(r#"<a href="?{}" aria-current="{}">{}</a>"#, href, is_chosen, title)
    };
    html!(r#"<div class="choices">{}</div>"#, all.enumerate().map(link).collect::<Html>())
}

/// A field for the text `q` of the query. The field `kept` and the time stay as they are.
pub fn search(query: &Fields, hint: &str, kept: &str) -> Html {
    html!(
        r#"<form class="search"><input type="search" name="q" value="{}" placeholder="{}" aria-label="{}">
{}<button>Filter</button></form>"#,
        query.get("q"),
        hint,
        hint,
        hidden(query, &[kept, "until", "span"])
    )
}

/// Makes a form keep some fields of the query.
pub fn hidden(query: &Fields, names: &[&str]) -> Html {
    let input = |name: &&str| match query.get(name) {
        "" => Html::default(),
        value => html!(r#"<input type="hidden" name="{}" value="{}">"#, name, value),
    };
    names.iter().map(input).collect()
}

/// Says that the field `table` of the query hides the other tables.
pub fn only_table(query: &Fields) -> Html {
    match query.get("table") {
        "" => Html::default(),
        name => html!(
            r#"<p class="note">Only the table {} is shown. <a href="?{}">Show all tables</a></p>"#,
            name,
            query.with("page", "").with("table", "")
        ),
    }
}

/// One of several tables of a page, with its id and its title. It shows its first rows, unless the field `all` names it.
pub fn section<T>(
    query: &Fields,
    (id, title): (&str, &str),
    rows: &[T],
    table: impl FnOnce(&[T]) -> Html,
) -> Html {
    let (shown, more) = if query.get("all") == id {
        paged(query, rows)
    } else if rows.len() > SECTION_ROWS_MAX {
        let href = query.with("page", "").with("all", id);
        let all = units::count(rows.len() as u64);
        let more =
            html!(r#"<div class="choices pages"><a href="?{}#{}">Show all {}</a></div>"#, href, id, all);
        (&rows[..SECTION_ROWS_MAX], more)
    } else {
        (rows, Html::default())
    };
    html!(r#"<section id="{}"><h2>{}</h2>{}{}</section>"#, id, title, table(shown), more)
}

/// The rows that the field `page` of the query asks for, and links to the others.
pub fn paged<'a, T>(query: &Fields, rows: &'a [T]) -> (&'a [T], Html) {
    let pages = rows.len().div_ceil(ROWS_MAX);
    if pages <= 1 {
        return (rows, Html::default());
    }
    let page = query.get("page").parse().unwrap_or(1).clamp(1, pages);
    let (first, end) = ((page - 1) * ROWS_MAX, rows.len().min(page * ROWS_MAX));
    let link = |to: usize, title: &str| match (1..=pages).contains(&to) {
        true => html!(r#"<a href="?{}">{}</a>"#, query.with("page", &to.to_string()), title),
        false => Html::default(),
    };
    let [from, to, all] = [first + 1, end, rows.len()].map(|number| units::count(number as u64));
    let (back, on) = (link(page - 1, "Previous"), link(page + 1, "Next"));
    (
        &rows[first..end],
        html!(r#"<div class="choices pages"><span>{} to {} of {}</span>{}{}</div>"#, from, to, all, back, on),
    )
}
