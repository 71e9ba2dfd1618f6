//! Write skew: two doctors share each shift, and one of them must be on call. Each may leave if the other one is on
//! call, and each transaction changes only a row that the other one reads.

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::{Workload, number};
use crate::session::{Failure, Rows, Session};

const SHIFTS: u64 = 4;

/// The workload that looks for write skew: each shift must keep one doctor on call.
pub struct OnCall;

fn check_shifts(rows: &Rows) -> Result<(), Failure> {
    match rows.iter().find(|row| row[1] == "0") {
        Some(row) => Err(Failure::Wrong(format!("no doctor is on call in shift {}", row[0]))),
        None => Ok(()),
    }
}

const COUNT: &str = "SELECT shift, sum(on_call) FROM doctors GROUP BY shift ORDER BY shift";

impl Workload for OnCall {
    fn tables(&self) -> Vec<String> {
        let rows: Vec<String> = (0..2 * SHIFTS).map(|i| format!("({}, {}, 1)", i % 2, i / 2)).collect();
        vec![
            "CREATE TABLE IF NOT EXISTS doctors (doctor int, shift int, on_call int, PRIMARY KEY (doctor, shift))"
                .to_owned(),
            format!("INSERT INTO doctors VALUES {} ON CONFLICT DO NOTHING", rows.join(", ")),
            "ALTER TABLE doctors SPLIT AT VALUES (1)".to_owned(),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let rng = &session.rng;
            let (doctor, shift) = (rng.below(2), rng.below(SHIFTS));
            let set =
                |on| format!("UPDATE doctors SET on_call = {on} WHERE doctor = {doctor} AND shift = {shift}");
            match rng.below(8) {
                0 => check_shifts(&session.ask(COUNT).await?),
                1..4 => session.ask(&set(1)).await.map(|_| ()),
                _ => {
                    let other = 1 - doctor;
                    let read = match rng.below(2) {
                        0 => {
                            format!("SELECT on_call FROM doctors WHERE doctor = {other} AND shift = {shift}")
                        }
                        _ => format!("SELECT sum(on_call) - 1 FROM doctors WHERE shift = {shift}"),
                    };
                    let work = async || {
                        let others: i64 = number(&session.ask(&read).await?)?;
                        if others > 0 {
                            session.ask(&set(0)).await?;
                        }
                        Ok(())
                    };
                    session.transact(work).await.1
                }
            }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE doctors SPLIT AT VALUES ({}, {})", rng.below(2), rng.below(SHIFTS))
    }

    fn final_statements(&self) -> Vec<String> {
        vec!["UPDATE doctors SET on_call = on_call".to_owned(), COUNT.to_owned()]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        check_shifts(&answers[1]).map_err(|wrong| format!("{wrong:?}"))
    }
}
