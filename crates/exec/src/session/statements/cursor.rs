//! Cursors and named portals: DECLARE, FETCH, MOVE, CLOSE, Bind, and what happens to them at the end of transactions
//! and savepoints.

use std::sync::Arc;

use datum::error::sqlstate;
use datum::{Batch, Error, Result};
use exec_operators::{Running, TxHandle};
use exec_state::basics::api::{Completion, Field, Format};
use sql::StatementKind;
use sql::plan::{Cte, PlanKind, Query};
use sql::statement::FetchDirection;

use crate::session::output::Output;
use crate::session::plan::fields_of;
use crate::session::portal::{Bound, Hold, Portal, Progress};
use crate::session::portal_rows::{PortalRows, Source, Tag};
use crate::session::replay::{NullSink, Recorder};
use crate::session::run::{Run, cancellable};
use crate::session::{Block, Session};

fn undefined(name: &str) -> Error {
    Error::new(sqlstate::INVALID_CURSOR_NAME, format!("cursor \"{name}\" does not exist"))
}

fn forward_only() -> Error {
    Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, "cursor can only scan forward")
        .hint("Declare it with SCROLL option to enable backward scan.")
}

/// Receives the rows of a FETCH.
trait Receiver: Send {
    fn take(&mut self, rows: Batch) -> impl Future<Output = Result<()>> + Send;
}

/// MOVE: the rows are dropped.
struct Skip;

impl Receiver for Skip {
    async fn take(&mut self, _: Batch) -> Result<()> {
        Ok(())
    }
}

impl Receiver for Output<'_, '_> {
    async fn take(&mut self, rows: Batch) -> Result<()> {
        self.push(rows, true).await
    }
}

/// A portal that runs a FETCH keeps the rows until its client fetches them.
impl Receiver for Vec<Batch> {
    async fn take(&mut self, rows: Batch) -> Result<()> {
        self.push(rows);
        Ok(())
    }
}

impl Session {
    /// Returns 42P03 if a cursor or portal has this name. The unnamed portal is replaced instead.
    pub(in crate::session) fn check_name_is_free(&self, name: &str) -> Result<()> {
        if !name.is_empty() && self.portals.contains_key(name) {
            return Err(Error::new(sqlstate::DUPLICATE_CURSOR, format!("cursor \"{name}\" already exists")));
        }
        Ok(())
    }

    /// The columns of a portal's rows, if the portal exists and returns rows.
    pub(in crate::session) async fn portal_fields(&mut self, name: &str) -> Result<Option<Arc<Vec<Field>>>> {
        let Some(portal) = self.portals.get(name) else { return Ok(None) };
        Ok(match &portal.progress {
            Progress::Open(rows) => rows.bound.fields.clone(),
            _ if portal.declared || portal.prepared.parsed.is_none() => None,
            _ => {
                let prepared = portal.prepared.clone();
                self.bind_prepared(&prepared).await?.fields.clone()
            }
        })
    }

    /// Bind: adds a portal of the protocol. It begins an implicit transaction if there is none.
    pub(in crate::session) async fn add_portal(&mut self, mut portal: Portal) -> Result<()> {
        self.enter_block();
        if portal.name.as_ref().is_some_and(|name| !name.is_empty()) {
            portal.memory = Some(Arc::new(self.reserve_portal(&portal)?));
            portal.created = self.node.now();
            portal.logged = true;
            self.note_bound(&portal);
        }
        self.place_portal(portal).await
    }

    /// Stores a portal under its name.
    pub(in crate::session) async fn place_portal(&mut self, mut portal: Portal) -> Result<()> {
        let Some(name) = portal.name.clone() else { return Ok(()) };
        let reads = portal.kind() == Some(StatementKind::Select) && !portal.prepared.reads_as_of();
        if portal.logged && reads && self.block != Block::Failed && !self.may_lack_quorum(&portal.prepared) {
            // The portal reads the state of now, even if another statement writes before the portal runs.
            self.ensure_tx().await?;
            self.keep_snapshot(StatementKind::Select).await?;
            if let Some(tx) = &mut self.tx {
                tx.begin_statement()?;
                portal.sees = Some(tx.mark_statement());
            }
        }
        portal.savepoints = self.tx.as_ref().map_or(0, |tx| tx.savepoints.len());
        self.portals.insert(name, portal);
        Ok(())
    }

    /// DECLARE.
    pub(in crate::session) async fn declare(
        &mut self,
        name: &str,
        query: &Query,
        portal: &mut Portal,
        binary: bool,
        hold: bool,
        scroll: Option<bool>,
    ) -> Result<()> {
        let changes = |cte: &Cte| {
            use PlanKind::{ByRow, Delete, Insert, Merge, Update};
            matches!(
                cte.plan.kind,
                Insert { .. } | Update { .. } | Delete { .. } | Merge { .. } | ByRow { .. }
            )
        };
        if query.ctes.iter().any(|cte| changes(cte)) {
            let message = "DECLARE CURSOR must not contain data-modifying statements in WITH";
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
        }
        self.check_name_is_free(name)?;
        let locks = query.writes;
        if locks && (hold || scroll == Some(true)) {
            let (what, which) = match hold {
                true => ("DECLARE CURSOR WITH HOLD", "Holdable"),
                false => ("DECLARE SCROLL CURSOR", "Scrollable"),
            };
            return Err(Error::unsupported(format!("{what} ... FOR UPDATE"))
                .detail(format!("{which} cursors must be READ ONLY.")));
        }
        let memory = Some(Arc::new(self.reserve_portal(portal)?));
        let state = self.statement_state(portal.params.clone())?;
        let query = self.plan_for(Arc::new(query.clone()), &Default::default(), &state)?;
        portal.plan = Some(query.clone());
        self.pass_cursors(&query, portal, &state)?;
        let (mut sees, mut savepoints) = (None, 0);
        if let Some(tx) = &mut self.tx {
            sees = Some(tx.mark_statement());
            savepoints = tx.savepoints.len();
        }
        let bound = Bound {
            fields: Some(Arc::new(fields_of(&query.root, &state.session.catalog))),
            query: Some(query.clone()),
            ..Bound::empty(self.versions())
        };
        let created = state.session.statement_ts;
        let source = Source { running: Running::new(query), state };
        let mut rows = PortalRows::of(source, Arc::new(bound), Tag::Counted("SELECT"));
        let scroll = scroll != Some(false) && !locks;
        if scroll {
            rows.keep();
        }
        let mut cursor = Portal {
            name: Some(name.to_owned()),
            progress: Progress::Open(Box::new(rows)),
            plan: portal.plan.clone(),
            memory,
            sees,
            savepoints,
            logged: true,
            created,
            declared: true,
            binary,
            scroll,
            hold: if hold { Hold::AtCommit } else { Hold::No },
            ..Portal::new(portal.prepared.clone(), portal.params.clone(), Vec::new())
        };
        cursor.watch_own_moves(self.tx.as_mut());
        self.portals.insert(name.to_owned(), cursor);
        Ok(())
    }

    /// FETCH and MOVE. A FETCH of the extended protocol stores its rows in its own portal.
    pub(in crate::session) async fn fetch(
        &mut self,
        portal: &mut Portal,
        bound: &Arc<Bound>,
        (name, direction, only_move): (&str, FetchDirection, bool),
        run: Run,
        output: &mut Output<'_, '_>,
    ) -> Result<Completion> {
        // If this is stopped half way, the cursor stays behind as a failed one.
        let there = self.portals.get_mut(name).ok_or_else(|| undefined(name))?;
        if there.as_of_tx.is_some() {
            return Err(Error::unsupported("FETCH from a portal with AS OF SYSTEM TIME"));
        }
        let mut cursor = there.take();
        if matches!(cursor.progress, Progress::New) {
            self.start_for_fetch(&mut cursor).await?;
        }
        portal.plan.clone_from(&cursor.plan);
        let count = if only_move {
            self.scan(&mut cursor, direction, true, &mut Skip).await?
        } else if run.describe {
            let formats = if cursor.binary { vec![Format::Binary; bound.width()] } else { Vec::new() };
            self.describe_output(bound, crate::session::portal::formats_of(&formats, bound.width()), output);
            self.scan(&mut cursor, direction, false, output).await?
        } else {
            let mut rows = Vec::new();
            let count = self.scan(&mut cursor, direction, false, &mut rows).await?;
            let rows = PortalRows::ready(rows.into(), None, bound.clone(), Tag::Counted("FETCH"));
            portal.progress = Progress::Open(Box::new(rows));
            count
        };
        cursor.suspend(self.tx.as_mut());
        self.portals.insert(name.to_owned(), cursor);
        Ok(Completion::Done(format!("{} {count}", if only_move { "MOVE" } else { "FETCH" })))
    }

    /// FETCH and MOVE in a routine. Returns the columns, the rows and their number.
    pub(in crate::session) async fn fetch_rows(
        &mut self,
        name: &str,
        direction: FetchDirection,
        only_move: bool,
    ) -> Result<(Option<Arc<Vec<Field>>>, Vec<Batch>, u64)> {
        let there = self.portals.get_mut(name).ok_or_else(|| undefined(name))?;
        let Progress::Open(open) = &there.progress else { return Err(there.cannot_run()) };
        if there.as_of_tx.is_some() {
            return Err(Error::unsupported("FETCH from a portal with AS OF SYSTEM TIME"));
        }
        let (columns, mut cursor, mut rows) = (open.bound.fields.clone(), there.take(), Vec::new());
        let count = match only_move {
            true => self.scan(&mut cursor, direction, true, &mut Skip).await?,
            false => self.scan(&mut cursor, direction, false, &mut rows).await?,
        };
        cursor.suspend(self.tx.as_mut());
        self.portals.insert(name.to_owned(), cursor);
        Ok((columns, rows, count))
    }

    /// Starts a portal that Bind has made and that FETCH reads first.
    async fn start_for_fetch(&mut self, cursor: &mut Portal) -> Result<()> {
        if cursor.kind() == Some(StatementKind::Execute) {
            // A replay of the FETCH starts the portal in the same way.
            let logged = cursor.logged;
            self.resolve_execute(cursor).await?;
            cursor.logged = logged;
        }
        let Some(kind) = cursor.kind() else { return Err(cursor.cannot_run()) };
        if cursor.prepared.reads_as_of() && self.block == Block::Implicit {
            return Err(Error::unsupported("FETCH from a portal with AS OF SYSTEM TIME"));
        }
        self.enter_as_of(cursor).await?;
        let mut null = NullSink;
        let mut recorder = Recorder::stopped(&mut null, self.node.digest_key);
        let mut output = Output::new(&mut recorder, false, &self.memory);
        let run = Run { commit: false, describe: false, max_rows: 0 };
        if Box::pin(self.open_portal(cursor, kind, run, &mut output)).await?.is_some() {
            let message =
                format!("portal \"{}\" returns no rows", cursor.name.as_deref().unwrap_or_default());
            return Err(Error::new(sqlstate::INVALID_CURSOR_STATE, message));
        }
        Ok(())
    }

    /// Moves a cursor, and passes on the requested rows. Returns the number of rows.
    async fn scan(
        &mut self,
        cursor: &mut Portal,
        direction: FetchDirection,
        only_move: bool,
        to: &mut impl Receiver,
    ) -> Result<u64> {
        let failed = cursor.cannot_run();
        cursor.resume(self.tx.as_mut());
        let Progress::Open(rows) = &mut cursor.progress else { return Err(failed) };
        let mut scan = Scan { session: self, rows, scroll: cursor.scroll };
        let (count, back) = match direction {
            FetchDirection::Forward(n) => (n.map_or(u64::MAX, i64::unsigned_abs), n.is_some_and(|n| n < 0)),
            FetchDirection::Backward(n) => (n.map_or(u64::MAX, i64::unsigned_abs), n.is_none_or(|n| n > 0)),
            FetchDirection::Relative(0) => (0, false),
            FetchDirection::Relative(n) => {
                scan.go(n < 0, n.unsigned_abs() - 1, &mut Skip).await?;
                (1, n < 0)
            }
            FetchDirection::Absolute(0) => {
                scan.rewind()?;
                return Ok(0);
            }
            FetchDirection::Absolute(n) if n > 0 => {
                let before = n.unsigned_abs() - 1;
                if scan.rows.passed() > before {
                    scan.rewind()?;
                }
                scan.go(false, before - scan.rows.passed(), &mut Skip).await?;
                (1, false)
            }
            FetchDirection::Absolute(n) => {
                scan.go(false, u64::MAX, &mut Skip).await?;
                scan.go(true, n.unsigned_abs() - 1, &mut Skip).await?;
                (1, true)
            }
        };
        if count > 0 {
            return scan.go(back, count, to).await;
        }
        // FETCH 0: the current row again.
        let there = u64::from(scan.rows.row().is_some());
        if there == 1 && !only_move {
            scan.go(true, 1, &mut Skip).await?;
            scan.go(false, 1, to).await?;
        }
        Ok(there)
    }

    /// CLOSE.
    pub(in crate::session) fn close_cursor(&mut self, name: Option<&str>) -> Result<()> {
        match name {
            Some(name) => self.portals.remove(name).map(|_| ()).ok_or_else(|| undefined(name)),
            None => {
                self.portals.clear();
                Ok(())
            }
        }
    }

    /// Before COMMIT: reads the remaining rows of cursors WITH HOLD.
    pub(in crate::session) async fn hold_cursors(&mut self) -> Result<()> {
        let waits = |portal: &Portal| portal.hold == Hold::AtCommit;
        let mut names: Vec<String> =
            self.portals.iter().filter(|(_, portal)| waits(portal)).map(|(name, _)| name.clone()).collect();
        if names.is_empty() {
            return Ok(());
        }
        names.sort();
        let (cancel, deadline) = (self.shared.cancel.clone(), self.statement_deadline());
        for name in names {
            let Some(mut cursor) = self.portals.get_mut(&name).map(Portal::take) else { continue };
            cursor.resume(self.tx.as_mut());
            if let Progress::Open(rows) = &mut cursor.progress {
                let rest = Box::pin(rows.hold(TxHandle::of(&mut self.tx, &mut self.portals), &self.node));
                cancellable(&cancel, deadline, rest).await?;
            }
            self.portals.insert(name, cursor);
        }
        match &mut self.tx {
            Some(tx) => tx.begin_statement(),
            None => Ok(()),
        }
    }

    /// Whether COMMIT has to produce the rows of a cursor.
    pub(in crate::session) fn has_cursors_to_hold(&self) -> bool {
        self.portals.values().any(|portal| portal.hold == Hold::AtCommit)
    }

    /// At the end of the transaction: only held cursors stay.
    pub(in crate::session) fn end_portals(&mut self, committed: bool) {
        self.portals.retain(|_, portal| match portal.hold {
            Hold::Held => true,
            Hold::AtCommit if committed => {
                (portal.hold, portal.savepoints, portal.sees) = (Hold::Held, 0, None);
                true
            }
            _ => false,
        });
    }

    /// At the end of the savepoint number `at`: a rollback removes the portals that were made since, a release moves
    /// them to the enclosing level.
    pub(in crate::session) fn end_savepoint(&mut self, at: usize, rolled_back: bool) {
        self.portals.retain(|_, portal| {
            if rolled_back && portal.savepoints > at {
                return false;
            }
            portal.savepoints = portal.savepoints.min(at);
            true
        });
    }

    /// The transaction cannot continue and waits for ROLLBACK: none of its portals can continue.
    pub(in crate::session) fn fail_portals(&mut self) {
        for portal in self.portals.values_mut().filter(|portal| !portal.is_held()) {
            portal.progress = Progress::Failed;
        }
    }
}

/// A cursor that is being moved.
struct Scan<'a> {
    session: &'a mut Session,
    rows: &'a mut PortalRows,
    scroll: bool,
}

impl Scan<'_> {
    /// Moves by `count` rows, and passes them on. Returns the number of rows.
    async fn go(&mut self, back: bool, count: u64, to: &mut impl Receiver) -> Result<u64> {
        if back && count > 0 && !self.scroll {
            return Err(forward_only());
        }
        let mut given = 0;
        while given < count {
            let next = match back {
                true => self.rows.prior(count - given, &self.session.node).await?,
                false => {
                    let tx = TxHandle::of(&mut self.session.tx, &mut self.session.portals);
                    self.rows.next(count - given, tx, &self.session.node).await?
                }
            };
            let Some(batch) = next else { break };
            given += batch.len() as u64;
            to.take(batch).await?;
        }
        Ok(given)
    }

    fn rewind(&mut self) -> Result<()> {
        if !self.scroll && !self.rows.is_at_start() {
            return Err(forward_only());
        }
        self.rows.rewind();
        Ok(())
    }
}
