//! [`ClosedReport`]: up to which timestamps some replicas can be read without their leaseholders.

use base::{GroupId, Timestamp};
use serde::{Deserialize, Serialize};

/// What the replicas of one or more nodes can serve by themselves.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClosedReport {
    /// The closed timestamp of each replica that has one.
    pub closed: Vec<(GroupId, Timestamp)>,
    /// For each intent, the last timestamp at which a read passes it.
    pub below_intents: Vec<Timestamp>,
}

impl ClosedReport {
    /// Adds the report of another node.
    pub fn append(&mut self, other: ClosedReport) {
        self.closed.extend(other.closed);
        self.below_intents.extend(other.below_intents);
    }

    /// CO1: the newest timestamp at which `group` and all other replicas can be read. Replicas and intents from before
    /// `at_least` are left out, so that one of them cannot make all rows too old. The result lies before `at_least` only
    /// if the closed timestamp of `group` does. `None` if that has no replica here.
    pub fn common_ts(&self, group: GroupId, at_least: Timestamp) -> Option<Timestamp> {
        let of_group = self.closed.iter().filter(|(id, _)| *id == group).map(|(_, ts)| *ts).max()?;
        let all = self.closed.iter().map(|(_, ts)| *ts).chain(self.below_intents.iter().copied());
        Some(all.filter(|ts| *ts >= at_least).fold(of_group, Timestamp::min))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn co1_the_common_timestamp_leaves_out_only_what_is_too_old() {
        let ts = |wall| Timestamp::new(wall, 0);
        let report = ClosedReport {
            closed: vec![
                (GroupId(1), ts(90)),
                (GroupId(2), ts(80)),
                (GroupId(3), ts(10)),
                (GroupId(4), ts(99)),
            ],
            below_intents: vec![ts(70)],
        };
        let common = |at_least| report.common_ts(GroupId(1), ts(at_least));
        assert_eq!([0, 20, 75, 85, 95].map(common), [10, 70, 80, 90, 90].map(|wall| Some(ts(wall))));
        assert_eq!(report.common_ts(GroupId(5), ts(0)), None);
    }
}
