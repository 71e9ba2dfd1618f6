//! The first copy of tables: at one snapshot of the publisher (U4), in many commits, each with the keys that it has
//! written (U5).

use std::sync::Arc;

use bytes::Bytes;
use catalog::DescriptorId;
use catalog::streams::Lsn;
use datum::error::sqlstate;
use datum::{Batch, Error};
use exec::{ReplicaChanges, RowAddress};

use super::Worker;
use super::failure::{Failure, RETRIES};
use crate::pgoutput::Relation;
use crate::planted::{self, Bug};
use crate::present_catalog;
use crate::records::{self, Progress, Step, TableState};
use crate::remote::{Remote, TableName};
use crate::rows::{Target, copy_text, journal};

base::threshold! {
    /// The rows in one commit of a subscription's initial copy.
    ROWS_MAX: usize = 2_048, Count "subscriptions.copy_rows", drawn 4..=64;
    /// The size of one commit of a subscription's initial copy.
    BYTES_MAX: usize = 2 << 20, Bytes "subscriptions.copy_bytes", drawn 256..=(16 << 10);
}

/// One commit of a copy.
enum CopyStep<'a> {
    /// Removes the journal's last entry, which has this number, and its rows.
    Undo(u32),
    /// Writes lines, and the entry with this number.
    Write(&'a [Bytes], u32),
    /// Ends the copy, which has the commits below this position.
    Finish(Lsn),
}

impl Worker<'_> {
    /// Copies the tables that have no copy. One that fails is noted and left out, so that it stops no other.
    pub(super) async fn copy_new_tables(&mut self) -> Result<(), Failure> {
        let catalog = present_catalog(self.node).await?;
        self.tables.retain(|id, _| catalog.table_by_id(DescriptorId(*id)).is_some());
        let new: Vec<(DescriptorId, TableName)> = self
            .tables
            .iter()
            .filter(|(_, state)| state.snapshot().is_none())
            .filter_map(|(id, _)| catalog.table_by_id(DescriptorId(*id)))
            .map(|table| (table.id, TableName::of(&catalog, table)))
            .collect();
        let mut source: Option<(Remote, Lsn)> = None;
        for (id, name) in new {
            let (mut remote, snapshot) = match source.take() {
                Some(source) => source,
                None => self.begin_snapshot().await?,
            };
            let error = match self.copy_table(&mut remote, snapshot, id, &name).await {
                Ok(()) => {
                    source = Some((remote, snapshot));
                    continue;
                }
                Err(Failure::Rows(error, _)) => error,
                Err(Failure::Publisher(error)) if error.code() != sqlstate::CONNECTION_FAILURE => error,
                Err(other) => return Err(other),
            };
            self.session.rollback();
            let error = error.within(format!("the first copy of table \"{name}\""));
            self.note(&Failure::Rows(error, Step::Copy)).await?;
        }
        if let Some((remote, _)) = source {
            remote.0.close().await;
        }
        Ok(())
    }

    async fn begin_snapshot(&mut self) -> Result<(Remote, Lsn), Failure> {
        let (mut remote, slot) = self.connect().await?;
        // The publisher may not know yet that the connection of an earlier attempt is lost.
        let temporary = format!("pg_{}_sync_{:x}", self.subscription.id, self.node.env.rng().next_u64());
        let snapshot = remote.begin_snapshot(&slot, &temporary).await.map_err(Failure::Publisher)?;
        Ok((remote, snapshot))
    }

    async fn copy_table(
        &mut self,
        remote: &mut Remote,
        snapshot: Lsn,
        id: DescriptorId,
        name: &TableName,
    ) -> Result<(), Failure> {
        let relation = |columns| {
            Arc::new(Relation { name: name.clone(), columns, identity: Vec::new(), is_full: false })
        };
        if self.tables.get(&id.0) == Some(&TableState::Copying) && !planted::on(Bug::CopyKeepsRows) {
            self.session.begin().await?;
            let length = records::journal_length(self.session.txn()?, self.subscription.id, id.0).await?;
            for number in (0..length).rev() {
                self.copy_step(id, &relation(Vec::new()), CopyStep::Undo(number)).await?;
            }
        }
        let begun = remote.begin_copy(name, &self.subscription.publications).await;
        let (columns, patience) = begun.map_err(Failure::Publisher)?;
        let relation = relation(columns);
        let (mut number, mut has_ended) = (0, false);
        while !has_ended {
            let (mut lines, mut bytes) = (Vec::new(), 0);
            while !has_ended && lines.len() < ROWS_MAX.get() && bytes < BYTES_MAX.get() {
                let line = remote.next_line(patience).await.map_err(Failure::Publisher)?;
                has_ended = line.is_none();
                bytes += line.as_ref().map_or(0, Bytes::len);
                lines.extend(line);
            }
            self.copy_step(id, &relation, CopyStep::Write(&lines, number)).await?;
            self.service.metrics.copied_rows.add(lines.len() as u64);
            number += 1;
        }
        if remote.was_rewritten(name).await.map_err(Failure::Publisher)? {
            // The next attempt has a new snapshot.
            let message =
                format!("the publisher has rewritten table \"{name}\" since the snapshot of its copy");
            return Err(Failure::Cluster(Error::new(sqlstate::SERIALIZATION_FAILURE, message)));
        }
        self.copy_step(id, &relation, CopyStep::Finish(snapshot)).await
    }

    /// Commits a step, again after conflicts.
    async fn copy_step(
        &mut self,
        id: DescriptorId,
        relation: &Arc<Relation>,
        step: CopyStep<'_>,
    ) -> Result<(), Failure> {
        let mut attempts = self.node.coordinator.attempts(RETRIES);
        while let Err(failure) = self.try_copy_step(id, relation, &step).await {
            self.session.rollback();
            if !attempts.retry_after(failure.kind()).await {
                return Err(failure);
            }
        }
        Ok(())
    }

    async fn try_copy_step(
        &mut self,
        id: DescriptorId,
        relation: &Arc<Relation>,
        step: &CopyStep<'_>,
    ) -> Result<(), Failure> {
        self.session.begin().await?;
        self.check_name(id, &relation.name)?;
        let target = Target::open(&mut self.session, &mut self.plans, id, relation.clone()).await?;
        let (subscription, catalog) = (self.subscription.id, self.session.catalog()?);
        let mut rows_copied = self.progress.rows_copied;
        let state = match *step {
            CopyStep::Undo(number) => {
                let entry = records::journal_entry(self.session.txn()?, subscription, id.0, number).await?;
                let rows = journal::decode(self.session.txn()?, &catalog, id, &entry).await?;
                let rows: Vec<RowAddress> = rows.into_iter().map(RowAddress::Stored).collect();
                rows_copied = rows_copied.saturating_sub(rows.len() as u64);
                target.write(&mut self.session, ReplicaChanges::Delete(rows)).await?;
                records::put_journal(self.session.txn()?, subscription, id.0, number, None)?;
                if number == 0 { TableState::New } else { TableState::Copying }
            }
            CopyStep::Write(lines, number) => {
                let mut batch = Batch::with_capacity(relation.columns.len(), lines.len());
                for line in lines {
                    let tuple = copy_text::tuple(line, relation.columns.len()).map_err(Failure::Publisher)?;
                    batch.push(target.line(&tuple)?.into_iter().map(Option::unwrap_or_default));
                    admission::yield_point().await;
                }
                let rows = target.write(&mut self.session, ReplicaChanges::Insert(batch)).await?;
                rows_copied += rows.len() as u64;
                let entry = Some(journal::encode(&catalog, rows));
                records::put_journal(self.session.txn()?, subscription, id.0, number, entry)?;
                TableState::Copying
            }
            CopyStep::Finish(snapshot) => {
                records::delete_journal(self.session.txn()?, subscription, id.0).await?;
                TableState::Copied(snapshot.0)
            }
        };
        // A statement that reads the states would conflict with each write of one.
        if self.tables.get(&id.0) != Some(&state) {
            records::put_table(self.session.txn()?, subscription, id.0, state)?;
        }
        let progress = Progress { rows_copied, ..self.progress.clone() };
        self.commit(progress).await?;
        self.tables.insert(id.0, state);
        Ok(())
    }

    /// Fails if the table was dropped or renamed during its copy.
    fn check_name(&mut self, id: DescriptorId, name: &TableName) -> datum::Result<()> {
        let catalog = self.session.catalog()?;
        if name.find(&catalog, DescriptorId(self.subscription.database))? == Some(id) {
            return Ok(());
        }
        Err(Error::new(sqlstate::UNDEFINED_TABLE, format!("relation \"{name}\" does not exist")))
    }
}
