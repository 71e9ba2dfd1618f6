//! What a cluster stores about its role, since cluster version 9. Fields and variants keep their order.

use std::time::Duration;

use backup_files::LayerName;
use base::{Key, Span, Timestamp};
use catalog::keys;
use exec::backups::Reach;
use jobs::{JobId, Problem, decode, encode};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use txn::Transaction;

use super::notes::{Fence, Origin, ScheduleOptions};
use crate::destination::Destination;
use crate::stored_key::StoredKey;

/// The state of a cluster that is no primary.
#[derive(Clone, Serialize, Deserialize)]
pub enum Standby {
    Following(Box<Following>),
    Demoted(Demoted),
}

/// A cluster that applies the layers of another one.
///
/// Its job writes this under its claim. A statement that writes it takes the claim away. So an attempt of the job reads
/// it only once.
#[derive(Clone, Serialize, Deserialize)]
pub struct Following {
    pub destination: Destination,
    pub key: StoredKey,
    /// The primary.
    pub cluster: u128,
    /// The owner of the primary's chains, which names its notes.
    pub owner: u64,
    pub chain: String,
    /// For the schedule that a promotion creates.
    pub schedule: ScheduleOptions,
    /// It has the state that the primary had at this moment. `None` until the full backup is loaded.
    pub position: Option<Timestamp>,
    pub delay: Duration,
    pub job: JobId,
    pub goal: Option<Goal>,
    /// Why the last PROMOTE has failed, for that statement.
    pub failure: Option<Problem>,
}

/// What PROMOTE has asked the job for.
#[derive(Clone, Serialize, Deserialize)]
pub struct Goal {
    pub reach: Reach,
    pub into: Option<Destination>,
    /// The owner of the new schedule's chains.
    pub owner: u64,
    /// The role and the statement that this schedule shows.
    pub user: String,
    pub description: String,
    /// A fence with the position may exist. So no further layer is applied, unless the fence is known to be lost (SB5).
    pub is_final: bool,
}

/// A former primary that follows nobody yet.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Demoted {
    /// A moment after the commit of the demotion. A later transaction stores it.
    pub at: Option<Timestamp>,
    /// The fence of the cluster that has taken over.
    pub fence: Option<Fence>,
    /// The key of its backups, which that cluster goes on using. It is stored with the fence.
    pub key: StoredKey,
}

/// The last promotion of a standby.
#[derive(Clone, Serialize, Deserialize)]
pub struct Promotion {
    pub source_cluster: u128,
    pub position: Timestamp,
    /// The owner of the schedule that it has created, and the beginning of that one's chain.
    pub schedule: Option<(u64, Origin)>,
}

/// Layers whose rows are being loaded as blocks. They are applied next, and no others (SB1).
#[derive(Clone, Serialize, Deserialize)]
pub struct Load {
    pub layers: Vec<LayerName>,
    /// Sorted. No descriptor names them yet.
    pub spans: Vec<Span>,
}

/// The last [check](super::check) that a standby has started.
#[derive(Clone, Serialize, Deserialize)]
pub struct Check {
    pub full: LayerName,
    pub job: JobId,
    /// That of the last check of this chain that has come to its end.
    pub finding: Option<Finding>,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Finding {
    pub position: Timestamp,
    /// For people. It may name a table.
    pub difference: Option<String>,
}

impl Standby {
    /// `None` for a primary.
    pub async fn read(txn: &mut Transaction) -> txn::Result<Option<Standby>> {
        read(txn, keys::standby()).await
    }

    pub fn write(&self, txn: &mut Transaction) -> txn::Result<()> {
        txn.put(keys::standby(), encode(self))
    }

    pub fn following(&self) -> Option<&Following> {
        match self {
            Standby::Following(following) => Some(following),
            Standby::Demoted(_) => None,
        }
    }
}

impl Following {
    pub fn write(&self, txn: &mut Transaction) -> txn::Result<()> {
        Standby::Following(Box::new(self.clone())).write(txn)
    }
}

impl Demoted {
    /// Whether it may have commits that the cluster behind this fence lacks (SB6).
    pub fn has_lost_tail(&self, fence: &Fence) -> bool {
        self.at.is_none_or(|at| fence.position < at)
    }
}

impl Promotion {
    pub async fn read(txn: &mut Transaction) -> txn::Result<Option<Promotion>> {
        read(txn, keys::promotion()).await
    }
}

impl Load {
    pub async fn read(txn: &mut Transaction) -> txn::Result<Option<Load>> {
        read(txn, keys::standby_load()).await
    }
}

impl Check {
    pub async fn read(txn: &mut Transaction) -> txn::Result<Option<Check>> {
        read(txn, keys::standby_check()).await
    }

    pub fn write(&self, txn: &mut Transaction) -> txn::Result<()> {
        txn.put(keys::standby_check(), encode(self))
    }
}

async fn read<T: DeserializeOwned>(txn: &mut Transaction, key: Key) -> txn::Result<Option<T>> {
    let stored = txn.get(&[key], None).await?.pop().flatten();
    stored.map(|bytes| decode(&bytes)).transpose().map_err(txn::Error::User)
}

#[cfg(test)]
mod tests {
    use base::encoding::Hex;
    use jobs::Recurrence;

    use super::*;
    use crate::standby::notes::Primary;

    #[test]
    fn records_keep_their_bytes() {
        let at = |wall| Timestamp::new(wall, 0);
        let schedule = ScheduleOptions {
            name: "s".into(),
            recurrence: Recurrence::parse("@daily").unwrap(),
            full: None,
            retention: None,
            has_history: true,
        };
        let goal = Goal {
            reach: Reach::Demotion(at(6)),
            into: None,
            owner: 7,
            user: "u".into(),
            description: "d".into(),
            is_final: true,
        };
        let following = Following {
            destination: Destination::Connection("e".into(), String::new()),
            key: StoredKey::Unencrypted,
            cluster: 1,
            owner: 2,
            chain: "c".into(),
            schedule: schedule.clone(),
            position: Some(at(3)),
            delay: Duration::from_secs(4),
            job: JobId(5),
            goal: Some(goal),
            failure: None,
        };
        let fence = Fence { winner: 1, position: at(2), successor: Some(3) };
        let origin = Origin { chain: "c".into(), start: at(4) };
        let layer = LayerName { chain: "c".into(), end: at(3), start: Some(at(2)), tag: 4 };
        let records = [
            encode(&Standby::Following(Box::new(following))),
            encode(&Standby::Demoted(Demoted {
                at: Some(at(9)),
                fence: Some(fence),
                key: StoredKey::Unencrypted,
            })),
            encode(&Promotion { source_cluster: 1, position: at(2), schedule: Some((3, origin)) }),
            encode(&Load { layers: vec![layer], spans: vec![Span::new(Key::new("a"), Key::new("b"))] }),
            encode(&Primary { cluster: 1, schedule, origin: None }),
        ];
        assert_eq!(
            records.each_ref().map(|bytes| Hex(bytes).to_string()),
            [
                concat!(
                    "0100",
                    "01016500",
                    "000102",
                    "0163",
                    "017306406461696c79000001",
                    "010300",
                    "0400",
                    "05",
                    "0102060000070175016401",
                    "00"
                ),
                "010101090001010200010300",
                "01010200010301630400",
                concat!("0101", "0163030001020004", "0101610162"),
                concat!("0101", "017306406461696c79000001", "00"),
            ]
        );
        assert_eq!(keys::standby().as_bytes(), b"\x02ais");
    }
}
