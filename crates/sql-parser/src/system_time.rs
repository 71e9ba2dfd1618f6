//! AS OF SYSTEM TIME, with CockroachDB's syntax: behind FROM, and as a mode of a transaction. A statement reads at one
//! timestamp, so all its clauses must be the same.

use datum::error::sqlstate;
use datum::{Error, Result};

use super::ast::{
    CreateTableAs, Expr, ExprKind, Name, Pos, Query, Select, SelectItem, SetExpr, Statement, TableRef,
};
use super::keywords::K;
use super::leftmost;
use super::parser::Parser;
use crate::{Parsed, StatementKind};

pub(super) const WORDS: [K; 4] = [K::AS, K::OF, K::SYSTEM, K::TIME];

/// The first such clause of a statement.
#[derive(Clone, Copy)]
pub struct Clause {
    pos: Pos,
    /// The range of its expression in the source.
    start: Pos,
    end: Pos,
    /// Where the last such clause of the statement begins.
    last: Pos,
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
        let clause = Clause { pos, start, end: self.last_end(), last: pos };
        let first = self.system_time.get_or_insert(clause);
        first.last = pos;
        let first = *first;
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
        Statement::Query(query) => {
            leftmost(&query.body).filter(|it| it.into.is_none())?.system_time.as_deref()
        }
        Statement::Explain(explain) => of(&explain.statement),
        Statement::Copy(copy) => of(copy.query.as_deref()?),
        Statement::Begin { system_time, .. } | Statement::SetTransaction { system_time, .. } => {
            system_time.as_deref()
        }
        _ => None,
    }
}

/// The query whose rows a statement writes, if it reads the past.
fn past_source(statement: &Statement) -> Option<&Query> {
    let query = match statement {
        Statement::Insert(insert) if insert.with.is_none() => insert.source.as_deref()?,
        Statement::CreateTableAs(create) => &create.query,
        Statement::Query(query) if leftmost(&query.body)?.into.is_some() => query,
        _ => return None,
    };
    leftmost(&query.body)?.system_time.is_some().then_some(query)
}

fn leftmost_mut(body: &mut SetExpr) -> Option<&mut Select> {
    match body {
        SetExpr::Select(select) => Some(select),
        SetExpr::SetOp { left, .. } => leftmost_mut(left),
        SetExpr::Query(query) => leftmost_mut(&mut query.body),
        SetExpr::Values(_) => None,
    }
}

impl Parsed {
    /// Whether it is INSERT, CREATE TABLE AS or SELECT INTO, and its query has AS OF SYSTEM TIME.
    pub fn has_past_source(&self) -> bool {
        past_source(&self.statement).is_some()
    }

    /// That query as a statement of its own.
    pub fn past_source(&self) -> Option<Parsed> {
        let mut query = past_source(&self.statement)?.clone();
        leftmost_mut(&mut query.body)?.into = None;
        Some(self.with_statement(Statement::Query(Box::new(query))))
    }

    /// The statement with a scan of `table` in place of that query. The columns of the table are named by their
    /// positions, from 0, and get these names.
    pub fn reading_from(&self, table: &str, names: &[&str]) -> Parsed {
        let Some(source) = past_source(&self.statement) else { return self.clone() };
        let pos = source.pos;
        let name = |text: &str| Name { text: text.into(), pos };
        let written = match &source.body {
            SetExpr::Select(select)
                if select.items.iter().all(|it| !matches!(it.expr.kind, ExprKind::Star(_))) =>
            {
                select.items.as_slice()
            }
            _ => &[],
        };
        let item = |(at, alias): (usize, &&str)| {
            let expr = match written.get(at).map(|item| &item.expr).filter(|_| written.len() == names.len()) {
                // Such a literal takes the type of the column that it is written to.
                Some(literal @ Expr { kind: ExprKind::Null | ExprKind::String(_), .. }) => literal.clone(),
                _ => Expr { kind: ExprKind::Column(vec![name(&at.to_string())]), pos },
            };
            SelectItem { expr, alias: Some(name(alias)) }
        };
        let select = Select {
            items: names.iter().enumerate().map(item).collect(),
            into: leftmost(&source.body).and_then(|select| select.into.clone()),
            from: vec![TableRef::Relation {
                name: vec![name(table)],
                only: false,
                alias: None,
                sample: None,
            }],
            ..Select::default()
        };
        let query = Box::new(Query {
            with: None,
            body: SetExpr::Select(Box::new(select)),
            order_by: Vec::new(),
            limit: None,
            offset: None,
            with_ties: false,
            locking: Vec::new(),
            pos,
            end: source.end,
        });
        self.with_statement(match &*self.statement {
            Statement::Insert(insert) => {
                let mut insert = insert.clone();
                insert.source = Some(query);
                Statement::Insert(insert)
            }
            Statement::CreateTableAs(create) => {
                Statement::CreateTableAs(Box::new(CreateTableAs { query, ..(**create).clone() }))
            }
            _ => Statement::Query(query),
        })
    }

    fn with_statement(&self, statement: Statement) -> Parsed {
        let parsed = Parsed::new(statement, self.source.clone(), self.start, self.end, self.params);
        Parsed { param_domains: self.param_domains.clone(), ..parsed }
    }
}

/// Fails if the clause is not allowed in this place: it must apply to a whole statement that does not write, or to the
/// whole query whose rows a statement writes.
pub fn check(statement: &Statement, clause: Clause) -> Result<()> {
    let reader = match statement {
        Statement::Prepare { statement, .. } => statement,
        statement => statement,
    };
    if let Some(source) = past_source(reader) {
        if source.pos <= clause.pos && clause.last < source.end {
            return Ok(());
        }
        return Err(
            Error::unsupported("AS OF SYSTEM TIME in ON CONFLICT or RETURNING").at(clause.last as usize)
        );
    }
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
        _ => Error::unsupported("AS OF SYSTEM TIME in this place")
            .hint("It can be in SELECT, COPY TO, INSERT ... SELECT, CREATE TABLE AS and BEGIN."),
    };
    Err(error.at(clause.pos as usize))
}
