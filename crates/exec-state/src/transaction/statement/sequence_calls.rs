//! How a statement gets the values of sequences: from a block of its node, or in order from the sequence server.

use std::sync::Arc;

use base::Timestamp;
use catalog::access::Privileges;
use catalog::{DescriptorId, SequenceDescriptor};
use datum::Result;
use datum::volatility::Volatility;
use proto::BoxFuture;
use sql_eval::{EvalContext, Expr};
use table_locks::{Mode, Noted};
use txn::TxnOptions;

use super::StatementSession;
use crate::basics::planted::{self, Bug};
use crate::node::sequence::{Block, exhausted, undefined};
use crate::node::stored_catalog;

/// The volatile functions that neither wait nor see how far a sequence is.
const INDEPENDENT: [&str; 9] = [
    "clock_timestamp",
    "currval",
    "gen_random_uuid",
    "lastval",
    "nextval",
    "random",
    "uuid_generate_v4",
    "uuidv4",
    "uuidv7",
];
/// A call of nextval below so many casts and functions gets its value alone.
const DEPTH_MAX: u32 = 8;

impl StatementSession {
    /// SQ8: takes the lock that keeps a restart out until the transaction ends. Returns false if that needs a wait.
    pub(super) fn try_lock_sequence(&self, sequence: &SequenceDescriptor) -> bool {
        self.note_sequence_lock(sequence)
            && (!self.is_distributed(sequence)
                || self.passes_barriers(sequence, self.node.catalog.newest_shared_version()))
    }

    fn needs_lock(&self, sequence: &SequenceDescriptor) -> bool {
        self.takes_locks && !self.is_dry_run && Some(sequence.schema) != self.catalog.temporary
    }

    fn note_sequence_lock(&self, sequence: &SequenceDescriptor) -> bool {
        let locks = [(sequence.id.0, Mode::RowExclusive)];
        !self.needs_lock(sequence) || self.shared.table_locks.note(&locks, Timestamp::ZERO) != Noted::Blocked
    }

    /// Whether this version of the catalog is known to have no open restart whose gate this node may have missed.
    fn passes_barriers(&self, sequence: &SequenceDescriptor, version: u64) -> bool {
        let owner = self.shared.table_locks.owner();
        !self.needs_lock(sequence) || self.node.barriers.is_known_to_admit(version, owner, sequence.id.0)
    }

    /// The next value that this statement can have without waiting.
    pub(crate) fn draw(&self, seen: &Arc<SequenceDescriptor>) -> Option<i64> {
        let newer = self.newer_sequence(seen).flatten();
        let sequence = newer.as_ref().unwrap_or(seen);
        if let Some(mut taken) = self.taken_values.if_used()
            && let Some(at) = taken.iter().position(|(counter, _)| *counter == sequence.counter)
        {
            // Ordered values serve as a clock that all sessions share.
            self.note_present();
            let value = taken[at].1.take_front(1).next;
            if taken[at].1.left == 0 {
                taken.remove(at);
            }
            return Some(value);
        }
        if self.is_distributed(sequence)
            && (self.is_ordered(sequence) || !self.is_block_valid(seen, sequence))
        {
            return None;
        }
        self.node.sequences.draw(sequence)
    }

    /// Whether the leases of this node show that nobody has restarted, set or altered the sequence (SQ7 to SQ9).
    fn is_block_valid(&self, seen: &Arc<SequenceDescriptor>, sequence: &SequenceDescriptor) -> bool {
        let now = self.node.coordinator.clock().now().ok();
        let Some(present) = now.and_then(|now| self.node.catalog.known_at(now)) else { return false };
        // The node may have loaded a restart since the caller has looked.
        self.newer_sequence(seen).flatten().is_none_or(|it| it.counter == sequence.counter)
            && self.passes_barriers(sequence, present.shared_version)
            && self.node.sequences.has_followed_changes()
    }

    /// Gets a value for [`StatementSession::draw`].
    pub(super) async fn fetch_value(&self, id: DescriptorId) -> Result<()> {
        let sequence = self.present_sequence(id).await?;
        if self.is_ordered(&sequence) {
            return self.take_in_order(&sequence, 1).await?.map(drop).ok_or_else(|| exhausted(&sequence));
        }
        if self.regions().is_some() {
            self.node.sequences.fresh.want(sequence.id);
        }
        if self.is_distributed(&sequence) {
            self.node.sequences.follow_changes(&self.node.catalog).await?;
            // These checks hold for this call even if the node gets no leases.
            if let Some(next) = self.node.sequences.draw(&sequence) {
                let value = Block { next, left: 1, increment: sequence.increment };
                self.taken_values.lock().push((sequence.counter, value));
                return Ok(());
            }
        }
        self.node.sequences.fetch(&sequence).await
    }

    /// Before these expressions are evaluated for so many rows: the work that gets the ordered values of all of them with
    /// one request, if they need any. It takes none that a call may leave unused (SQ5).
    pub fn take_values_ahead<'e>(
        &self,
        mut exprs: impl Iterator<Item = &'e Expr> + Clone,
        rows: usize,
    ) -> Option<BoxFuture<'_, Result<()>>> {
        if self.node.is_sole_gateway() || self.is_dry_run {
            return None;
        }
        let mut calls = Vec::new();
        for expr in exprs.clone() {
            self.add_certain_calls(expr, 0, &mut calls);
        }
        if calls.is_empty() || exprs.any(|expr| expr.any(&may_interfere)) {
            return None;
        }
        Some(self.take_for_calls(calls, rows as u64))
    }

    /// Counts the calls of ordered sequences that each evaluation of this expression makes.
    fn add_certain_calls(&self, expr: &Expr, depth: u32, calls: &mut Vec<(DescriptorId, u64)>) {
        match expr {
            _ if depth > DEPTH_MAX => {}
            Expr::Cast { expr, .. } => self.add_certain_calls(expr, depth + 1, calls),
            Expr::Call { function, args, .. } if function.name == "nextval" => {
                let oid = match &args[..] {
                    [Expr::Const(oid, _)] => oid.as_i64(),
                    // Only a default has an OID. A name in a statement is looked up when it runs.
                    [cast @ Expr::Cast { expr: name, .. }] if matches!(**name, Expr::Const(..)) => {
                        cast.eval(&[], &EvalContext::of(self)).ok().and_then(|oid| oid.as_i64())
                    }
                    _ => return,
                };
                let id = DescriptorId(oid.and_then(|oid| u32::try_from(oid).ok()).unwrap_or(0));
                if let Some((_, count)) = calls.iter_mut().find(|(known, _)| *known == id) {
                    *count += 1;
                } else if self.catalog.snapshot.sequence_by_id(id).is_some_and(|it| self.is_ordered(it))
                    && self.check_writable("nextval()", id).is_ok()
                    && (sql::is_identity_nextval(function)
                        || self.rights.require(id, Privileges::USAGE | Privileges::UPDATE).is_ok())
                    && self.seen_sequence(id).is_ok_and(|it| self.note_sequence_lock(it))
                {
                    calls.push((id, 1));
                }
            }
            // After an argument that is NULL, the others need not be evaluated.
            Expr::Call { args, .. } => {
                let is_known = |arg: &&Expr| matches!(arg, Expr::Const(value, _) if !value.is_null());
                if let Some(arg) = args.iter().find(|arg| !is_known(arg)) {
                    self.add_certain_calls(arg, depth + 1, calls);
                }
            }
            _ => {}
        }
    }

    fn take_for_calls(&self, calls: Vec<(DescriptorId, u64)>, rows: u64) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            self.shared.table_locks.keep_locks();
            for (id, count) in calls {
                let recorded = self.recorded.values_left(self.seen_sequence(id)?.counter);
                let taken = self.values_taken(self.seen_sequence(id)?);
                let mut missing = (count * rows).saturating_sub(recorded + taken);
                while missing > 0 {
                    let sequence = self.present_sequence(id).await?;
                    if !self.is_ordered(&sequence) {
                        break;
                    }
                    match self.take_in_order(&sequence, missing).await? {
                        // The row that finds no value reports that.
                        None => break,
                        Some(taken) => missing = missing.saturating_sub(taken),
                    }
                }
            }
            Ok(())
        })
    }

    fn values_taken(&self, seen: &Arc<SequenceDescriptor>) -> u64 {
        let counter = self.newer_sequence(seen).flatten().map_or(seen.counter, |it| it.counter);
        self.taken_values.lock().iter().filter(|(of, _)| *of == counter).map(|(_, block)| block.left).sum()
    }

    /// Takes up to so many values for this statement, and returns their number. `None` if the sequence is used up.
    async fn take_in_order(&self, sequence: &SequenceDescriptor, count: u64) -> Result<Option<u64>> {
        let block = self.node.sequences.take_in_order(sequence, count).await?;
        // The wait may have outlasted a restart, and even the record of the old counter.
        if self.present_sequence(sequence.id).await?.counter != sequence.counter {
            return Ok(Some(0));
        }
        self.taken_values.lock().extend(block.map(|block| (sequence.counter, block)));
        Ok(block.map(|block| block.left))
    }

    fn is_ordered(&self, sequence: &SequenceDescriptor) -> bool {
        sequence.cache == 1
            && self.is_distributed(sequence)
            && (sequence.is_ordered || !self.must_stay_in_region())
            && !planted::on(Bug::GatewayKeepsSpare)
    }

    /// The sequence server may be in another region, and only the values of blocks need no check there (MR11).
    fn must_stay_in_region(&self) -> bool {
        self.node.env.topology().is_distant()
            || (self.shared.enforces_home_region(&self.node) && self.regions().is_some())
    }

    /// Whether other nodes can use the sequence. If not, its blocks are in order, and this node knows of each change.
    fn is_distributed(&self, sequence: &SequenceDescriptor) -> bool {
        self.node.shares_sequences() && Some(sequence.schema) != self.catalog.temporary
    }

    /// A sequence as the catalog of the statement has it.
    pub(super) fn seen_sequence(&self, id: DescriptorId) -> Result<&Arc<SequenceDescriptor>> {
        self.catalog.snapshot.sequence_by_id(id).ok_or_else(|| undefined(id))
    }

    /// SQ7: the definition by which a sequence counts now. The snapshot of the transaction may be older than a restart.
    pub(crate) async fn present_sequence(&self, id: DescriptorId) -> Result<Arc<SequenceDescriptor>> {
        let (seen, stored) = (self.seen_sequence(id)?, &self.node.catalog);
        if !self.is_distributed(seen) {
            return Ok(self.newer_sequence(seen).flatten().unwrap_or_else(|| seen.clone()));
        }
        if self.node.coordinator.clock().now().ok().and_then(|now| stored.known_at(now)).is_none() {
            // The node keeps the catalog that this loads.
            let options = TxnOptions { read_only: true, ..TxnOptions::default() };
            drop(Box::pin(stored_catalog::begin(stored, options)).await?);
        }
        self.newer_sequence(seen).unwrap_or_else(|| Some(seen.clone())).ok_or_else(|| undefined(id))
    }

    /// What a newer catalog has of the sequence, if this node knows one, and the transaction has not changed the sequence.
    fn newer_sequence(&self, seen: &Arc<SequenceDescriptor>) -> Option<Option<Arc<SequenceDescriptor>>> {
        let is_outdated = self.node.catalog.newest_shared_version() > self.catalog.snapshot.shared_version;
        (is_outdated && !self.has_changed_sequence(seen))
            .then(|| self.node.catalog.latest().sequence_by_id(seen.id).cloned())
    }

    fn has_changed_sequence(&self, seen: &Arc<SequenceDescriptor>) -> bool {
        self.catalog.snapshot.local != 0
            && self.committed_catalog.as_ref().and_then(|it| it.sequence_by_id(seen.id)) != Some(seen)
    }

    /// Under which id a setval is recorded. A replay must find it after the restart of another transaction too.
    pub(super) fn setval_key(&self, seen: &Arc<SequenceDescriptor>) -> DescriptorId {
        if self.has_changed_sequence(seen) { seen.counter } else { seen.id }
    }
}

/// Whether this part of an expression could tell that values were taken before their calls.
fn may_interfere(expr: &Expr) -> bool {
    matches!(expr, Expr::Call { function, .. }
        if function.volatility == Volatility::Volatile && !INDEPENDENT.contains(&function.name))
}
