//! The console: web pages that show the cluster (docs/operate/console.md).
//!
//! ```text
//!   request ──► login: the cookie, and the role's privileges now ──► a page asks all nodes ──► layout
//! ```
//!
//! The pages are rendered here, change nothing, and use no SQL session. So they work without a quorum. Each one says
//! which nodes have not answered. All text goes through [`html::Html`], which escapes it.

#[macro_use]
mod html;
mod costs;
mod history_page;
mod jobs;
mod layout;
mod login;
mod logins;
mod nodes;
mod outage_problems;
mod outages;
mod overview;
mod past;
mod plot;
mod problems;
mod ranges;
mod recent;
mod regions;
mod request;
mod runbooks;
mod samples;
mod sessions;
mod standby;
mod statement;
mod statements;
mod streams;
mod tables;
mod units;
mod window;
mod worse_plans;

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use exec::statement_stats::StatementReport;
use exec::{Gathered, Observer};
use proto::RangeStatus;
use server::pages::{Parts, Peer};
use server::peers::inspection::Inspected;

use self::html::Html;
use self::layout::{Frame, Page};
use self::logins::Logins;
use self::overview::Overview;
use self::past::Shared;
use self::recent::Recent;
use self::request::Fields;
use self::window::Window;

/// A page that needs longer shows an error. Its calls to other nodes have shorter limits.
const PAGE_WITHIN: Duration = Duration::from_secs(15);

/// Headers of every answer. A page may use only the console's own style and script.
const HEADERS: [(HeaderName, &str); 4] = [
    (
        header::CONTENT_SECURITY_POLICY,
        "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; img-src 'self'; \
         form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
    ),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::REFERRER_POLICY, "same-origin"),
    (header::CACHE_CONTROL, "no-store"),
];

struct Console {
    parts: Parts,
    logins: Logins,
    ranges: Recent<Result<Vec<RangeStatus>, String>>,
    statements: Recent<Gathered<StatementReport>>,
    overviews: Shared<Overview>,
    /// The other pages that read the history.
    pages: Shared<Html>,
}

/// One request for a page.
struct Visit<'a> {
    console: &'a Console,
    observer: &'a Observer,
    /// The query of its URL.
    query: Fields,
    /// When it began.
    now: i64,
}

/// The pages of the console. See [`server::Listening::set_pages`].
pub fn router(parts: Parts) -> Router {
    let console = Console {
        parts,
        logins: Logins::default(),
        ranges: Recent::default(),
        statements: Recent::default(),
        overviews: Shared::default(),
        pages: Shared::default(),
    };
    let file = |kind: &'static str, text: &'static str| {
        get(move || async move { ([(header::CONTENT_TYPE, kind)], text) })
    };
    let mut router = Router::new()
        .route("/console.css", file("text/css; charset=utf-8", include_str!("console.css")))
        .route("/console.js", file("text/javascript; charset=utf-8", include_str!("console.js")))
        .route("/icon.svg", file("image/svg+xml", include_str!("icon.svg")))
        .route("/login", get(login::form).post(login::log_in))
        .route("/logout", post(login::log_out));
    for page in Page::MENU.into_iter().chain(Page::LINKED) {
        router =
            router.route(page.path(), get(move |console, peer, request| show(page, console, peer, request)));
    }
    router
        .fallback(async || (StatusCode::NOT_FOUND, "there is no such page\n"))
        .layer(axum::middleware::map_response(async |mut response: Response| {
            response
                .headers_mut()
                .extend(HEADERS.map(|(name, value)| (name, HeaderValue::from_static(value))));
            response
        }))
        .with_state(Arc::new(console))
}

async fn show(
    page: Page,
    State(console): State<Arc<Console>>,
    ConnectInfo(Peer(peer)): ConnectInfo<Peer>,
    request: Request,
) -> Response {
    let (request, _) = request.into_parts();
    let query = Fields::of_url(&request.uri);
    let Some((user, observer)) = login::observer(&console, &request.headers, &peer).await else {
        return Redirect::to(&login::link(page, &query)).into_response();
    };
    let visit = Visit { console: &console, observer: &observer, query, now: console.parts.sql.now() };
    let (status, content) = match page.refusal(&observer) {
        Some(why) => (StatusCode::FORBIDDEN, layout::warning(why)),
        None => match tokio::time::timeout(PAGE_WITHIN, visit.content(page)).await {
            Ok(content) => (StatusCode::OK, content),
            Err(_) => {
                let why = format!("This node could not collect the page within {} s.", PAGE_WITHIN.as_secs());
                (StatusCode::SERVICE_UNAVAILABLE, layout::warning(why))
            }
        },
    };
    let frame =
        Frame { page: Some(page), user: user.as_deref(), sql: &console.parts.sql, time: visit.query.time() };
    (status, frame.around(&content)).into_response()
}

impl Visit<'_> {
    async fn content(&self, page: Page) -> Html {
        match page {
            Page::Nodes => nodes::page(self).await,
            Page::Ranges => ranges::all(self).await,
            Page::HotRanges => ranges::hot(self).await,
            Page::Sessions => sessions::page(self).await,
            Page::Statements => statements::page(self).await,
            Page::Jobs => jobs::page(self).await,
            Page::Streams => streams::page(self).await,
            Page::Placement => ranges::decisions(self).await,
            Page::History => self.shared(page, Box::pin(history_page::page(self))).await,
            Page::Statement => self.shared(page, Box::pin(statement::page(self))).await,
            Page::Tables => tables::page(self).await,
            Page::Runbooks => runbooks::page(&self.query),
        }
    }

    async fn shared(&self, page: Page, new: impl Future<Output = Html>) -> Html {
        Arc::unwrap_or_clone(self.console.pages.get(self, page.path(), new).await)
    }

    /// The time that the query asks for.
    fn window(&self) -> Window {
        Window::of(&self.query, self.now)
    }

    fn parts(&self) -> &Parts {
        &self.console.parts
    }

    fn here(&self) -> Inspected<'_> {
        let Parts { sql, ranges, waits, .. } = self.parts();
        Inspected { sql, ranges, waits }
    }

    /// A warning that says what the page lacks, if nodes have not answered.
    fn missing(&self, nodes: &[base::NodeId], lacks: &str) -> Html {
        let warning =
            |node: &base::NodeId| layout::warning(format!("Node {} does not answer. {lacks}", node.0));
        nodes.iter().map(warning).collect()
    }
}
