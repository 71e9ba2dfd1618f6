//! [`Judge`]: decides when a node is sick, when it withdraws, and when it returns (SN1 to SN5). It does no I/O.

use std::time::Duration;

use rpc::{Condition, Trouble};

use crate::planted::{self, Bug};

/// A write that takes this long is told to the other nodes, so that they look at their own disks.
const SLOW_AFTER: Duration = Duration::from_secs(2);
/// SN4: a disk that completes a write in this time is only slow. The bound of the clock lasts a little longer.
const HUNG_AFTER: Duration = replica::SYNC_MAX;
/// The clock has stopped at its bound by now, so the node serves nothing, whatever the others can do.
const USELESS_AFTER: Duration = Duration::from_secs(10);
/// The temporary files of a statement can fill a disk for a moment.
const FULL_AFTER: Duration = Duration::from_secs(2);
/// A node returns when its disk has been well for this long. The time doubles with each relapse …
const PROBATION_MIN: Duration = Duration::from_secs(3);
/// … up to this.
const PROBATION_MAX: Duration = Duration::from_secs(24);
/// A later sickness is no relapse.
const RELAPSE_WITHIN: Duration = Duration::from_secs(60);

/// What a node sees of its own disk.
#[derive(Clone, Copy, Debug, Default)]
pub struct Signs {
    /// For how long a write has been waiting, without the success of any write or sync of the log.
    pub stalled_for: Duration,
    /// Only the reserve is left.
    pub is_full: bool,
    /// Some replicas are in quarantine.
    pub is_rebuilding: bool,
}

/// The questions about the ranges of which this node is a voter. They are asked only while it has trouble.
pub trait Quorums {
    /// Whether the disk of some other node answers promptly.
    fn is_any_node_prompt(&self) -> bool;
    /// Whether the other voters of some range are a quorum whose disks answer promptly.
    fn can_any_go_on(&self) -> bool;
    /// Whether the other voters of each range are a quorum that can write, if only slowly.
    fn can_all_go_on(&self) -> bool;
}

/// What the node does now.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Verdict {
    /// What it tells the other nodes.
    pub condition: Condition,
    /// It transfers the leadership of each range that can go on without it, before the condition applies.
    pub sheds_ranges: bool,
    /// Its sessions end, because their clients are better off at another node.
    pub ends_sessions: bool,
}

/// The history of the disk of this node.
#[derive(Default)]
pub struct Judge {
    /// The cause, while the node has withdrawn.
    withdrawn: Option<Trouble>,
    full_for: Duration,
    well_for: Duration,
    /// How long the disk must be well before a return. Zero after a long time without sickness.
    probation: Duration,
}

impl Judge {
    /// Takes the signs of one look. `passed` is the time since the last one.
    pub fn look(&mut self, passed: Duration, signs: Signs, quorums: &dyn Quorums) -> Verdict {
        let trouble = trouble(signs);
        let is_hung = is_hung(signs) && !planted::on(Bug::HungNodeStays);
        self.full_for = if signs.is_full { self.full_for + passed } else { Duration::ZERO };
        let is_full = self.full_for > FULL_AFTER && !planted::on(Bug::FullNodeKeepsRanges);
        let is_well = matches!(trouble, None | Some(Trouble::Rebuilding));
        self.well_for = if is_well { self.well_for + passed } else { Duration::ZERO };
        if self.well_for > RELAPSE_WITHIN {
            self.probation = Duration::ZERO;
        }

        let was_withdrawn = self.withdrawn.is_some();
        let is_on_probation = self.well_for < self.probation || planted::on(Bug::SickNodeStaysOut);
        let (withdraws, ends_sessions) = if is_hung {
            // SN1. If all disks stall together, no node gains by the end of a session.
            let is_useless = signs.stalled_for >= USELESS_AFTER;
            let others_serve = quorums.can_any_go_on() || (is_useless && quorums.is_any_node_prompt());
            (others_serve || was_withdrawn || is_useless, others_serve)
        } else if is_full || (was_withdrawn && is_on_probation) {
            // SN2, SN3, SN5.
            let is_spare = quorums.can_all_go_on() || planted::on(Bug::SickNodeIgnoresQuorum);
            (is_spare, is_spare)
        } else {
            (false, false)
        };
        if withdraws && !was_withdrawn {
            self.probation = (self.probation * 2).clamp(PROBATION_MIN, PROBATION_MAX);
        }
        let cause = trouble.filter(|trouble| matches!(trouble, Trouble::Hung | Trouble::Full));
        self.withdrawn = cause.or(self.withdrawn).filter(|_| withdraws);
        Verdict {
            condition: Condition { trouble: self.withdrawn.or(trouble), is_withdrawn: withdraws },
            sheds_ranges: is_full && !is_hung && !was_withdrawn,
            ends_sessions,
        }
    }
}

fn is_hung(signs: Signs) -> bool {
    let limit = if planted::on(Bug::SlowDiskIsSick) { Duration::from_secs(1) } else { HUNG_AFTER };
    signs.stalled_for >= limit
}

fn trouble(signs: Signs) -> Option<Trouble> {
    // A disk without any space completes no write either, and the operator must learn the first cause.
    if signs.is_full {
        Some(Trouble::Full)
    } else if is_hung(signs) {
        Some(Trouble::Hung)
    } else if signs.is_rebuilding {
        Some(Trouble::Rebuilding)
    } else {
        (signs.stalled_for >= SLOW_AFTER).then_some(Trouble::Slow)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);
    const WELL: Signs = Signs { stalled_for: Duration::ZERO, is_full: false, is_rebuilding: false };
    const FULL: Signs = Signs { is_full: true, ..WELL };

    /// The answers to the three questions, in their order.
    #[derive(Clone, Copy)]
    struct Others(bool, bool, bool);

    const HEALTHY: Others = Others(true, true, true);
    const PARTLY_HEALTHY: Others = Others(true, true, false);
    const WITHOUT_QUORUM: Others = Others(true, false, false);
    const SICK: Others = Others(false, false, false);

    impl Quorums for Others {
        fn is_any_node_prompt(&self) -> bool {
            self.0
        }

        fn can_any_go_on(&self) -> bool {
            self.1
        }

        fn can_all_go_on(&self) -> bool {
            self.2
        }
    }

    fn stalled(seconds: u32) -> Signs {
        Signs { stalled_for: SECOND * seconds, ..WELL }
    }

    /// The verdict after so many seconds with the same signs.
    fn after(judge: &mut Judge, seconds: u32, signs: Signs, others: Others) -> Verdict {
        (0..seconds).map(|_| judge.look(SECOND, signs, &others)).last().unwrap()
    }

    fn seconds_until_return(judge: &mut Judge) -> u32 {
        (1..100).find(|_| !after(judge, 1, WELL, HEALTHY).condition.is_withdrawn).unwrap()
    }

    #[test]
    fn sn1_a_hung_node_withdraws_as_soon_as_any_range_gains_by_it() {
        let verdict = after(&mut Judge::default(), 1, stalled(6), PARTLY_HEALTHY);
        let condition = Condition { trouble: Some(Trouble::Hung), is_withdrawn: true };
        assert_eq!(verdict, Verdict { condition, sheds_ranges: false, ends_sessions: true });
    }

    #[test]
    fn sn1_disks_that_stall_together_end_no_session_and_return_at_once() {
        let mut judge = Judge::default();
        assert!(!after(&mut judge, 1, stalled(9), SICK).condition.is_withdrawn);
        let verdict = after(&mut judge, 1, stalled(10), SICK);
        assert!(verdict.condition.is_withdrawn && !verdict.ends_sessions);
        assert_eq!(after(&mut judge, 1, WELL, SICK), Verdict::default());
    }

    #[test]
    fn sn1_a_node_that_hangs_alone_ends_its_sessions_even_if_its_ranges_need_it() {
        let mut judge = Judge::default();
        assert!(!after(&mut judge, 1, stalled(9), WITHOUT_QUORUM).condition.is_withdrawn);
        let verdict = after(&mut judge, 1, stalled(10), WITHOUT_QUORUM);
        assert!(verdict.condition.is_withdrawn && verdict.ends_sessions);
    }

    #[test]
    fn sn2_a_node_that_stays_full_transfers_its_ranges_and_withdraws() {
        let mut judge = Judge::default();
        let condition = Condition { trouble: Some(Trouble::Full), is_withdrawn: false };
        assert_eq!(after(&mut judge, 2, FULL, HEALTHY), Verdict { condition, ..Verdict::default() });
        let condition = Condition { is_withdrawn: true, ..condition };
        let verdict = after(&mut judge, 1, FULL, HEALTHY);
        assert_eq!(verdict, Verdict { condition, sheds_ranges: true, ends_sessions: true });
    }

    #[test]
    fn sn3_a_full_node_takes_part_while_a_range_needs_it() {
        let mut judge = Judge::default();
        assert!(after(&mut judge, 5, FULL, HEALTHY).condition.is_withdrawn);
        let verdict = after(&mut judge, 2, FULL, PARTLY_HEALTHY);
        assert!(!verdict.condition.is_withdrawn && !verdict.ends_sessions && verdict.sheds_ranges);
    }

    #[test]
    fn sn4_a_slow_disk_changes_nothing_but_the_pings() {
        let condition = Condition { trouble: Some(Trouble::Slow), is_withdrawn: false };
        let verdict = after(&mut Judge::default(), 100, stalled(5), HEALTHY);
        assert_eq!(verdict, Verdict { condition, ..Verdict::default() });
    }

    #[test]
    fn sn5_a_node_returns_later_after_each_relapse() {
        let mut judge = Judge::default();
        let hang = |judge: &mut Judge| {
            after(judge, 1, stalled(6), HEALTHY);
            seconds_until_return(judge)
        };
        assert_eq!([(); 5].map(|()| hang(&mut judge)), [3, 6, 12, 24, 24]);
        after(&mut judge, 60, WELL, HEALTHY);
        assert_eq!(hang(&mut judge), 3);
    }

    #[test]
    fn sn5_a_node_whose_disk_stays_slow_stays_out_and_names_the_cause() {
        let mut judge = Judge::default();
        after(&mut judge, 1, stalled(6), HEALTHY);
        let condition = Condition { trouble: Some(Trouble::Hung), is_withdrawn: true };
        assert_eq!(after(&mut judge, 100, stalled(3), HEALTHY).condition, condition);
    }
}
