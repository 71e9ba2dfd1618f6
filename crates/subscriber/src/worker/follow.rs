//! Follows the stream of changes: applies a batch of transactions, stores the position, and then acknowledges it.

use std::slice;
use std::time::Duration;

use catalog::DescriptorId;
use catalog::streams::Lsn;
use tokio::time::Instant;

use super::Worker;
use super::failure::{Failure, RETRIES};
use crate::planted::{self, Bug};
use crate::records::{Progress, Step};
use crate::rows::Applier;
use crate::stream::{ChangeStream, SourceBatch, SourceTransaction};

/// How often the position is stored while no change comes.
const IDLE_EVERY: Duration = Duration::from_secs(1);
/// The first time is sooner, because tables count as ready only then.
const FIRST_IDLE_AFTER: Duration = Duration::from_millis(200);
/// The time that the publisher gets to notice the end of a stream.
const SLOT_RELEASE_TIME: Duration = Duration::from_secs(1);

impl Worker<'_> {
    /// Applies changes, without end if there is no `until`.
    pub(super) async fn follow(&mut self, until: Option<Instant>) -> Result<(), Failure> {
        let (remote, slot) = self.connect().await?;
        let started =
            ChangeStream::start(self.node, remote, &self.subscription, &slot, Lsn(self.progress.lsn)).await;
        let mut stream = started.map_err(Failure::Publisher)?;
        let mut patience = FIRST_IDLE_AFTER;
        while until.is_none_or(|until| Instant::now() < until) {
            if stream.is_in_large_transaction() {
                let applied = self.apply_large(&mut stream).await;
                if let Err(Failure::Rows(_, Step::Apply(commit_lsn))) = applied
                    && self.ordered_lsn.replace(Lsn(commit_lsn)) != Some(Lsn(commit_lsn))
                {
                    // The next stream brings the transaction again.
                    self.session.rollback();
                    stream.close().await;
                    tokio::time::sleep(SLOT_RELEASE_TIME).await;
                    return Ok(());
                }
                applied?;
            } else {
                let batch = stream.next_batch(Instant::now() + patience).await.map_err(Failure::Publisher)?;
                self.apply_batch(&mut stream, batch).await?;
            }
            stream.acknowledge(Lsn(self.progress.lsn)).await.map_err(Failure::Publisher)?;
            patience = IDLE_EVERY;
        }
        stream.close().await;
        Ok(())
    }

    async fn apply_batch(
        &mut self,
        stream: &mut ChangeStream<'_>,
        batch: SourceBatch,
    ) -> Result<(), Failure> {
        let SourceBatch { transactions, position: Some(position) } = batch else { return Ok(()) };
        if planted::on(Bug::AckBeforeCommit) {
            stream.acknowledge(position).await.map_err(Failure::Publisher)?;
        }
        let current_at = match transactions.last() {
            Some(last) => last.commit_time,
            None if stream.is_in_transaction() => self.progress.current_at,
            None => self.node.now(),
        };
        let progress = self.progress_at(position, current_at, stream.sent_at);
        let applied = stream.keep_alive(self.apply_whole(&transactions, progress)).await;
        if transactions.is_empty() || !applied.as_ref().is_err_and(Failure::is_about_data) {
            return applied;
        }
        // One by one, so that all before the wrong transaction commit, and the error has its position.
        for transaction in &transactions {
            let position = transaction.end_lsn.unwrap_or_default();
            let progress = self.progress_at(position, transaction.commit_time, stream.sent_at);
            let alone = slice::from_ref(transaction);
            let mut applied = stream.keep_alive(self.apply_whole(alone, progress.clone())).await;
            if transaction.changes.len() > 1 && applied.as_ref().is_err_and(Failure::is_about_data) {
                self.ordered_lsn = Some(transaction.commit_lsn);
                applied = stream.keep_alive(self.apply_whole(alone, progress)).await;
            }
            applied.map_err(|failure| failure.at(transaction.commit_lsn))?;
        }
        Ok(())
    }

    /// A transaction that is not kept in memory. So after a conflict the publisher must send it again.
    async fn apply_large(&mut self, stream: &mut ChangeStream<'_>) -> Result<(), Failure> {
        stream.keep_alive(self.session.begin()).await?;
        loop {
            let part = stream.next_part().await.map_err(Failure::Publisher)?;
            let written = stream.keep_alive(self.write(slice::from_ref(&part))).await;
            written.map_err(|failure| failure.at(part.commit_lsn))?;
            if let Some(position) = part.end_lsn {
                let progress = self.progress_at(position, part.commit_time, stream.sent_at);
                let committed = stream.keep_alive(self.commit(progress)).await;
                committed.map_err(|failure| failure.at(part.commit_lsn))?;
                self.service.metrics.transactions.inc();
                return Ok(());
            }
        }
    }

    /// Applies transactions in one commit, again after conflicts.
    async fn apply_whole(
        &mut self,
        transactions: &[SourceTransaction],
        progress: Progress,
    ) -> Result<(), Failure> {
        let mut attempts = self.node.coordinator.attempts(RETRIES);
        while let Err(failure) = self.try_whole(transactions, progress.clone()).await {
            self.session.rollback();
            if !attempts.retry_after(failure.kind()).await {
                return Err(failure);
            }
        }
        let applied = transactions.iter().filter(|transaction| !transaction.changes.is_empty()).count();
        self.service.metrics.transactions.add(applied as u64);
        Ok(())
    }

    async fn try_whole(
        &mut self,
        transactions: &[SourceTransaction],
        progress: Progress,
    ) -> Result<(), Failure> {
        self.session.begin().await?;
        self.write(transactions).await?;
        if planted::on(Bug::PositionAfterRows) {
            self.session.commit().await?;
            self.session.begin().await?;
        }
        self.commit(progress).await
    }

    async fn write(&mut self, transactions: &[SourceTransaction]) -> Result<(), Failure> {
        let (applied, skipped) = (Lsn(self.progress.lsn), Lsn(self.subscription.skip_lsn));
        let database = DescriptorId(self.subscription.database);
        let keeps_order =
            transactions.first().is_some_and(|first| Some(first.commit_lsn) == self.ordered_lsn);
        let mut applier =
            Applier::new(&mut self.session, &mut self.plans, database, &self.tables, keeps_order);
        for transaction in transactions {
            if transaction.commit_lsn < applied || transaction.commit_lsn == skipped {
                continue;
            }
            for change in &transaction.changes {
                applier.apply(change, transaction.commit_lsn).await?;
                admission::yield_point().await;
            }
        }
        Ok(applier.flush().await?)
    }

    /// The progress once all commits below `position` are applied. The two times are the publisher's.
    fn progress_at(&self, position: Lsn, current_at: i64, sent_at: i64) -> Progress {
        let (now, before) = (self.node.now(), &self.progress);
        Progress {
            lsn: before.lsn.max(position.0),
            current_at: before.current_at.max(current_at.min(now)),
            // A time from another clock must still be one that can be shown.
            last_message: Some((sent_at.clamp(0, now.max(0).saturating_mul(2)), now)),
            ..before.clone()
        }
    }
}
