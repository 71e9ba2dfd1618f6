//! ALTER CLUSTER: the statements that make a cluster a standby or a primary.

use datum::Result;

use super::ast::Operand;
use super::backup::{PASSPHRASE, PASSPHRASE_SECRET, has};
use super::jobs::{KnownOption, syntax};
use super::keywords::K;
use super::parser::Parser;
use crate::clause::{Argument, ClusterAction, PromoteOption};

const FOLLOW_OPTIONS: [KnownOption; 3] = [PASSPHRASE, PASSPHRASE_SECRET, ("delay", Some(Argument::Delay))];
const PROMOTE_OPTIONS: [KnownOption; 3] =
    [("demoted_at", Some(Argument::DemotedAt)), ("until", Some(Argument::Until)), ("force", None)];

impl Parser<'_> {
    /// Behind ALTER CLUSTER.
    pub(super) fn alter_cluster(&mut self, operands: &mut Vec<Operand>) -> Result<ClusterAction> {
        if self.eat_words(&["follow"]) {
            operands.push(self.operand(Argument::Url)?);
            self.with_options(&FOLLOW_OPTIONS, operands)?;
            return Ok(ClusterAction::Follow);
        }
        if self.eat_words(&["demote"]) {
            return Ok(ClusterAction::Demote);
        }
        self.expect_word("promote")?;
        if self.eat(K::INTO) {
            operands.push(self.operand(Argument::Url)?);
        }
        let is_forced = !self.with_options(&PROMOTE_OPTIONS, operands)?.is_empty();
        let option = match (has(operands, Argument::DemotedAt), has(operands, Argument::Until), is_forced) {
            (false, false, false) => None,
            (true, false, false) => Some(PromoteOption::DemotedAt),
            (false, true, false) => Some(PromoteOption::Until),
            (false, false, true) => Some(PromoteOption::Force),
            _ => return Err(syntax("only one of the options demoted_at, until and force can be used")),
        };
        Ok(ClusterAction::Promote(option))
    }
}
