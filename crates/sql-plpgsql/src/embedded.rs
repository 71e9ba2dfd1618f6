//! SQL inside of a routine: finds where an expression or a statement ends, and parses it on its own.

use datum::Result;
use sql::parse::ast::{self, ExprKind, Pos};
use sql::parse::keywords::K;
use sql::parse::lexer::{Tok, Token};
use sql::parse::parser::Parser;
use sql::parse::{Parsed, leftmost, system_time};

use super::compiler::{Compiler, syntax};
use super::program::*;

/// Whether a statement is SELECT … INTO, which creates a table.
pub fn is_select_into(parsed: &Parsed) -> bool {
    let ast::Statement::Query(query) = &*parsed.statement else { return false };
    leftmost(&query.body).is_some_and(|select| select.into.is_some())
}

impl<'a> Compiler<'a> {
    /// Moves to the first of `ends` outside of parentheses: words or punctuation. Returns the text before it. The first
    /// of `ends` is named if none comes.
    pub fn text_until(&mut self, ends: &[&str], form: Form) -> Result<&'a str> {
        let what = if form == Form::Statement { "SQL statement" } else { "SQL expression" };
        let (first, start) = (self.p.i, self.p.pos());
        let mut depth = 0usize;
        loop {
            let token = self.p.peek();
            let text = self.p.text(token);
            if depth == 0 && ends.iter().any(|end| end.eq_ignore_ascii_case(text)) {
                break;
            }
            match token.tok {
                Tok::Punct(b'(' | b'[') => depth += 1,
                Tok::Punct(b')' | b']') if depth > 0 => depth -= 1,
                Tok::End | Tok::Punct(b';') if depth == 0 => {
                    let end = ends.first().copied().unwrap_or_default().to_ascii_uppercase();
                    return Err(syntax(format!("missing \"{end}\" at end of {what}"), token.pos));
                }
                Tok::End | Tok::Punct(b';' | b')' | b']') => return Err(self.near("mismatched parentheses")),
                _ => {}
            }
            self.p.next();
        }
        if self.p.i == first {
            return Err(self.near(if form == Form::Statement {
                "missing SQL statement"
            } else {
                "missing expression"
            }));
        }
        Ok(self.source(start, self.p.last_end()))
    }

    pub fn source(&self, start: Pos, end: Pos) -> &'a str {
        self.p.src.get(start as usize..end as usize).unwrap_or_default()
    }

    /// An expression, up to one of `ends`.
    pub fn expression(&mut self, ends: &[&str]) -> Result<Sql> {
        let (first, start) = (self.p.i, self.p.pos());
        let alone = self.try_target()?.filter(|target| target.field.is_none());
        let after = std::mem::replace(&mut self.p.i, first);
        let text = self.text_until(ends, Form::Expression)?;
        let mut sql = self.sql(text, start, Form::Expression, |p| select(p, 0))?;
        // A variable may have the name of a key word such as USER, which SQL does not read as a column.
        let is_reference = |e: &ast::Expr| matches!(e.kind, ExprKind::Column(_) | ExprKind::Param(_));
        if after == self.p.i && first_item(&sql.parsed.statement).is_some_and(is_reference) {
            sql.variable = alone.map(|target| target.variable);
        }
        Ok(sql)
    }

    /// Expressions with commas between them. `ends` contains the comma.
    pub fn expressions(&mut self, ends: &[&str]) -> Result<Vec<Sql>> {
        let mut list = vec![self.expression(ends)?];
        while self.p.eat_punct(b',') {
            list.push(self.expression(ends)?);
        }
        Ok(list)
    }

    /// A statement, up to one of `ends`.
    pub fn query(&mut self, ends: &[&str]) -> Result<Sql> {
        let start = self.p.pos();
        let text = self.text_until(ends, Form::Statement)?;
        self.sql(text, start, Form::Statement, |p| p.statement())
    }

    /// The condition of a WHEN that lists values of the CASE operand.
    pub fn case_condition(&mut self, operand: &str) -> Result<Sql> {
        let start = self.p.pos();
        let values = self.text_until(&["then"], Form::Expression)?;
        self.sql(values, start, Form::Expression, |p| select(p, 0))?;
        self.sql(&format!("\"{operand}\" IN ({values})"), start, Form::Expression, |p| select(p, 0))
    }

    /// `target := value`. The target begins at token `first`, and the next token follows its name.
    pub fn assignment(&mut self, first: usize) -> Result<Sql> {
        let name_tokens = self.p.i - first;
        let is_whole = self.eat_assign();
        self.p.i = first;
        let start = self.p.pos();
        let text = self.text_until(&[";"], Form::Assignment)?;
        self.sql(text, start, Form::Assignment, |p| match is_whole {
            true => select(p, name_tokens + 1),
            false => assignment_to_part(p, name_tokens),
        })
    }

    /// An SQL statement, up to its semicolon. Spaces replace INTO and its targets, so that positions stay the same.
    pub fn sql_with_into(&mut self) -> Result<(Sql, Option<IntoClause>)> {
        let start = self.p.pos();
        let defines_routine = self.is("create")
            && [1, 3].iter().any(|n| self.is_at(*n, "function") || self.is_at(*n, "procedure"));
        // There, INTO names the store.
        let backs_up = self.is("backup")
            || self.is("create") && self.is_at(1, "changefeed")
            || self.is("create") && self.is_at(if self.is_at(1, "or") { 3 } else { 1 }, "schedule");
        let (mut text, mut copied, mut into) = (String::new(), start, None);
        let (mut parentheses, mut blocks, mut previous) = (0usize, 0usize, K::IDENT);
        loop {
            let token = self.p.peek();
            match (token.tok, token.kw) {
                (Tok::End, _) => return Err(self.near("unexpected end of function definition")),
                (Tok::Punct(b';'), _) if parentheses == 0 && blocks == 0 => break,
                (Tok::Punct(b'('), _) => parentheses += 1,
                (Tok::Punct(b')'), _) => parentheses = parentheses.saturating_sub(1),
                // The body of BEGIN ATOMIC contains semicolons.
                (_, K::BEGIN | K::CASE) if defines_routine && parentheses == 0 => blocks += 1,
                (_, K::END) if parentheses == 0 => blocks = blocks.saturating_sub(1),
                (_, K::INTO) if !backs_up && !matches!(previous, K::INSERT | K::MERGE | K::AS) => {
                    if into.is_some() {
                        return Err(self.near("INTO specified more than once"));
                    }
                    into = self.into_clause()?;
                    text.push_str(self.source(copied, token.pos));
                    copied = self.p.pos();
                    text.push_str(&" ".repeat((copied - token.pos) as usize));
                    continue;
                }
                _ => {}
            }
            previous = self.p.next().kw;
        }
        text.push_str(self.source(copied, self.p.last_end()));
        Ok((self.sql(text.trim_end(), start, Form::Statement, |p| p.statement())?, into))
    }

    /// `INTO [STRICT] targets`, if it follows.
    pub fn into_clause(&mut self) -> Result<Option<IntoClause>> {
        if !self.eat("into") {
            return Ok(None);
        }
        let is_strict = self.eat("strict");
        Ok(Some(IntoClause { targets: self.targets()?, is_strict }))
    }

    /// Parses a text that stands at `start` in the body.
    pub fn sql(
        &mut self,
        text: &str,
        start: Pos,
        form: Form,
        read: impl FnOnce(&mut Parser<'_>) -> Result<ast::Statement>,
    ) -> Result<Sql> {
        let parsed = Parser::new(text).and_then(|mut p| {
            p.has_result_variable = true;
            let statement = read(&mut p)?;
            if let Some(clause) = p.system_time.take() {
                system_time::check(&statement, clause)?;
            }
            if p.peek().tok != Tok::End {
                return Err(p.error());
            }
            Ok(Parsed::new(statement, text.into(), 0, text.len(), p.max_param))
        });
        let parsed = parsed.map_err(|mut error| {
            let position = &mut error.fields_mut().position;
            *position = position.map(|at| at.saturating_add(start as usize));
            error
        })?;
        self.sql_count += 1;
        Ok(Sql { id: self.sql_count - 1, parsed, form, scope: self.scope, variable: None })
    }
}

/// Reads the tokens from number `at` on as if SELECT stood before them.
fn select(p: &mut Parser<'_>, at: usize) -> Result<ast::Statement> {
    p.i = at;
    let next = p.peek();
    if next.tok == Tok::End || next.kw == K::FROM {
        return Err(p.error());
    }
    if let Some(into) = p.toks.iter().find(|token| token.kw == K::INTO) {
        return Err(p.error_at(*into));
    }
    p.toks.insert(at, Token { tok: Tok::Word, kw: K::SELECT, pos: next.pos, end: next.pos });
    p.statement()
}

/// `a[i].f := value` becomes a SELECT of `a` with this part replaced.
fn assignment_to_part(p: &mut Parser<'_>, name_tokens: usize) -> Result<ast::Statement> {
    let node = |kind: ExprKind| ast::Expr { kind, pos: 0 };
    let mut name = Vec::new();
    while p.i < name_tokens {
        let token = p.peek();
        name.push(match token.tok {
            Tok::Param => {
                p.next();
                ast::Name { text: p.text(token).into(), pos: token.pos }
            }
            _ => p.col_label()?,
        });
        if p.i < name_tokens {
            p.expect_punct(b'.')?;
        }
    }
    let mut part = node(ExprKind::Column(name));
    loop {
        if p.is_punct(b'[') {
            part = node(ExprKind::Subscript(Box::new(part), p.subscripts()?));
        } else if p.eat_punct(b'.') {
            part = node(ExprKind::Field(Box::new(part), p.col_label()?));
        } else {
            break;
        }
        p.link()?;
    }
    if p.peek().tok != Tok::Assign && !p.is_op("=") {
        return Err(p.error());
    }
    let at = p.i + 1;
    let mut statement = select(p, at)?;
    if let ast::Statement::Query(query) = &mut statement
        && let ast::SetExpr::Select(select) = &mut query.body
        && let [item] = select.items.as_mut_slice()
    {
        let value = Box::new(std::mem::replace(&mut item.expr, node(ExprKind::Null)));
        item.expr = node(ExprKind::AssignPart(Box::new(part), value));
        return Ok(statement);
    }
    Err(syntax("assignment source must return one column", 0))
}

fn first_item(statement: &ast::Statement) -> Option<&ast::Expr> {
    let ast::Statement::Query(query) = statement else { return None };
    leftmost(&query.body)?.items.first().map(|item| &item.expr)
}
