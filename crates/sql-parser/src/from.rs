//! FROM: tables, subqueries, functions, joins, and their aliases.

use datum::error::sqlstate;
use datum::{Error, Result};

use super::ast::*;
use super::keywords::K;
use super::lexer::Tok;
use super::parser::Parser;

impl Parser<'_> {
    pub(crate) fn from_list(&mut self) -> Result<Vec<TableRef>> {
        let mut items = self.list(Self::table_ref)?;
        self.name_subqueries(&mut items);
        Ok(items)
    }

    /// Gives the subqueries that have no alias the names that PostgreSQL shows in views. The stored text of a view may use
    /// these names, so they depend only on this list.
    pub(super) fn name_subqueries(&self, items: &mut [TableRef]) {
        if !self.has_unnamed_subquery {
            return;
        }
        let mut unnamed = Vec::new();
        let mut taken = Vec::new();
        let mut rest: Vec<&mut TableRef> = items.iter_mut().rev().collect();
        while let Some(item) = rest.pop() {
            match item {
                TableRef::Query { alias: alias @ None, .. } => unnamed.push(alias),
                TableRef::Query { alias, .. } | TableRef::Functions { alias, .. } => {
                    taken.extend(alias.as_ref().map(|alias| alias.name.text.to_string()))
                }
                TableRef::Relation { name, alias, .. } => taken.extend(
                    alias.as_ref().map(|alias| &alias.name).or(name.last()).map(|name| name.text.to_string()),
                ),
                TableRef::Join { left, right, .. } => rest.extend([&mut **right, &mut **left]),
            }
        }
        let numbered = (1_u32..).map(|number| format!("unnamed_subquery_{number}"));
        let free = std::iter::once("unnamed_subquery".to_owned())
            .chain(numbered)
            .filter(|name| !taken.contains(name));
        for (alias, name) in unnamed.into_iter().zip(free) {
            *alias = Some(Alias { name: Name { text: name.into(), pos: NO_POS }, columns: Vec::new() });
        }
    }

    /// A table with the joins that follow it. As the right side of a join, it ends at the ON or USING of that join:
    /// `a JOIN b JOIN c ON … ON …` nests to the right.
    pub(super) fn table_ref(&mut self) -> Result<TableRef> {
        self.nested(|p| p.joined())
    }

    fn joined(&mut self) -> Result<TableRef> {
        let mut left = self.table_primary()?;
        loop {
            let pos = self.pos();
            let natural = self.is(K::NATURAL);
            let at = usize::from(natural);
            let (kind, words) = match self.kw_at(at) {
                K::JOIN => (JoinType::Inner, 1),
                K::INNER => (JoinType::Inner, 2),
                K::CROSS if !natural => (JoinType::Cross, 2),
                k @ (K::LEFT | K::RIGHT | K::FULL) => {
                    let kind = match k {
                        K::LEFT => JoinType::Left,
                        K::RIGHT => JoinType::Right,
                        _ => JoinType::Full,
                    };
                    (kind, if self.kw_at(at + 1) == K::OUTER { 3 } else { 2 })
                }
                _ if natural => {
                    self.next();
                    return Err(self.error());
                }
                _ => return Ok(left),
            };
            self.link()?;
            self.i += at + words - 1;
            self.expect(K::JOIN)?;
            let right =
                if kind == JoinType::Cross || natural { self.table_primary()? } else { self.table_ref()? };
            let condition = if natural {
                JoinCondition::Natural
            } else if kind == JoinType::Cross {
                JoinCondition::None
            } else if self.eat(K::ON) {
                JoinCondition::On(self.expr()?)
            } else if self.eat(K::USING) {
                let names = self.name_list()?;
                let alias = if self.alias_as() { Some(self.col_id()?) } else { None };
                JoinCondition::Using(names, alias)
            } else {
                return Err(self.error());
            };
            left = TableRef::Join {
                left: Box::new(left),
                right: Box::new(right),
                kind,
                condition,
                alias: None,
                pos,
            };
        }
    }

    fn table_primary(&mut self) -> Result<TableRef> {
        let pos = self.pos();
        let lateral = self.eat(K::LATERAL);
        if self.is_punct(b'(') {
            if self.group_is_query(0) {
                self.next();
                let query = Box::new(self.query()?);
                self.expect_punct(b')')?;
                let alias = self.alias()?;
                self.has_unnamed_subquery |= alias.is_none();
                return Ok(TableRef::Query { lateral, query, alias, pos });
            }
            if lateral {
                return Err(self.error());
            }
            self.next();
            let inner = self.table_ref()?;
            let close = self.peek();
            self.expect_punct(b')')?;
            return match inner {
                TableRef::Join { left, right, kind, condition, pos, alias: None } => {
                    let alias = self.alias()?;
                    Ok(TableRef::Join { left, right, kind, condition, alias, pos })
                }
                // ((a JOIN b)) is a join; (a) is not.
                inner @ TableRef::Join { .. } => Ok(inner),
                _ => Err(self.error_at(close)),
            };
        }
        if self.is(K::ROWS) && self.kw_at(1) == K::FROM && self.is_punct_at(2, b'(') {
            self.i += 2;
            let calls = self.paren_list(|p| {
                let call = p.table_function()?;
                let columns = if p.eat(K::AS) { p.column_definitions()? } else { Vec::new() };
                Ok(TableFunction { call, columns })
            })?;
            return self.functions(lateral, calls, true, pos);
        }
        if self.is(K::XMLTABLE) {
            return Err(Error::unsupported("XMLTABLE").at(pos as usize));
        }
        // A function, or a value without parentheses, or a relation.
        let is_call = match self.kw() {
            K::CURRENT_DATE
            | K::CURRENT_TIME
            | K::CURRENT_TIMESTAMP
            | K::LOCALTIME
            | K::LOCALTIMESTAMP
            | K::CURRENT_USER
            | K::CURRENT_ROLE
            | K::SESSION_USER
            | K::USER
            | K::CURRENT_CATALOG
            | K::CURRENT_SCHEMA => true,
            K::ONLY => false,
            _ => {
                let mut n = 1;
                while self.is_punct_at(n, b'.') {
                    n += 2;
                }
                self.is_punct_at(n, b'(')
            }
        };
        if is_call {
            let call = self.table_function()?;
            return self.functions(lateral, vec![TableFunction { call, columns: Vec::new() }], false, pos);
        }
        if lateral {
            return Err(self.error());
        }
        let (name, only) = self.relation_name()?;
        let alias = self.alias()?;
        let sample = if self.eat(K::TABLESAMPLE) { Some(Box::new(self.table_sample()?)) } else { None };
        Ok(TableRef::Relation { name, only, alias, sample })
    }

    fn table_sample(&mut self) -> Result<TableSample> {
        let (method, args) = (self.type_function_name()?, self.paren_list(Self::expr)?);
        let mut seed = None;
        if self.eat(K::REPEATABLE) {
            self.expect_punct(b'(')?;
            seed = Some(self.expr()?);
            self.expect_punct(b')')?;
        }
        Ok(TableSample { method, args, seed })
    }

    /// A function call in FROM: no operators can follow it.
    fn table_function(&mut self) -> Result<Expr> {
        let at = self.pos();
        let save = self.i;
        let found = self.primary()?;
        if matches!(found.kind, ExprKind::Column(_)) || self.i == save {
            return Err(Error::new(sqlstate::SYNTAX_ERROR, "a function call is expected").at(at as usize));
        }
        Ok(found)
    }

    fn functions(
        &mut self,
        lateral: bool,
        mut calls: Vec<TableFunction>,
        rows_from: bool,
        pos: Pos,
    ) -> Result<TableRef> {
        let ordinality = self.eat_all(&[K::WITH, K::ORDINALITY]);
        let as_seen = self.alias_as();
        let mut alias = None;
        if as_seen && self.is_punct(b'(') {
            self.outer_column_definitions(&mut calls)?;
        } else {
            let name = if as_seen { Some(self.col_id()?) } else { self.try_alias_name()? };
            if let Some(name) = name {
                let mut columns = Vec::new();
                if self.is_punct(b'(') {
                    // Names, or names with types.
                    let typed = {
                        let second = self.peek_at(2).tok;
                        !matches!(second, Tok::Punct(b',') | Tok::Punct(b')'))
                    };
                    if typed {
                        self.outer_column_definitions(&mut calls)?;
                    } else {
                        columns = self.name_list()?;
                    }
                }
                alias = Some(Alias { name, columns });
            }
        }
        Ok(TableRef::Functions { lateral, calls, rows_from, ordinality, alias, pos })
    }

    /// The column definition list in the alias of a function, or of ROWS FROM.
    fn outer_column_definitions(&mut self, calls: &mut [TableFunction]) -> Result<()> {
        let (pos, count) = (self.pos(), calls.len());
        let Some(first) = calls.first_mut() else { return Ok(()) };
        let inner = std::mem::replace(&mut first.columns, self.column_definitions()?);
        let message = if count > 1 {
            "ROWS FROM() with multiple functions cannot have a column definition list"
        } else if !inner.is_empty() {
            "multiple column definition lists are not allowed for the same function"
        } else {
            return Ok(());
        };
        self.note_mistake(datum::error::sqlstate::SYNTAX_ERROR, message, pos);
        Ok(())
    }

    fn column_definitions(&mut self) -> Result<Vec<(Name, TypeName)>> {
        self.paren_list(|p| {
            let name = p.col_id()?;
            Ok((name, p.collated_type_name()?))
        })
    }

    /// `t`, `t *`, `ONLY t`, `ONLY (t)`.
    pub(crate) fn relation_name(&mut self) -> Result<(QName, bool)> {
        if self.eat(K::ONLY) {
            let paren = self.eat_punct(b'(');
            let name = self.qname()?;
            if paren {
                self.expect_punct(b')')?;
            }
            return Ok((name, true));
        }
        let name = self.qname()?;
        self.eat_op("*");
        Ok((name, false))
    }

    fn try_alias_name(&mut self) -> Result<Option<Name>> {
        if self.format_json_follows() { Ok(None) } else { self.try_col_id() }
    }

    /// AS before an alias.
    fn alias_as(&mut self) -> bool {
        !self.system_time_follows() && self.eat(K::AS)
    }

    fn alias(&mut self) -> Result<Option<Alias>> {
        let name = if self.alias_as() { Some(self.col_id()?) } else { self.try_alias_name()? };
        let Some(name) = name else { return Ok(None) };
        let columns = self.opt_name_list()?;
        Ok(Some(Alias { name, columns }))
    }
}
