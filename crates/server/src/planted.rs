//! Planted bugs of the calls between nodes, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against W1: the commands of a forwarded commit are sent although a validation has failed.
    ForwardIgnoresValidation,
}
