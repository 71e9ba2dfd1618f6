//! The messages of a merge of two ranges. docs/internals/merges.md has the protocol and its invariants M1 to M6.

use base::{Key, Span, Timestamp};
use serde::{Deserialize, Serialize};

use crate::records::RangeDescriptor;

/// One attempt to merge a range into its left neighbour, or to join two Raft groups.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Merge {
    /// The range that stays, as it must be when the merge is applied.
    pub left: RangeDescriptor,
    /// The range that ends.
    pub right: RangeDescriptor,
    /// Tells two attempts for the same ranges apart.
    pub begun: Timestamp,
    /// The ranges of `right` become guests of `left`, wherever their keys lie. Messages do not
    /// carry it: only one call between nodes depends on it, and that has a variant for joins.
    #[serde(skip)]
    pub is_join: bool,
}

impl Merge {
    /// The key under which the outcome is stored. It has a range even after the left range was split or merged.
    pub fn anchor(&self) -> &Key {
        &self.left.span.start
    }

    /// Whether both sides have the same voters and non-voters. For a merge they must be neighbours without guests.
    pub fn is_possible(&self) -> bool {
        let Merge { left, right, .. } = self;
        let fit = match self.is_join {
            true => !left.shares_keys(right),
            false => left.span.end == right.span.start && !left.is_grouped() && !right.is_grouped(),
        };
        fit && left.replicas == right.replicas
    }

    /// The left range after the merge.
    pub fn merged(&self) -> RangeDescriptor {
        let Merge { left, right, .. } = self;
        let generation = left.generation.max(right.generation) + 1;
        if self.is_join {
            return RangeDescriptor { generation, ..left.joined(right) };
        }
        RangeDescriptor {
            span: Span::new(left.span.start.clone(), right.span.end.clone()),
            generation,
            ..left.clone()
        }
    }
}

/// A step of a merge. All of them may be sent again.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum MergeRequest {
    /// Says whether the range that begins at this key may be merged into its left neighbour. A new range may not.
    /// `RangeChanged` if no range begins there.
    Allow(Key, bool),
    /// To the right range: it serves nothing more. The answer is `Response::Frozen`.
    Freeze(Box<Merge>),
    /// To the left range: it takes the keys of the frozen range, which were read up to this timestamp. The answer is
    /// `Response::Merged`.
    Commit(Box<Merge>, Timestamp),
    /// To the range of the anchor: the attempt can never be committed, unless it already is. The answer is
    /// `Response::Merged`.
    Abort(Box<Merge>),
    /// To the right range, after the attempt was aborted: it serves again.
    Unfreeze(Box<Merge>),
}

impl MergeRequest {
    /// A key in the range that the request goes to.
    pub fn route_key(&self) -> &Key {
        match self {
            MergeRequest::Allow(start, _) => start,
            MergeRequest::Freeze(merge) | MergeRequest::Unfreeze(merge) => &merge.right.span.start,
            MergeRequest::Commit(merge, _) | MergeRequest::Abort(merge) => merge.anchor(),
        }
    }
}
