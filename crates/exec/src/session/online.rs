//! Online schema changes in the life of a session: which statements are online, their runs, and the commit.

use std::collections::BTreeSet;
use std::sync::Arc;

use catalog::{DescriptorId, Snapshot};
use datum::error::sqlstate;
use datum::{Datum, Error, Result};
use parking_lot::Mutex;
use sql::Statement;

use super::portal::{Bound, Prepared};
use super::{Block, Session};
use crate::builds::{self, Adoption, Partner, StatementBuild, give_up};
use crate::ddl::{OnlineIf, also_scanned, moves_sequence, online_if};
use crate::node::Node;
use crate::routines::Languages;
use crate::state::builds::records::Origin;
use crate::state::builds::{Draft, OwnedJob};
use crate::statement_stats::TEXT_BYTES_MAX;
use crate::table_locks::Mode;

impl Session {
    /// A session that runs the statement of a job whose own session is gone.
    pub(crate) fn heir(node: &Arc<Node>, catalog: &Snapshot, job: Arc<OwnedJob>) -> Result<Session> {
        let shared = builds::session_of(&job.details.origin, node, catalog)?;
        shared.builds.add(job);
        node.enter(&shared);
        let memory = node.memory.child("session", node.config.session_bytes_max);
        Ok(Session::new(node.clone(), shared, memory))
    }

    fn partner(&mut self) -> Result<Partner<'_>> {
        let tx = self.tx.as_mut().ok_or_else(|| Error::internal("a schema change without a transaction"))?;
        Ok(Partner::new(&self.node, &self.shared, tx, &Languages))
    }

    #[inline]
    pub(super) fn has_online_changes(&self) -> bool {
        self.shared.builds.is_used()
            || self.tx.as_ref().is_some_and(|tx| tx.online.is_open() || tx.online.is_chosen)
    }

    /// Whether the current statement is a transaction of its own.
    fn is_alone(&self) -> bool {
        let is_first = self.tx.as_ref().is_some_and(|tx| tx.statements == 0);
        self.autocommit && self.block == Block::Implicit && self.nesting.depth == 0 && is_first
    }

    /// Decides whether a statement is online. If so, it changes the locks that the statement takes now.
    pub(super) async fn choose_way(
        &mut self,
        statement: &Statement,
        locks: &mut [(DescriptorId, Mode)],
    ) -> Result<()> {
        let when = online_if(statement, self.is_alone());
        let Some(tx) = self.tx.as_mut().filter(|tx| !tx.is_as_of && !tx.is_detached) else { return Ok(()) };
        if tx.online.draft.is_some() {
            // The statement of a function, which must not undo the choice of its caller.
            return Ok(());
        }
        (tx.online.is_chosen, tx.online.obstacle) = (false, None);
        if !builds::is_available(&self.node) {
            return Ok(());
        }
        let rows = match when {
            OnlineIf::Never => {
                if matches!(statement, Statement::AlterTable(alter) if moves_sequence(alter)) {
                    tx.online.pinned.extend(locks.iter().map(|(table, _)| *table));
                    tx.online.obstacle = Some("The statement changes the sequence of a column.".to_owned());
                }
                return Ok(());
            }
            _ if !self.shared.builds.all().is_empty() => Some(0),
            OnlineIf::Building => None,
            OnlineIf::Large => builds::large_rows(&self.shared),
            OnlineIf::Filled => builds::large_rows(&self.shared).map(|rows| rows.min(1)),
            OnlineIf::Always => builds::large_rows(&self.shared).map(|_| 0),
        };
        let Some(rows) = rows else { return Ok(()) };
        let mut tables: Vec<DescriptorId> = locks.iter().map(|(table, _)| *table).collect();
        tables.extend(also_scanned(statement, &tx.catalog));
        tables.retain(|table| builds::is_shared(&self.node, *table));
        tables.sort_unstable();
        tables.dedup();
        let mut missing = rows;
        for id in tables {
            let Some(table) = tx.catalog.table_by_id(id).cloned().filter(|_| missing > 0) else { continue };
            missing -= builds::count_rows(&mut tx.txn, &table, missing).await?;
        }
        if missing > 0 {
            return Ok(());
        }
        tx.online.is_chosen = true;
        crate::ddl::defer_locks(&self.node, tx, locks);
        // Where writers must wait from now on, queries need not.
        let mut held_back = Vec::new();
        for (table, mode) in locks.iter_mut().filter(|(_, mode)| *mode == Mode::AccessExclusive) {
            if builds::is_shared(&self.node, *table) {
                held_back.push(table.0);
                *mode = Mode::Exclusive;
            }
        }
        self.locker()?.hold_back_blocks(&held_back).await
    }

    /// Runs a statement online, if that was chosen. `None` if it must run in the blocking way.
    pub(super) async fn run_online(
        &mut self,
        statement: &Statement,
        (prepared, params): (&Prepared, &Arc<[Datum]>),
        tag: &str,
    ) -> Result<Option<String>> {
        let (node, is_alone) = (self.node.clone(), self.is_alone());
        loop {
            let (tx, _) = self.parts()?;
            let (mark, building) = (tx.mark_ddl(), tx.online.builds.clone());
            let (notices, counted) = (self.shared.notices.lock().len(), self.shared.counters.savepoint());
            let is_earlier = |job: &Arc<OwnedJob>| {
                job.details.origin.statement == text_of(prepared)
                    && building.iter().all(|it| it.job.id != job.id)
            };
            let earlier = self.shared.builds.all().into_iter().find(is_earlier);
            let outcome = tokio::select! {
                biased;
                outcome = self.run_draft(statement, (prepared, params), tag, earlier) => outcome,
                // The job goes on at another node.
                () = node.draining(), if is_alone => {
                    Err(Error::new(sqlstate::ADMIN_SHUTDOWN, "terminating connection because the node stops"))
                }
            };
            let (tx, _) = self.parts()?;
            tx.online.draft = None;
            let obstacle = outcome.as_ref().err().and_then(builds::obstacle);
            if obstacle.is_none() && !matches!(outcome, Ok(None)) {
                tx.keep_ddl(mark);
                return outcome;
            }
            tx.undo_ddl(mark);
            tx.online.obstacle.clone_from(&obstacle);
            self.shared.notices.lock().truncate(notices);
            self.shared.counters.rollback_to(&counted);
            if obstacle.is_some() {
                base::sometimes!("a schema change fell back to keeping its writers out");
                return Ok(None);
            }
        }
    }

    /// `None` if the statement must run again, without the earlier job.
    async fn run_draft(
        &mut self,
        statement: &Statement,
        (prepared, params): (&Prepared, &Arc<[Datum]>),
        tag: &str,
        earlier: Option<Arc<OwnedJob>>,
    ) -> Result<Option<String>> {
        if let Some(job) = earlier.as_ref().filter(|job| job.is_inherited) {
            let (began, begun) = job.details.origin.times;
            (self.began, self.recorded) = (began, Arc::default());
            self.recorded.begun(|| begun);
        }
        let draft = Arc::new(Mutex::new(Draft::like(earlier.as_deref())));
        self.parts()?.0.online.draft = Some(draft.clone());
        let tag = self.ddl_context(statement, params.clone()).await?.run(statement, tag).await?;
        self.parts()?.0.online.draft = None;
        self.claim_names().await?;
        let (mut draft, is_alone) = (std::mem::take(&mut *draft.lock()), self.is_alone());
        if draft.steps.is_empty() {
            return Ok(Some(tag));
        }
        let (session, settings) = (self.statement_session(), self.shared.settings());
        let identity = settings.identity();
        let origin = Origin {
            statement: text_of(prepared).to_owned(),
            is_alone,
            database: self.shared.database.0,
            roles: (identity.session.id.0, identity.role.as_ref().map(|role| role.id.0)),
            settings: settings.chosen(),
            times: (session.transaction_ts, session.statement_ts),
            xmin: session.stored_xmin(),
            ids: std::mem::take(&mut draft.ids),
        };
        let command = match statement {
            Statement::Reindex(reindex) if reindex.concurrently => "REINDEX CONCURRENTLY",
            Statement::Reindex(_) => "REINDEX",
            Statement::CreateIndex(create) if create.concurrently => "CREATE INDEX CONCURRENTLY",
            _ => "CREATE INDEX",
        };
        let description =
            prepared.parsed.as_ref().map(|it| it.normalized(TEXT_BYTES_MAX)).unwrap_or_default();
        let may_replay = self.log.wanted && self.log.barred.is_none() && !self.shared.is_read_committed();
        let mut partner = self.partner()?;
        let build = StatementBuild { draft, origin, description, command, earlier, may_replay };
        match partner.build(build).await? {
            Adoption::Differs => return Ok(None),
            Adoption::Built if is_alone => partner.settle_all().await?,
            Adoption::Built => partner.end_statement().await?,
        }
        Ok(Some(tag))
    }

    /// Before a statement runs in a transaction with online changes: keeps the writers out of those that it can reach.
    pub(super) async fn use_rows_of(&mut self, bound: &Bound) -> Result<()> {
        let Some(weak) = bound.weak_locks.get() else { return Ok(()) };
        let tables: Vec<_> = weak.tables().collect();
        if let Some(query) = bound.plan() {
            // The snapshot may move, and the plan must still be valid there.
            self.parts()?.0.add_plan_reads(query);
        }
        self.partner()?.use_rows(&tables, "A statement uses its rows after a change of its schema.").await
    }

    /// Before deferred constraints are checked. Trigger functions run statements, which see to their own tables.
    pub(super) async fn use_rows_of_deferred(&mut self) -> Result<()> {
        let (tx, _) = self.parts()?;
        let mut roots = BTreeSet::new();
        {
            let deferred = tx.deferred.lock();
            let checks = deferred.checks.iter().map(|check| (&check.table, check.constraint));
            for (table, constraint) in
                checks.chain(deferred.unreferenced.iter().map(|key| (&key.child, key.constraint)))
            {
                let keys = table.foreign_keys.iter().filter(|key| key.oid == constraint);
                roots.extend(keys.map(|key| key.target).chain([table.id]));
            }
        }
        let tables = roots.into_iter().flat_map(|root| tx.catalog.with_descendants(root));
        let tables: Vec<_> = tables.map(|table| (table.id, false)).collect();
        self.partner()?
            .use_rows(&tables, "A deferred foreign key is checked after a change of its schema.")
            .await
    }

    /// Before a commit.
    pub(super) async fn publish_builds(&mut self) -> Result<()> {
        self.partner()?.publish().await
    }

    /// Before a client gets an error: stops the jobs that the transaction has no use for any more.
    pub(super) async fn stop_builds(&mut self, mut error: Error) -> Error {
        for job in self.shared.builds.all() {
            let (id, is_alone) = (job.id.0, job.details.origin.is_alone);
            let is_cut_off = self.shared.cancel.is_cut_off() || self.node.is_draining();
            if is_alone && is_cut_off && error.code() == sqlstate::ADMIN_SHUTDOWN {
                error.fields_mut().message.push_str(&format!("; job {id} continues"));
                return error.hint(format!(
                    "CANCEL JOB {id} stops it, and SHOW JOB WHEN COMPLETE {id} waits for it."
                ));
            }
            let is_kept =
                self.tx.as_ref().is_some_and(|tx| tx.online.builds.iter().any(|it| it.job.id == job.id));
            let cause = Some(&error).filter(|error| {
                is_alone && !matches!(error.code(), sqlstate::QUERY_CANCELED | sqlstate::ADMIN_SHUTDOWN)
            });
            if (is_alone || !is_kept)
                && !job.is_inherited
                && let Err(unknown) = give_up(&self.node, &self.shared, &job, cause).await
            {
                return unknown;
            }
        }
        error
    }
}

fn text_of(prepared: &Prepared) -> &str {
    prepared.parsed.as_ref().map_or("", sql::Parsed::text)
}
