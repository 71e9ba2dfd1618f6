//! [`Volatility`]: whether a function or a cast gives the same result each time.

/// What a function's result depends on besides its arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Volatility {
    /// Nothing else: calls may be folded, and pushed down to a leaseholder.
    Immutable,
    /// Constant within a statement.
    Stable,
    /// May differ at each call.
    Volatile,
}
