//! [`BatchLimit`]: how much a server takes at once, as far as its refusals have shown.

use std::time::Duration;

use tokio::time::Instant;

/// After this time a client tries whole batches again, because the refusal may have had another cause.
const REMEMBERED_FOR: Duration = Duration::from_secs(60);

/// A size in bytes, and when it was set. At first there is no limit.
#[derive(Default)]
pub(crate) struct BatchLimit(Option<(usize, Instant)>);

impl BatchLimit {
    /// How many of the messages with these sizes go into the next request. The first one always does.
    pub fn count(&self, sizes: impl Iterator<Item = usize>) -> usize {
        let bytes_max = self.bytes_max().unwrap_or(usize::MAX);
        let totals = sizes.scan(0usize, |total, size| {
            *total += size;
            Some(*total)
        });
        totals.take_while(|total| *total <= bytes_max).count().max(1)
    }

    /// Notes that messages with so many bytes together were refused.
    pub fn halve(&mut self, refused_bytes: usize) {
        let bytes_max = self.bytes_max().unwrap_or(usize::MAX).min(refused_bytes / 2);
        self.0 = Some((bytes_max, Instant::now()));
    }

    pub fn bytes_max(&self) -> Option<usize> {
        self.0.filter(|(_, since)| since.elapsed() < REMEMBERED_FOR).map(|(bytes, _)| bytes)
    }
}
