//! [`Restores`]: starts restores, and compares their copies with the records.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use super::collection::Collection;
use super::operator::Job;
use super::record::{self, Record};
use super::{ask, tables};
use crate::session::{Failure, Session};
use crate::workload::decimal;

/// The restores whose copies are not compared yet.
#[derive(Default)]
pub struct Restores {
    /// By the name of the copy. A client often gets no id, so that name also finds the job.
    open: RefCell<BTreeMap<String, Restore>>,
    count: Cell<u32>,
}

#[derive(Clone)]
struct Restore {
    record: Rc<Record>,
    /// `None` for the whole database.
    table: Option<&'static str>,
    /// Its job may have come too late to keep retention from its files.
    may_have_expired: bool,
}

impl Restores {
    /// Restores a table of a record, or the database.
    pub async fn start(
        &self,
        session: &Session,
        from: &Collection,
        record: Rc<Record>,
    ) -> Result<(), Failure> {
        let (rng, moment) = (&session.rng, record.moment);
        let copy = format!("copy_{:04}", self.count.replace(self.count.get() + 1));
        let tables: Vec<&str> = record.rows.keys().copied().filter(|table| from.has_table(table)).collect();
        let table = tables.get(rng.below(tables.len() as u64) as usize).copied();
        let table = table.filter(|_| !from.has_database() || rng.below(6) > 0);
        let (target, new_name) = match table {
            Some(table) => (format!("TABLE {table} AS {copy}"), None),
            None => ("DATABASE holdfast".to_owned(), Some(format!("new_db_name = {copy}"))),
        };
        let options: Vec<&str> =
            new_name.as_deref().into_iter().chain((rng.below(4) > 0).then_some("detached")).collect();
        let (url, options) = (from.url(), from.options(&options));
        let sql =
            format!("RESTORE {target} FROM LATEST IN {url} AS OF SYSTEM TIME {}{options}", decimal(moment));
        let was_covered = from.covers(&from.list(), moment);
        // Until the statement has ended, it is not known when its job is created.
        let restore = Restore { record, table, may_have_expired: from.retention.is_some() };
        self.open.borrow_mut().insert(copy.clone(), restore);
        let not_covered = ["22023", "58P01"];
        let done = ask(session, &sql, &not_covered).await;
        let may_have_expired = from.may_have_expired(moment);
        if let Some(restore) = self.open.borrow_mut().get_mut(&copy) {
            restore.may_have_expired = may_have_expired;
        }
        match done {
            Err(Failure::Code(code)) if not_covered.contains(&&*code) && was_covered && !may_have_expired => {
                Err(Failure::Wrong(format!("{code} for {sql}, although the backups cover that moment")))
            }
            done => done.map(drop),
        }
    }

    /// Whether it is a restore whose files may be gone.
    pub fn may_have_expired(&self, job: &Job) -> bool {
        self.open
            .borrow()
            .iter()
            .any(|(copy, restore)| restore.may_have_expired && job.description.contains(copy))
    }

    /// Checks the copies of all jobs that have ended.
    pub async fn compare(&self, session: &Session, jobs: &[Job]) -> Result<(), Failure> {
        let open = self.open.borrow().clone();
        for (copy, restore) in open {
            let Some(job) = jobs.iter().find(|job| job.has_ended() && job.description.contains(&copy)) else {
                continue;
            };
            let checked = match job.status == "succeeded" {
                true => restore.compare(session, &copy).await.map(Some),
                false => check_absent(session, &copy).await.map(|()| None),
            };
            let removal = checked.map_err(|failure| match failure {
                Failure::Wrong(what) => Failure::Wrong(format!("{what}; after {job:?}")),
                failure => failure,
            })?;
            self.open.borrow_mut().remove(&copy);
            if let Some(sql) = removal {
                session.ask(&sql).await?;
            }
        }
        Ok(())
    }
}

impl Restore {
    /// Returns the statement that takes the copy away.
    async fn compare(&self, session: &Session, copy: &str) -> Result<String, Failure> {
        let Record { indexes, rows, .. } = &*self.record;
        let Some(table) = self.table else {
            let inside = session.open_database(copy).await.ok_or(Failure::Silence)?;
            let found = record::indexes(&inside).await?;
            if found != *indexes {
                return Err(Failure::Wrong(format!(
                    "the tables had the indexes {indexes:?}, and have {found:?}"
                )));
            }
            for table in rows.keys() {
                self.compare_table(&inside, table, table).await?;
            }
            base::sometimes!("a restored database was compared with a historical read");
            return Ok(format!("DROP DATABASE {copy} WITH (FORCE)"));
        };
        self.compare_table(session, table, copy).await?;
        let (expected, found) = (indexes.get(table), record::indexes(session).await?);
        if found.get(copy) != expected {
            return Err(Failure::Wrong(format!(
                "{table} had {expected:?} indexes, and {copy} has {:?}",
                found.get(copy)
            )));
        }
        base::sometimes!("a restored table was compared with a historical read");
        Ok(if tables::NAMES.contains(&table) {
            tables::adopt(copy, &session.rng)
        } else {
            format!("DROP TABLE {copy}")
        })
    }

    async fn compare_table(&self, session: &Session, table: &str, copy: &str) -> Result<(), Failure> {
        let (expected, found) = (&self.record.rows[table], record::rows(session, copy).await?);
        if found != *expected {
            let lacking: Vec<_> = expected.iter().filter(|row| !found.contains(row)).collect();
            let surplus: Vec<_> = found.iter().filter(|row| !expected.contains(row)).collect();
            return Err(Failure::Wrong(format!(
                "the copy of {table} lacks {lacking:?}, and has {surplus:?} too"
            )));
        }
        if tables::NAMES.contains(&table) { tables::check_copy(session, copy, &found).await } else { Ok(()) }
    }
}

/// B10: a restore that has failed or was cancelled shows nothing.
async fn check_absent(session: &Session, copy: &str) -> Result<(), Failure> {
    let sql = format!(
        "SELECT relname FROM pg_class WHERE relname = '{copy}' \
         UNION ALL SELECT datname FROM pg_database WHERE datname = '{copy}'"
    );
    if !ask(session, &sql, &[]).await?.is_empty() {
        return Err(Failure::Wrong(format!("{copy} exists")));
    }
    base::sometimes!("a restore was reverted");
    Ok(())
}
