//! [`Watched`]: one connection's view of a cancellation token that all connections share.

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tokio_util::sync::{CancellationToken, WaitForCancellationFuture};

/// Each wait for a token takes its locks, and a connection waits for every message. This waits only once, and looks at
/// the token again only when that has woken it.
pub struct Watched<'t>(FuturesUnordered<WaitForCancellationFuture<'t>>);

impl<'t> Watched<'t> {
    /// Watches this token.
    pub fn new(token: &'t CancellationToken) -> Watched<'t> {
        Watched([token.cancelled()].into_iter().collect())
    }

    /// Resolves when the token is cancelled, and at once from then on.
    pub async fn cancelled(&mut self) {
        self.0.next().await;
    }
}
