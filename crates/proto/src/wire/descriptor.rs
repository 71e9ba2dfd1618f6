//! A [`RangeDescriptor`] in a [message](super::message).
//!
//! Released messages contain descriptors, and cannot get a further field. So the highest bit of the generation says that
//! the ranges of a Raft group follow. Such groups exist only from cluster version 8 on.

use std::fmt;

use base::{GroupId, Span};
use serde::de::{Error as _, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::raft_group::{GroupedRange, RaftGroup};
use crate::records::{RangeDescriptor, ReplicaDescriptor};

const IS_GROUPED: u64 = 1 << 63;

#[derive(Serialize, Deserialize)]
#[serde(rename = "RangeDescriptor")]
pub(crate) struct SentDescriptor {
    id: GroupId,
    span: Span,
    replicas: Vec<ReplicaDescriptor>,
    generation: Generation,
}

/// A generation, and the ranges of the group if there is one.
struct Generation(u64, Option<Vec<GroupedRange>>);

impl From<RangeDescriptor> for SentDescriptor {
    fn from(
        RangeDescriptor { id, span, replicas, generation, raft_group }: RangeDescriptor,
    ) -> SentDescriptor {
        let generation = Generation(generation, raft_group.map(|group| group.ranges().to_vec()));
        SentDescriptor { id, span, replicas, generation }
    }
}

impl TryFrom<SentDescriptor> for RangeDescriptor {
    type Error = &'static str;

    fn try_from(sent: SentDescriptor) -> Result<RangeDescriptor, &'static str> {
        let SentDescriptor { id, span, replicas, generation: Generation(generation, ranges) } = sent;
        let raft_group = ranges.map(|ranges| RaftGroup::decoded(ranges, &span)).transpose()?;
        Ok(RangeDescriptor { id, span, replicas, generation, raft_group })
    }
}

impl Serialize for Generation {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match &self.1 {
            Some(ranges) => (self.0 | IS_GROUPED, ranges).serialize(to),
            None => self.0.serialize(to),
        }
    }
}

impl<'d> Deserialize<'d> for Generation {
    fn deserialize<D: Deserializer<'d>>(from: D) -> Result<Generation, D::Error> {
        // Only tests read other formats than that of messages, and only for recorded versions.
        if from.is_human_readable() {
            return Ok(Generation(u64::deserialize(from)?, None));
        }
        from.deserialize_tuple(2, GenerationVisitor)
    }
}

struct GenerationVisitor;

impl<'d> Visitor<'d> for GenerationVisitor {
    type Value = Generation;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a generation")
    }

    fn visit_seq<A: SeqAccess<'d>>(self, mut parts: A) -> Result<Generation, A::Error> {
        let number: u64 = parts.next_element()?.ok_or_else(|| A::Error::invalid_length(0, &self))?;
        if number & IS_GROUPED == 0 {
            return Ok(Generation(number, None));
        }
        let ranges = parts.next_element()?.ok_or_else(|| A::Error::invalid_length(1, &self))?;
        Ok(Generation(number & !IS_GROUPED, Some(ranges)))
    }
}
