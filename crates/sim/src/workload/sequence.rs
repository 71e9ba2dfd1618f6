//! A sequence never returns a number twice, even if the transactions that use it fail.

use std::cell::RefCell;
use std::collections::BTreeSet;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::{Workload, number};
use crate::session::{Failure, Rows, Session};

/// The workload that checks that a sequence returns no number twice.
#[derive(Default)]
pub struct Sequence {
    given: RefCell<BTreeSet<i64>>,
}

impl Workload for Sequence {
    fn tables(&self) -> Vec<String> {
        vec![
            "CREATE SEQUENCE IF NOT EXISTS numbers".to_owned(),
            "CREATE TABLE IF NOT EXISTS tickets (id bigint PRIMARY KEY DEFAULT nextval('numbers'), of text)"
                .to_owned(),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let sql = match session.rng.below(2) {
                0 => "SELECT nextval('numbers')".to_owned(),
                _ => format!("INSERT INTO tickets (of) VALUES ('{}') RETURNING id", session.client),
            };
            let given = match session.ask(&sql).await {
                Err(Failure::Code(code)) if code == "23505" => {
                    return Err(Failure::Wrong("two tickets got the same number".to_owned()));
                }
                given => number(&given?)?,
            };
            if !self.given.borrow_mut().insert(given) {
                return Err(Failure::Wrong(format!("the sequence returned {given} twice")));
            }
            Ok(())
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE tickets SPLIT AT VALUES ({})", rng.below(1000))
    }

    fn final_statements(&self) -> Vec<String> {
        vec!["UPDATE tickets SET of = of".to_owned(), "SELECT id FROM tickets ORDER BY id".to_owned()]
    }

    fn check(&self, _: &[Rows]) -> Result<(), String> {
        Ok(())
    }
}
