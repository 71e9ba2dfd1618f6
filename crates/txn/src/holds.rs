//! [`Holds`]: the rows that SELECT … FOR has locked and returned, and the check that their locks were never lost (K3a).
//!
//! A client may use such a lock to guard work outside of the database. If its transaction writes nothing, no commit
//! validates anything. So COMMIT asks the leaseholders whether each lock has been held since it was granted.

use base::key_map::KeyMap;
use base::memory::{Account, Reservation};
use base::{Key, Span, Timestamp};
use proto::{BoxFuture, Guard, GuardKind, Request, ValidateRequest};

use crate::buffer::OwnWrites;
use crate::error::Error;
use crate::planted::{self, Bug};
use crate::read::Tries;
use crate::transaction::Transaction;

/// The rows that a client knows to be locked.
pub(crate) struct Holds {
    /// For each row, the position in `granted_by` of the first batch that has locked it.
    rows: KeyMap,
    /// For each batch of rows, a timestamp above its grants. `None` once a rollback has freed them.
    granted_by: Vec<Option<Timestamp>>,
    /// The savepoint number and the position of each batch that is still locked, the oldest first.
    locked: Vec<(u64, usize)>,
    memory: Reservation,
}

impl Holds {
    pub fn new(account: &Account) -> Holds {
        Holds {
            rows: KeyMap::default(),
            granted_by: Vec::new(),
            locked: Vec::new(),
            memory: account.reservation(),
        }
    }

    /// A rollback frees the locks with this savepoint number or a greater one.
    pub fn release_from(&mut self, first: u64) {
        while let Some((_, batch)) = self.locked.pop_if(|(number, _)| *number >= first) {
            self.granted_by[batch] = None;
        }
    }

    /// The position of the next batch.
    pub fn mark(&self) -> usize {
        self.granted_by.len()
    }

    /// The batches since the mark have got new grants, without a gap.
    pub fn renew_from(&mut self, mark: usize, granted_by: Timestamp) {
        self.granted_by.iter_mut().skip(mark).flatten().for_each(|time| *time = granted_by);
    }

    fn add(&mut self, keys: &[Key], number: u64, granted_by: Timestamp) -> Result<(), Error> {
        let batch = self.granted_by.len();
        for key in keys {
            // The first grant counts. A later one may have replaced a lock that was lost.
            if self.rows.get(key).is_some_and(|earlier| self.granted_by[earlier].is_some()) {
                continue;
            }
            if self.granted_by.len() == batch {
                self.granted_by.push(Some(granted_by));
                self.locked.push((number, batch));
            }
            self.rows.insert(key, batch);
        }
        let lists = size_of_val(self.granted_by.as_slice()) + size_of_val(self.locked.as_slice());
        let missing = (self.rows.memory_bytes() + lists as u64).saturating_sub(self.memory.bytes());
        Ok(self.memory.grow(missing)?)
    }
}

impl Transaction {
    /// Notes that these rows have just been locked for the client.
    ///
    /// # Errors
    /// If the memory of the session is exhausted.
    pub fn note_holds(&mut self, keys: &[Key]) -> Result<(), Error> {
        if self.is_dry_run() {
            return Ok(());
        }
        // The answers have moved the clock above the grants.
        self.holds.add(keys, self.locks.numbering.current(), self.coordinator.clock.last())
    }

    /// Whether the client relies on row locks.
    pub fn has_holds(&self) -> bool {
        !self.holds.locked.is_empty()
    }

    /// Whether it does, and has no writes that a rollback to a savepoint has not discarded.
    pub fn has_only_holds(&self) -> bool {
        self.has_holds() && {
            let mut writes =
                self.buffer.cursor(&Span::all(), false, self.buffer.read_sequence(OwnWrites::All));
            matches!(writes.next(), Ok(None))
        }
    }

    /// At the end of the transaction: checks that the locks of [`Transaction::note_holds`] were held without a gap,
    /// and forgets them. It leaves out written rows, which the commit validates.
    ///
    /// # Errors
    /// `Conflict` if a lock was lost.
    pub fn check_holds(&mut self) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let holds = std::mem::replace(&mut self.holds, Holds::new(&self.coordinator.memory));
            let rows: Box<dyn Iterator<Item = (Key, usize)> + Send + '_> = Box::new(holds.rows.iter());
            let mut guards = Vec::new();
            for (key, batch) in rows {
                if let Some(since) = holds.granted_by[batch]
                    && self.buffer.get(&key, self.buffer.read_sequence(OwnWrites::All))?.is_none()
                {
                    guards.push(Guard { span: Span::point(key), since, kind: GuardKind::Locked });
                }
                if guards.len() >= self.coordinator.settings.validate_spans_max {
                    self.check_locks(std::mem::take(&mut guards)).await?;
                    admission::yield_point().await;
                }
            }
            self.check_locks(guards).await
        })
    }

    pub(crate) async fn check_locks(&mut self, guards: Vec<Guard>) -> Result<(), Error> {
        if guards.is_empty() || planted::on(Bug::HoldsUnchecked) {
            return Ok(());
        }
        let now = self.coordinator.clock.wait_now().await?;
        let request = ValidateRequest {
            txn: self.txn.clone(),
            spans: guards.iter().map(|guard| guard.span.clone()).collect(),
            read_ts: now,
            commit_ts: now,
            guards: Some(guards),
        };
        let mut tries = Tries::start();
        while let Err(error) = self.coordinator.send(Request::Validate(request.clone())).await {
            self.absorb(error, now, &mut tries).await?;
        }
        Ok(())
    }
}
