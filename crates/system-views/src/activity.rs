//! pg_stat_activity, pg_stat_ssl and pg_stat_gssapi: the sessions. The details of a session are for roles with the
//! privileges of its role, or of pg_read_all_stats.

use catalog::system_tables::statistics::{PG_STAT_ACTIVITY, PG_STAT_GSSAPI, PG_STAT_SSL};
use datum::{Batch, Datum, Result};

use super::rows::{Rows, optional, text};
use super::{HIDDEN, VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[
    virtual_table(&PG_STAT_ACTIVITY, activity),
    virtual_table(&PG_STAT_GSSAPI, gssapi),
    virtual_table(&PG_STAT_SSL, ssl),
];

/// The wait event of a replication connection. The status of a session, a released message, has no other field for that.
pub const WALSENDER_WAIT: (&str, &str) = ("Activity", "WalSenderMain");

fn activity(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_STAT_ACTIVITY);
    let viewer = ctx.viewer()?;
    for session in &ctx.report.sessions {
        let mut row = vec![
            ("datid", Datum::Oid(session.database)),
            ("datname", text(&session.database_name)),
            ("pid", Datum::Int4(session.pid)),
            ("leader_pid", Datum::Null),
            ("usesysid", ctx.role(&session.user)),
            ("usename", text(&session.user)),
            ("application_name", optional(session.application_name.as_deref())),
            ("backend_xid", Datum::Null),
            ("backend_xmin", Datum::Null),
            ("query_id", Datum::Null),
        ];
        if viewer.sees_sessions_of(&session.user) {
            let (address, port) = split_peer(&session.peer);
            let wait = session.wait.as_ref();
            let is_walsender = wait.is_some_and(|(_, event)| event == WALSENDER_WAIT.1);
            let query_start = (!session.query.is_empty()).then_some(session.query_start);
            let query_id = ctx.report.query_ids.get(&session.pid).copied();
            row.extend([
                ("client_addr", optional(address)),
                ("client_port", Datum::Int4(port)),
                ("backend_start", Datum::TimestampTz(session.started)),
                ("xact_start", session.xact_start.map_or(Datum::Null, Datum::TimestampTz)),
                ("query_start", query_start.map_or(Datum::Null, Datum::TimestampTz)),
                ("state_change", Datum::TimestampTz(session.state_change)),
                ("wait_event_type", optional(wait.map(|(kind, _)| kind.as_str()))),
                ("wait_event", optional(wait.map(|(_, event)| event.as_str()))),
                ("state", text(&session.state)),
                ("query_id", query_id.map_or(Datum::Null, |id| Datum::Int8(id.cast_signed()))),
                ("query", text(&session.query)),
                ("backend_type", text(if is_walsender { "walsender" } else { "client backend" })),
            ]);
        } else {
            row.extend([("client_port", Datum::Null), ("query", text(HIDDEN))]);
        }
        rows.push(row);
    }
    Ok(rows.done())
}

/// Only the sessions of this node. As in PostgreSQL, a session whose details are hidden has no row.
fn ssl(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_STAT_SSL);
    let viewer = ctx.viewer()?;
    for session in ctx.session.connections().iter().filter(|session| viewer.sees_sessions_of(&session.user)) {
        let tls = session.tls.as_ref();
        let client = tls.and_then(|tls| tls.client.as_ref());
        // The other ciphers, AES-256 and ChaCha20, have keys of 256 bits.
        let bits = tls.map(|tls| if tls.cipher.contains("AES_128") { 128 } else { 256 });
        rows.push([
            ("pid", Datum::Int4(session.pid)),
            ("ssl", Datum::Bool(tls.is_some())),
            ("version", optional(tls.map(|tls| tls.version))),
            ("cipher", optional(tls.map(|tls| &tls.cipher))),
            ("bits", bits.map_or(Datum::Null, Datum::Int4)),
            ("client_dn", optional(client.map(|(subject, _)| subject))),
            ("issuer_dn", optional(client.map(|(_, issuer)| issuer))),
        ]);
    }
    Ok(rows.done())
}

/// No session uses GSSAPI.
fn gssapi(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let (mut rows, viewer) = (Rows::new(&PG_STAT_GSSAPI), ctx.viewer()?);
    for session in ctx.report.sessions.iter().filter(|session| viewer.sees_sessions_of(&session.user)) {
        rows.push([("pid", Datum::Int4(session.pid))]);
    }
    Ok(rows.done())
}

/// The address and port of a peer. A local peer has no address, and port -1.
pub fn split_peer(peer: &str) -> (Option<&str>, i32) {
    match peer.rsplit_once(':') {
        Some((address, port)) => {
            (Some(address.trim_start_matches('[').trim_end_matches(']')), port.parse().unwrap_or(-1))
        }
        None => (None, -1),
    }
}
