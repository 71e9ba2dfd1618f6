//! [`Applier`]: makes the changes of the publisher in the open transaction of a session.
//!
//! Foreign keys are off, so the order between tables matters only to triggers. Changes wait in a queue for each table,
//! and are written with a few statements. A change that cannot wait is written after all that are before it (U6).

use std::mem::{Discriminant, discriminant};
use std::sync::Arc;

use catalog::streams::Lsn;
use catalog::{ChangeOrder, DescriptorId};
use datum::error::sqlstate;
use datum::{Datum, Error, Result};
use exec::{ReplicaChanges, ReplicaSession, RowAddress};

use super::net_changes::{NetChanges, PrimaryKey};
use super::target::{Plans, Target};
use crate::pgoutput::{Change, Relation, RowChange};
use crate::planted::{self, Bug};
use crate::records::Tables;
use crate::remote::TableName;

base::threshold! {
    /// The changes that a subscription collects before it applies them.
    WAITING_MAX: usize = 4_096, Count "subscriptions.queued_changes", drawn 1..=16;
}

pub(crate) struct Applier<'a> {
    session: &'a mut ReplicaSession,
    plans: &'a mut Plans,
    database: DescriptorId,
    tables: &'a Tables,
    queues: Vec<Queue>,
    waiting: usize,
    /// No change waits.
    keeps_order: bool,
    /// The queue and the kind of the last change.
    last: Option<(usize, Discriminant<RowChange>)>,
}

struct Queue {
    target: Target,
    changes: NetChanges,
    /// Its changes keep their place among those of all tables.
    is_ordered: bool,
    /// A slot of this database needs each change. So only neighbours of one kind and of different rows wait together.
    is_streamed: bool,
}

impl<'a> Applier<'a> {
    pub fn new(
        session: &'a mut ReplicaSession,
        plans: &'a mut Plans,
        database: DescriptorId,
        tables: &'a Tables,
        keeps_order: bool,
    ) -> Applier<'a> {
        Applier { session, plans, database, tables, queues: Vec::new(), waiting: 0, keeps_order, last: None }
    }

    /// Takes a change of the transaction with this commit. [`Applier::flush`] must follow the last one.
    pub async fn apply(&mut self, change: &Change, commit_lsn: Lsn) -> Result<()> {
        match change {
            Change::Row(relation, change) => self.change_row(relation, change, commit_lsn).await,
            Change::Truncate { relations, restart_identity } => {
                self.truncate(relations, *restart_identity, commit_lsn).await
            }
        }
    }

    /// Writes all that waits.
    pub async fn flush(&mut self) -> Result<()> {
        self.waiting = 0;
        for queue in &mut self.queues {
            let flushed = queue.flush(self.session).await;
            flushed.map_err(|error| in_table(error, &queue.target.relation.name))?;
        }
        Ok(())
    }

    async fn change_row(
        &mut self,
        relation: &Arc<Relation>,
        change: &RowChange,
        commit_lsn: Lsn,
    ) -> Result<()> {
        let known = self.queues.iter().position(|queue| Arc::ptr_eq(&queue.target.relation, relation));
        let id = match known {
            Some(at) => self.queues[at].target.table.id,
            None => self.find(&relation.name)?,
        };
        if !self.needs(id, commit_lsn) {
            return Ok(());
        }
        let at = match known {
            Some(at) => at,
            None => self.open(id, relation).await?,
        };
        let is_ordered = self.queues[at].is_ordered;
        let run = (at, discriminant(change));
        let ends_run = self.last.replace(run) != Some(run);
        if is_ordered || ends_run && self.queues[at].is_streamed {
            self.flush().await?;
        }
        let added = self.queues[at].add(self.session, change).await;
        added.map_err(|error| in_table(error, &relation.name))?;
        self.waiting += 1;
        if is_ordered || self.waiting >= WAITING_MAX.get() {
            self.flush().await?;
        }
        Ok(())
    }

    /// As in PostgreSQL, it does not cascade to tables that the publisher has not named.
    async fn truncate(
        &mut self,
        relations: &[Arc<Relation>],
        restart_identity: bool,
        commit_lsn: Lsn,
    ) -> Result<()> {
        let mut names = Vec::new();
        for relation in relations {
            let id = self.find(&relation.name)?;
            if self.needs(id, commit_lsn) {
                let is_partitioned =
                    self.session.catalog()?.table_by_id(id).is_some_and(|it| it.is_partitioned());
                names.push(format!(
                    "{}{}",
                    if is_partitioned { "" } else { "ONLY " },
                    relation.name.quoted()
                ));
            }
        }
        if names.is_empty() {
            return Ok(());
        }
        self.flush().await?;
        self.queues.clear();
        let restart = if restart_identity { " RESTART IDENTITY" } else { "" };
        let statement = format!("TRUNCATE {}{restart}", names.join(", "));
        self.session.run(&statement, Vec::new()).await.map(drop)
    }

    fn find(&mut self, name: &TableName) -> Result<DescriptorId> {
        let catalog = self.session.catalog()?;
        name.find(&catalog, self.database)?.ok_or_else(|| {
            let message = format!("logical replication target relation \"{name}\" does not exist");
            Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
        })
    }

    /// U4: whether a table is subscribed and has its copy, and that lacks this commit.
    fn needs(&self, table: DescriptorId, commit_lsn: Lsn) -> bool {
        let snapshot = self.tables.get(&table.0).and_then(|state| state.snapshot());
        snapshot.is_some_and(|snapshot| commit_lsn >= snapshot || planted::on(Bug::ApplyBelowSnapshot))
    }

    /// Adds a queue, and returns its position.
    async fn open(&mut self, id: DescriptorId, relation: &Arc<Relation>) -> Result<usize> {
        if self.queues.iter().any(|queue| queue.target.table.id == id) {
            // The publisher has described the table anew.
            self.flush().await?;
            self.queues.retain(|queue| queue.target.table.id != id);
        }
        let target = Target::open(self.session, self.plans, id, relation.clone()).await?;
        let (catalog, tables) = (self.session.catalog()?, self.tables);
        // Then two queues could have changes of the same row.
        let has_subscribed_part = target.table.is_partitioned()
            && catalog
                .with_descendants(id)
                .iter()
                .any(|part| part.id != id && tables.contains_key(&part.id.0));
        let is_ordered = self.keeps_order || has_subscribed_part || exec::has_replica_triggers(&catalog, id);
        let is_streamed = catalog.change_order(self.database) != ChangeOrder::Net;
        self.queues.push(Queue { target, changes: NetChanges::default(), is_ordered, is_streamed });
        Ok(self.queues.len() - 1)
    }
}

impl Queue {
    async fn add(&mut self, session: &mut ReplicaSession, change: &RowChange) -> Result<()> {
        match change {
            RowChange::Insert(new) => {
                let new = self.target.line(new)?;
                let key = self.target.key_of(&new, &new)?;
                if key.as_ref().is_some_and(|key| self.changes.inserts(key)) {
                    self.flush(session).await?;
                }
                self.changes.insert(key, new);
            }
            RowChange::Update { old, new } => {
                let (old, new) =
                    (old.as_ref().map(|old| self.target.line(old)).transpose()?, self.target.line(new)?);
                let identity = old.as_ref().unwrap_or(&new);
                match (self.target.key_of(identity, identity)?, self.target.key_of(&new, identity)?) {
                    (Some(before), Some(after)) if before.encoded == after.encoded => {
                        if self.is_streamed && self.changes.touches(&before) {
                            self.flush(session).await?;
                        }
                        self.changes.update(before, new)
                    }
                    (key, _) => {
                        let Some(row) = self.address(session, key, identity).await? else { return Ok(()) };
                        self.target.write(session, ReplicaChanges::Update(vec![(row, new)])).await?;
                    }
                }
            }
            RowChange::Delete(old) => {
                let old = self.target.line(old)?;
                if let Some(key) = self.target.key_of(&old, &old)? {
                    self.changes.delete(key);
                } else if let Some(row) = self.address(session, None, &old).await? {
                    self.target.write(session, ReplicaChanges::Delete(vec![row])).await?;
                }
            }
        }
        Ok(())
    }

    /// The row of a change that cannot wait. Writes what waits first.
    async fn address(
        &mut self,
        session: &mut ReplicaSession,
        key: Option<PrimaryKey>,
        identity: &[Option<Datum>],
    ) -> Result<Option<RowAddress>> {
        self.flush(session).await?;
        match key {
            Some(key) => Ok(Some(RowAddress::Values(key.values))),
            None => Ok(self.target.search(session, identity).await?.map(RowAddress::Stored)),
        }
    }

    async fn flush(&mut self, session: &mut ReplicaSession) -> Result<()> {
        for statement in self.changes.take(self.target.relation.columns.len()) {
            self.target.write(session, statement).await?;
        }
        Ok(())
    }
}

fn in_table(error: Error, name: &TableName) -> Error {
    error.within(format!("replication target relation \"{name}\""))
}
