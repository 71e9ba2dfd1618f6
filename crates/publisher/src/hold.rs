//! [`Hold`]: the ownership of a slot by a session of this node (P1).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::Timestamp;
use change_streams::Lsn;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec::publisher::Caller;
use parking_lot::Mutex;
use tokio::sync::{oneshot, watch};
use tokio::time::Instant;

use crate::Service;
use crate::planted::{self, Bug};
use crate::record::{Loss, Owner, Sender, Slot, Totals};
use crate::store::{Moment, Presence};

/// An owner writes the record so often.
const RENEW_EVERY: Duration = Duration::from_secs(1);
/// A client may come back before the end of its last connection is stored. So a slot in use is refused only after this
/// time, or after the second one if the owner's node may be lost.
pub(crate) const GRACE: Duration = Duration::from_secs(1);
const GRACE_IF_UNREACHABLE: Duration = Duration::from_secs(4);
pub(crate) const LOOK_EVERY: Duration = Duration::from_millis(50);

/// While it exists, a task renews the ownership. When it is dropped, that task frees the slot, or drops a temporary one.
pub(crate) struct Hold {
    shared: Arc<Shared>,
    _alive: oneshot::Sender<()>,
}

struct Shared {
    service: Arc<Service>,
    name: String,
    epoch: u64,
    pid: i32,
    /// The record has had this epoch.
    is_taken: AtomicBool,
    progress: Mutex<Progress>,
    is_fenced: watch::Sender<bool>,
}

/// What the next renewal stores.
#[derive(Clone, Default)]
pub(crate) struct Progress {
    pub confirmed: Lsn,
    pub needed: Lsn,
    pub totals: Totals,
    pub sender: Option<Sender>,
}

/// What becomes of a slot when its use ends.
#[derive(Clone, Copy)]
pub(crate) enum Ending {
    Keep,
    Confirm(Lsn),
    LoseHistory,
    Drop,
}

impl Ending {
    fn is_reached(self, slot: Option<&Slot>) -> bool {
        match self {
            Ending::Keep | Ending::LoseHistory => true,
            Ending::Confirm(position) => slot.is_some_and(|slot| slot.confirmed >= position),
            Ending::Drop => slot.is_none(),
        }
    }
}

/// The outcome of a change that needs a slot, or its name, for itself.
pub(crate) enum Attempt<T> {
    Done(T),
    Busy(Presence, Error),
}

impl Service {
    /// Makes the caller the owner of a slot. `prepare` checks and changes it in the same transaction.
    pub(crate) async fn acquire<T: Send>(
        self: &Arc<Self>,
        caller: &Caller,
        name: &str,
        waits: bool,
        prepare: impl Fn(&mut Slot, &Moment) -> Result<T> + Send + Sync,
    ) -> Result<(Arc<Hold>, T)> {
        let pid = caller.session.pid;
        let temporary = self.temporary.lock().get(&(pid, name.to_owned())).cloned();
        let temporary = temporary.filter(|hold| !*hold.shared.is_fenced.borrow());
        let hold = temporary.unwrap_or_else(|| Hold::new(self, name, pid));
        hold.report(Progress::default());
        let taking = self.when_free(name, waits, |found, at| {
            let slot = found.as_mut().ok_or_else(|| undefined(name))?;
            if let Some(other) = self.active_pid(slot, at.now).filter(|_| !hold.shared.owns(slot)) {
                let message = format!("replication slot \"{name}\" is active for PID {other}");
                let error = Error::new(sqlstate::OBJECT_IN_USE, message);
                return Ok(Attempt::Busy(self.presence(slot, at.now), error));
            }
            slot.owner = Some(hold.owner(at.now));
            prepare(slot, at).map(Attempt::Done)
        });
        let prepared = taking.await?;
        hold.note_taken();
        Ok((hold, prepared))
    }

    /// Repeats a change while the slot is busy: for a moment, or without end if it `waits`.
    pub(crate) async fn when_free<T: Send>(
        &self,
        name: &str,
        waits: bool,
        change: impl Fn(&mut Option<Slot>, &Moment) -> Result<Attempt<T>> + Send + Sync,
    ) -> Result<T> {
        let began = Instant::now();
        loop {
            let (presence, error) = match self.update(name, &change).await? {
                Attempt::Done(result) => return Ok(result),
                Attempt::Busy(presence, error) => (presence, error),
            };
            let grace = if presence == Presence::Unreachable { GRACE_IF_UNREACHABLE } else { GRACE };
            if !waits && began.elapsed() >= grace {
                return Err(error);
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }
}

impl Hold {
    /// A hold with a new epoch, which no record has yet.
    pub fn new(service: &Arc<Service>, name: &str, pid: i32) -> Arc<Hold> {
        let epoch = service.node.env.rng().next_u64();
        service.epochs.lock().insert(epoch);
        let shared = Arc::new(Shared {
            service: service.clone(),
            name: name.to_owned(),
            epoch,
            pid,
            is_taken: AtomicBool::new(false),
            progress: Mutex::default(),
            is_fenced: watch::Sender::new(false),
        });
        let (alive, dropped) = oneshot::channel();
        // The task ends by itself, soon after the hold.
        drop(service.node.env.spawn("replication slot", shared.clone().run(dropped)));
        Arc::new(Hold { shared, _alive: alive })
    }

    pub fn name(&self) -> &str {
        &self.shared.name
    }

    pub fn epoch(&self) -> u64 {
        self.shared.epoch
    }

    /// It as the owner in a record.
    pub fn owner(&self, now: Timestamp) -> Owner {
        let Shared { service, epoch, pid, .. } = &*self.shared;
        let (node, process) = (service.node.coordinator.node(), service.node.coordinator.process());
        Owner {
            epoch: *epoch,
            node,
            process,
            pid: *pid,
            renewed_at: now,
            counted: Totals::default(),
            sender: None,
        }
    }

    /// That owner is stored.
    pub fn note_taken(&self) {
        self.shared.is_taken.store(true, Ordering::Relaxed);
    }

    pub fn report(&self, progress: Progress) {
        *self.shared.progress.lock() = progress;
    }

    /// Resolves when a renewal has found another owner, or no slot.
    pub async fn fenced(&self) -> Error {
        // The sender lives as long as this hold.
        let _ = self.shared.is_fenced.subscribe().wait_for(|is_fenced| *is_fenced).await;
        self.shared.taken_away()
    }

    /// Stores the progress, and frees the slot. A temporary one stays with its session.
    pub async fn release(&self, ending: Ending) -> Result<()> {
        let (shared, was_tried) = (&*self.shared, AtomicBool::new(false));
        shared.progress.lock().sender = None;
        let releasing = shared.service.update(&shared.name, |found, at| {
            let Some(slot) = found.as_mut().filter(|slot| shared.may_write(slot)) else {
                // The commit of an earlier attempt may have succeeded.
                let is_done = was_tried.load(Ordering::Relaxed) && ending.is_reached(found.as_ref());
                return if is_done { Ok(()) } else { Err(shared.taken_away()) };
            };
            was_tried.store(true, Ordering::Relaxed);
            shared.store_progress(slot, at.now);
            if !slot.is_temporary {
                slot.owner = None;
            }
            match ending {
                Ending::Keep => {}
                Ending::Confirm(position) => slot.advance(position, position, at.now),
                Ending::LoseHistory => slot.loss = Some(Loss::History),
                Ending::Drop => *found = None,
            }
            Ok(())
        });
        releasing.await
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        self.shared.service.epochs.lock().remove(&self.shared.epoch);
    }
}

impl Shared {
    async fn run(self: Arc<Self>, dropped: oneshot::Receiver<()>) {
        tokio::select! {
            biased;
            _ = dropped => {}
            () = self.renew_always() => {}
        }
        // Its owner is gone now. If this fails, other sessions have to wait until they see that.
        drop(self.service.update(&self.name, |_, _| Ok(())).await);
    }

    async fn renew_always(&self) {
        loop {
            tokio::time::sleep(RENEW_EVERY).await;
            if !self.is_taken.load(Ordering::Relaxed) || *self.is_fenced.borrow() {
                continue;
            }
            let renewing = self.service.update(&self.name, |found, at| {
                let Some(slot) = found.as_mut().filter(|slot| self.may_write(slot)) else { return Ok(false) };
                self.store_progress(slot, at.now);
                Ok(true)
            });
            match renewing.await {
                Ok(true) => {}
                Ok(false) => {
                    base::sometimes!("the owner of a replication slot was fenced");
                    self.is_fenced.send_replace(true);
                }
                Err(error) => tracing::debug!(slot = self.name, %error, "cannot renew a replication slot"),
            }
        }
    }

    fn owns(&self, slot: &Slot) -> bool {
        slot.owner.as_ref().is_some_and(|owner| owner.epoch == self.epoch)
    }

    fn may_write(&self, slot: &Slot) -> bool {
        self.owns(slot) || planted::on(Bug::NoFencing)
    }

    fn store_progress(&self, slot: &mut Slot, now: Timestamp) {
        let Progress { confirmed, needed, totals, sender } = self.progress.lock().clone();
        slot.advance(confirmed, needed, now);
        if let Some(owner) = &mut slot.owner {
            slot.totals.transactions += totals.transactions.saturating_sub(owner.counted.transactions);
            slot.totals.bytes += totals.bytes.saturating_sub(owner.counted.bytes);
            (owner.renewed_at, owner.counted, owner.sender) = (now, totals, sender);
        }
    }

    fn taken_away(&self) -> Error {
        let message = format!("replication slot \"{}\" no longer belongs to this session", self.name);
        Error::new(sqlstate::OBJECT_IN_USE, message)
            .detail("It was dropped, or this node could not renew it in time.")
    }
}

pub(crate) fn undefined(name: &str) -> Error {
    Error::new(sqlstate::UNDEFINED_OBJECT, format!("replication slot \"{name}\" does not exist"))
}
