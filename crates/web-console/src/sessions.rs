//! The page of running statements and open transactions, with who blocks whom.

use std::collections::{BTreeMap, BTreeSet};

use base::NodeId;
use lock_waits::{Blocked, Object};
use proto::SessionStatus;

use super::html::Column::{Long, Number, Word};
use super::html::{Html, Tone, code, optional, table, text};
use super::layout::{note, paged, tile};
use super::{Visit, units};

const STATEMENT_BYTES_MAX: usize = 1024;
/// The number of sessions that are named in one cell.
const NAMED_MAX: usize = 10;

/// A session, and its place in the waits.
struct Row<'a> {
    node: NodeId,
    status: &'a SessionStatus,
    blocked: Option<&'a Blocked>,
    /// The sessions that wait for it directly.
    blocks: Vec<i32>,
}

pub async fn page(visit: &Visit<'_>) -> Html {
    let ranges = &visit.parts().ranges;
    let (mut all, blocked) =
        tokio::join!(visit.parts().work_of_others(), visit.parts().sql.cluster_blockers());
    let blocked = blocked.found;
    all.found.push((ranges.store.node(), visit.here().work()));
    let mut blocks: BTreeMap<i32, BTreeSet<i32>> = BTreeMap::new();
    for (waiter, blocked) in &blocked {
        blocked.by.iter().for_each(|holder| _ = blocks.entry(*holder).or_default().insert(*waiter));
    }
    let sessions =
        all.found.iter().flat_map(|(node, work)| work.sessions.iter().map(move |it| (*node, &it.status)));
    let mut rows: Vec<Row<'_>> = sessions
        .map(|(node, status)| {
            let blocks = blocks.remove(&status.pid).unwrap_or_default().into_iter().collect();
            Row { node, status, blocked: blocked.get(&status.pid), blocks }
        })
        .filter(|row| row.status.state != "idle" || !row.blocks.is_empty())
        .filter(|row| visit.observer.sees_sessions_of(&row.status.user))
        .collect();
    // First the sessions that block and do not wait: to end them helps.
    rows.sort_by_key(|row| {
        let is_root = row.blocked.is_none() && !row.blocks.is_empty();
        (
            !is_root,
            row.blocked.is_none(),
            row.status.xact_start.unwrap_or(row.status.query_start),
            row.status.pid,
        )
    });

    let count = |is: fn(&Row<'_>) -> bool| rows.iter().filter(|row| is(row)).count() as u64;
    let waiting = count(|row| row.blocked.is_some());
    let tiles = [
        tile(
            Tone::Plain,
            units::count(count(|row| row.status.state == "active" && row.blocked.is_none())),
            "running",
        ),
        tile(if waiting == 0 { Tone::Good } else { Tone::Warn }, units::count(waiting), "waiting for a lock"),
        tile(
            Tone::Plain,
            units::count(count(|row| row.status.state.starts_with("idle in"))),
            "idle in a transaction",
        ),
    ];
    let (shown, pages) = paged(&visit.query, &rows);
    let now = visit.parts().sql.now();
    let columns = [
        Word("Session"),
        Word("State"),
        Word("Client"),
        Number("In state"),
        Number("Transaction"),
        Long("Statement"),
    ];
    html!(
        r#"{}<div class="tiles">{}</div>{}{}{}"#,
        visit.missing(&all.missing, "Its sessions, and the waits in the ranges that it leads, are missing."),
        tiles.into_iter().collect::<Html>(),
        table(
            columns,
            shown.iter().map(|row| row.cells(now)),
            "No statement runs, and no transaction is open."
        ),
        pages,
        note(match visit.observer.sees_cluster() {
            true =>
                "An idle session shows its last statement. SELECT pg_terminate_backend(session) ends a session on any node.",
            false => "Only the sessions of your roles are listed. Members of pg_monitor see all.",
        })
    )
}

impl Row<'_> {
    fn cells(&self, now: i64) -> [Html; 6] {
        let status = self.status;
        let state = match self.blocked {
            Some(_) => Tone::Warn.badge("waiting"),
            None if !self.blocks.is_empty() => Tone::Bad.badge(&status.state),
            None if status.state == "active" => Tone::Good.badge("active"),
            None => Tone::Plain.badge(&status.state),
        };
        let waits = self.blocked.map(|blocked| {
            let lock = match blocked.lock.object {
                Object::Relation { .. } => "table lock",
                Object::Advisory { .. } => "advisory lock",
                Object::Row(_) => "row lock",
            };
            match blocked.by.is_empty() {
                true => html!("<small>{} of an unknown session</small>", lock),
                false => html!("<small>{} of {}</small>", lock, named(&blocked.by)),
            }
        });
        let blocks =
            (!self.blocks.is_empty()).then(|| html!("<small>blocks {}</small>", named(&self.blocks)));
        let application = status.application_name.as_deref().unwrap_or_default();
        let application: String = application.chars().take(64).collect();
        [
            html!(
                r#"<span id="session-{}">{}</span><small>node {}</small>"#,
                status.pid,
                status.pid,
                self.node.0
            ),
            [Some(state), waits, blocks].into_iter().flatten().collect(),
            html!(
                "{} in {}<small>{}</small><small>{}</small>",
                status.user,
                status.database_name,
                application,
                status.peer
            ),
            text(units::between(status.state_change, now)),
            optional(status.xact_start.map(|began| units::between(began, now))),
            match redacted(&status.query) {
                // It was cut within a constant, so its constants cannot be found.
                hidden if hidden.is_empty() && !status.query.is_empty() => {
                    text("hidden: it may contain a secret")
                }
                statement => code(&statement, STATEMENT_BYTES_MAX),
            },
        ]
    }
}

/// The text of a session's statement without what may be a secret. Neither a text that was cut nor the arguments of
/// EXECUTE say what their constants are for.
fn redacted(query: &str) -> String {
    let may_be_cut = query.len() + 4 > exec::QUERY_BYTES_MAX;
    let is_unknown = may_be_cut || query.to_ascii_lowercase().contains("execute");
    if is_unknown { sql::without_constants(query) } else { sql::redact(query) }
}

/// Links to sessions.
fn named(pids: &[i32]) -> Html {
    let link = |(at, pid): (usize, &i32)| {
        html!(r##"{}<a href="#session-{}">{}</a>"##, if at == 0 { "" } else { ", " }, pid, pid)
    };
    let more = (pids.len() > NAMED_MAX).then(|| text(format!(" and {} more", pids.len() - NAMED_MAX)));
    pids.iter().enumerate().take(NAMED_MAX).map(link).chain(more).collect()
}

#[cfg(test)]
mod tests {
    use super::redacted;

    #[test]
    fn constants_of_unknown_use_are_hidden() {
        assert_eq!(redacted("SELECT 'a'"), "SELECT 'a'");
        assert_eq!(redacted("BEGIN; EXECUTE p('s3')"), "BEGIN; EXECUTE p('<redacted>')");
        assert!(!redacted(&format!("INSERT INTO u VALUES {}", "('s3'),".repeat(143))).contains("s3"));
    }
}
