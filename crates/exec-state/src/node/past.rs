//! The [`History`] of a node, and that of the whole cluster.

use std::sync::Arc;

use base::NodeId;
use history::{Client, Event, Excerpt, History, Query, Record};
use proto::BoxFuture;

use crate::node::Node;
use crate::node::gateways::Gathered;
use crate::node::telemetry::shorten;
use crate::session::SessionShared;

impl Node {
    /// Gives the node a history. Call it before the first session is opened; a second call changes nothing.
    pub fn set_history(&self, history: Arc<History>) {
        let _ = self.past.set(history);
    }

    /// Whether it is of any use to make a record.
    pub fn keeps_history(&self) -> bool {
        self.past.get().is_some()
    }

    /// Adds a record to the history of this node. It never waits and never fails.
    pub fn record(&self, record: Record) {
        if let Some(history) = self.past.get() {
            history.record(record);
        }
    }

    /// Records something that has happened just now.
    pub fn record_event(&self, kind: &'static str, detail: String, client: Option<Client>) {
        if let Some(history) = self.past.get() {
            history.record(Record::Event(Event { at: self.now(), kind: kind.to_owned(), detail, client }));
        }
    }

    /// The records of all nodes that answer, by time, whoever may see them. It needs no quorum. A node that has given
    /// only a part of its records counts as missing too.
    pub fn history(&self, query: Query) -> BoxFuture<'_, Gathered<Vec<(NodeId, Record)>>> {
        Box::pin(async move {
            let asking = async {
                match self.gateways.get() {
                    Some(gateways) => gateways.history(query.clone()).await,
                    None => Gathered::default(),
                }
            };
            let (mut all, own) = futures::future::join(asking, self.history_here(query.clone())).await;
            all.found.push((self.coordinator.node(), own));
            merge(all, query.limit)
        })
    }

    /// The records of this node.
    pub fn history_here(&self, query: Query) -> BoxFuture<'_, Excerpt> {
        Box::pin(async move {
            match self.past.get() {
                Some(history) => history.read(query).await,
                None => Excerpt::default(),
            }
        })
    }

    /// Writes the last records of this run. See [`History::close`].
    pub fn close_history(&self, is_clean: bool) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if let Some(history) = self.past.get() {
                history.close(is_clean).await;
            }
        })
    }
}

/// The newest `limit` records of all answers.
fn merge(answers: Gathered<Vec<(NodeId, Excerpt)>>, limit: usize) -> Gathered<Vec<(NodeId, Record)>> {
    let (mut found, mut missing) = (Vec::<(NodeId, Record)>::new(), answers.missing);
    for (node, excerpt) in answers.found {
        missing.extend(excerpt.is_partial.then_some(node));
        found.extend(excerpt.records.into_iter().map(|record| (node, record)));
    }
    missing.sort();
    found.sort_by_key(|(node, record)| (record.at(), *node));
    let surplus = found.len().saturating_sub(limit);
    found.drain(..surplus);
    found.shrink_to_fit();
    Gathered { found, missing }
}

impl SessionShared {
    /// Who it is, for the history.
    pub fn client(&self) -> Client {
        Client {
            pid: self.pid,
            role: self.login.session.id.0,
            user: self.login.session.name.clone(),
            database: self.database_name.clone(),
            application: shorten(self.change_settings(|it| it.get("application_name")).unwrap_or_default()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_records_of_all_nodes_are_kept_and_a_partial_answer_is_named() {
        let event = |at: i64| Record::Event(Event { at, ..Event::default() });
        let found = vec![
            (NodeId(2), Excerpt { records: vec![event(1), event(4)], is_partial: false }),
            (NodeId(1), Excerpt { records: vec![event(2), event(4)], is_partial: true }),
        ];
        let merged = merge(Gathered { found, missing: vec![NodeId(3)] }, 3);
        assert_eq!(merged.found, [(NodeId(1), event(2)), (NodeId(1), event(4)), (NodeId(2), event(4))]);
        assert_eq!(merged.missing, [NodeId(1), NodeId(3)]);
    }
}
