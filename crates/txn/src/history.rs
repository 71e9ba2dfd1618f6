//! What other transactions have done to some keys since the statement's snapshot.

use base::{Key, Span};
use proto::{ExportPosition, ExportRequest, ExportedVersion, Request, Response};

use crate::error::Error;
use crate::read::{Tries, unexpected};
use crate::read_set::is_successor;
use crate::transaction::Transaction;

/// The requests that are under way at once.
const REQUESTS_MAX: usize = 32;

impl Transaction {
    /// The wanted versions above the snapshot, by key and then from the oldest one. They lie in the spans that `span_of`
    /// makes of these ascending keys. From now on the snapshot cannot move past one of these versions.
    ///
    /// # Errors
    /// If the keys are unavailable.
    pub async fn versions_since_snapshot(
        &mut self,
        keys: &[Key],
        span_of: fn(&Key) -> Span,
        is_wanted: fn(&ExportedVersion) -> bool,
    ) -> Result<Vec<ExportedVersion>, Error> {
        let (after, upto) = (self.snapshot()?.read_ts, self.coordinator.clock.wait_now().await?);
        let bytes_max = self.coordinator.settings.page_bytes.max(1);
        let mut left = Vec::new();
        for run in keys.chunk_by(is_successor) {
            let from = ExportPosition::start_of(span_of(&run[0]).start);
            let end = span_of(&run[run.len() - 1]).end;
            left.push(ExportRequest { from, end, after, upto, all_versions: true, bytes_max });
        }
        let (mut versions, mut tries) = (Vec::new(), Tries::start());
        while !left.is_empty() {
            let asked = left.split_off(left.len().saturating_sub(REQUESTS_MAX));
            let mut sends = Vec::with_capacity(asked.len());
            for request in &asked {
                sends.push(self.coordinator.send(Request::Export(request.clone())));
            }
            let answers = futures::future::join_all(sends).await;
            let mut failure = None;
            for (mut request, answer) in asked.into_iter().zip(answers) {
                match answer {
                    Ok(Response::Export(page)) => {
                        versions.extend(page.versions.into_iter().filter(is_wanted));
                        request.from = page.next;
                    }
                    Ok(_) => return Err(unexpected("request for changes")),
                    Err(error) => failure = Some(error),
                }
                left.extend((!request.is_done()).then_some(request));
            }
            match failure {
                Some(error) => self.absorb(error, after, &mut tries).await?,
                None => tries = Tries::start(),
            }
        }
        versions.sort_unstable_by(|a, b| (&a.key, a.commit_ts).cmp(&(&b.key, b.commit_ts)));
        for version in &versions {
            self.track(Span::point(version.key.clone()), None);
        }
        Ok(versions)
    }
}
