//! What ALTER CLUSTER asks for, and what is known of the role of a cluster.

use std::time::Duration;

use ::jobs::JobId;
use base::Timestamp;
use serde::{Deserialize, Serialize};

use super::backups::{Collection, Secret};

/// ALTER CLUSTER.
#[derive(Clone, Debug)]
pub enum RoleChange {
    /// FOLLOW
    Follow {
        /// The backups of the primary.
        from: Collection,
        /// How old a layer must be before it is applied.
        delay: Duration,
    },
    /// DEMOTE
    Demote,
    /// PROMOTE
    Promote {
        /// Where the new primary writes the backups for its own standby.
        into: Option<Secret>,
        /// How far the standby follows before.
        reach: Reach,
    },
}

/// How far a standby follows before it is promoted. It is stored, so the variants keep their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reach {
    /// A failover: all layers in the store.
    Latest,
    /// A failover: those that end by this moment.
    Until(Timestamp),
    /// A switchover: it waits for a layer that ends at or after the demotion of the primary.
    Demotion(Timestamp),
    /// `force`: no further layer, and it does not wait for the store.
    Position,
}

/// The role of a cluster.
#[derive(Clone, Debug, Default)]
pub struct StandbyStatus {
    /// What it does.
    pub state: StandbyState,
    /// Its id.
    pub cluster: u128,
    /// The cluster that it follows, that it followed before its promotion, or that has replaced it.
    pub source_cluster: Option<u128>,
    /// The moment of the primary that it shows, or showed at its promotion. Of a replaced cluster: its own last moment
    /// that the new primary has.
    pub position: Option<Timestamp>,
    /// All its commits as a primary lie before this moment.
    pub demoted_at: Option<Timestamp>,
    /// How old a layer must be before it is applied.
    pub delay: Duration,
    /// The job that follows.
    pub job: Option<JobId>,
    /// Why it does not advance.
    pub error: Option<String>,
    /// The position at which a standby has last compared its rows with the backups.
    pub checked_at: Option<Timestamp>,
    /// What that has found. It may name a table of any database.
    pub difference: Option<String>,
}

impl StandbyStatus {
    /// The age of a standby's position at this time of the wall clock.
    pub fn lag(&self, wall: u64) -> Option<Duration> {
        let follows = matches!(self.state, StandbyState::Following | StandbyState::Promoting);
        self.position
            .filter(|_| follows)
            .map(|position| Duration::from_nanos(wall.saturating_sub(position.wall)))
    }
}

/// What a cluster does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StandbyState {
    /// It takes writes.
    #[default]
    Primary,
    /// It copies the full backup of its primary.
    Loading,
    /// It applies increments.
    Following,
    /// PROMOTE has not ended.
    Promoting,
    /// It has stopped taking writes, and no other cluster has taken over yet.
    Demoted,
    /// Another cluster has taken over.
    Replaced,
}

impl StandbyState {
    /// All states.
    pub const ALL: [StandbyState; 6] = [
        StandbyState::Primary,
        StandbyState::Loading,
        StandbyState::Following,
        StandbyState::Promoting,
        StandbyState::Demoted,
        StandbyState::Replaced,
    ];

    /// The name in SQL.
    pub fn name(self) -> &'static str {
        match self {
            StandbyState::Primary => "primary",
            StandbyState::Loading => "loading",
            StandbyState::Following => "following",
            StandbyState::Promoting => "promoting",
            StandbyState::Demoted => "demoted",
            StandbyState::Replaced => "replaced",
        }
    }
}
