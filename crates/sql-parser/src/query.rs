//! Queries: WITH, SELECT, VALUES, set operations, ORDER BY, LIMIT, row locks.

use datum::error::sqlstate;
use datum::{Error, Result};

use super::ast::*;
use super::expr::expr;
use super::keywords::K;
use super::lexer::Tok;
use super::parser::Parser;
use crate::clause::{LockWaitPolicy, RowLock};

impl Parser<'_> {
    /// A query, in parentheses or not, with WITH, ORDER BY, LIMIT and locking.
    pub(crate) fn query(&mut self) -> Result<Query> {
        self.nested(|p| {
            let with = p.with_clause()?;
            p.query_after_with(with)
        })
    }

    pub(crate) fn query_after_with(&mut self, with: Option<Box<With>>) -> Result<Query> {
        let pos = self.pos();
        let body = self.set_expr(0)?;
        let mut query = Query {
            with,
            body,
            order_by: Vec::new(),
            limit: None,
            offset: None,
            with_ties: false,
            locking: Vec::new(),
            pos,
            end: 0,
        };
        if self.is(K::ORDER) {
            query.order_by = self.order_by()?;
        }
        let mut limit_seen = false;
        loop {
            let at = self.pos();
            match self.kw() {
                K::LIMIT if !limit_seen => {
                    self.next();
                    limit_seen = true;
                    if !self.eat(K::ALL) {
                        query.limit = Some(self.expr()?);
                        if self.is_punct(b',') {
                            return Err(Error::new(
                                sqlstate::SYNTAX_ERROR,
                                "LIMIT #,# syntax is not supported",
                            )
                            .hint("Use separate LIMIT and OFFSET clauses.")
                            .at(at as usize));
                        }
                    }
                }
                K::OFFSET if query.offset.is_none() => {
                    self.next();
                    query.offset = Some(self.expr()?);
                    if !self.eat(K::ROW) {
                        self.eat(K::ROWS);
                    }
                }
                K::FETCH if !limit_seen => {
                    self.next();
                    limit_seen = true;
                    if !self.eat(K::FIRST) {
                        self.expect(K::NEXT)?;
                    }
                    query.limit = Some(if self.is(K::ROW) || self.is(K::ROWS) {
                        expr(ExprKind::Integer("1".into()), at)
                    } else {
                        self.b_expr()?
                    });
                    if !self.eat(K::ROW) {
                        self.expect(K::ROWS)?;
                    }
                    if self.eat_all(&[K::WITH, K::TIES]) {
                        query.with_ties = true;
                        if query.order_by.is_empty() {
                            return Err(Error::new(
                                sqlstate::SYNTAX_ERROR,
                                "WITH TIES cannot be specified without ORDER BY clause",
                            ));
                        }
                    } else {
                        self.expect(K::ONLY)?;
                    }
                }
                K::FOR => {
                    if self.eat_all(&[K::FOR, K::READ, K::ONLY]) {
                        continue;
                    }
                    query.locking.push(self.locking()?);
                }
                _ => break,
            }
        }
        query.end = self.last_end();
        Ok(query)
    }

    fn locking(&mut self) -> Result<Locking> {
        let pos = self.pos();
        self.expect(K::FOR)?;
        let lock = if self.eat(K::UPDATE) {
            RowLock::Update
        } else if self.eat_all(&[K::NO, K::KEY, K::UPDATE]) {
            RowLock::NoKeyUpdate
        } else if self.eat(K::SHARE) {
            RowLock::Share
        } else if self.eat_all(&[K::KEY, K::SHARE]) {
            RowLock::KeyShare
        } else {
            return Err(self.error());
        };
        let of = if self.eat(K::OF) { self.qname_list()? } else { Vec::new() };
        let wait = if self.eat(K::NOWAIT) {
            LockWaitPolicy::NoWait
        } else if self.eat_all(&[K::SKIP, K::LOCKED]) {
            LockWaitPolicy::SkipLocked
        } else {
            LockWaitPolicy::Block
        };
        Ok(Locking { lock, of, wait, pos })
    }

    pub(crate) fn with_clause(&mut self) -> Result<Option<Box<With>>> {
        if !self.eat(K::WITH) {
            return Ok(None);
        }
        let recursive = self.eat(K::RECURSIVE);
        let ctes = self.list(|p| {
            let name = p.col_id()?;
            let columns = p.opt_name_list()?;
            p.expect(K::AS)?;
            let materialized = if p.eat(K::MATERIALIZED) {
                Some(true)
            } else if p.eat_all(&[K::NOT, K::MATERIALIZED]) {
                Some(false)
            } else {
                None
            };
            p.expect_punct(b'(')?;
            let body = p.nested(|p| p.cte_body())?;
            p.expect_punct(b')')?;
            Ok(CteDef {
                name,
                columns,
                materialized,
                body,
                search: p.search_clause()?,
                cycle: p.cycle_clause()?,
            })
        })?;
        Ok(Some(Box::new(With { recursive, ctes })))
    }

    fn cte_body(&mut self) -> Result<CteBody> {
        let with = self.with_clause()?;
        Ok(match self.kw() {
            K::INSERT => CteBody::Insert(Box::new(self.insert(with)?)),
            K::UPDATE => CteBody::Update(Box::new(self.update(with)?)),
            K::MERGE => CteBody::Merge(Box::new(self.merge(with)?)),
            K::DELETE => CteBody::Delete(Box::new(self.delete(with)?)),
            _ => CteBody::Query(Box::new(self.query_after_with(with)?)),
        })
    }

    /// UNION and EXCEPT bind alike, INTERSECT binds tighter.
    fn set_expr(&mut self, min: u8) -> Result<SetExpr> {
        let mut left = self.set_primary()?;
        loop {
            let (op, prec) = match self.kw() {
                K::UNION => (SetOperator::Union, 1),
                K::EXCEPT => (SetOperator::Except, 1),
                K::INTERSECT => (SetOperator::Intersect, 2),
                _ => return Ok(left),
            };
            if prec <= min {
                return Ok(left);
            }
            self.link()?;
            let pos = self.next().pos;
            let all = self.eat(K::ALL);
            if !all {
                self.eat(K::DISTINCT);
            }
            let right = self.set_expr(prec)?;
            left = SetExpr::SetOp { op, all, left: Box::new(left), right: Box::new(right), pos };
        }
    }

    fn set_primary(&mut self) -> Result<SetExpr> {
        if self.is_punct(b'(') {
            self.next();
            let query = self.query()?;
            self.expect_punct(b')')?;
            return Ok(SetExpr::Query(Box::new(query)));
        }
        match self.kw() {
            K::SELECT => Ok(SetExpr::Select(Box::new(self.select()?))),
            K::VALUES => {
                self.next();
                Ok(SetExpr::Values(self.list(|p| p.paren_list(Self::expr))?))
            }
            K::TABLE => {
                let pos = self.next().pos;
                let (name, only) = self.relation_name()?;
                Ok(SetExpr::Select(Box::new(Select {
                    items: vec![SelectItem { expr: expr(ExprKind::Star(Vec::new()), pos), alias: None }],
                    from: vec![TableRef::Relation { name, only, alias: None, sample: None }],
                    ..Select::default()
                })))
            }
            _ => Err(self.error()),
        }
    }

    fn select(&mut self) -> Result<Select> {
        self.expect(K::SELECT)?;
        let mut distinct = Distinct::No;
        if self.eat(K::DISTINCT) {
            distinct = Distinct::All;
            if self.eat(K::ON) {
                distinct = Distinct::On(self.paren_list(Self::expr)?);
            }
        } else {
            self.eat(K::ALL);
        }
        let empty = match self.peek().tok {
            Tok::End | Tok::Punct(b')') | Tok::Punct(b';') => true,
            Tok::Word => matches!(
                self.kw(),
                K::FROM
                    | K::WHERE
                    | K::GROUP
                    | K::HAVING
                    | K::WINDOW
                    | K::UNION
                    | K::INTERSECT
                    | K::EXCEPT
                    | K::ORDER
                    | K::LIMIT
                    | K::OFFSET
                    | K::FETCH
                    | K::FOR
                    | K::INTO
            ),
            _ => false,
        };
        let items = if empty && matches!(distinct, Distinct::No) { Vec::new() } else { self.select_items()? };
        let mut select = Select { distinct, items, ..Select::default() };
        if self.eat(K::INTO) {
            let temporary = self.eat(K::TEMPORARY) || self.eat(K::TEMP);
            let options = if temporary { Vec::new() } else { self.unlogged() };
            self.eat(K::TABLE);
            select.into = Some(Box::new(IntoClause { name: self.qname()?, temporary, options }));
        }
        if self.eat(K::FROM) {
            select.from = self.from_list()?;
            select.system_time = self.from_system_time()?;
        }
        if self.eat(K::WHERE) {
            select.filter = Some(self.expr()?);
        }
        if self.is(K::GROUP) {
            self.next();
            self.expect(K::BY)?;
            if self.eat(K::DISTINCT) {
                select.group_distinct = true;
            } else {
                self.eat(K::ALL);
            }
            select.group_by = self.list(Self::group_item)?;
        }
        if self.eat(K::HAVING) {
            select.having = Some(self.expr()?);
        }
        if self.eat(K::WINDOW) {
            select.windows = self.list(|p| {
                let name = p.col_id()?;
                p.expect(K::AS)?;
                Ok((name, p.window_spec()?))
            })?;
        }
        Ok(select)
    }

    pub(crate) fn select_items(&mut self) -> Result<Vec<SelectItem>> {
        self.list(|p| {
            let pos = p.pos();
            if p.eat_op("*") {
                return Ok(SelectItem { expr: expr(ExprKind::Star(Vec::new()), pos), alias: None });
            }
            let value = p.expr()?;
            let alias = if p.eat(K::AS) { Some(p.col_label()?) } else { p.try_bare_label()? };
            Ok(SelectItem { expr: value, alias })
        })
    }

    fn group_item(&mut self) -> Result<GroupItem> {
        if self.is_punct(b'(') && self.is_punct_at(1, b')') {
            self.i += 2;
            return Ok(GroupItem::Empty);
        }
        if self.is_punct_at(1, b'(') {
            if self.eat(K::ROLLUP) {
                return Ok(GroupItem::Rollup(self.paren_list(Self::expr)?));
            }
            if self.eat(K::CUBE) {
                return Ok(GroupItem::Cube(self.paren_list(Self::expr)?));
            }
        }
        if self.eat_all(&[K::GROUPING, K::SETS]) {
            return self.nested(|p| Ok(GroupItem::Sets(p.paren_list(Self::group_item)?)));
        }
        Ok(GroupItem::Expr(self.expr()?))
    }

    /// ORDER BY …
    pub(crate) fn order_by(&mut self) -> Result<Vec<OrderItem>> {
        self.expect(K::ORDER)?;
        self.expect(K::BY)?;
        self.list(|p| {
            let value = p.expr()?;
            let mut item = OrderItem { expr: value, desc: false, nulls_first: None, using: None };
            if p.eat(K::USING) {
                let op = p.operator()?;
                item.desc = op.symbol.trim_start_matches(['~', '*', '#']).starts_with('>');
                item.using = Some(op);
            } else if p.eat(K::DESC) {
                item.desc = true;
            } else {
                p.eat(K::ASC);
            }
            item.nulls_first = p.nulls_order()?;
            Ok(item)
        })
    }

    pub(crate) fn nulls_order(&mut self) -> Result<Option<bool>> {
        if self.is(K::NULLS) && matches!(self.kw_at(1), K::FIRST | K::LAST) {
            self.next();
            return Ok(Some(self.next().kw == K::FIRST));
        }
        Ok(None)
    }
}
