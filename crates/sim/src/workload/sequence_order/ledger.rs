//! [`Ledger`]: what clients know of one sequence, and what it may return next.
//!
//! Each `setval` and RESTART moves the sequence to a billion values of its own, an *epoch*, which may lie above or below
//! the last one. So no value may ever come twice, and each value tells which change it follows. A change with an unknown
//! outcome may take effect at any later time, but only once.

use std::collections::BTreeMap;

const EPOCH_VALUES: i64 = 1_000_000_000;

/// The values and changes of a sequence. Its times count the events, so no two are equal.
pub(super) struct Ledger {
    now: u64,
    /// When each value was returned.
    given: BTreeMap<i64, u64>,
    epochs: BTreeMap<i64, Epoch>,
    /// The latest start of a change that has taken effect. Epochs that were in effect before it are over.
    replaced_at: u64,
}

struct Epoch {
    /// When its change was sent.
    begun: u64,
    /// When its change was acknowledged, or one of its values was returned.
    effective: Option<u64>,
}

/// What was known when a call was sent.
#[derive(Clone, Copy)]
pub(super) struct Start {
    at: u64,
    replaced_at: u64,
}

impl Default for Ledger {
    fn default() -> Ledger {
        let epochs = BTreeMap::from([(0, Epoch { begun: 0, effective: Some(0) })]);
        Ledger { now: 0, given: BTreeMap::new(), epochs, replaced_at: 0 }
    }
}

impl Ledger {
    pub(super) fn begin_call(&mut self) -> Start {
        Start { at: self.tick(), replaced_at: self.replaced_at }
    }

    /// Returns the value for a change: the first one of this epoch, or of the next unused one.
    pub(super) fn begin_change(&mut self, mut epoch: i64) -> i64 {
        while self.epochs.contains_key(&epoch) {
            epoch += 1;
        }
        let begun = self.tick();
        self.epochs.insert(epoch, Epoch { begun, effective: None });
        epoch * EPOCH_VALUES
    }

    /// Notes that the change which leads to this value has taken effect.
    pub(super) fn note_effect(&mut self, value: i64) -> Result<(), String> {
        let now = self.tick();
        let epoch = self.epochs.get_mut(&(value / EPOCH_VALUES));
        let epoch = epoch.ok_or_else(|| format!("{value} follows no setval and no RESTART"))?;
        epoch.effective = epoch.effective.or(Some(now));
        self.replaced_at = self.replaced_at.max(epoch.begun);
        Ok(())
    }

    /// Notes a result of `nextval`.
    pub(super) fn give(&mut self, value: i64) -> Result<(), String> {
        self.note_effect(value)?;
        match self.given.insert(value, self.now) {
            Some(_) => Err(format!("{value} was returned twice")),
            None => Ok(()),
        }
    }

    /// Checks the results of one statement whose calls are ordered.
    pub(super) fn check_order(&self, start: Start, values: &[i64]) -> Result<(), String> {
        for (position, &value) in values.iter().enumerate() {
            let epoch = value / EPOCH_VALUES;
            let effective = self.epochs.get(&epoch).and_then(|epoch| epoch.effective);
            if effective.is_some_and(|at| at < start.replaced_at) {
                return Err(format!("{value} ignores a setval or RESTART that had taken effect"));
            }
            let above = value + 1..(epoch + 1) * EPOCH_VALUES;
            let of_statement = values[..position].iter().find(|earlier| above.contains(*earlier));
            let of_others =
                self.given.range(above).find(|(_, at)| **at < start.at).map(|(earlier, _)| earlier);
            if let Some(earlier) = of_statement.or(of_others) {
                return Err(format!("{value} came after {earlier}"));
            }
        }
        Ok(())
    }

    fn tick(&mut self) -> u64 {
        self.now += 1;
        self.now
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_calls_that_overlap_may_return_in_any_order() {
        let mut ledger = Ledger::default();
        let early = ledger.begin_call();
        assert_eq!(ledger.give(5), Ok(()));
        let late = ledger.begin_call();
        assert_eq!(ledger.check_order(early, &[4]), Ok(()));
        assert_eq!(ledger.check_order(late, &[4]), Err("4 came after 5".to_owned()));
        assert_eq!(ledger.check_order(late, &[7, 6]), Err("6 came after 7".to_owned()));
        assert_eq!(ledger.give(5), Err("5 was returned twice".to_owned()));
    }

    #[test]
    fn a_change_acts_once_it_is_known_and_a_lost_one_may_come_late() {
        let mut ledger = Ledger::default();
        let (lost, acknowledged) = (ledger.begin_change(1), ledger.begin_change(1));
        let during = ledger.begin_call();
        assert_eq!(ledger.note_effect(acknowledged), Ok(()));
        let after = ledger.begin_call();
        assert_eq!(ledger.check_order(during, &[1]), Ok(()));
        assert!(ledger.check_order(after, &[1]).is_err());
        assert_eq!(ledger.check_order(after, &[acknowledged + 1, lost + 1]), Ok(()));
        assert!(ledger.give(3 * EPOCH_VALUES).is_err());
    }
}
