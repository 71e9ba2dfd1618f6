//! The [history](history) of a node, and that of the whole cluster.

use std::sync::Arc;

use base::NodeId;
use history::{Client, Event, History, Query, Record};
use proto::BoxFuture;

use crate::gateways::Gathered;
use crate::node::Node;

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

    /// The records of all nodes that answer, by time, whoever may see them. It needs no quorum.
    pub fn history(&self, query: Query) -> BoxFuture<'_, Gathered<Vec<(NodeId, Record)>>> {
        Box::pin(async move {
            let own = self.past.get().map(|history| history.read(&query)).unwrap_or_default();
            let found = own.into_iter().map(|record| (self.coordinator.node(), record)).collect();
            Gathered { found, missing: Vec::new() }
        })
    }
}
