//! Online schema changes in the life of a session: which statements are online, their runs, and the commit.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use catalog::{DescriptorId, Snapshot};
use datum::error::sqlstate;
use datum::{Datum, Error, Result};
use exec_builds::{Adoption, Partner, StatementBuild, give_up};
use exec_ddl::{OnlineIf, also_scanned, is_repeatable, moves_sequence, online_if};
use exec_state::node::Node;
use exec_state::node::statement_stats::TEXT_BYTES_MAX;
use exec_state::session::builds::records::Origin;
use exec_state::session::builds::{Build, Draft, OwnedJob};
use exec_state::transaction::Undo;
use exec_state::transaction::table_locks::Mode;
use parking_lot::Mutex;
use sql::Statement;

use crate::routines::Languages;
use crate::session::portal::{Bound, Prepared};
use crate::session::{Block, Session};

impl Session {
    /// A session that runs the statement of a job whose own session is gone.
    pub(crate) fn heir(node: &Arc<Node>, catalog: &Snapshot, job: Arc<OwnedJob>) -> Result<Session> {
        let shared = exec_builds::session_of(&job.details.origin, node, catalog)?;
        shared.builds.add(job);
        node.enter(&shared);
        let memory = node.memory.child("session", node.config.session_bytes_max);
        node.limit_session(&shared, &memory);
        Ok(Session::new(node.clone(), shared, memory))
    }

    fn partner(&mut self) -> Result<Partner<'_>> {
        let tx = self.tx.as_mut().ok_or_else(|| Error::internal("a schema change without a transaction"))?;
        Ok(Partner::new(&self.node, &self.shared, tx, &Languages))
    }

    #[inline]
    pub(in crate::session) fn has_online_changes(&self) -> bool {
        self.shared.builds.is_used()
            || self.shared.table_locks.has_suspendable()
            || self.tx.as_ref().is_some_and(|tx| tx.effects.online.is_open() || tx.effects.online.is_chosen)
    }

    /// Whether the current statement is a transaction of its own.
    pub(in crate::session) fn is_alone(&self) -> bool {
        let is_first = self.tx.as_ref().is_some_and(|tx| tx.statements == 0);
        self.autocommit && self.block == Block::Implicit && self.nesting.depth == 0 && is_first
    }

    /// Whether the job of the current statement finishes it if the session is gone (S12).
    fn outlives_session(&self, statement: &Statement) -> bool {
        self.is_alone() && is_repeatable(statement) && !self.shared.is_maintenance.load(Ordering::Relaxed)
    }

    /// Decides whether a statement with these locks is online.
    pub(in crate::session) async fn choose_way(
        &mut self,
        statement: &Statement,
        locks: &[(DescriptorId, Mode)],
    ) -> Result<bool> {
        let when = online_if(statement, self.is_alone());
        let Some(tx) = self.tx.as_mut() else { return Ok(false) };
        if std::mem::take(&mut tx.effects.online.is_chosen)
            && !locks.is_empty()
            && !matches!(when, OnlineIf::Never)
        {
            // It was bound again after a wait, and has announced its locks.
            tx.effects.online.is_chosen = true;
            return Ok(true);
        }
        if locks.is_empty() && !matches!(statement, Statement::Reindex(_)) {
            return Ok(false);
        }
        let mut tables: Vec<DescriptorId> = locks.iter().map(|(table, _)| *table).collect();
        tables.extend(also_scanned(statement, &tx.catalog));
        tables.retain(|table| exec_builds::is_shared(&self.node, *table));
        tables.sort_unstable();
        tables.dedup();
        let is_related = |job: &Arc<OwnedJob>| {
            job.is_inherited || tables.iter().any(|table| job.details.tables.contains(&table.0))
        };
        let rows = match when {
            OnlineIf::Never => {
                if matches!(statement, Statement::AlterTable(alter) if moves_sequence(alter)) {
                    tx.effects.online.obstacle =
                        Some("The statement changes the sequence of a column.".to_owned());
                }
                None
            }
            _ if self.shared.builds.all().iter().any(is_related) => Some(0),
            // A scan of a small table would make the transaction keep its locks on the large ones.
            _ if tx.effects.online.is_open() && self.shared.table_locks.has_suspendable() => Some(0),
            OnlineIf::Building => None,
            OnlineIf::Large => exec_builds::large_rows(&self.shared),
            OnlineIf::Filled => exec_builds::large_rows(&self.shared).map(|rows| rows.min(1)),
            OnlineIf::Always => exec_builds::large_rows(&self.shared).map(|_| 0),
        };
        let Some(mut missing) = rows else { return Ok(false) };
        for id in tables {
            let Some(table) = tx.catalog.table_by_id(id).cloned().filter(|_| missing > 0) else { continue };
            missing -= exec_builds::count_rows(tx, &table, missing).await?;
        }
        tx.effects.online.is_chosen = missing == 0;
        Ok(missing == 0)
    }

    /// Between statements: takes the locks that a stopped build has left suspended, after a rollback to a savepoint.
    /// Returns whether the snapshot has moved.
    pub(in crate::session) async fn resume_locks(&mut self) -> Result<bool> {
        let is_between = self
            .tx
            .as_ref()
            .is_some_and(|tx| !tx.effects.online.is_chosen && tx.effects.online.draft.is_none());
        if !is_between || !self.has_online_changes() {
            return Ok(false);
        }
        self.partner()?.resume().await
    }

    /// Runs a statement online, if that was chosen. `None` if it must run in the blocking way.
    pub(in crate::session) async fn run_online(
        &mut self,
        statement: &Statement,
        (prepared, params): (&Prepared, &Arc<[Datum]>),
        tag: &str,
    ) -> Result<Option<String>> {
        let node = self.node.clone();
        let outlives_session = self.outlives_session(statement);
        let mut has_outwaited = false;
        loop {
            let (tx, _) = self.parts()?;
            let (mark, building) = (tx.mark(Undo::Ddl), tx.effects.online.builds.clone());
            let (notices, counted) = (self.shared.notice_count(), self.shared.counters.savepoint());
            let is_earlier = |job: &Arc<OwnedJob>| {
                job.details.origin.statement == text_of(prepared)
                    && building.iter().all(|it| it.job.id != job.id)
            };
            let earlier = self.shared.builds.all().into_iter().find(is_earlier);
            let outcome = tokio::select! {
                biased;
                outcome = self.run_draft(statement, (prepared, params), tag, earlier, &mut has_outwaited) => outcome,
                // The job goes on at another node.
                () = node.draining(), if outlives_session => {
                    Err(Error::new(sqlstate::ADMIN_SHUTDOWN, "terminating connection because the node stops"))
                }
            };
            let (tx, _) = self.parts()?;
            tx.effects.online.draft = None;
            let obstacle = outcome.as_ref().err().and_then(exec_builds::obstacle);
            if obstacle.is_none() && !matches!(outcome, Ok(None)) {
                let is_recoverable = !tx.savepoints.is_empty() && outcome.as_ref().is_err_and(is_about_rows);
                if is_recoverable {
                    // The transaction may go on, and then needs the locks of its earlier statements (S9).
                    tx.return_to(&mark);
                    tx.forget(mark);
                    self.resume_locks().await?;
                } else {
                    tx.forget(mark);
                }
                return outcome;
            }
            tx.return_to(&mark);
            tx.forget(mark);
            tx.effects.online.obstacle.clone_from(&obstacle);
            self.shared.notices.lock().truncate(notices);
            self.shared.counters.rollback_to(&counted);
            if obstacle.is_some() {
                base::sometimes!("a schema change fell back to keeping its writers out");
                self.resume_locks().await?;
                self.shared.table_locks.keep_locks();
                self.parts()?.0.effects.online.may_suspend_later = false;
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
        has_outwaited: &mut bool,
    ) -> Result<Option<String>> {
        if let Some(job) = earlier.as_ref().filter(|job| job.is_inherited) {
            if !is_repeatable(statement) {
                // Release 0.3.0 has started this job.
                let message = "a conversion of values is not finished without its session";
                return Err(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message));
            }
            let (began, begun) = job.details.origin.times;
            (self.began, self.recorded) = (began, Arc::default());
            self.recorded.begun(|| begun);
        }
        let draft = Arc::new(Mutex::new(Draft::like(earlier.as_deref())));
        self.parts()?.0.effects.online.draft = Some(draft.clone());
        let tag = self.ddl_context(statement, params.clone()).await?.run(statement, tag).await?;
        self.parts()?.0.effects.online.draft = None;
        self.claim_names().await?;
        let mut draft = std::mem::take(&mut *draft.lock());
        if draft.steps.is_empty() {
            self.partner()?.end_statement().await?;
            return Ok(Some(tag));
        }
        let (session, settings) = (self.statement_session(), self.shared.settings());
        let identity = settings.identity();
        let origin = Origin {
            statement: text_of(prepared).to_owned(),
            is_alone: self.outlives_session(statement),
            database: self.shared.database.0,
            roles: (identity.session.id.0, identity.role.as_ref().map(|role| role.id.0)),
            settings: settings.chosen(),
            times: (session.transaction_ts, session.statement_ts),
            xmin: Some(session.written_xmin()),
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
        let (has_storages, is_sole_gateway) = (!draft.storages.is_empty(), self.node.is_sole_gateway());
        let mut partner = self.partner()?;
        let build =
            StatementBuild { draft, origin, description, command, earlier, has_outwaited: *has_outwaited };
        match partner.build(build).await? {
            Adoption::Differs => return Ok(None),
            Adoption::Outwaited => {
                *has_outwaited = true;
                return Ok(None);
            }
            Adoption::Built => partner.end_statement().await?,
        }
        let (tx, _) = self.parts()?;
        if has_storages && tx.txn().keeps_snapshot() {
            // SI4: this statement has taken the snapshot, and might as well have done so at its end.
            tx.keep_snapshot(is_sole_gateway).await?;
        }
        Ok(Some(tag))
    }

    /// Before a statement runs in a transaction with online changes, or with locks that it may suspend.
    pub(in crate::session) async fn use_rows_of(&mut self, bound: &Bound) -> Result<()> {
        let Some(weak) = bound.weak_locks.get() else { return Ok(()) };
        let tables = weak.tables(&self.parts()?.0.catalog);
        self.resume_locks().await?;
        self.partner()?.use_rows(&tables, "A statement uses its rows after a change of its schema.").await
    }

    /// Before a commit.
    pub(in crate::session) async fn publish_builds(&mut self) -> Result<()> {
        self.partner()?.publish().await
    }

    /// Before a client gets an error: stops the jobs that the transaction has no use for any more.
    pub(in crate::session) async fn stop_builds(&mut self, mut error: Error) -> Error {
        for job in self.shared.builds.all() {
            let (id, is_alone) = (job.id.0, job.details.origin.is_alone);
            let is_cut_off = self.shared.cancel.is_cut_off() || self.node.is_draining();
            if is_alone && is_cut_off && error.code() == sqlstate::ADMIN_SHUTDOWN {
                error.fields_mut().message.push_str(&format!("; job {id} continues"));
                return error.hint(format!(
                    "CANCEL JOB {id} stops it, and SHOW JOB WHEN COMPLETE {id} waits for it."
                ));
            }
            // A build that was never settled belongs to the statement that has failed.
            let is_complete = |build: &Build| build.job.id == job.id && !build.settled_under.is_empty();
            let is_kept = self.tx.as_ref().is_some_and(|tx| tx.effects.online.builds.iter().any(is_complete));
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

/// Whether a build has failed on a row. After a timeout or a cancel request the client must not wait for locks.
fn is_about_rows(error: &Error) -> bool {
    !["40", "53", "55", "57", "58", "XX"].iter().any(|class| error.code().starts_with(class))
}

fn text_of(prepared: &Prepared) -> &str {
    prepared.parsed.as_ref().map_or("", sql::Parsed::text)
}
