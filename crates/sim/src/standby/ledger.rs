//! [`Ledger`]: what the clients were told about their transfers, and which ones an old primary has shown as lost.

use std::collections::BTreeSet;

use crate::session::Outcome;

/// The ids of transfers.
pub type Ids = BTreeSet<usize>;

/// All transfers of a run.
#[derive(Clone, Default)]
pub struct Ledger {
    /// By id.
    outcomes: Vec<Outcome>,
    lost: Ids,
}

impl Ledger {
    /// The id of a new transfer.
    pub fn begin(&mut self) -> usize {
        self.outcomes.push(Outcome::Unknown);
        self.outcomes.len() - 1
    }

    pub fn end(&mut self, id: usize, outcome: Outcome) {
        self.outcomes[id] = outcome;
    }

    pub fn add_lost(&mut self, ids: &Ids) {
        self.lost.extend(ids);
    }

    /// Checks what the primary has had at some time after the ledger was in this state.
    pub fn check(&self, found: &Ids) -> Result<(), String> {
        for (id, outcome) in self.outcomes.iter().enumerate() {
            let problem = match (outcome, found.contains(&id), self.lost.contains(&id)) {
                (_, true, true) => "is shown as lost, but the new primary has it",
                (Outcome::Done, false, false) => "was acknowledged, and is neither there nor shown as lost",
                (Outcome::Refused, true, _) | (Outcome::Refused, _, true) => "was refused, but has committed",
                _ => continue,
            };
            return Err(format!("transfer {id} {problem}"));
        }
        Ok(())
    }

    pub fn summary(&self) -> String {
        let done = self.outcomes.iter().filter(|outcome| **outcome == Outcome::Done).count();
        format!("{done} transfers acknowledged, {} shown as lost", self.lost.len())
    }
}
