//! Planted bugs of the arithmetic, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against VX2: floats are added in another order, as by the instructions of another processor.
    SumsInOtherOrder,
}
