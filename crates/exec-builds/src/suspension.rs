//! Suspends the table locks of a transaction while one of its builds runs, and decides when it must keep them (S10).
//! [`super::pause`] takes them again.

use std::collections::BTreeSet;

use catalog::DescriptorId;
use datum::Result;
use exec_state::node::Node;
use exec_state::session::builds::Build;
use exec_state::transaction::Tx;
use exec_state::transaction::table_locks::{Fence, Mode, Wait};
use proto::BoxFuture;
use table_locks::{StrongLock, stops_writers};

use super::partner::Partner;

/// For a statement that is online: replaces each lock that keeps writers out by SHARE UPDATE EXCLUSIVE, and returns
/// the locks that the statement needs beside that. They let a query pass that is a transaction of its own.
pub fn split_locks(node: &Node, tx: &mut Tx, locks: &mut [(DescriptorId, Mode)]) -> Vec<StrongLock> {
    let mut strong = Vec::new();
    for (id, mode) in
        locks.iter_mut().filter(|(id, mode)| stops_writers(*mode) && super::is_shared(node, *id))
    {
        if *mode == Mode::AccessExclusive {
            strong.push(StrongLock { table: id.0, mode: *mode, spares_readers: true });
        }
        // A statement that commits at once also lets those finish that have locked rows to write them next. In a block
        // that would be a lasting wait which PostgreSQL does not have.
        let needed = if tx.effects.online.is_alone { Mode::Exclusive } else { Mode::Exclusive.min(*mode) };
        strong.push(StrongLock { table: id.0, mode: needed, spares_readers: false });
        tx.effects.online.tables.insert(*id);
        *mode = Mode::ShareUpdateExclusive;
    }
    strong
}

/// For a statement that is not online: those of its locks that a later build could suspend.
pub fn locks_against_writers(node: &Node, locks: &[(DescriptorId, Mode)]) -> Vec<StrongLock> {
    let strong = locks.iter().filter(|(id, mode)| stops_writers(*mode) && super::is_shared(node, *id));
    strong.map(|(id, mode)| StrongLock { table: id.0, mode: *mode, spares_readers: false }).collect()
}

impl Partner<'_> {
    /// Before the transaction reads or writes rows of these tables (S7). What it reads may depend on any of its locks,
    /// and it may take row locks. So it keeps all its table locks from now on. `is_direct`: not only for a foreign key.
    pub fn use_rows<'a>(
        &'a mut self,
        tables: &'a [(DescriptorId, bool)],
        why: &'a str,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            if tables.iter().any(|(table, _)| self.tx.effects.online.is_drafted(*table)) {
                return Err(super::needs_blocking("The statement reads rows that it has changed itself."));
            }
            if !tables.iter().any(|(table, _)| super::is_shared(self.node, *table)) {
                return Ok(());
            }
            self.resume().await?;
            self.shared.table_locks.keep_locks();
            for &(table, is_direct) in tables {
                if self.tx.effects.online.has_build(table)
                    || is_direct && self.tx.effects.online.tables.contains(&table)
                {
                    super::tell_blocking(self.tx, self.shared, table, why);
                }
            }
            // Under READ COMMITTED an outer statement may have a snapshot from before the last round.
            let is_used =
                |build: &&Build| tables.iter().any(|(table, _)| build.job.details.tables.contains(&table.0));
            let settled_at =
                self.tx.effects.online.builds.iter().filter(is_used).map(|build| build.settled_at).max();
            match settled_at {
                Some(at) => self.read_above(at).await,
                None => Ok(()),
            }
        })
    }

    /// Before a build that reads these tables: lets writers in, except where the transaction relies on its locks.
    pub(super) async fn suspend_for(&mut self, tables: &BTreeSet<DescriptorId>) -> Result<()> {
        let session = &self.shared.table_locks;
        let announced = session.suspendable();
        let has_lock = |id: DescriptorId| {
            self.shared.keeps_writers_out(id) || announced.iter().any(|lock| lock.table == id.0)
        };
        // The last round also needs a lock on the tables that the statement does not name.
        let mut unnamed: Vec<_> =
            tables.iter().filter(|id| !has_lock(**id)).map(|id| (*id, Mode::Share)).collect();
        session.announce(&split_locks(self.node, self.tx, &mut unnamed));
        self.keep_ddl_out().await?;
        session.suspend();
        Ok(())
    }

    /// Takes the locks that remain while the stronger ones are suspended.
    pub(super) async fn keep_ddl_out(&mut self) -> Result<()> {
        let suspendable = self.shared.table_locks.suspendable();
        let locks: Vec<_> =
            suspendable.iter().map(|lock| (DescriptorId(lock.table), Mode::ShareUpdateExclusive)).collect();
        self.locker().lock(&locks, Wait::Block, Fence::Never).await.map(drop)
    }

    /// Tells the client whose writers wait for the build that begins.
    pub(super) fn tell_kept_locks(&mut self) {
        let earlier = "An earlier statement has locked it, and the transaction relies on that lock.";
        let why = self.tx.effects.online.obstacle.clone().unwrap_or_else(|| earlier.to_owned());
        for table in self.shared.table_locks.kept_tables() {
            super::tell_blocking(self.tx, self.shared, DescriptorId(table), &why);
        }
    }
}
