//! AS OF SYSTEM TIME, with CockroachDB's syntax: behind FROM, and as a mode of a transaction. A statement reads at one
//! timestamp, so all its clauses must be the same.

use datum::error::sqlstate;
use datum::{Error, Result};

use super::ast::{Expr, Pos, Statement};
use super::keywords::K;
use super::leftmost;
use super::parser::Parser;
use crate::StatementKind;

const WORDS: [K; 4] = [K::AS, K::OF, K::SYSTEM, K::TIME];

/// The first such clause of a statement.
#[derive(Clone, Copy)]
pub struct Clause {
    pos: Pos,
    /// The range of its expression in the source.
    start: Pos,
    end: Pos,
}

impl Parser<'_> {
    /// Whether the clause comes next. Its AS begins no alias then.
    pub(crate) fn system_time_follows(&self) -> bool {
        WORDS.iter().enumerate().all(|(n, word)| self.kw_at(n) == *word)
    }

    /// The timestamp that a transaction reads at.
    pub(crate) fn mode_system_time(&mut self) -> Result<Option<Box<Expr>>> {
        if self.eat_all(&WORDS) { Ok(Some(Box::new(self.expr()?))) } else { Ok(None) }
    }

    /// The same behind FROM.
    pub(crate) fn from_system_time(&mut self) -> Result<Option<Box<Expr>>> {
        let pos = self.pos();
        if !self.eat_all(&WORDS) {
            return Ok(None);
        }
        let start = self.pos();
        let value = Box::new(self.expr()?);
        let clause = Clause { pos, start, end: self.last_end() };
        let first = *self.system_time.get_or_insert(clause);
        let text = |clause: Clause| self.src.get(clause.start as usize..clause.end as usize);
        if text(first) != text(clause) {
            return Err(Error::new(
                sqlstate::SYNTAX_ERROR,
                "cannot specify AS OF SYSTEM TIME with different timestamps",
            )
            .at(pos as usize));
        }
        Ok(Some(value))
    }
}

/// The timestamp that a statement reads at, or the transaction that it begins.
pub fn of(statement: &Statement) -> Option<&Expr> {
    match statement {
        Statement::Query(query) => leftmost(&query.body)?.system_time.as_deref(),
        Statement::Explain(explain) => of(&explain.statement),
        Statement::Copy(copy) => of(copy.query.as_deref()?),
        Statement::Begin { system_time, .. } | Statement::SetTransaction { system_time, .. } => {
            system_time.as_deref()
        }
        _ => None,
    }
}

/// Fails if the clause is not allowed in this place: it must apply to everything that the statement reads, and the
/// statement must not write.
pub fn check(statement: &Statement, clause: Clause) -> Result<()> {
    let reader = match statement {
        Statement::Prepare { statement, .. } => statement,
        statement => statement,
    };
    let inner = match reader {
        Statement::Explain(explain) => &explain.statement,
        reader => reader,
    };
    let kind = super::kind_of(inner);
    let error = match kind {
        StatementKind::Select | StatementKind::Copy if of(inner).is_some() => return Ok(()),
        StatementKind::Select => {
            Error::new(sqlstate::SYNTAX_ERROR, "AS OF SYSTEM TIME must be provided on a top-level statement")
        }
        _ => Error::unsupported("AS OF SYSTEM TIME in anything but SELECT, EXPLAIN, COPY TO and PREPARE")
            .hint("BEGIN AS OF SYSTEM TIME lets a whole transaction read the past."),
    };
    Err(error.at(clause.pos as usize))
}
