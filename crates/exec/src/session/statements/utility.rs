//! Statements that are not queries: settings, prepared statements, cursors, notifications and EXPLAIN. Passes DDL and
//! COPY on.

use std::sync::Arc;

use datum::error::sqlstate;
use datum::{Batch, Datum, Error, Result};
use exec_operators::TxHandle;
use exec_state::basics::api::{Completion, Severity};
use exec_state::session::isolation::SETTING;
use exec_state::session::settings::{self, ISOLATION_LEVELS};
use exec_state::session::{read_only, setting_rights};
use exec_state::transaction::deferred;
use proto::BoxFuture;
use sql::statement::{CopyWhat, Discard, ExplainFormat};
use sql::{Statement, StatementKind};

use crate::session::locks::detach::detaches_concurrently;
use crate::session::output::Output;
use crate::session::portal::{Bound, Portal, Prepared, Progress};
use crate::session::portal_rows::{PortalRows, Tag};
use crate::session::run::Run;
use crate::session::statements::jobs::JobRows;
use crate::session::{Block, Session};

fn done(tag: impl Into<String>) -> Result<Completion> {
    Ok(Completion::Done(tag.into()))
}

/// Puts a finished result into the portal.
fn give(portal: &mut Portal, bound: &Arc<Bound>, rows: Batch, tag: &'static str) -> Result<Completion> {
    let rows = PortalRows::ready([rows].into(), None, bound.clone(), Tag::Plain(tag));
    portal.progress = Progress::Open(Box::new(rows));
    Ok(Completion::Suspended)
}

impl Session {
    /// Runs a statement that is not a query. Its rows, if any, wait in the portal.
    pub(in crate::session) fn utility<'a>(
        &'a mut self,
        portal: &'a mut Portal,
        kind: StatementKind,
        bound: &'a Arc<Bound>,
        run: Run,
        output: &'a mut Output<'_, '_>,
    ) -> BoxFuture<'a, Result<Completion>> {
        Box::pin(async move {
            let Some(statement) = &bound.statement else {
                return Err(Error::internal("a query is not a utility statement"));
            };
            let tag = kind.command_tag();
            if bound.fields.is_none() {
                output.no_columns();
            }
            // Several statements of one query string are a block, too. Only the simple protocol describes while it runs.
            let in_block = self.is_in_block()
                || run.describe && portal.prepared.parsed.as_ref().is_some_and(|parsed| !parsed.is_alone());
            match statement {
                Statement::Set { name, value, local } => {
                    if *local && !in_block {
                        self.warn_of_no_block("SET LOCAL");
                    }
                    self.set(name, value.as_deref(), *local).await?;
                    done("SET")
                }
                Statement::Reset(None) => {
                    self.statement_session().reset_all();
                    done("RESET")
                }
                Statement::Reset(Some(name)) if name.eq_ignore_ascii_case(read_only::SETTING) => {
                    self.set_mode(None)?;
                    done("RESET")
                }
                Statement::Reset(Some(name)) => {
                    self.statement_session().set(name, None, false)?;
                    done("RESET")
                }
                Statement::Show(name) => {
                    let mut rows = Batch::new(if name.is_some() { 1 } else { 3 });
                    match name {
                        Some(name) => {
                            let value = self.show(name)?;
                            self.warn_of_early_token(name);
                            rows.push([Datum::text(value)]);
                        }
                        None => {
                            for (name, value, description) in self.shared.shown_settings().all() {
                                rows.push([Datum::text(name), Datum::text(value), Datum::text(description)]);
                            }
                        }
                    }
                    give(portal, bound, rows, "SHOW")
                }
                Statement::SplitAt { of, values } => {
                    let rows = self.split_at(of, values).await?;
                    give(portal, bound, rows, tag)
                }
                Statement::Unsplit { of, values } => {
                    let rows = self.unsplit(of, values.as_deref()).await?;
                    give(portal, bound, rows, tag)
                }
                Statement::ShowRegions(shown) => {
                    let catalog = self.session_catalog();
                    let rows = self.node.show_regions(&catalog, shown).await?;
                    give(portal, bound, rows, tag)
                }
                Statement::ShowZone(of) => {
                    let catalog = self.session_catalog();
                    let rows = self.node.show_zones(&catalog.snapshot, of.as_ref()).await?;
                    give(portal, bound, rows, tag)
                }
                Statement::ShowRanges { of, hot, details } => {
                    let rows = self.show_ranges(of.as_ref(), *hot, *details).await?;
                    give(portal, bound, rows, tag)
                }
                Statement::ShowRangeLog => {
                    let rows = self.show_range_log().await?;
                    give(portal, bound, rows, tag)
                }
                Statement::Job(job) => {
                    let (prepared, params) = (portal.prepared.clone(), portal.params.clone());
                    let rows = match exec_operators::dml::boxed(self.job_statement(job, &prepared, &params))
                        .await?
                    {
                        JobRows::Ready(rows) => rows,
                        JobRows::Feed(feed) => {
                            let rows = PortalRows::of_feed(feed, bound.clone(), Tag::Plain(tag));
                            portal.progress = Progress::Open(Box::new(rows));
                            return Ok(Completion::Suspended);
                        }
                    };
                    if bound.fields.is_none() {
                        return done(tag);
                    }
                    let mut batch = Batch::new(bound.width());
                    rows.into_iter().for_each(|row| batch.push(row));
                    give(portal, bound, batch, tag)
                }
                Statement::SetTransaction { session: false, modes } => {
                    if !in_block {
                        self.warn_of_no_block("SET TRANSACTION");
                    }
                    // In a pipeline the implicit transaction goes on until Sync.
                    if in_block || !run.commit {
                        let read_at = self.block_moment(&portal.prepared, modes)?;
                        self.set_modes(modes, read_at)?;
                    }
                    done("SET")
                }
                Statement::SetTransaction { session: true, modes } => {
                    if let Some(isolation) = modes.isolation {
                        self.shared.set("default_transaction_isolation", Some(isolation.name()), false)?;
                    }
                    for (name, mode) in [
                        ("default_transaction_read_only", modes.read_only),
                        ("default_transaction_deferrable", modes.deferrable),
                    ] {
                        if let Some(mode) = mode {
                            self.shared.set(name, Some(if mode { "on" } else { "off" }), false)?;
                        }
                    }
                    done("SET")
                }
                Statement::SetConstraints { names, deferred } => {
                    self.set_constraints(names.as_deref(), *deferred, in_block).await?;
                    done(tag)
                }
                Statement::Prepare { name, types, statement } => {
                    self.check_statement_name_is_free(name)?;
                    let parsed = (**statement).clone();
                    let text = portal.prepared.text.clone();
                    let prepared = Prepared::new(Some(parsed), types.clone(), text);
                    Box::pin(self.bind_prepared(&prepared)).await?;
                    self.add_statement(name, Arc::new(prepared), true)?;
                    done("PREPARE")
                }
                Statement::Deallocate(None) => {
                    self.close_all_statements();
                    done("DEALLOCATE ALL")
                }
                Statement::Deallocate(Some(name)) => {
                    self.statement(name)?;
                    self.close_statement(name);
                    done("DEALLOCATE")
                }
                Statement::DeclareCursor { name, binary, hold, query, scroll } => {
                    if !hold && !in_block {
                        return Err(Error::new(
                            sqlstate::NO_ACTIVE_SQL_TRANSACTION,
                            "DECLARE CURSOR can only be used in transaction blocks",
                        ));
                    }
                    self.declare(name, query, portal, *binary, *hold, *scroll).await?;
                    done("DECLARE CURSOR")
                }
                Statement::Fetch { name, direction, only_move } => {
                    self.fetch(portal, bound, (name, *direction, *only_move), run, output).await
                }
                Statement::CloseCursor(name) => {
                    self.close_cursor(name.as_deref())?;
                    done(if name.is_some() { "CLOSE CURSOR" } else { "CLOSE CURSOR ALL" })
                }
                Statement::Discard(what) => self.discard(*what).await,
                Statement::Listen(channel) => {
                    self.listen(channel);
                    done("LISTEN")
                }
                Statement::Unlisten(channel) => {
                    self.unlisten(channel.as_deref());
                    done("UNLISTEN")
                }
                Statement::Notify { channel, payload } => {
                    self.ensure_tx().await?;
                    let notification = self.node.notification(&self.shared, channel, payload)?;
                    if let Some(tx) = &mut self.tx {
                        tx.effects.notifications.push(notification);
                    }
                    done("NOTIFY")
                }
                Statement::Explain(explain) => {
                    let lines = self.explain(explain, portal).await?;
                    let mut rows = Batch::new(1);
                    for line in lines {
                        rows.push([match explain.format {
                            ExplainFormat::Json => Datum::Json(line.into()),
                            ExplainFormat::Xml => datum::builtin::Builtin::Xml.value(line),
                            ExplainFormat::Text | ExplainFormat::Yaml => Datum::text(line),
                        }]);
                    }
                    give(portal, bound, rows, "EXPLAIN")
                }
                Statement::Copy(copy) => match &copy.what {
                    CopyWhat::To(query) => {
                        let count = self.copy_to(query, copy, portal.params.clone(), output).await?;
                        done(format!("COPY {count}"))
                    }
                    CopyWhat::From { .. } => match &copy.file {
                        Some(file) => {
                            let count = Box::pin(self.copy_from_file(copy.clone(), file)).await?;
                            done(format!("COPY {count}"))
                        }
                        None => {
                            self.copy_from(copy.clone(), run.describe, output).await?;
                            Ok(Completion::CopyIn)
                        }
                    },
                },
                Statement::Call(call) => match self.call_procedure(call, portal.params.clone()).await? {
                    Some(row) => give(portal, bound, row, tag),
                    None => done(tag),
                },
                Statement::Subscription(change) => {
                    let prepared = portal.prepared.clone();
                    exec_operators::dml::boxed(self.change_subscription(change, &prepared)).await?;
                    done(tag)
                }
                Statement::Do(block) => self.run_block(block).await.and_then(|()| done(tag)),
                Statement::LoginTriggers => self.fire_login().await.and_then(|()| done(tag)),
                Statement::Nothing(tag) => done(*tag),
                Statement::LockTable { .. } => {
                    Box::pin(self.lock_table(&portal.prepared, bound, in_block)).await?;
                    done(tag)
                }
                statement @ Statement::Refresh(refresh) => {
                    exec_operators::dml::boxed(self.refresh_as_owner(
                        statement,
                        refresh,
                        portal.params.clone(),
                    ))
                    .await?;
                    Ok(Completion::Done(tag.to_owned()))
                }
                statement @ Statement::CreateSchema { name, owner, elements, .. } if !elements.is_empty() => {
                    self.ddl(statement, portal, tag).await?;
                    exec_operators::dml::boxed(self.create_schema_elements(name, owner.as_deref(), elements))
                        .await?;
                    done(tag)
                }
                statement @ Statement::Extension(sql::statement::ExtensionChange::Create { .. }) => {
                    self.ddl(statement, portal, tag).await?;
                    exec_operators::dml::boxed(self.create_cron_members()).await?;
                    done(tag)
                }
                other => self.ddl(other, portal, tag).await.map(Completion::Done),
            }
        })
    }

    /// Runs a DDL statement. Returns its command tag.
    fn ddl<'a>(
        &'a mut self,
        statement: &'a Statement,
        portal: &Portal,
        tag: &'a str,
    ) -> BoxFuture<'a, Result<String>> {
        let (prepared, params) = (portal.prepared.clone(), portal.params.clone());
        Box::pin(async move {
            if matches!(statement, Statement::CreateDatabase { .. })
                && exec_operators::dml::boxed(self.copy_by_job(statement, &prepared, None)).await?
            {
                return Ok(tag.to_owned());
            }
            let first = self.tx.as_ref().map_or(0, |tx| tx.written_descriptors().len());
            if let Some(tx) = &mut self.tx {
                if tx.effects.online.draft.is_some() {
                    return Err(exec_builds::needs_blocking("It calls a function that changes the schema."));
                }
                if std::mem::take(&mut tx.effects.online.is_chosen)
                    && let Some(tag) =
                        exec_operators::dml::boxed(self.run_online(statement, (&prepared, &params), tag))
                            .await?
                {
                    self.note_ddl(statement, &prepared, first);
                    return Ok(tag);
                }
            }
            let tag = self.ddl_context(statement, params).await?.run(statement, tag).await?;
            self.claim_names().await?;
            self.note_ddl(statement, &prepared, first);
            Ok(tag)
        })
    }

    /// Returns 25001 for statements that cannot run inside a transaction block.
    pub(in crate::session) fn check_outside_block(&self, statement: &Statement) -> Result<()> {
        let outside_block = match statement {
            Statement::CreateDatabase { .. } => Some("CREATE DATABASE"),
            Statement::Vacuum { .. } => Some("VACUUM"),
            Statement::Reindex(reindex) => reindex.outside_block(),
            Statement::Cluster(None) => Some("CLUSTER"),
            _ if detaches_concurrently(statement) => Some("ALTER TABLE ... DETACH CONCURRENTLY"),
            Statement::CreateIndex(create) if create.concurrently => Some("CREATE INDEX CONCURRENTLY"),
            Statement::Drop(drop)
                if drop.objects.iter().any(|o| matches!(o, sql::statement::DropObject::Database { .. })) =>
            {
                Some("DROP DATABASE")
            }
            _ => None,
        };
        if let Some(what) = outside_block
            && self.is_in_block()
        {
            return Err(Error::new(
                sqlstate::ACTIVE_SQL_TRANSACTION,
                format!("{what} cannot run inside a transaction block"),
            ));
        }
        Ok(())
    }

    /// The context of a DDL statement.
    pub(in crate::session) async fn ddl_context(
        &mut self,
        statement: &Statement,
        params: Arc<[Datum]>,
    ) -> Result<exec_ddl::Ddl<'_>> {
        self.check_outside_block(statement)?;
        self.ensure_tx().await?;
        let _recording = self.record_run(statement);
        // These two only copy what a query returns.
        if !matches!(statement, Statement::CreateTableAs(_) | Statement::Refresh(_)) {
            self.parts()?.0.work_in_present()?;
        }
        let state = self.statement_state(params)?;
        // DDL can run again, and a routine would then find the cursors of its first call.
        let tx = TxHandle::alone(&mut self.tx)?;
        Ok(exec_ddl::Ddl {
            node: &self.node,
            shared: &self.shared,
            tx,
            state,
            destroyed: Vec::new(),
            restarted: Vec::new(),
            _recording,
        })
    }

    fn warn_of_no_block(&self, what: &str) {
        let message = format!("{what} can only be used in transaction blocks");
        self.shared.notice(Severity::Warning, Error::new(sqlstate::NO_ACTIVE_SQL_TRANSACTION, message));
    }

    /// SET.
    async fn set(&mut self, name: &str, value: Option<&[String]>, local: bool) -> Result<()> {
        let text = value.map(|values| {
            if name == "search_path" {
                values.iter().map(|name| catalog::names::quote(name)).collect::<Vec<_>>().join(", ")
            } else {
                values.join(", ")
            }
        });
        if name.eq_ignore_ascii_case(read_only::SETTING) {
            return self.set_mode(text.as_deref());
        }
        if name.eq_ignore_ascii_case(SETTING)
            && self.shared.default_isolation().is_some()
            && let Some(level) = text.as_deref().and_then(settings::isolation_level)
        {
            return self.request_isolation(level);
        }
        if self.tx.is_none() && setting_rights::depends_on_catalog(name) {
            // SET begins no transaction, so the node's catalog may be old.
            self.node.catalog_for_privileges().await?;
        }
        self.statement_session().set(name, text.as_deref(), local)?;
        if name.eq_ignore_ascii_case(ISOLATION_LEVELS)
            || name.eq_ignore_ascii_case(catalog::Compatibility::SETTING)
        {
            self.choose_isolation();
        }
        Ok(())
    }

    fn show(&self, name: &str) -> Result<String> {
        match name {
            sql::statement::REQUESTED_ISOLATION => match self.isolation {
                _ if self.shared.default_isolation().is_some() => {
                    Ok(self.shared.isolation().name().to_owned())
                }
                Some(level) => Ok(level.name().to_owned()),
                None => self.show("default_transaction_isolation"),
            },
            name => self.shared.shown_settings().get(name).ok_or_else(|| settings::unknown(name)),
        }
    }

    /// SET CONSTRAINTS.
    async fn set_constraints(
        &mut self,
        names: Option<&[Vec<String>]>,
        deferred: bool,
        in_block: bool,
    ) -> Result<()> {
        self.ensure_tx().await?;
        let catalog = self.session_catalog();
        if !in_block && self.autocommit && self.tx.as_ref().is_some_and(|tx| tx.statements == 0) {
            self.warn_of_no_block("SET CONSTRAINTS");
        }
        let oids = names.map(|names| deferred::constraints(names, deferred, &catalog)).transpose()?;
        if let Some(tx) = &self.tx {
            tx.effects.deferred.lock().set(oids, deferred);
        }
        // Constraints that become immediate are checked now.
        if deferred { Ok(()) } else { self.check_deferred(false).await }
    }

    async fn discard(&mut self, what: Discard) -> Result<Completion> {
        match what {
            Discard::All => {
                if self.block == Block::Explicit {
                    return Err(Error::new(
                        sqlstate::ACTIVE_SQL_TRANSACTION,
                        "DISCARD ALL cannot run inside a transaction block",
                    ));
                }
                self.portals.clear();
                self.close_all_statements();
                self.cache.clear();
                self.unlisten(None);
                self.shared.advisory.unlock_all();
                self.statement_session().set("session_authorization", None, false)?;
                self.statement_session().reset_all();
                *self.shared.sequences.lock() = Default::default();
                *self.shared.last_commit.lock() = None;
                *self.shared.last_read.lock() = Default::default();
                self.discard_temporary().await?;
                done("DISCARD ALL")
            }
            Discard::Plans => {
                self.cache.clear();
                done("DISCARD PLANS")
            }
            Discard::Sequences => {
                *self.shared.sequences.lock() = Default::default();
                done("DISCARD SEQUENCES")
            }
            Discard::Temp => {
                self.discard_temporary().await?;
                done("DISCARD TEMP")
            }
        }
    }

    async fn discard_temporary(&mut self) -> Result<()> {
        if self.shared.temporary().is_none() {
            return Ok(());
        }
        self.ensure_tx().await?;
        if let Some(tx) = &mut self.tx {
            tx.begin_statement()?;
            tx.follow_catalog().await?;
        }
        self.ddl_context(&Statement::Nothing("DISCARD TEMP"), Arc::from([])).await?.discard_temporary()
    }
}
