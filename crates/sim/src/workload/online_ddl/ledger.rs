//! [`Ledger`]: what the clients know of a series of changes, each of which leaves its number in the database.

use std::cell::RefCell;

use crate::session::Outcome;

/// The outcomes of the changes, by their numbers. The number 0 stands for the first state.
pub struct Ledger(RefCell<Vec<Outcome>>);

impl Ledger {
    pub fn new() -> Ledger {
        Ledger(RefCell::new(vec![Outcome::Done]))
    }

    /// The number of a change that is about to be sent.
    pub fn begin(&self) -> usize {
        let mut outcomes = self.0.borrow_mut();
        outcomes.push(Outcome::Unknown);
        outcomes.len() - 1
    }

    pub fn end(&self, number: usize, outcome: Outcome) {
        self.0.borrow_mut()[number] = outcome;
    }

    /// The last change that was acknowledged.
    pub fn least(&self) -> usize {
        self.0.borrow().iter().rposition(|outcome| *outcome == Outcome::Done).unwrap_or(0)
    }

    /// Checks the number that a statement has read, which began when `least` was acknowledged.
    pub fn check(&self, what: &str, least: usize, found: &str) -> Result<(), String> {
        let outcomes = self.0.borrow();
        let known = found.parse().ok().and_then(|number: usize| Some((number, *outcomes.get(number)?)));
        match known {
            // It may have taken effect after later ones.
            Some((_, Outcome::Unknown)) => Ok(()),
            Some((number, Outcome::Done)) if number >= least => Ok(()),
            _ => Err(format!("the last {what} is {found}, but their outcomes were {outcomes:?}")),
        }
    }
}
