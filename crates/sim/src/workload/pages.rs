//! A visitor at each node reads pages all the time, and the clients change them now and then. So followers hold replica
//! leases, and meet each fault in the middle of their reads (FR1 to FR7).
//!
//! - No page is older than one that any client knew of when the read began.
//! - The title and the text of a page have the same edition, by key and in scans, at each isolation level.
//! - A snapshot of the present shows the same when it is read again as one of the past.

use std::cell::RefCell;
use std::time::Duration;

use base::env::Rng;
use futures::future::{LocalBoxFuture, try_join_all};
use tokio::time::sleep;

use super::levels::any_level;
use super::{Workload, linger, number};
use crate::client::{Phase, Shared};
use crate::net::Host;
use crate::session::{Failure, Outcome, Rows, Session};

const PAGES: usize = 4;
/// The longest pause between two visits, in milliseconds.
const PAUSE_MAX: u64 = 100;
/// The columns of a visit: the page, the editions of its title and its text, and its views.
const SCAN: &str =
    "SELECT page, t.edition, x.edition, x.views FROM page_titles t JOIN page_texts x USING (page)";

/// The workload that is mostly read.
#[derive(Default)]
pub struct Pages {
    /// The newest state of each page that a client has seen, or written with an acknowledgement.
    newest: RefCell<[Page; PAGES]>,
}

/// Both numbers only rise.
#[derive(Clone, Copy, Debug, Default)]
struct Page {
    edition: u64,
    views: u64,
}

impl Pages {
    /// A commit in one or in several ranges.
    async fn edit(&self, session: &Session, page: usize) -> Result<(), Failure> {
        let raise = |table: &str| {
            format!("UPDATE {table} SET edition = edition + 1 WHERE page = {page} RETURNING edition")
        };
        let work = async || {
            session.ask(&raise("page_titles")).await?;
            number(&session.ask(&raise("page_texts")).await?)
        };
        let (outcome, edition) = session.transact(work).await;
        let edition = edition?;
        if outcome == Outcome::Done {
            self.learn(page, Page { edition, views: 0 });
        }
        Ok(())
    }

    /// An update that runs at the leaseholder.
    async fn count_view(&self, session: &Session, page: usize) -> Result<(), Failure> {
        let sql = format!("UPDATE page_texts SET views = views + 1 WHERE page = {page} RETURNING views");
        let views = number(&session.ask(&sql).await?)?;
        self.learn(page, Page { edition: 0, views });
        Ok(())
    }

    fn learn(&self, page: usize, seen: Page) {
        let known = &mut self.newest.borrow_mut()[page];
        *known = Page { edition: known.edition.max(seen.edition), views: known.views.max(seen.views) };
    }

    /// Visits pages at one node while faults happen.
    async fn keep_visiting(&self, shared: &Shared, node: Host, rng: &Rng) -> Result<(), Failure> {
        while matches!(shared.phase.get(), Phase::Setup | Phase::Faults) {
            sleep(Duration::from_millis(PAUSE_MAX)).await;
            let opening =
                Session::open("visitor", &shared.network, node, rng.child(), shared.journal.clone());
            let Some(session) = opening.await else { continue };
            while shared.phase.get() == Phase::Faults {
                match self.visit(shared, &session).await {
                    Ok(()) => linger(rng, PAUSE_MAX).await,
                    wrong @ Err(Failure::Wrong(_)) => return wrong,
                    Err(_) => break,
                }
            }
        }
        Ok(())
    }

    async fn visit(&self, shared: &Shared, session: &Session) -> Result<(), Failure> {
        let least = *self.newest.borrow();
        let by_key = format!("{SCAN} WHERE page = {}", session.rng.below(PAGES as u64));
        let sql = if session.rng.below(3) == 0 { SCAN } else { by_key.as_str() };
        match session.rng.below(8) {
            0 => self.visit_twice(session, least).await,
            1 => {
                let work = async || {
                    any_level(session).await?;
                    session.ask(sql).await
                };
                let rows = session.transact(work).await.1?;
                // A kept snapshot relies on `--max-offset` if a node is silent.
                let are_clocks_right = shared.clocks_right_since.get().is_zero();
                self.judge(&rows, if are_clocks_right { least } else { Default::default() })
            }
            _ => self.judge(&session.ask(sql).await?, least),
        }
    }

    /// A write below the first read would show in the second.
    async fn visit_twice(&self, session: &Session, least: [Page; PAGES]) -> Result<(), Failure> {
        let now =
            "SELECT page, edition, edition, views, cluster_logical_timestamp() FROM page_texts ORDER BY page";
        let mut before = session.ask(now).await?;
        let moment = before.iter_mut().filter_map(Vec::pop).max().unwrap_or_default();
        self.judge(&before, least)?;
        linger(&session.rng, PAUSE_MAX).await;
        let past = format!(
            "SELECT page, edition, edition, views FROM page_texts AS OF SYSTEM TIME {moment} ORDER BY page"
        );
        let after = session.ask(&past).await?;
        if after != before {
            return Err(Failure::Wrong(format!(
                "T1: the snapshot at {moment} was {before:?}, but is now {after:?}"
            )));
        }
        Ok(())
    }

    /// Checks rows with the columns of [`SCAN`] against what was known before they were read.
    fn judge(&self, rows: &Rows, least: [Page; PAGES]) -> Result<(), Failure> {
        if rows.is_empty() {
            return Err(Failure::Wrong("a page is missing".to_owned()));
        }
        for row in rows {
            let numbers: Vec<u64> = row.iter().filter_map(|text| text.parse().ok()).collect();
            let [page, title, edition, views] = numbers[..] else {
                return Err(Failure::Wrong(format!("{row:?} is no page")));
            };
            let (seen, known) = (Page { edition, views }, least[page as usize]);
            if title != edition {
                return Err(Failure::Wrong(format!(
                    "page {page} has the title of edition {title}, and {seen:?}"
                )));
            }
            if edition < known.edition || views < known.views {
                return Err(Failure::Wrong(format!(
                    "page {page} is stale: {seen:?} was read after {known:?}"
                )));
            }
            self.learn(page as usize, seen);
        }
        Ok(())
    }
}

impl Workload for Pages {
    fn tables(&self) -> Vec<String> {
        let fill = |table: &str| {
            format!(
                "INSERT INTO {table} (page) SELECT generate_series(0, {}) ON CONFLICT DO NOTHING",
                PAGES - 1
            )
        };
        vec![
            "CREATE TABLE IF NOT EXISTS page_titles (page int PRIMARY KEY, edition int DEFAULT 0)".to_owned(),
            "CREATE TABLE IF NOT EXISTS page_texts (page int PRIMARY KEY, edition int DEFAULT 0, views int DEFAULT 0)"
                .to_owned(),
            fill("page_titles"),
            fill("page_texts"),
            "ALTER TABLE page_texts SPLIT AT VALUES (2)".to_owned(),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let page = session.rng.below(PAGES as u64) as usize;
            match session.rng.below(8) {
                0 => self.edit(session, page).await,
                1 => self.count_view(session, page).await,
                _ => {
                    let least = *self.newest.borrow();
                    self.judge(&session.ask(&format!("{SCAN} WHERE page = {page}")).await?, least)
                }
            }
        })
    }

    fn follow<'a>(&'a self, shared: &'a Shared, rng: Rng) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            try_join_all((0..shared.nodes).map(|node| self.keep_visiting(shared, node, &rng))).await.map(drop)
        })
    }

    fn split(&self, rng: &Rng) -> String {
        let table = if rng.below(2) == 0 { "page_titles" } else { "page_texts" };
        format!("ALTER TABLE {table} SPLIT AT VALUES ({})", rng.below(PAGES as u64))
    }

    fn final_statements(&self) -> Vec<String> {
        vec!["UPDATE page_texts SET views = views".to_owned(), format!("{SCAN} ORDER BY page")]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        let least = *self.newest.borrow();
        self.judge(&answers[1], least).map_err(|wrong| format!("{wrong:?}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stale_and_torn_pages_are_found() {
        let pages = Pages::default();
        let visit = |row: [u64; 4]| {
            let least = *pages.newest.borrow();
            pages.judge(&vec![row.map(|number| number.to_string()).to_vec()], least)
        };
        visit([1, 3, 3, 5]).expect("the first visit");
        visit([2, 0, 0, 0]).expect("another page");
        visit([1, 2, 2, 5]).expect_err("an older edition");
        visit([1, 3, 3, 4]).expect_err("fewer views");
        visit([1, 4, 3, 5]).expect_err("two editions");
    }
}
