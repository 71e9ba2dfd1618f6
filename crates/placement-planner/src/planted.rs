//! Planted bugs of placement, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against MR3: a restricted range with too few replicas gets one in another region.
    RepairLeavesRegion,
    /// Against DI1: a range that must survive a region gets most of its voters in one.
    QuorumInOneRegion,
}
