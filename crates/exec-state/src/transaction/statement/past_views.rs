//! Gathers the rows of the views `holdfast_…_history`.

use std::ops::RangeInclusive;

use base::NodeId;
use catalog::DescriptorId;
use catalog::access::Privileges;
use datum::Result;
use history::{Kind, Query, Record};
use proto::BoxFuture;

use crate::observation::past_visibility::{view_of_present, visible, visible_roles};
use crate::transaction::statement::StatementSession;

/// A scan of a view has at most so many records, because they all are in memory at once.
const RECORDS_MAX: usize = 100_000;

/// The records that a scan of a view can use.
pub struct HistoryFilter {
    /// Their kind.
    pub kind: Kind,
    /// Their moments.
    pub times: RangeInclusive<i64>,
    /// The fingerprint of their statement.
    pub query_id: Option<u64>,
}

impl HistoryFilter {
    /// All records of a table, if it is a view of the history.
    pub fn of(table: DescriptorId) -> Option<HistoryFilter> {
        let kind = system_views::history_kind(table)?;
        Some(HistoryFilter { kind, times: i64::MIN..=i64::MAX, query_id: None })
    }

    /// Those of all nodes, as the current user may see them. Warns of what is missing.
    ///
    /// # Errors
    /// 42501 if the user may not read the view that shows the same of the present.
    pub fn gather(self, session: &StatementSession) -> BoxFuture<'_, Result<Vec<(NodeId, Record)>>> {
        Box::pin(async move {
            let HistoryFilter { kind, times, query_id } = self;
            if let Some(view) = view_of_present(kind) {
                session.rights.require(DescriptorId(view.oid), Privileges::SELECT)?;
            }
            let roles = visible_roles(&session.rights.user);
            let sees_all = roles.is_none();
            if times.is_empty() || (kind == Kind::Metrics && !sees_all) {
                return Ok(Vec::new());
            }
            let _turn = if sees_all { None } else { Some(session.node.past_scan.lock().await) };
            let (from, to) = times.into_inner();
            let query = Query { kind, from, to, query_id, roles, limit: RECORDS_MAX + 1 };
            let all = session.node.history(query).await;
            session.warn_of(&all.missing, "its history is missing, or a part of it");
            let excess = all.found.len().saturating_sub(RECORDS_MAX);
            if excess > 0 {
                session
                    .warn("the history is cut to its newest records: ask for a shorter span of recorded_at");
            }
            let newest = all.found.into_iter().skip(excess);
            Ok(newest
                .filter_map(|(node, record)| Some((node, visible(record, &session.rights.user)?)))
                .collect())
        })
    }
}
