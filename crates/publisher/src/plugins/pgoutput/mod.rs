//! The plugin `pgoutput`: the messages of PostgreSQL's logical replication.
//!
//! ```text
//!   Begin   (Type … Relation)   Insert │ Update │ Delete │ Truncate │ Message   …   Commit
//!   at the first change   at 0                 at its own position                  at the end
//! ```
//! Begin waits for the first change that is published, so a transaction without one is left out. Only committed
//! transactions are read, so the messages of versions 2 to 4 of the protocol never occur.

mod options;
mod relation;
mod route;

use std::collections::BTreeMap;
use std::sync::Arc;

use catalog::{DescriptorId, Snapshot};
use change_streams::{Commit, Event, Lsn, Message, Table};
use datum::Result;

use self::options::Options;
use self::relation::{Relation, put_string};
use self::route::Route;
use super::cache::TableCache;
use super::{Client, Output, Plugin};

pub(super) fn open(options: &[(String, Option<String>)], client: Client) -> Result<Box<dyn Plugin>> {
    let options = Options::parse(options)?;
    Ok(Box::new(PgOutput { options, client, routes: TableCache::new(), stream: Stream::default() }))
}

struct PgOutput {
    options: Options,
    client: Client,
    /// `None` for a table that is not published.
    routes: TableCache<Option<Route>>,
    stream: Stream,
}

impl Plugin for PgOutput {
    fn is_binary(&self) -> bool {
        true
    }

    fn publications(&self) -> Option<&[String]> {
        Some(&self.options.publications)
    }

    fn wants_origin(&self, _: u32) -> bool {
        !self.options.is_only_local
    }

    fn encode(&mut self, event: &Event, out: &mut Vec<Output>) -> Result<()> {
        match event {
            Event::Begin(commit) => self.stream.postponed = Some(*commit),
            Event::Truncate { lsn, tables, cascade, restart_identity } => {
                let flags = u8::from(*cascade) | (u8::from(*restart_identity) << 1);
                self.truncate(*lsn, tables, flags, out)?;
            }
            Event::Row { lsn, table, change, cause } => {
                if let Some(route) =
                    self.routes.get(table, || Route::new(table, &self.options, &self.client))?
                    && let Some((relations, data)) = route.encode(change, *cause)?
                {
                    self.stream.begin(*lsn, out);
                    self.stream.describe(relations, &table.catalog, out);
                    self.stream.push(*lsn, data, out);
                }
            }
            Event::Message { lsn, message } if self.options.sends_messages => {
                self.message(*lsn, message, out)?
            }
            Event::Commit(commit) => self.stream.commit(commit, out),
            Event::Message { .. } | Event::Resolved(_) => {}
        }
        Ok(())
    }
}

impl PgOutput {
    fn truncate(&mut self, lsn: Lsn, tables: &[Arc<Table>], flags: u8, out: &mut Vec<Output>) -> Result<()> {
        let mut ids = Vec::new();
        for table in tables {
            if let Some(route) = self.routes.get(table, || Route::new(table, &self.options, &self.client))?
                && route.sends_truncate
            {
                self.stream.begin(lsn, out);
                self.stream.describe(&route.relations, &table.catalog, out);
                ids.push(table.descriptor.id.0);
            }
        }
        if !ids.is_empty() {
            let mut data = vec![b'T'];
            data.extend((ids.len() as u32).to_be_bytes());
            data.push(flags);
            data.extend(ids.into_iter().flat_map(u32::to_be_bytes));
            self.stream.push(lsn, data, out);
        }
        Ok(())
    }

    fn message(&mut self, lsn: Lsn, message: &Message, out: &mut Vec<Output>) -> Result<()> {
        let mut data = vec![b'M', u8::from(message.is_transactional)];
        data.extend(lsn.0.to_be_bytes());
        put_string(&message.prefix, &self.client, &mut data)?;
        data.extend((message.content.len() as u32).to_be_bytes());
        data.extend_from_slice(&message.content);
        self.stream.begin(lsn, out);
        self.stream.push(lsn, data, out);
        Ok(())
    }
}

/// What the consumer has been told.
#[derive(Default)]
struct Stream {
    /// The open transaction, until its Begin is sent.
    postponed: Option<Commit>,
    /// Of the open transaction from then on, or 0.
    xid: u32,
    described: BTreeMap<DescriptorId, Relation>,
    /// When `described` has so many, dropped tables are removed from it.
    prune_at: usize,
}

impl Stream {
    fn push(&self, lsn: Lsn, data: Vec<u8>, out: &mut Vec<Output>) {
        out.push(Output { lsn, xid: self.xid, data });
    }

    fn begin(&mut self, lsn: Lsn, out: &mut Vec<Output>) {
        let Some(commit) = self.postponed.take() else { return };
        self.xid = commit.xid();
        let mut data = vec![b'B'];
        data.extend(commit.commit_lsn.0.to_be_bytes());
        data.extend(exec::to_postgres(commit.commit_ts.wall).to_be_bytes());
        data.extend(self.xid.to_be_bytes());
        if let Some(subscription) = commit.origin {
            self.push(Lsn(0), data, out);
            // The position at the origin is 0, because a subscription may apply several transactions as one.
            data = [b"O".as_slice(), &[0; 8], format!("pg_{subscription}\0").as_bytes()].concat();
        }
        self.push(lsn, data, out);
    }

    fn commit(&mut self, commit: &Commit, out: &mut Vec<Output>) {
        if self.postponed.take().is_none() {
            let mut data = vec![b'C', 0];
            data.extend(commit.commit_lsn.0.to_be_bytes());
            data.extend(commit.end_lsn.0.to_be_bytes());
            data.extend(exec::to_postgres(commit.commit_ts.wall).to_be_bytes());
            self.push(commit.end_lsn, data, out);
        }
        self.xid = 0;
    }

    /// Sends all of these, unless each is the last that the consumer has got of its table.
    fn describe(&mut self, relations: &[Relation], catalog: &Snapshot, out: &mut Vec<Output>) {
        if relations.iter().all(|relation| self.described.get(&relation.id) == Some(relation)) {
            return;
        }
        if self.described.len() >= self.prune_at {
            self.described.retain(|id, _| catalog.table_by_id(*id).is_some());
            self.prune_at = 2 * self.described.len() + 64;
        }
        for relation in relations {
            for data in &relation.messages {
                self.push(Lsn(0), data.clone(), out);
            }
            self.described.insert(relation.id, relation.clone());
        }
    }
}
