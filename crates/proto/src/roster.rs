//! The messages of a roll call, by which an export learns which ranges it need not ask. docs/internals/export.md has
//! the invariants NW1 to NW4.

use base::{GroupId, NodeId, Span, Timestamp};
use serde::{Deserialize, Serialize};

/// Asks a node what has changed in its roster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RollCall {
    /// How far the caller knows the roster.
    pub known: RosterCursor,
    /// Where the caller's export begins. It tells for how long ranges should list their changed keys.
    pub after: Timestamp,
    /// The idle ranges of the answer accept no write at or below this. The caller's clock has passed it.
    pub upto: Timestamp,
}

/// A place in the history of one roster. The default lies before all of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RosterCursor {
    /// Tells the rosters of a node's processes apart: the time of the first roll call.
    pub run: Timestamp,
    /// The number of the last change.
    pub change: u64,
}

/// The answer to a [`RollCall`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RosterPage {
    /// The place after these entries. If it has another run than the call, all earlier entries are void.
    pub cursor: RosterCursor,
    /// The entries that have changed.
    pub entries: Vec<(GroupId, RosterEntry)>,
    /// Whether the caller now knows the whole roster. If not, the answer proves nothing.
    pub is_last: bool,
}

/// What a node says about its replica of a range. The default says nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RosterEntry {
    /// The replica has stored no vote of a later term.
    pub term: Option<u64>,
    /// Set while it takes itself for the leader of an idle range.
    pub idle: Option<Box<IdleReport>>,
}

/// A leader has no command in flight and no intent. That says something about its range only if it still leads (NW3).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdleReport {
    /// The term of the leader.
    pub term: u64,
    /// The nodes that could elect another one.
    pub voters: Vec<NodeId>,
    /// The keys of the range.
    pub span: Span,
    /// At or above all versions of the range, and its GC threshold.
    pub since: Timestamp,
}
