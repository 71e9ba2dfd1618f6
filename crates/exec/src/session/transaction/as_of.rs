//! AS OF SYSTEM TIME: transactions and single statements that read the past.
//!
//! ```text
//!   BEGIN AS OF …                       sets read_at of the block: its transaction begins there
//!   SELECT … AS OF … outside a block    gets a transaction of its own, which replaces the session's while it runs;
//!                                       its portal keeps it if the client fetches only some of the rows
//! ```
//! In both cases the catalog is the one of that time. Such a transaction cannot write and cannot conflict.

use base::{Span, Timestamp};
use catalog::keys;
use datum::error::sqlstate;
use datum::{Datum, Error, FormatSettings, Result, Type};
use exec_state::basics::error::from_txn;
use exec_state::basics::time::{from_decimal, from_postgres, to_postgres};
use exec_state::node::dropped_data;
use exec_state::node::tokens::{before_token, is_in_future, wait_for_token};
use exec_state::transaction::{ReadsAt, Tx};
use sql::plan::Query;
use sql::statement::TransactionModes;
use sql::{SystemTime, TimeBound};
use sql_eval::{EvalContext, Expr, function};

use crate::session::portal::{Portal, Prepared, Progress};
use crate::session::{Block, Session};

const FOLLOWER_READ: &str = "follower_read_timestamp";

/// The time that a statement wants to read at.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::session) enum Moment {
    /// Exactly this timestamp.
    At(Timestamp),
    /// The newest timestamp that a nearby replica can serve, but not before this one.
    Since(Timestamp),
}

/// The time of BEGIN or SET TRANSACTION … AS OF SYSTEM TIME.
#[derive(Clone, Copy)]
pub(in crate::session) struct BlockTime {
    read_ts: Timestamp,
    /// It was named as `follower_read_timestamp()`, so a token that is set later may move it.
    is_follower_read: bool,
}

/// The session's own transaction, while a statement AS OF SYSTEM TIME uses another.
pub(in crate::session) struct SuspendedTx {
    tx: Option<Tx>,
    read_only: bool,
}

fn invalid(message: impl Into<String>) -> Error {
    Error::new(sqlstate::INVALID_PARAMETER_VALUE, message)
}

fn shown(at: Timestamp, settings: &FormatSettings) -> String {
    datum::text::to_string(&Datum::TimestampTz(to_postgres(at.wall)), Type::TimestampTz, settings)
}

impl Session {
    /// The AS OF SYSTEM TIME of a statement, or of the transaction that it begins.
    pub(in crate::session) fn moment(
        &mut self,
        prepared: &Prepared,
        params: &[Datum],
    ) -> Result<Option<Moment>> {
        let Some(time) = self.system_time(prepared)? else { return Ok(None) };
        let session = self.statement_session();
        let eval = EvalContext { params, registers: &[], session: &*session };
        let value = time.value.eval(&[], &eval);
        if session.take_operation().is_some() {
            return Err(Error::unsupported("a function that waits or writes in AS OF SYSTEM TIME"));
        }
        let at = to_timestamp(value?, time.value.ty(), time.bound, &eval)?;
        self.refuse_future(at)?;
        Ok(Some(if time.bound == TimeBound::Exact { Moment::At(at) } else { Moment::Since(at) }))
    }

    /// Returns 22023 for a timestamp in the future.
    pub(in crate::session) fn refuse_future(&self, at: Timestamp) -> Result<()> {
        if !is_in_future(&self.node, at) {
            return Ok(());
        }
        let at = shown(at, self.shared.settings().format());
        Err(invalid(format!("cannot specify timestamp in the future ({at})")))
    }

    /// Before a read at a timestamp from the client, which may come from a clock that is ahead of this node's. The read
    /// would move clocks to it (G2a).
    pub(in crate::session) async fn wait_until_past(&mut self, read_ts: Timestamp) -> Result<()> {
        if to_postgres(read_ts.wall) < self.node.now() {
            return Ok(());
        }
        self.node.coordinator.wait_for_token(read_ts).await.map_err(|error| from_txn(&error))
    }

    /// The expression of AS OF SYSTEM TIME, not evaluated yet.
    pub(in crate::session) fn system_time(&mut self, prepared: &Prepared) -> Result<Option<SystemTime>> {
        let Some(parsed) = prepared.parsed.as_ref().filter(|parsed| parsed.has_system_time()) else {
            return Ok(None);
        };
        let session = self.statement_session();
        let context = session.bind_context(&prepared.hints);
        sql::bind_system_time(parsed, &session.catalog, &context)
    }

    /// The timestamp of BEGIN or SET TRANSACTION … AS OF SYSTEM TIME, if it is given.
    pub(in crate::session) fn block_moment(
        &mut self,
        prepared: &Prepared,
        modes: &TransactionModes,
    ) -> Result<Option<BlockTime>> {
        if let Some(parsed) = &prepared.parsed {
            parsed.refuse_params()?;
        }
        match self.moment(prepared, &[])? {
            None => Ok(None),
            Some(_) if modes.read_only == Some(false) => {
                let message = "AS OF SYSTEM TIME specified with READ WRITE mode";
                Err(Error::new(sqlstate::SYNTAX_ERROR, message))
            }
            Some(Moment::At(read_ts)) => {
                let is_follower_read = self.system_time(prepared)?.is_some_and(|time| {
                    matches!(&time.value, Expr::Call { function, .. } if function.name == FOLLOWER_READ)
                });
                Ok(Some(BlockTime { read_ts, is_follower_read }))
            }
            Some(Moment::Since(_)) => Err(only_outside_block()),
        }
    }

    /// Makes the transaction block read at this timestamp.
    pub(in crate::session) fn read_block_at(&mut self, time: BlockTime) -> Result<()> {
        self.leave_present("SET TRANSACTION AS OF SYSTEM TIME must be called before any query")?;
        self.read_at = Some(time.read_ts);
        self.follower_ts = time.is_follower_read.then_some(time.read_ts);
        Ok(())
    }

    /// Drops the transaction of the block, so that it begins again at another timestamp. Fails if it has been used.
    pub(in crate::session) fn leave_present(&mut self, refusal: &str) -> Result<()> {
        let is_used = self.tx.as_ref().is_some_and(|tx| !tx.is_untouched() || !tx.savepoints.is_empty());
        if is_used || self.is_nested() {
            return Err(Error::new(sqlstate::ACTIVE_SQL_TRANSACTION, refusal));
        }
        if let Some(tx) = self.tx.take() {
            self.last = Some(tx.txn().id());
        }
        Ok(())
    }

    /// Called before a portal runs or continues: a statement AS OF SYSTEM TIME gets a transaction at that timestamp.
    pub(in crate::session) async fn enter_as_of(&mut self, portal: &mut Portal) -> Result<()> {
        if let Some(tx) = portal.as_of_tx.take() {
            self.suspend_tx(*tx);
            return Ok(());
        }
        if matches!(portal.progress, Progress::New) && self.may_lack_quorum(&portal.prepared) {
            return self.enter_without_quorum(&portal.prepared).await;
        }
        if !matches!(portal.progress, Progress::New) || !portal.prepared.reads_as_of() {
            return Ok(());
        }
        let Some(moment) = self.moment(&portal.prepared, &portal.params)? else { return Ok(()) };
        if self.block != Block::Implicit {
            return match moment {
                Moment::At(at) if self.read_at == Some(at) => Ok(()),
                Moment::At(_) => Err(self.inconsistent()),
                Moment::Since(_) => Err(only_outside_block()),
            };
        }
        Box::pin(self.begin_as_of(moment, &portal.prepared, Some(&portal.params[..]))).await
    }

    fn inconsistent(&self) -> Error {
        let own = match self.read_at {
            Some(at) => format!("at {}", shown(at, self.shared.settings().format())),
            None => "the present".to_owned(),
        };
        Error::new(sqlstate::SYNTAX_ERROR, "inconsistent AS OF SYSTEM TIME timestamp")
            .detail(format!("The transaction reads {own}."))
            .hint("Try BEGIN AS OF SYSTEM TIME.")
    }

    /// Before a statement is bound without running: gives it a transaction at its time, if that is known already.
    /// [`Session::leave_as_of`] ends it.
    pub(in crate::session) async fn enter_as_of_to_bind(&mut self, prepared: &Prepared) -> Result<()> {
        if self.may_lack_quorum(prepared) {
            return self.enter_without_quorum(prepared).await;
        }
        match self.block {
            Block::None | Block::Implicit => self.enter_as_of_if_known(prepared).await,
            Block::Explicit | Block::Failed => Ok(()),
        }
    }

    /// The same, also inside of a block.
    pub(in crate::session) async fn enter_as_of_if_known(&mut self, prepared: &Prepared) -> Result<()> {
        let time = self.system_time(prepared)?;
        if time.is_none_or(|time| time.value.any(&|part| matches!(part, Expr::Param(..)))) {
            // The time depends on parameters that are not known yet. The current catalog is the best guess, since most
            // tables do not change.
            return Ok(());
        }
        self.enter_block();
        match self.moment(prepared, &[])? {
            Some(moment) => self.begin_as_of(moment, prepared, None).await,
            None => Ok(()),
        }
    }

    /// Replaces the session's transaction by one at this timestamp. Without `params`, the statement is only described.
    pub(in crate::session) async fn begin_as_of(
        &mut self,
        moment: Moment,
        prepared: &Prepared,
        params: Option<&[Datum]>,
    ) -> Result<()> {
        let moment = self.reach_moment(moment).await?;
        self.follow_privileges().await;
        let first = match moment {
            Moment::At(at) => at,
            Moment::Since(at_least) => {
                // Planning reads the catalog.
                let catalog =
                    [Span::point(keys::catalog_version()), keys::descriptors(), keys::all_statistics()];
                let newest = self.node.coordinator.newest_near(&catalog, at_least).await;
                newest.map_err(|error| from_txn(&error))?
            }
        };
        let tx = self.new_tx(None, ReadsAt::AsOf(first)).await?;
        self.suspend_tx(tx);
        let Moment::Since(at_least) = moment else { return Ok(()) };
        // The plan says which spans the query reads; these decide how new the timestamp can be.
        let bound = self.bind_here(prepared).await?;
        // A read of one row depends on one range, however many its table has.
        let row = match (self.program(&bound).filter(|program| program.reads_one_key()), params) {
            (Some(program), Some(params)) => program.key(params).ok(),
            (Some(_), None) => return Ok(()),
            (None, _) => None,
        };
        let Some(tx) = &self.tx else { return Ok(()) };
        let spans: Vec<Span> = match row {
            Some(row) => row.into_iter().chain([keys::catalog_version()]).map(Span::point).collect(),
            None => bound.query.as_ref().map_or_else(Vec::new, |query| spans(tx, query)),
        };
        let newest = self.node.coordinator.newest_near(&spans, at_least).await;
        let newest = newest.map_err(|error| from_txn(&error))?;
        if newest != first {
            self.tx = Some(self.new_tx(None, ReadsAt::AsOf(newest)).await?);
        }
        Ok(())
    }

    /// Waits until the moment has passed, and applies `read_after` to it (G2).
    async fn reach_moment(&mut self, moment: Moment) -> Result<Moment> {
        let (Moment::At(at) | Moment::Since(at)) = moment;
        self.wait_until_past(at).await?;
        match (moment, self.shared.read_after().filter(|token| *token > at)) {
            (_, None) => Ok(moment),
            (Moment::At(_), Some(token)) => Err(before_token(at, token)),
            (Moment::Since(_), Some(token)) => {
                wait_for_token(&self.node, token).await?;
                Ok(Moment::Since(token))
            }
        }
    }

    pub(in crate::session) fn suspend_tx(&mut self, past: Tx) {
        let read_only = self.shared.is_read_only();
        self.shared.set_read_only(true);
        self.suspended = Some(SuspendedTx { tx: self.tx.replace(past), read_only });
    }

    /// Restores the session's own transaction whenever a portal stops, for whatever reason. A portal that will
    /// continue keeps the transaction that reads the past.
    pub(in crate::session) fn leave_as_of(&mut self, portal: Option<&mut Portal>) {
        self.past_source = None;
        let Some(SuspendedTx { tx, read_only }) = self.suspended.take() else { return };
        self.shared.set_read_only(read_only);
        let past = std::mem::replace(&mut self.tx, tx);
        if let Some(portal) = portal
            && matches!(&portal.progress, Progress::Open(rows) if rows.is_running())
        {
            portal.as_of_tx = past.map(Box::new);
        }
    }

    /// Rows of dropped and truncated tables are removed earlier than their versions would be. Returns 72000 if a plan
    /// would miss rows for that reason.
    pub(in crate::session) async fn check_rows_are_kept(&mut self, query: &Query) -> Result<()> {
        // A node that is cut off cannot read a later catalog. A replica that has removed the rows refuses the read (T8).
        let Some(tx) = self.tx.as_ref().filter(|tx| tx.is_as_of() && !tx.is_stale()) else { return Ok(()) };
        let since = Timestamp::new(self.node.env.clock().wall(), 0).sub(self.node.config.garbage_ttl);
        if tx.read_ts() >= since {
            return Ok(());
        }
        // Tables that existed at `since` still have their rows.
        let then = self.new_tx(None, ReadsAt::AsOf(since)).await?;
        let read_ts = tx.read_ts();
        for (id, _) in &query.depends_on {
            let Some(table) = tx.catalog.table_by_id(*id) else { continue };
            let kept = then.catalog.table_by_id(*id).is_some_and(|later| {
                later.storage_id == table.storage_id
                    && table.indexes.iter().all(|index| later.indexes.iter().any(|l| l.id == index.id))
            });
            if !kept {
                // A protection keeps them too (J4), as for the snapshot of a slot. If it came too late, T8 refuses the read.
                if dropped_data::protected(&self.node).await?.is_some_and(|oldest| oldest <= read_ts) {
                    return Ok(());
                }
                return Err(Error::new(sqlstate::SNAPSHOT_TOO_OLD, "snapshot too old").detail(format!(
                    "Rows of \"{}\" from before it was dropped, truncated or changed have been removed.",
                    table.name
                )));
            }
        }
        Ok(())
    }
}

fn only_outside_block() -> Error {
    Error::unsupported("with_min_timestamp or with_max_staleness in a transaction block")
        .hint("Use them in a statement outside of a transaction block.")
}

/// The spans that a plan may read, and the key that shows whether the plan is current.
fn spans(tx: &Tx, query: &Query) -> Vec<Span> {
    let tables = query.depends_on.iter().filter_map(|(id, _)| tx.catalog.table_by_id(*id));
    let mut spans: Vec<Span> = tables.flat_map(|table| table.spans().to_vec()).collect();
    spans.push(Span::point(keys::catalog_version()));
    spans
}

/// Converts the value of AS OF SYSTEM TIME to a timestamp.
pub(in crate::session) fn to_timestamp(
    value: Datum,
    ty: Type,
    bound: TimeBound,
    eval: &EvalContext<'_>,
) -> Result<Timestamp> {
    let text = datum::text::to_string(&value, ty, eval.session.format_settings());
    match value {
        Datum::Null => Err(invalid("AS OF SYSTEM TIME must not be null")),
        Datum::TimestampTz(at) => Ok(from_postgres(at)),
        Datum::Interval(_) => before_now(value, &text, bound, eval),
        Datum::Timestamp(_) | Datum::Date(_) => {
            let settings = eval.session.format_settings();
            match datum::text::from_text(&text, Type::TimestampTz.into(), settings)? {
                Datum::TimestampTz(at) => Ok(from_postgres(at)),
                _ => Err(Error::internal("a timestamp has another type")),
            }
        }
        Datum::Text(_) => {
            let settings = eval.session.format_settings();
            if let Some(at) = from_decimal(&text) {
                return Ok(at);
            }
            if let Ok(Datum::TimestampTz(at)) =
                datum::text::from_text(&text, Type::TimestampTz.into(), settings)
            {
                return Ok(from_postgres(at));
            }
            match datum::text::from_text(&text, Type::Interval.into(), settings) {
                Ok(interval) => before_now(interval, &text, bound, eval),
                Err(_) => Err(invalid(format!(
                    "AS OF SYSTEM TIME: \"{text}\" is not a timestamp, a decimal, or an interval"
                ))),
            }
        }
        _ => from_decimal(&text)
            .ok_or_else(|| invalid(format!("AS OF SYSTEM TIME: {text} is not a number of nanoseconds"))),
    }
}

/// The timestamp at this distance from the start of the statement.
fn before_now(interval: Datum, text: &str, bound: TimeBound, eval: &EvalContext<'_>) -> Result<Timestamp> {
    let now = eval.session.statement_timestamp();
    let name =
        if bound == TimeBound::AtMostAgo { "timestamptz_mi_interval" } else { "timestamptz_pl_interval" };
    let moved = function::function(name, &[Type::TimestampTz, Type::Interval])
        .ok_or_else(|| Error::internal("no function adds an interval to a timestamp"))?;
    let Datum::TimestampTz(at) =
        moved.call(&[Datum::TimestampTz(now), interval], &[Type::TimestampTz, Type::Interval], eval)?
    else {
        return Err(Error::internal("a timestamp has another type"));
    };
    if at < now {
        return Ok(from_postgres(at));
    }
    Err(invalid(if bound == TimeBound::AtMostAgo {
        format!("interval '{text}' must be positive: it is the maximum age of the rows")
    } else {
        format!("interval '{text}' must be negative, because AS OF SYSTEM TIME reads the past")
    }))
}
