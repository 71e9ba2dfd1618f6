//! Lists of statements, and the statements that neither branch nor use cursors.

use datum::error::sqlstate;
use datum::{Error, Result, Type};
use sql::parse::ast::Pos;
use sql::parse::lexer::Tok;
use sql::parse::stack::{too_deep, with_stack};

use super::compiler::{Compiler, syntax};
use super::program::*;

/// Most levels of nested statements.
const DEPTH_MAX: u32 = 200;

impl Compiler<'_> {
    /// Statements, up to a word that ends a list.
    pub fn statements(&mut self) -> Result<Vec<Statement>> {
        if self.depth >= DEPTH_MAX {
            return Err(too_deep());
        }
        self.depth += 1;
        let mut list = Vec::new();
        while !self.is_any(&["end", "else", "elsif", "elseif", "when", "exception"])
            || self.is_assignment()?
        {
            if !self.eat("null") {
                list.push(with_stack(|| self.statement())?);
            }
            self.p.expect_punct(b';')?;
        }
        self.depth -= 1;
        Ok(list)
    }

    /// Whether a name and `:=`, `=`, `[` or more fields follow. Most key words can be names of variables.
    fn is_assignment(&mut self) -> Result<bool> {
        let start = self.p.i;
        let found =
            !self.path()?.is_empty() && (self.p.is_punct(b'[') || self.p.is_punct(b'.') || self.eat_assign());
        self.p.i = start;
        Ok(found)
    }

    /// One statement, without its semicolon.
    fn statement(&mut self) -> Result<Statement> {
        let label = self.label()?;
        if self.is_any(&["declare", "begin"]) {
            return self.block(label);
        }
        let line = self.line_at(self.p.pos());
        let action = if self.is_any(&["loop", "while", "for", "foreach"]) {
            self.loop_statement(label)?
        } else if label.is_some() {
            return Err(self.p.error());
        } else if self.is_assignment()? {
            self.assign()?
        } else {
            self.command()?
        };
        Ok(Statement { line, action })
    }

    fn assign(&mut self) -> Result<Action> {
        let (first, pos) = (self.p.i, self.p.pos());
        let path = self.path()?;
        let Some((variable, parts)) = self.find(&path) else {
            self.p.i = first;
            return Err(self.unknown_variable());
        };
        self.check_assignable(variable, pos)?;
        // What follows the field is a part of its value.
        if path.len() > parts + 1 {
            self.p.i -= 2;
        }
        let target = Target { variable, field: path.get(parts).map(|field| field.text.clone()) };
        Ok(Action::Assign(target, self.assignment(first)?))
    }

    /// A statement that begins with a key word.
    fn command(&mut self) -> Result<Action> {
        let token = self.p.peek();
        if token.tok != Tok::Word {
            return Err(self.p.error());
        }
        self.p.next();
        let word = self.p.text(token).to_ascii_lowercase();
        Ok(match word.as_str() {
            "if" => self.if_statement()?,
            "case" => self.case_statement()?,
            "exit" | "continue" => self.exit(word == "continue", token.pos)?,
            "return" => self.return_statement(token.pos)?,
            "raise" => Action::Raise(self.raise()?),
            "assert" => {
                let condition = self.expression(&[";", ","])?;
                let message = if self.p.eat_punct(b',') { Some(self.expression(&[";"])?) } else { None };
                Action::Assert { condition, message }
            }
            "get" => self.diagnostics(token.pos)?,
            "execute" => self.execute()?,
            "perform" => {
                self.p.i -= 1;
                let text = self.text_until(&[";"], Form::Statement)?;
                let query = format!("SELECT{}", text.get(word.len()..).unwrap_or_default());
                Action::Perform(self.sql(&query, token.pos + 1, Form::Statement, |p| p.statement())?)
            }
            "open" => self.open()?,
            "fetch" | "move" => self.fetch(word == "move", token.pos)?,
            "close" => Action::Close(self.cursor()?),
            "commit" | "rollback" => {
                let chain = self.eat("and") && {
                    let chain = !self.eat("no");
                    self.expect("chain")?;
                    chain
                };
                Action::EndTransaction { commit: word == "commit", chain }
            }
            "call" => {
                let first = self.p.i - 1;
                self.p.i = first;
                let sql = self.query(&[";"])?;
                let end = std::mem::replace(&mut self.p.i, first);
                let args = self.call_arguments(end)?;
                self.p.i = end;
                Action::Call(sql, args)
            }
            "do" => {
                self.p.i -= 1;
                Action::Do(self.query(&[";"])?)
            }
            _ => {
                self.p.i -= 1;
                let (sql, into) = self.sql_with_into()?;
                Action::Sql(sql, into)
            }
        })
    }

    /// The arguments of a CALL that has been parsed, and that ends before token number `end`.
    fn call_arguments(&mut self, end: usize) -> Result<Vec<CallArgument>> {
        while self.p.i < end && !self.p.eat_punct(b'(') {
            self.p.next();
        }
        let mut args = Vec::new();
        while self.p.i < end && !self.p.is_punct(b')') {
            let name = self.argument_name()?;
            let start = self.p.i;
            let target = self.try_target()?;
            let after = std::mem::replace(&mut self.p.i, start);
            self.text_until(&[")", ","], Form::Expression)?;
            args.push(CallArgument { name, target: target.filter(|_| after == self.p.i) });
            self.p.eat_punct(b',');
        }
        Ok(args)
    }

    /// `name :=` or `name =>` before an argument.
    pub fn argument_name(&mut self) -> Result<Option<smol_str::SmolStr>> {
        let after = self.p.peek_at(1);
        if after.tok != Tok::Assign && self.p.text(after) != "=>" {
            return Ok(None);
        }
        let name = self.p.col_label()?;
        self.p.next();
        Ok(Some(name.text))
    }

    /// `text [INTO targets] [USING values]`, in either order.
    fn execute(&mut self) -> Result<Action> {
        let text = self.expression(&[";", "into", "using"])?;
        let mut into = self.into_clause()?;
        let using = if self.eat("using") { self.expressions(&[";", ",", "into"])? } else { Vec::new() };
        if into.is_none() {
            into = self.into_clause()?;
        }
        Ok(Action::Execute(Dynamic { text, using }, into))
    }

    /// A query, or `EXECUTE text [USING values]`, up to `end`.
    pub fn static_or_dynamic(&mut self, end: &str) -> Result<Query> {
        if !self.eat("execute") {
            return self.query(&[end]).map(Query::Static);
        }
        let text = self.expression(&[end, "using"])?;
        let using = if self.eat("using") { self.expressions(&[end, ","])? } else { Vec::new() };
        Ok(Query::Dynamic(Dynamic { text, using }))
    }

    /// RETURN, RETURN NEXT and RETURN QUERY.
    fn return_statement(&mut self, pos: Pos) -> Result<Action> {
        let mismatch =
            |message: String, pos: Pos| Error::new(sqlstate::DATATYPE_MISMATCH, message).at(pos as usize);
        let start = self.p.i;
        let is_variable = self.try_target()?.is_some();
        self.p.i = start;
        // A variable named "next" or "query" hides the key word.
        let form = match is_variable && !self.header.is_set {
            true => None,
            false => self.choice(&[("next", "RETURN NEXT"), ("query", "RETURN QUERY")]),
        };
        if let Some(form) = form.filter(|_| !self.header.is_set) {
            return Err(mismatch(format!("cannot use {form} in a non-SETOF function"), pos));
        }
        if form == Some("RETURN QUERY") {
            return self.static_or_dynamic(";").map(Action::ReturnQuery);
        }
        let without_value = if form.is_none() && self.header.is_set {
            Some("function returning set")
        } else if self.has_outputs() {
            Some("function with OUT parameters")
        } else if form.is_none() && self.header.result == Type::Void && self.header.trigger_row.is_none() {
            Some("function returning void")
        } else {
            None
        };
        let value = match without_value {
            None => Some(self.expression(&[";"])?),
            Some(_) if self.p.is_punct(b';') => None,
            Some(_) if self.header.is_procedure && !self.has_outputs() => {
                return Err(syntax("RETURN cannot have a parameter in a procedure", self.p.pos()));
            }
            Some(what) => {
                let message = format!("{} cannot have a parameter in {what}", form.unwrap_or("RETURN"));
                let error = mismatch(message, self.p.pos());
                let is_set = form.is_none() && self.header.is_set;
                return Err(if is_set { error.hint("Use RETURN NEXT or RETURN QUERY.") } else { error });
            }
        };
        Ok(if form.is_some() { Action::ReturnNext(value) } else { Action::Return(value) })
    }
}
