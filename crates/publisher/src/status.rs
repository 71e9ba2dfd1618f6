//! [`SlotStatus`]: a slot for operators, in the console and in metrics.

use std::fmt::Write as _;
use std::time::Duration;

use base::{NodeId, Timestamp};
use catalog::DescriptorId;
use datum::Result;
use proto::BoxFuture;

use crate::record::Slot;
use crate::store::Moment;
use crate::{Service, keeper};

/// A slot for operators.
#[derive(Clone, Debug)]
pub struct SlotStatus {
    /// Its name.
    pub name: String,
    /// The name of its database.
    pub database: String,
    /// Its output plugin.
    pub plugin: String,
    /// Its state.
    pub state: SlotState,
    /// Why it is blocked or lost.
    pub problem: Option<String>,
    /// The node and the process id of the session that uses it.
    pub session: Option<(NodeId, i32)>,
    /// Its consumer may lack the commits from this time on. `None` if it is lost.
    pub needs_from: Option<Timestamp>,
    /// When it expires, unless it advances.
    pub expires_at: Timestamp,
}

/// The state of a slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SlotState {
    /// A session uses it.
    Active,
    /// Its stream cannot read the next changes now.
    Blocked,
    /// No session uses it.
    Inactive,
    /// It cannot be used any more.
    Lost,
}

impl SlotState {
    const ALL: [SlotState; 4] = [SlotState::Active, SlotState::Blocked, SlotState::Inactive, SlotState::Lost];

    /// Its name in metrics.
    pub fn name(self) -> &'static str {
        match self {
            SlotState::Active => "active",
            SlotState::Blocked => "blocked",
            SlotState::Inactive => "inactive",
            SlotState::Lost => "lost",
        }
    }
}

impl Service {
    /// All slots, by name.
    pub fn statuses(&self) -> BoxFuture<'_, Result<Vec<SlotStatus>>> {
        Box::pin(async move {
            let (slots, at) = self.slots().await?;
            Ok(slots.iter().map(|slot| self.status(slot, &at)).collect())
        })
    }

    /// The series of the slots in Prometheus' text format. A registry would keep those of dropped slots for ever.
    /// Only the first of the nodes that reach each other has them, so that a sum counts each slot once.
    pub fn metrics(&self) -> String {
        let (read_at, slots) = self.known.lock().clone();
        let me = self.node.coordinator.node();
        if slots.is_empty() || self.peers.reachable().iter().any(|node| *node < me) {
            return String::new();
        }
        // The lag grows also while the slots cannot be read.
        let now = Timestamp::new(self.node.env.clock().wall(), 0).sub(2 * keeper::PAUSE).max(read_at);
        let mut out = String::new();
        let name = head(
            &mut out,
            "lag_seconds",
            "Age of the position from which the slot's consumer may lack changes.",
        );
        // The name of a slot has no character that needs an escape.
        for slot in &slots {
            let lag =
                Duration::from_nanos(slot.needs_from.map_or(0, |from| now.wall.saturating_sub(from.wall)));
            let _ = writeln!(out, "{name}{{slot=\"{}\"}} {}", slot.name, lag.as_secs_f64());
        }
        let name = head(&mut out, "state", "1 for the state that the slot is in.");
        for slot in &slots {
            for state in SlotState::ALL {
                let value = u8::from(slot.state == state);
                let _ = writeln!(out, "{name}{{slot=\"{}\",state=\"{}\"}} {value}", slot.name, state.name());
            }
        }
        out
    }

    pub(crate) fn status(&self, slot: &Slot, at: &Moment) -> SlotStatus {
        let session = slot.owner.as_ref().map(|owner| owner.node).zip(self.active_pid(slot, at.now));
        let (state, problem) = match (slot.loss, slot.sender().and_then(|sender| sender.obstacle.clone())) {
            (Some(loss), _) => (SlotState::Lost, Some(loss.reason().to_owned())),
            _ if session.is_none() => (SlotState::Inactive, None),
            (None, Some(obstacle)) => (SlotState::Blocked, Some(obstacle)),
            (None, None) => (SlotState::Active, None),
        };
        let database = at.catalog.database_by_id(DescriptorId(slot.database));
        SlotStatus {
            name: slot.name.clone(),
            database: database.map(|database| database.name.clone()).unwrap_or_default(),
            plugin: slot.plugin.clone(),
            state,
            problem,
            session,
            needs_from: slot.loss.is_none().then(|| slot.needed.snapshot()),
            expires_at: slot.expires_at(),
        }
    }
}

/// Begins a gauge, and returns its full name.
fn head(out: &mut String, name: &str, help: &str) -> String {
    let name = format!("holdfast_replication_slot_{name}");
    let _ = writeln!(out, "# HELP {name} {help}\n# TYPE {name} gauge");
    name
}
