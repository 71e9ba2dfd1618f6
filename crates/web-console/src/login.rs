//! Logging in and out. An insecure node has no logins.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{ConnectInfo, Request, State};
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{IntoResponse, Redirect, Response};
use exec::{Observer, Startup};

use super::layout::{self, Frame, Page};
use super::request::Fields;
use super::{Console, Peer};

/// The limits of a SQL login: for the password message, and for the whole login.
const BODY_BYTES_MAX: usize = 4096;
const LOGIN_WITHIN: Duration = Duration::from_secs(20);
const DATABASE: &str = "holdfast";
const COOKIE_OPTIONS: &str = "Path=/; Secure; HttpOnly; SameSite=Strict";

/// Browsers send a cookie to all ports of a host, and several nodes may share one.
fn cookie_name(console: &Console) -> String {
    format!("__Host-holdfast-{}", console.parts.sql.coordinator.node().0)
}

fn token<'a>(console: &Console, headers: &'a HeaderMap) -> Option<&'a str> {
    let name = cookie_name(console);
    let lines = headers
        .get_all(header::COOKIE)
        .into_iter()
        .filter_map(|line| std::str::from_utf8(line.as_bytes()).ok());
    lines
        .flat_map(|line| line.split(';'))
        .find_map(|cookie| cookie.trim().strip_prefix(&name)?.strip_prefix('='))
}

/// The role of a request, and its privileges now. `None` if it has to log in.
pub async fn observer(
    console: &Console,
    headers: &HeaderMap,
    peer: &str,
) -> Option<(Option<String>, Observer)> {
    let sql = &console.parts.sql;
    if !sql.config.secure {
        return Some((None, sql.recent_roles().await.unchecked()));
    }
    let token = token(console, headers)?;
    let pass = console.logins.find(token)?;
    let observer = console.parts.gateway.observer(&pass, peer).await;
    if observer.is_none() {
        console.logins.remove(token);
    }
    Some((Some(pass.user().to_owned()), observer?))
}

/// Whether a page of another site has sent the request. Browsers say so, and other clients have no cookies to abuse.
fn is_from_elsewhere(headers: &HeaderMap) -> bool {
    let get = |name| headers.get(name).map(|value| value.as_bytes());
    match (get("sec-fetch-site"), get("origin")) {
        (Some(site), _) => site != b"same-origin" && site != b"none",
        (None, Some(origin)) => origin.strip_prefix(b"https://") != get("host"),
        (None, None) => false,
    }
}

fn refuse_other_site() -> Response {
    (StatusCode::FORBIDDEN, "the form was sent by another site\n").into_response()
}

/// The URL of the login for a request of a page. It keeps the query, such as a chosen time, and the page in `to`.
pub fn link(page: Page, query: &Fields) -> String {
    match query.is_empty() {
        true => "/login".to_owned(),
        false => query.with("to", page.path()).link("/login"),
    }
}

/// Where a login leads. Only pages of the console are possible, whatever the query says.
fn destination(query: &Fields, observer: &Observer) -> String {
    let wanted = Page::MENU.into_iter().chain(Page::LINKED).find(|page| page.path() == query.get("to"));
    match wanted.filter(|page| page.refusal(observer).is_none()) {
        Some(page) => page.link(&query.with("to", "")),
        None if observer.sees_cluster() => Page::Nodes.link(&query.time()),
        None => Page::Sessions.link(&query.time()),
    }
}

/// `GET /login`
pub async fn form(State(console): State<Arc<Console>>, url: Uri) -> Response {
    match console.parts.sql.config.secure {
        true => page(&console, &Fields::of_url(&url), StatusCode::OK, None, ("", DATABASE)),
        false => Redirect::to("/").into_response(),
    }
}

fn page(
    console: &Console,
    query: &Fields,
    status: StatusCode,
    error: Option<&str>,
    (user, database): (&str, &str),
) -> Response {
    let advice = match console.parts.gateway.token_bytes_max() {
        Some(_) => "Use a SQL role. With single sign-on, paste your token as the password.",
        None => "Use a SQL role that has a password.",
    };
    let content = html!(
        r#"{}<form method="post" action="{}">
<label>Role<input name="user" value="{}" autocomplete="username" autocapitalize="none" required autofocus></label>
<label>Password<input name="password" type="password" autocomplete="current-password" required></label>
<label>Database<input name="database" value="{}" autocapitalize="none" required></label>
<button>Log in</button></form>{}"#,
        error.map(layout::warning).unwrap_or_default(),
        query.link("/login"),
        user,
        database,
        layout::note(format!("{advice} Members of pg_monitor see the whole cluster."))
    );
    let frame = Frame { page: None, user: None, sql: &console.parts.sql, time: Fields::default() };
    (status, frame.around(&content)).into_response()
}

/// `POST /login`
pub async fn log_in(
    State(console): State<Arc<Console>>,
    ConnectInfo(Peer(peer)): ConnectInfo<Peer>,
    request: Request,
) -> Response {
    if !console.parts.sql.config.secure {
        return Redirect::to("/").into_response();
    }
    if is_from_elsewhere(request.headers()) {
        return refuse_other_site();
    }
    let query = Fields::of_url(request.uri());
    let late = || {
        page(
            &console,
            &query,
            StatusCode::REQUEST_TIMEOUT,
            Some("the login has taken too long"),
            ("", DATABASE),
        )
    };
    tokio::time::timeout(LOGIN_WITHIN, check(&console, &query, peer, request))
        .await
        .unwrap_or_else(|_| late())
}

async fn check(console: &Console, query: &Fields, peer: String, request: Request) -> Response {
    let (request, body) = request.into_parts();
    let bytes_max = BODY_BYTES_MAX + console.parts.gateway.token_bytes_max().unwrap_or(0);
    let body = axum::body::to_bytes(body, bytes_max).await;
    // Only a token may use the further room, because the names go into logs.
    let is_short = |form: &Fields| form.get("user").len() + form.get("database").len() <= BODY_BYTES_MAX;
    let Some(form) = body.ok().map(|body| Fields::parse(&body)).filter(is_short) else {
        return page(
            console,
            query,
            StatusCode::PAYLOAD_TOO_LARGE,
            Some("the form is too long"),
            ("", DATABASE),
        );
    };
    let user = form.get("user");
    let database = Some(form.get("database")).filter(|name| !name.is_empty()).unwrap_or(DATABASE);
    let startup = Startup {
        user: user.to_owned(),
        database: database.to_owned(),
        settings: vec![("application_name".to_owned(), "holdfast console".to_owned())],
        peer,
        ..Startup::default()
    };
    let (pass, observer) = match console.parts.gateway.log_in(startup, form.get("password").into()).await {
        Ok(admitted) => admitted,
        Err(error) => {
            return page(
                console,
                query,
                StatusCode::FORBIDDEN,
                Some(&error.fields().message),
                (user, database),
            );
        }
    };
    if let Some(earlier) = token(console, &request.headers) {
        console.logins.remove(earlier);
    }
    let Some(token) = console.logins.add(user.to_owned(), pass) else {
        let why = Some("the node cannot get random numbers");
        return page(console, query, StatusCode::SERVICE_UNAVAILABLE, why, (user, database));
    };
    let cookie = format!("{}={token}; {COOKIE_OPTIONS}", cookie_name(console));
    ([(header::SET_COOKIE, cookie)], Redirect::to(&destination(query, &observer))).into_response()
}

/// `POST /logout`
pub async fn log_out(State(console): State<Arc<Console>>, headers: HeaderMap) -> Response {
    if is_from_elsewhere(&headers) {
        return refuse_other_site();
    }
    if let Some(token) = token(&console, &headers) {
        console.logins.remove(token);
    }
    let cookie = format!("{}=; Max-Age=0; {COOKIE_OPTIONS}", cookie_name(&console));
    ([(header::SET_COOKIE, cookie)], Redirect::to("/login")).into_response()
}
