//! Clients read single rows, write them, and compare-and-set them. Each row must be linearizable: every operation takes
//! effect at one moment between its start and its end.
//!
//! All written values are different, so a read shows which write it has seen. Then it is enough to check one interval
//! per value: from the first end of an operation on it to the last start of one. After Gibbons and Korach, "Testing
//! shared memories" (1997).

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::Workload;
use crate::session::{Failure, Outcome, Rows, Session};
use crate::time;

const REGISTERS: u64 = 5;

/// The workload that checks that reads and writes of single rows are linearizable.
#[derive(Default)]
pub struct Register {
    next: Cell<u64>,
    registers: RefCell<BTreeMap<u64, Values>>,
}

/// The values of one register.
#[derive(Default)]
struct Values(BTreeMap<u64, Value>);

#[derive(Clone, Debug)]
struct Value {
    /// The start, end and outcome of its write.
    written: (Duration, Duration, Outcome),
    /// The start and end of each read.
    reads: Vec<(Duration, Duration)>,
    /// The values that have replaced it by compare-and-set.
    replaced: Vec<u64>,
}

impl Values {
    /// Looks for a violation.
    fn check(&self) -> Result<(), String> {
        let (mut forward, mut backward) = (Vec::new(), Vec::new());
        for (value, known) in &self.0 {
            let (begun, mut ended, outcome) = known.written;
            if outcome == Outcome::Refused && !known.reads.is_empty() {
                return Err(format!("{value} was read although its write has failed"));
            }
            if outcome == Outcome::Refused || outcome == Outcome::Unknown && known.reads.is_empty() {
                continue;
            }
            if outcome == Outcome::Unknown {
                ended = Duration::MAX;
            }
            if let Some(read) = known.reads.iter().find(|read| read.1 < begun) {
                return Err(format!("{value} was read at {read:?}, before it was written at {begun:?}"));
            }
            if known.replaced.len() > 1 {
                return Err(format!("{value} was replaced by each of {:?}", known.replaced));
            }
            let first_end = known.reads.iter().map(|read| read.1).fold(ended, Duration::min);
            let last_begin = known.reads.iter().map(|read| read.0).fold(begun, Duration::max);
            if first_end < last_begin {
                forward.push((first_end, last_begin, *value));
            } else {
                backward.push((last_begin, first_end, *value));
            }
        }
        forward.sort();
        if let Some(two) = forward.windows(2).find(|two| two[1].0 < two[0].1) {
            return Err(format!("two values existed at the same time (from, until, value): {two:?}"));
        }
        for at @ (from, until, _) in &backward {
            if let Some(other) = forward.iter().find(|other| other.0 < *from && *until < other.1) {
                return Err(format!(
                    "{at:?} was written and replaced while {other:?} existed (from, until, value)"
                ));
            }
        }
        Ok(())
    }
}

impl Register {
    fn note(&self, register: u64, value: u64, begun: Duration, outcome: Outcome) {
        let known = Value { written: (begun, time::now(), outcome), reads: Vec::new(), replaced: Vec::new() };
        self.registers.borrow_mut().entry(register).or_default().0.insert(value, known);
    }

    /// Records that a client has read a value, and may have replaced it.
    fn saw(&self, register: u64, seen: &str, begun: Duration, replaced: Option<u64>) -> Result<(), Failure> {
        let wrong = || Failure::Wrong(format!("register {register} was {seen}, which was never written"));
        let value: u64 = seen.parse().map_err(|_| wrong())?;
        let mut registers = self.registers.borrow_mut();
        let values = &mut registers.entry(register).or_default().0;
        // A value can be read before its write is acknowledged. So it is recorded before the write is sent.
        let known = values.get_mut(&value).ok_or_else(wrong)?;
        known.reads.push((begun, time::now()));
        known.replaced.extend(replaced);
        Ok(())
    }
}

impl Workload for Register {
    fn tables(&self) -> Vec<String> {
        let rows: Vec<String> = (0..REGISTERS).map(|k| format!("({k}, 0)")).collect();
        (0..REGISTERS).for_each(|k| self.note(k, 0, Duration::ZERO, Outcome::Done));
        vec![
            "CREATE TABLE IF NOT EXISTS registers (k int PRIMARY KEY, v int NOT NULL)".to_owned(),
            format!("INSERT INTO registers VALUES {} ON CONFLICT DO NOTHING", rows.join(", ")),
            "ALTER TABLE registers SPLIT AT VALUES (2)".to_owned(),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let (k, begun) = (session.rng.below(REGISTERS), time::now());
            let read = format!("SELECT v FROM registers WHERE k = {k}");
            if session.rng.below(2) == 0 {
                let seen = session.ask(&read).await?;
                return self.saw(k, &seen[0][0], begun, None);
            }
            let old = match session.rng.below(2) {
                0 => None,
                _ => Some(session.ask(&read).await?[0][0].clone()),
            };
            self.next.set(self.next.get() + 1);
            let (value, begun) = (self.next.get(), time::now());
            self.note(k, value, begun, Outcome::Unknown);
            let condition = old.as_ref().map_or(String::new(), |old| format!(" AND v = {old}"));
            let sql = format!("UPDATE registers SET v = {value} WHERE k = {k}{condition} RETURNING v");
            let done = session.ask(&sql).await;
            let outcome = match &done {
                Ok(rows) if rows.is_empty() => Outcome::Refused,
                done => Outcome::of(done),
            };
            if let Some(known) =
                self.registers.borrow_mut().get_mut(&k).and_then(|values| values.0.get_mut(&value))
            {
                known.written = (begun, time::now(), outcome);
            }
            match old {
                Some(old) if outcome == Outcome::Done => self.saw(k, &old, begun, Some(value)),
                _ => done.map(|_| ()),
            }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE registers SPLIT AT VALUES ({})", rng.below(REGISTERS))
    }

    fn final_statements(&self) -> Vec<String> {
        vec!["UPDATE registers SET v = v".to_owned(), "SELECT v FROM registers ORDER BY k".to_owned()]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        for (k, row) in (0..).zip(&answers[1]) {
            self.saw(k, &row[0], time::now(), None).map_err(|wrong| format!("{wrong:?}"))?;
        }
        for (k, values) in &*self.registers.borrow() {
            values.check().map_err(|why| format!("register {k}: {why}"))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks values, each with the start and end of its write and of its reads.
    fn check(values: &[(u64, [u64; 2], &[[u64; 2]])]) -> Result<(), String> {
        let span = |[from, to]: [u64; 2]| (Duration::from_secs(from), Duration::from_secs(to));
        let value = |(value, written, reads): &(u64, [u64; 2], &[[u64; 2]])| {
            let (from, to) = span(*written);
            let reads = reads.iter().map(|read| span(*read)).collect();
            (*value, Value { written: (from, to, Outcome::Done), reads, replaced: Vec::new() })
        };
        Values(values.iter().map(value).collect()).check()
    }

    #[test]
    fn linearizable_operations_are_accepted() {
        check(&[(1, [0, 1], &[[2, 3], [2, 9]]), (2, [4, 9], &[[5, 6]])]).expect("linearizable");
        check(&[(1, [0, 9], &[[4, 5]]), (2, [0, 9], &[[2, 3]])]).expect("linearizable");
    }

    #[test]
    fn stale_and_early_reads_are_found() {
        check(&[(1, [0, 1], &[[5, 6]]), (2, [2, 3], &[])]).expect_err("a stale read");
        check(&[(1, [0, 9], &[[1, 2], [5, 6]]), (2, [0, 9], &[[3, 4], [7, 8]])])
            .expect_err("two values alternate");
        check(&[(1, [4, 5], &[[1, 2]])]).expect_err("a read before the write");
    }
}
