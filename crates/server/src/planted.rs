//! Planted bugs of a node's clock, its upgrade, its garbage collection and the calls between nodes, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against W1: the commands of a forwarded commit are sent although a validation has failed.
    ForwardIgnoresValidation,
    /// Against BU1: all requests of a bundle get the outcome of the first one.
    BundleSharesOutcome,
    /// Against GC3: garbage collection does not wait for working transactions.
    GcIgnoresStatements,
    /// Against NT1: notifications count as delivered although their call has failed.
    NotifyOnce,
    /// Against NT1: a node delivers the notifications of a repeated message again.
    NotifyTwice,
    /// Against NT1: an accepted message counts as not sent, so notifications that do not fit into it never arrive.
    NotifyIgnoresAnswer,
    /// Against CL3: a node follows a large step of its machine's clock at once.
    FollowClockStep,
    /// Against CL4: a leader keeps its leases after a step that it has not followed.
    LeaseSurvivesClockStep,
    /// Against CL5: a node that starts does not ask the others for their time.
    StartWithoutComparingClocks,
    /// Against SN1: a node whose disk hangs does not withdraw.
    HungNodeStays,
    /// Against SN2: a node whose disk is full keeps its leaderships, and does not withdraw.
    FullNodeKeepsRanges,
    /// Against SN3: a node whose disk is full withdraws although a range needs it.
    SickNodeIgnoresQuorum,
    /// Against SN4: a write that takes a second counts as hung.
    SlowDiskIsSick,
    /// Against SN5: a node that has withdrawn returns only if a range needs it.
    SickNodeStaysOut,
    /// Against FS1: an upgrade by a full stop does not wait for a member that does not answer.
    FullStopSkipsSilentNode,
    /// Against FS2: it activates the new version before all members keep older binaries out.
    FullStopInOneStep,
}
