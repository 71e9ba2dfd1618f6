//! `check`: evaluates the consistency conditions of a workload. All see one snapshot, so a run may go on meanwhile.

use anyhow::{Context as _, Result};

use crate::client::{Client, Servers, is_conflict};
use crate::print;

const ATTEMPTS_MAX: u32 = 5;

/// The data of a workload violates this many conditions.
#[derive(Debug, thiserror::Error)]
#[error("the data violates {0} of its consistency conditions")]
pub struct Inconsistent(usize);

/// Something that holds for the first rows, and that each transaction preserves.
pub struct Condition {
    name: String,
    /// A query with one text for each violation, which says where it is.
    violations: String,
}

impl Condition {
    /// Holds if `source`, the part of a query after FROM, has no rows. `columns` describe a row in the report.
    pub fn no_rows(name: &str, columns: &str, source: &str) -> Condition {
        let violations =
            format!("SELECT '({columns}) = (' || concat_ws(', ', {columns}) || ')' FROM {source}");
        Condition { name: name.to_owned(), violations }
    }

    /// Holds if the amounts of all `queries` add up to zero for each key. A query returns the columns of `key`, and an
    /// amount. Unlike an inner join, this also finds a key that one of the tables lacks.
    pub fn balanced(name: &str, key: &str, queries: &[&str]) -> Condition {
        let terms = queries.join(" UNION ALL ");
        let source = format!("({terms}) AS terms ({key}, amount) GROUP BY {key} HAVING sum(amount) <> 0");
        Condition::no_rows(name, key, &source)
    }

    pub fn row_count(table: &str, expected: i64) -> Condition {
        let source = format!("(SELECT count(*) AS found FROM {table}) AS counted WHERE found <> {expected}");
        Condition::no_rows(&format!("the row count of {table} is {expected}"), "found", &source)
    }
}

pub async fn check(conditions: &[Condition], servers: &Servers) -> Result<()> {
    let mut client = servers.connect(0).await?;
    let mut violated = 0;
    let mut attempts = 1;
    while let Err(error) = evaluate(conditions, &mut client, &mut violated).await {
        if violated > 0 {
            return Err(error.context(Inconsistent(violated)));
        }
        if !is_conflict(&error) || attempts == ATTEMPTS_MAX {
            return Err(error);
        }
        print("the check has met a conflict, and begins again")?;
        client.script("ROLLBACK").await?;
        attempts += 1;
    }
    if violated > 0 {
        return Err(Inconsistent(violated).into());
    }
    print(&format!("all {} conditions hold", conditions.len()))
}

async fn evaluate(conditions: &[Condition], client: &mut Client, violated: &mut usize) -> Result<()> {
    client.script("BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY").await?;
    for Condition { name, violations } in conditions {
        let sql = format!("SELECT count(*), min(place) FROM ({violations}) AS violations (place)");
        let row = client.row(&sql, &[]).await.with_context(|| format!("cannot check \"{name}\""))?;
        let count: i64 = row.try_get(0)?;
        if count == 0 {
            print(&format!("ok      {name}"))?;
        } else {
            *violated += 1;
            let example: &str = row.try_get(1)?;
            print(&format!("FAILED  {name}; violations: {count}, for example {example}"))?;
        }
    }
    client.script("COMMIT").await
}
