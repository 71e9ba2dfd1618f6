//! Planted bugs of the connections between nodes, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against RE1: a node serves the calls of a node that it cannot call back.
    ServeUnreachableCaller,
    /// Against RE2: a node that answers calls counts as live although it cannot make any.
    TrustMuteNode,
    /// Against CL1: a sample of another clock is dropped if its round trip was long.
    SlowClockSampleDropped,
    /// Against SN6: a node that says that it has withdrawn counts as live.
    WithdrawnNodeIsLive,
}
