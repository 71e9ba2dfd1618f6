//! The first copy of tables: at one snapshot of the publisher (U4), in many commits, each with the keys that it has
//! written (U5). A large copy into an empty table is one commit instead, which becomes a private load.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use catalog::DescriptorId;
use catalog::streams::Lsn;
use datum::error::sqlstate;
use datum::{Batch, Error};
use exec::{CopyCounts, CopyProgress, ReplicaChanges, RowAddress};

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
    /// A subscription's initial copy of this size is one commit, if its table is empty.
    WHOLE_BYTES_MIN: usize = 16 << 20, Bytes "subscriptions.whole_copy_bytes", drawn (2 << 10)..=(64 << 10);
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
        let progress = self.session.show_copy(id);
        let mut source = CopySource { remote, patience, progress, ahead: VecDeque::new(), has_ended: false };
        // One transaction cannot be repeated after a conflict, so the attempt after a failure takes small steps.
        let may_load = self.progress.error.is_none();
        if may_load && source.has_bytes(WHOLE_BYTES_MIN.get()).await? && self.is_loadable(id).await? {
            return self.copy_whole(source, snapshot, id, &relation).await;
        }
        let mut number = 0;
        while let Some(lines) = source.next_lines().await? {
            self.copy_step(id, &relation, CopyStep::Write(&lines, number)).await?;
            self.service.metrics.copied_rows.add(lines.len() as u64);
            number += 1;
        }
        source.finish(name).await?;
        self.copy_step(id, &relation, CopyStep::Finish(snapshot)).await
    }

    /// Whether the table is empty, and its database has no slot (PV7).
    async fn is_loadable(&mut self, id: DescriptorId) -> Result<bool, Failure> {
        let (mut tx, catalog) = self.node.read_now().await?;
        let spans =
            catalog.with_descendants(id).iter().flat_map(|table| table.row_spans().to_vec()).collect();
        let order = catalog.change_order(DescriptorId(self.subscription.database));
        Ok(order == catalog::ChangeOrder::Net && tx.uncounted_scans().are_empty(spans).await?)
    }

    /// Commits all rows together with the end of the copy, so it needs no journal.
    async fn copy_whole(
        &mut self,
        mut source: CopySource<'_>,
        snapshot: Lsn,
        id: DescriptorId,
        relation: &Arc<Relation>,
    ) -> Result<(), Failure> {
        self.session.begin().await?;
        self.check_name(id, &relation.name)?;
        let target = Target::open(&mut self.session, &mut self.plans, id, relation.clone()).await?;
        let mut rows_copied = self.progress.rows_copied;
        while let Some(lines) = source.next_lines().await? {
            let batch = parse(&lines, relation, &target).await?;
            rows_copied += target.write(&mut self.session, ReplicaChanges::Insert(batch)).await?.len() as u64;
            self.service.metrics.copied_rows.add(lines.len() as u64);
        }
        source.finish(&relation.name).await?;
        let state = TableState::Copied(snapshot.0);
        records::put_table(self.session.txn()?, self.subscription.id, id.0, state)?;
        self.commit(Progress { rows_copied, ..self.progress.clone() }).await?;
        self.tables.insert(id.0, state);
        Ok(())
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
                let batch = parse(lines, relation, &target).await?;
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

async fn parse(lines: &[Bytes], relation: &Relation, target: &Target) -> Result<Batch, Failure> {
    let mut batch = Batch::with_capacity(relation.columns.len(), lines.len());
    for line in lines {
        let tuple = copy_text::tuple(line, relation.columns.len()).map_err(Failure::Publisher)?;
        batch.push(target.line(&tuple)?.into_iter().map(Option::unwrap_or_default));
        admission::yield_point().await;
    }
    Ok(batch)
}

/// The lines of a table that the publisher sends, in groups for one step each. There is at least one group.
struct CopySource<'a> {
    remote: &'a mut Remote,
    patience: Duration,
    progress: CopyProgress,
    ahead: VecDeque<Vec<Bytes>>,
    has_ended: bool,
}

impl CopySource<'_> {
    /// Whether the copy has at least this size. It reads so much ahead.
    async fn has_bytes(&mut self, bytes_min: usize) -> Result<bool, Failure> {
        let mut bytes = 0;
        while !self.has_ended && bytes < bytes_min {
            bytes += self.read_group().await?;
        }
        Ok(bytes >= bytes_min)
    }

    async fn next_lines(&mut self) -> Result<Option<Vec<Bytes>>, Failure> {
        if self.ahead.is_empty() && !self.has_ended {
            self.read_group().await?;
        }
        Ok(self.ahead.pop_front())
    }

    /// Returns the size of the group in memory.
    async fn read_group(&mut self) -> Result<usize, Failure> {
        let mut lines = Vec::new();
        let mut bytes = 0;
        while !self.has_ended && lines.len() < ROWS_MAX.get() && bytes < BYTES_MAX.get() {
            let line = self.remote.next_line(self.patience).await.map_err(Failure::Publisher)?;
            self.has_ended = line.is_none();
            bytes += line.as_ref().map_or(0, Bytes::len);
            lines.extend(line);
        }
        self.progress.add(CopyCounts { bytes: bytes as u64, rows: lines.len() as u64, excluded_rows: 0 });
        bytes += lines.len() * size_of::<Bytes>();
        self.ahead.push_back(lines);
        Ok(bytes)
    }

    /// Fails if the snapshot has missed the table's rows. The next attempt has a new one.
    async fn finish(&mut self, name: &TableName) -> Result<(), Failure> {
        if self.remote.was_rewritten(name).await.map_err(Failure::Publisher)? {
            let message =
                format!("the publisher has rewritten table \"{name}\" since the snapshot of its copy");
            return Err(Failure::Cluster(Error::new(sqlstate::SERIALIZATION_FAILURE, message)));
        }
        Ok(())
    }
}
