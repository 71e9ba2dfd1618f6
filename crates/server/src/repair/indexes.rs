//! Runs and reports the comparison of a table with its indexes ([`exec::index_check`]). Nothing is repaired: only a
//! person can tell whether the rows or the entries are right.

use exec::index_check::{indexed_tables, legacy_objects};
use exec::jobs::Job;
use serde::{Deserialize, Serialize};

use super::report::{Verdict, redacted};
use super::{Pace, Repair};

/// How many problems of a table are logged.
const LOGGED_MAX: usize = 5;
const NO_SQL: &str = "the node does not serve SQL yet";

/// The check of one table.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct TableReport {
    /// The number of rows.
    pub rows: u64,
    /// The number of problems.
    pub count: u64,
    /// The first problems.
    pub problems: Vec<IndexProblem>,
    /// Why the table could not be checked.
    pub error: Option<String>,
}

/// A difference between an index and its table, for people.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct IndexProblem {
    /// The name of the index.
    pub index: String,
    /// What is wrong.
    pub kind: String,
    /// The values of the key.
    pub values: String,
}

impl TableReport {
    /// The result.
    pub fn verdict(&self) -> Verdict {
        match (self.count, &self.error) {
            (0, None) => Verdict::Consistent,
            (0, Some(_)) => Verdict::Incomplete,
            _ => Verdict::Inconsistent,
        }
    }
}

impl Repair {
    /// The ids and names of the tables with indexes, or with columns that may have large values.
    pub(super) async fn tables(&self) -> Result<Vec<(u32, String)>, String> {
        let sql = self.sql.get().ok_or(NO_SQL)?;
        let tables = indexed_tables(&sql).await;
        let tables = tables.map_err(|error| format!("cannot read the catalog: {error}"))?;
        Ok(tables.into_iter().map(|table| (table.id, table.name)).collect())
    }

    /// The objects that keep the meaning of version 0.2.0, and the statements that rebuild them.
    pub(super) async fn legacy_objects(&self) -> Result<Vec<(String, String)>, String> {
        let sql = self.sql.get().ok_or(NO_SQL)?;
        let all = legacy_objects(&sql).await.map_err(|error| format!("cannot read the catalog: {error}"))?;
        Ok(all
            .into_iter()
            .map(|(database, it)| (format!("{} in database {database}", it.name), it.rebuild))
            .collect())
    }

    /// Checks the indexes of a table, and logs the problems.
    pub(super) async fn check_table(&self, id: u32, name: &str, pace: Pace) -> TableReport {
        let failed = |why: String| TableReport { error: Some(why), ..TableReport::default() };
        let Some(sql) = self.sql.get() else { return failed(NO_SQL.to_owned()) };
        let job = sql.begin_job(Job::new("check", format!("compare table {name} with its indexes")));
        let report = match self.compare_indexes(&sql, id, pace).await {
            Ok(check) => {
                if check.count > 0 {
                    let first = check.problems.iter().take(LOGGED_MAX);
                    let first =
                        first.map(|p| format!("index {}: {} {}", p.index, p.kind.name(), redacted(&p.key)));
                    self.found(format!(
                        "table {name} differs from its indexes in {} entries; `holdfast debug check` shows their values. {}",
                        check.count,
                        first.collect::<Vec<_>>().join(". ")
                    ));
                } else {
                    base::sometimes!("the indexes of a table matched its rows");
                }
                let problems = check.problems.into_iter();
                let problems = problems.map(|p| IndexProblem {
                    index: p.index,
                    kind: p.kind.name().to_owned(),
                    values: p.values,
                });
                TableReport {
                    rows: check.rows,
                    count: check.count,
                    problems: problems.collect(),
                    error: None,
                }
            }
            Err(error) => {
                // The message may contain values of rows.
                tracing::info!(
                    table = name,
                    sqlstate = error.code(),
                    "cannot check the indexes of a table now"
                );
                failed(error.to_string())
            }
        };
        self.table_checks.count(report.verdict());
        job.progress(report.verdict().name().to_owned());
        job.end(report.verdict() == Verdict::Consistent);
        report
    }
}
