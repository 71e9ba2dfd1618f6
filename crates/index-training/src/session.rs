//! [`Maintenance`]: a session of a table's owner whose statements give way to those of users (VX8).

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use catalog::{Snapshot, TableDescriptor};
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use exec::{Node, OwnerSession, SessionShared};
use table_locks::{Fence, Mode, Options, Wait};

use crate::planted::{self, Bug};

/// These replace the stored settings of the owner and of the database.
const SETTINGS: &[(&str, &str)] = &[
    ("application_name", "vector-index-training"),
    ("search_path", "pg_catalog"),
    ("event_triggers", "off"),
    ("default_transaction_read_only", "off"),
    ("default_transaction_use_follower_reads", "off"),
    ("statement_timeout", "0"),
    ("transaction_timeout", "0"),
    // It waits for open writers without holding up later ones.
    ("lock_timeout", "1min"),
    ("schema_change_max_pause", "0"),
    ("schema_change_online_rows", "0"),
    // The recall is that of the default settings.
    ("enable_indexscan", "on"),
    ("hnsw.ef_search", "40"),
    ("ivfflat.probes", "1"),
    ("vector_search", "approximate"),
];

/// A user's statement waits for about this long until the maintenance begins to stop.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// The work on one table. The transaction that it leaves open ends with it.
pub(crate) struct Maintenance {
    session: OwnerSession,
    watch: Watch,
}

struct Watch {
    node: Arc<Node>,
    shared: Arc<SessionShared>,
    table: u32,
}

impl Maintenance {
    pub(crate) fn open(node: &Arc<Node>, catalog: &Snapshot, table: &TableDescriptor) -> Result<Maintenance> {
        let session = OwnerSession::open(node, catalog, table, SETTINGS)?;
        let shared = session.shared().clone();
        shared.is_maintenance.store(true, Ordering::Relaxed);
        Ok(Maintenance { session, watch: Watch { node: node.clone(), shared, table: table.id.0 } })
    }

    /// Begins a transaction that only reads. Its lock keeps other nodes from doing the same work meanwhile.
    pub(crate) async fn begin(&mut self) -> Result<()> {
        self.query("BEGIN ISOLATION LEVEL SERIALIZABLE, READ ONLY", Vec::new()).await?;
        let (locks, table) = (&self.watch.shared.table_locks, self.watch.table);
        let wanted = [(table, Mode::ShareUpdateExclusive)];
        let mut taking =
            locks.lock(&wanted, Options { wait: Wait::Block, fence: Fence::Never, timeout: None });
        loop {
            // It waits for silent nodes, but not for another session.
            match tokio::time::timeout(LOOK_EVERY, taking.as_mut()).await {
                Ok(taken) => return taken.map(drop).map_err(|_| gives_way()),
                Err(_) if locks.has_strong_rival(table) => return Err(gives_way()),
                Err(_) => {}
            }
        }
    }

    /// Waits until its lock is free, so that a rebuild does not take that for a rival.
    pub(crate) async fn end(self) {
        let Maintenance { session, watch } = self;
        drop(session);
        watch.shared.table_locks.released().await;
    }

    /// Runs one statement of that transaction.
    pub(crate) async fn query(&mut self, text: &str, params: Vec<(Type, Datum)>) -> Result<Vec<Vec<Datum>>> {
        self.watch.over(self.session.run(text, params), || true).await
    }

    /// Rebuilds the index with this qualified name. That stops if the training is switched off.
    pub(crate) async fn reindex(&mut self, name: &str) -> Result<()> {
        let statement = format!("REINDEX INDEX CONCURRENTLY {name}");
        self.watch.over(self.session.run_alone(&statement), || crate::IS_ENABLED.get()).await
    }
}

impl Watch {
    /// Runs a statement while it is wanted and in nobody's way. The rival may also be the training at another node. This
    /// one does not begin then, so that one goes on.
    async fn over<T>(
        &self,
        statement: impl Future<Output = Result<T>>,
        is_wanted: fn() -> bool,
    ) -> Result<T> {
        let must_stop = || {
            let has_rival = self.shared.table_locks.has_strong_rival(self.table);
            (has_rival && !planted::on(Bug::TrainingKeepsLock)) || self.node.is_standby() || !is_wanted()
        };
        if must_stop() {
            return Err(gives_way());
        }
        let mut statement = std::pin::pin!(statement);
        loop {
            // A cancelled statement has to run to its end, where it stops its job.
            if let Ok(outcome) = tokio::time::timeout(LOOK_EVERY, statement.as_mut()).await {
                return outcome;
            }
            if must_stop() {
                base::sometimes!("the training of a vector index gave way");
                self.shared.cancel.cancel();
            }
        }
    }
}

fn gives_way() -> Error {
    Error::new(sqlstate::QUERY_CANCELED, "the maintenance of a vector index gives way")
}
