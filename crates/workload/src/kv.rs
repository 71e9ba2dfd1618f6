//! The workload `kv`: reads and updates of single rows, with uniformly drawn keys. Each statement is a transaction.

use anyhow::Result;
use base::env::Rng;
use futures::future::BoxFuture;

use crate::check::Condition;
use crate::client::{Client, Servers};
use crate::init::{DataSet, part_count, part_keys, stored_size};
use crate::random::{between, text};
use crate::run::{Outcome, Workload};

const READ: usize = 0;

pub struct Kv {
    pub size: Size,
    pub read_percent: i32,
}

pub struct Size {
    pub rows: i32,
    pub value_bytes: i32,
}

impl Size {
    pub async fn read(servers: &Servers) -> Result<Size> {
        let mut client = servers.connect(0).await?;
        let rows = stored_size(&mut client, "kv", "rows", 1..=i32::MAX).await?;
        let value_bytes = stored_size(&mut client, "kv", "value_bytes", 16..=10_000).await?;
        Ok(Size { rows, value_bytes })
    }

    pub fn conditions(&self) -> Vec<Condition> {
        let wrong =
            format!("kv.entries WHERE split_part(v, ':', 1) <> k::text OR length(v) <> {}", self.value_bytes);
        vec![
            Condition::row_count("kv.entries", i64::from(self.rows)),
            Condition::no_rows("each value has its full length, and belongs to its key", "k", &wrong),
        ]
    }

    /// A value begins with its key, so that a check can tell if it is in the wrong row.
    fn value(&self, key: i32, rng: &Rng) -> String {
        let mut value = format!("{key}:{}", text(rng, self.value_bytes, self.value_bytes));
        value.truncate(self.value_bytes as usize);
        value
    }
}

impl DataSet for Size {
    fn schema(&self) -> &'static str {
        "kv"
    }

    fn tables(&self) -> &'static [(&'static str, &'static str)] {
        &[("entries", "k int PRIMARY KEY, v text NOT NULL")]
    }

    fn sizes(&self) -> Vec<(&'static str, i32)> {
        vec![("rows", self.rows), ("value_bytes", self.value_bytes)]
    }

    fn parts(&self) -> i32 {
        part_count(self.rows)
    }

    fn rows(&self, part: i32, rng: &Rng, _now: &str) -> Vec<(&'static str, String)> {
        let rows = part_keys(part, self.rows).map(|key| format!("{key}\t{}\n", self.value(key, rng)));
        vec![("entries", rows.collect())]
    }
}

impl Workload for Kv {
    fn mix(&self) -> Vec<(&'static str, i32)> {
        vec![("read", self.read_percent), ("write", 100 - self.read_percent)]
    }

    fn attempt<'a>(
        &'a self,
        kind: usize,
        _terminal: usize,
        rng: &'a Rng,
        client: &'a mut Client,
    ) -> BoxFuture<'a, Result<Outcome>> {
        Box::pin(async move {
            let key = between(rng, 1, self.size.rows);
            if kind == READ {
                client.row("SELECT v FROM kv.entries WHERE k = $1", &[&key]).await?;
            } else {
                let value = self.size.value(key, rng);
                client.row("UPDATE kv.entries SET v = $2 WHERE k = $1 RETURNING k", &[&key, &value]).await?;
            }
            Ok(Outcome::Committed)
        })
    }
}
