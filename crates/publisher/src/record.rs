//! [`Slot`]: the stored record of a replication slot, and the rules that need nothing else.

use std::time::Duration;

use base::{NodeId, ProcessId, Timestamp};
use catalog::DescriptorId;
use change_streams::Lsn;
use datum::error::sqlstate;
use datum::{Error, Result};
use jobs::Protection;
use serde::{Deserialize, Serialize};

use crate::planted::{self, Bug};
use crate::position::boundary_from;

/// The version of the rules by which a reader counts a given history. Positions depend on it, so a new value loses all slots.
pub(crate) const ORDER: u8 = 1;
/// A consumer that changes its publications more often than this without confirming anything loses the first ones.
const CHOICES_MAX: usize = 32;

/// The names of publications, sorted. `None`: all tables.
pub(crate) type Publications = Option<Vec<String>>;

/// A logical replication slot.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Slot {
    pub name: String,
    /// Tells it from earlier and later slots of its name.
    pub id: u64,
    pub database: u32,
    pub plugin: String,
    pub is_temporary: bool,
    /// [`ORDER`] at its creation.
    pub order: u8,
    /// The identifier of the system at its creation.
    pub system: u64,
    /// Its first position, a boundary.
    #[serde(with = "lsn")]
    pub created: Lsn,
    /// What its consumer has confirmed.
    #[serde(with = "lsn")]
    pub confirmed: Lsn,
    /// Where a stream goes on. It lies above `confirmed` if a stream had nothing to send in between.
    #[serde(with = "lsn")]
    pub needed: Lsn,
    /// When `needed` has last risen, or a copy has last read at the snapshot of `created`.
    pub advanced_at: Timestamp,
    /// idle_replication_slot_timeout
    pub timeout: Duration,
    /// The snapshot of `created` is protected until then, however far the slot advances.
    pub snapshot_until: Option<Timestamp>,
    /// With which publications the positions from `needed` on were counted, oldest first (P5).
    pub choices: Vec<Choice>,
    /// The publications of the last peek, unless the slot was consumed since. An advance takes them over.
    pub peeked: Option<Publications>,
    pub loss: Option<Loss>,
    pub totals: Totals,
    pub totals_reset: Option<i64>,
    pub owner: Option<Owner>,
}

/// The publications from a boundary on.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Choice {
    #[serde(with = "lsn")]
    since: Lsn,
    publications: Publications,
}

/// Why a slot cannot be used any more (P6).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Loss {
    Expired,
    History,
    Repair,
}

/// What was decoded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Totals {
    pub transactions: u64,
    pub bytes: u64,
}

/// The session that uses a slot (P1).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Owner {
    /// Random, so that it is never used again, not even by a later slot of the same name.
    pub epoch: u64,
    pub node: NodeId,
    pub process: ProcessId,
    pub pid: i32,
    /// When it has last written the record.
    pub renewed_at: Timestamp,
    /// Its part of the slot's totals. With it, a write can be repeated.
    pub counted: Totals,
    /// Its stream, if it has one.
    pub sender: Option<Sender>,
}

/// A stream to a client, for pg_stat_replication. Times are microseconds since 2000-01-01 UTC.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Sender {
    pub role: u32,
    pub user: String,
    pub application: String,
    pub peer: String,
    pub started: i64,
    /// It has reached the time at which it began.
    pub has_caught_up: bool,
    /// All commits below this were sent.
    #[serde(with = "lsn")]
    pub sent: Lsn,
    /// The client's last status: written, flushed and applied.
    pub reported: [u64; 3],
    pub replied: Option<i64>,
    /// Why its reader does not advance.
    pub obstacle: Option<String>,
}

impl Slot {
    pub fn expires_at(&self) -> Timestamp {
        self.advanced_at.add(self.timeout)
    }

    pub fn sender(&self) -> Option<&Sender> {
        self.owner.as_ref()?.sender.as_ref()
    }

    /// Whether the writers of this database must note their order for it.
    pub fn needs_order(&self, database: DescriptorId) -> bool {
        self.database == database.0 && self.loss.is_none()
    }

    /// The history that it keeps (P4).
    pub fn protection(&self) -> Option<Protection> {
        let from = if self.snapshot_until.is_some() { self.created } else { self.needed };
        let is_kept = self.loss.is_none() && !planted::on(Bug::SlotWithoutProtection);
        is_kept.then(|| Protection { from: from.snapshot(), until: self.expires_at() })
    }

    /// Its positions never fall.
    pub fn advance(&mut self, confirmed: Lsn, needed: Lsn, now: Timestamp) {
        self.confirmed = self.confirmed.max(confirmed);
        if needed.max(confirmed) > self.needed {
            (self.needed, self.advanced_at) = (needed.max(confirmed), now);
        }
    }

    /// Notes that a stream begins at `from`. Returns the publications for the rest of that cell, if they are other ones.
    pub fn choose(&mut self, from: Lsn, publications: &Publications) -> Option<Publications> {
        let next = boundary_from(from);
        self.choices.retain(|choice| choice.since < next);
        let earlier = self.choices.last().map(|choice| choice.publications.clone());
        if earlier.as_ref() != Some(publications) {
            let since = if earlier.is_some() { next } else { from.cell() };
            self.choices.push(Choice { since, publications: publications.clone() });
        }
        while self.choices.len() > CHOICES_MAX
            || self.choices.get(1).is_some_and(|it| it.since <= self.needed)
        {
            self.choices.remove(0);
        }
        earlier.filter(|earlier| {
            earlier != publications && from < next && !planted::on(Bug::PublicationsInsideCell)
        })
    }

    /// 55000 unless a session of this database can go on from its position.
    pub fn check_usable(&self, database: u32) -> Result<()> {
        let name = &self.name;
        if self.database != database {
            let message = format!("replication slot \"{name}\" was not created in this database");
            return Err(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message));
        }
        match self.loss {
            Some(loss) => Err(lost(name, loss.reason())),
            None if self.order != ORDER => {
                Err(lost(name, "Another version of Holdfast has counted its positions."))
            }
            None => Ok(()),
        }
    }
}

impl Loss {
    pub fn reason(self) -> &'static str {
        match self {
            Loss::Expired => "It has not advanced within idle_replication_slot_timeout.",
            Loss::History => "The history that it needs is no longer stored.",
            Loss::Repair => "The cluster was repaired after a lost quorum, and may have lost commits.",
        }
    }
}

pub(crate) fn lost(name: &str, reason: &str) -> Error {
    let message = format!("cannot read from logical replication slot \"{name}\"");
    Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
        .detail(format!("This slot has been invalidated. {reason}"))
        .hint("Drop the slot, and copy the tables again with a new one.")
}

mod lsn {
    use change_streams::Lsn;
    use serde::{Deserialize as _, Deserializer, Serializer};

    pub fn serialize<S: Serializer>(lsn: &Lsn, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_u64(lsn.0)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Lsn, D::Error> {
        u64::deserialize(deserializer).map(Lsn)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(cell: u64, number: u64) -> Lsn {
        Lsn(cell * Lsn::CELL + number)
    }

    fn named(name: &str) -> Publications {
        Some(vec![name.to_owned()])
    }

    #[test]
    fn other_publications_begin_at_a_boundary() {
        let mut slot = Slot { needed: at(1, 0), ..Slot::default() };
        assert_eq!(slot.choose(at(1, 0), &named("a")), None);
        for _ in 0..2 {
            assert_eq!(slot.choose(at(3, 7), &named("b")), Some(named("a")));
        }
        assert_eq!(slot.choose(at(4, 2), &named("b")), None);
        assert_eq!(slot.choose(at(4, 2), &named("a")), Some(named("b")));
        assert_eq!(slot.choose(at(2, 5), &named("a")), None, "that cell was counted with these");
        assert_eq!(slot.choose(at(6, 0), &None), None);
        slot.needed = at(6, 1);
        assert_eq!((slot.choose(at(6, 1), &None), slot.choices.len()), (None, 1));
    }

    #[test]
    fn the_protection_follows_the_position_unless_the_snapshot_is_in_use() {
        let (timeout, now) = (Duration::from_secs(9), Timestamp::new(at(8, 0).0, 0));
        let mut slot = Slot { created: at(1, 0), timeout, ..Slot::default() };
        slot.advance(at(2, 5), at(4, 0), now);
        slot.advance(at(3, 1), Lsn(0), now.add(timeout));
        assert_eq!(slot.confirmed, at(3, 1));
        assert_eq!(
            slot.protection(),
            Some(Protection { from: at(4, 0).snapshot(), until: now.add(timeout) })
        );
        slot.snapshot_until = Some(now);
        assert_eq!(slot.protection().map(|it| it.from), Some(at(1, 0).snapshot()));
        slot.loss = Some(Loss::History);
        assert_eq!(slot.protection(), None);
        assert_eq!(jobs::decode::<Slot>(&jobs::encode(&slot)), Ok(slot));
    }
}
