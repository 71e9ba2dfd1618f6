//! The functions of SQL/JSON, and `IS JSON`.
//!
//! Their names are no key words, because users have functions and columns with these names. A call is read like any
//! other, and comes here only when its arguments are followed by something else than the closing parenthesis.

use datum::error::sqlstate;
use datum::{Error, Result};
use sql_eval::sql_json::{Behavior, Clauses, Form, ItemType, Wrapper};

use super::expr;
use crate::ast::*;
use crate::keywords::K;
use crate::parser::Parser;

impl Parser<'_> {
    /// The rest of a call, up to its closing parenthesis.
    pub(super) fn json_clauses(&mut self, form: Form, call: &mut FunctionCall, pos: Pos) -> Result<()> {
        let mut syntax = JsonSyntax::of(form);
        let mut args: Vec<Expr> = std::mem::take(&mut call.args).into_iter().map(|arg| arg.value).collect();
        match (form, args.len()) {
            (Form::Object | Form::Array, 0) => {}
            (Form::Object | Form::ObjectAgg, 1) => {
                self.json_member_value(&mut args)?;
                while form == Form::Object && self.eat_punct(b',') {
                    args.push(self.expr()?);
                    self.json_member_value(&mut args)?;
                }
                self.json_on_null(&mut syntax.clauses);
                syntax.clauses.unique_keys = self.json_unique_keys();
            }
            (Form::Array, _) | (Form::ArrayAgg, 1) => {
                self.format_of_last(&mut args)?;
                while form == Form::Array && self.eat_punct(b',') {
                    args.push(self.expr()?);
                    self.format_of_last(&mut args)?;
                }
                if self.is(K::ORDER) {
                    call.order_by = self.order_by()?;
                }
                self.json_on_null(&mut syntax.clauses);
            }
            (Form::Parse | Form::Serialize, 1) => {
                self.format_of_last(&mut args)?;
                syntax.clauses.unique_keys = form == Form::Parse && self.json_unique_keys();
            }
            (Form::Exists | Form::Value | Form::Query | Form::Table, 1 | 2) => {
                self.json_input(&mut syntax, &mut args)?
            }
            _ => return Err(self.error()),
        }
        if !matches!(form, Form::Parse | Form::Exists | Form::Table) {
            syntax.returning = self.json_returning(form)?;
        }
        match form {
            Form::Table => self.json_table_columns(&mut args)?,
            Form::Query => self.json_wrapper_and_quotes(&mut syntax.clauses)?,
            _ => {}
        }
        if matches!(form, Form::Exists | Form::Value | Form::Query | Form::Table) {
            self.json_behaviors(&mut syntax.clauses, &mut args)?;
        }
        let order_by = std::mem::take(&mut call.order_by);
        *call = FunctionCall { order_by, ..Self::json_call(syntax, args, pos) };
        Ok(())
    }

    /// After `IS [NOT] JSON`.
    pub(super) fn json_predicate(&mut self, operand: Expr, pos: Pos) -> Expr {
        let types = [
            ("value", ItemType::Any),
            ("scalar", ItemType::Scalar),
            ("array", ItemType::Array),
            ("object", ItemType::Object),
        ];
        let mut syntax = JsonSyntax::of(Form::Predicate);
        syntax.clauses.item = types
            .into_iter()
            .find(|(word, _)| self.eat_words(&[*word]))
            .map_or(ItemType::Any, |found| found.1);
        syntax.clauses.unique_keys = self.json_unique_keys();
        self.json_node(syntax, vec![operand], pos)
    }

    pub(super) fn query_follows(&self) -> bool {
        matches!(self.kw(), K::SELECT | K::WITH | K::TABLE)
            || (self.is(K::VALUES) && self.is_punct_at(1, b'('))
    }

    /// `JSON_ARRAY(query)` stands for `(SELECT JSON_ARRAYAGG(q.a) FROM (query) q (a))`.
    pub(super) fn json_array_query(&mut self, pos: Pos) -> Result<Expr> {
        let query = Box::new(self.query()?);
        if crate::leftmost(&query.body).is_some_and(|select| select.items.len() != 1) {
            return Err(
                Error::new(sqlstate::SYNTAX_ERROR, "subquery must return only one column").at(pos as usize)
            );
        }
        let name = |text: &str| Name { text: text.into(), pos: NO_POS };
        let mut args = vec![expr(ExprKind::Column(vec![name("q"), name("a")]), NO_POS)];
        self.format_of_last(&mut args)?;
        let syntax =
            JsonSyntax { returning: self.json_returning(Form::Array)?, ..JsonSyntax::of(Form::ArrayAgg) };
        self.expect_punct(b')')?;
        let alias = Some(Alias { name: name("q"), columns: vec![name("a")] });
        let select = Select {
            items: vec![SelectItem {
                expr: self.json_node(syntax, args, pos),
                alias: Some(name("json_array")),
            }],
            from: vec![TableRef::Query { lateral: false, query, alias, pos }],
            ..Select::default()
        };
        let outer =
            Query { body: SetExpr::Select(Box::new(select)), pos, end: self.last_end(), ..Query::empty() };
        Ok(expr(ExprKind::Subquery(Box::new(outer)), pos))
    }

    pub(super) fn json_node(&mut self, syntax: JsonSyntax, args: Vec<Expr>, pos: Pos) -> Expr {
        expr(ExprKind::Function(Box::new(Self::json_call(syntax, args, pos))), pos)
    }

    fn json_call(syntax: JsonSyntax, args: Vec<Expr>, pos: Pos) -> FunctionCall {
        let own = Some(syntax.clauses.form.name()).filter(|name| !name.is_empty()).unwrap_or("?column?");
        let name = ["pg_catalog", own].map(|text| Name { text: text.into(), pos }).to_vec();
        let args = args.into_iter().map(|value| Arg { name: None, value }).collect();
        FunctionCall { json: Some(Box::new(syntax)), ..FunctionCall::new(name, args) }
    }

    /// The value after a key.
    fn json_member_value(&mut self, args: &mut Vec<Expr>) -> Result<()> {
        if !self.eat(K::VALUE) {
            self.expect_punct(b':')?;
        }
        args.push(self.expr()?);
        self.format_of_last(args)
    }

    /// What is still missing of `document [FORMAT JSON], path [AS name] [PASSING …]`.
    fn json_input(&mut self, syntax: &mut JsonSyntax, args: &mut Vec<Expr>) -> Result<()> {
        if args.len() == 1 {
            self.format_of_last(args)?;
            self.expect_punct(b',')?;
            args.push(self.expr()?);
        }
        if syntax.clauses.form == Form::Table && self.eat(K::AS) {
            syntax.label = Some(self.col_id()?);
        }
        if self.eat_words(&["passing"]) {
            syntax.variables = self.list(|p| {
                args.push(p.expr()?);
                p.format_of_last(args)?;
                p.expect(K::AS)?;
                p.col_label()
            })?;
        }
        Ok(())
    }

    pub(crate) fn format_json_follows(&self) -> bool {
        self.is_word(0, "format") && self.is_word(1, "json")
    }

    /// `FORMAT JSON [ENCODING UTF8]`
    pub(super) fn json_format(&mut self) -> Result<bool> {
        let is_formatted = self.eat_words(&["format", "json"]);
        if is_formatted && self.eat(K::ENCODING) && !self.eat_words(&["utf8"]) {
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, "unsupported JSON encoding")
                .hint("Only UTF8 JSON encoding is supported.")
                .at(self.pos() as usize));
        }
        Ok(is_formatted)
    }

    fn format_of_last(&mut self, args: &mut Vec<Expr>) -> Result<()> {
        if self.json_format()?
            && let Some(value) = args.pop()
        {
            let pos = value.pos;
            args.push(self.json_node(JsonSyntax::of(Form::Format), vec![value], pos));
        }
        Ok(())
    }

    fn json_on_null(&mut self, clauses: &mut Clauses) {
        if self.eat_words(&["null", "on", "null"]) {
            clauses.absent_on_null = false;
        } else if self.eat_words(&["absent", "on", "null"]) {
            clauses.absent_on_null = true;
        }
    }

    fn json_unique_keys(&mut self) -> bool {
        let is_unique = self.eat_all(&[K::WITH, K::UNIQUE]);
        if is_unique || self.eat_all(&[K::WITHOUT, K::UNIQUE]) {
            self.eat_words(&["keys"]);
        }
        is_unique
    }

    fn json_returning(&mut self, form: Form) -> Result<Option<TypeName>> {
        if !self.eat(K::RETURNING) {
            return Ok(None);
        }
        let ty = self.type_name()?;
        let pos = self.pos();
        if self.json_format()? && form == Form::Value {
            let message = "cannot specify FORMAT JSON in RETURNING clause of JSON_VALUE()";
            return Err(Error::new(sqlstate::SYNTAX_ERROR, message).at(pos as usize));
        }
        Ok(Some(ty))
    }

    pub(super) fn json_wrapper_and_quotes(&mut self, clauses: &mut Clauses) -> Result<()> {
        let is_wrapped = self.eat(K::WITH);
        if is_wrapped && self.eat_words(&["conditional"]) {
            clauses.wrapper = Wrapper::Conditional;
        } else if is_wrapped {
            self.eat_words(&["unconditional"]);
            clauses.wrapper = Wrapper::Unconditional;
        }
        if is_wrapped || self.eat(K::WITHOUT) {
            self.eat(K::ARRAY);
            self.expect_word("wrapper")?;
        }
        clauses.omit_quotes = self.eat_words(&["omit", "quotes"]);
        if clauses.omit_quotes || self.eat_words(&["keep", "quotes"]) {
            self.eat_words(&["on", "scalar", "string"]);
        }
        Ok(())
    }

    /// `… ON EMPTY` and `… ON ERROR`. The expressions after DEFAULT become arguments.
    pub(super) fn json_behaviors(&mut self, clauses: &mut Clauses, args: &mut Vec<Expr>) -> Result<()> {
        let mut allows_empty = matches!(clauses.form, Form::Value | Form::Query);
        while let Some(behavior) = self.json_behavior() {
            if behavior == Behavior::Default {
                args.push(self.expr()?);
            }
            self.expect(K::ON)?;
            if !(std::mem::take(&mut allows_empty) && self.eat_words(&["empty"])) {
                clauses.on_error = behavior;
                return self.expect_word("error");
            }
            clauses.on_empty = behavior;
        }
        Ok(())
    }

    fn json_behavior(&mut self) -> Option<Behavior> {
        let found = Behavior::ALL.into_iter().find(|(_, words)| self.eat_words(words));
        found.map(|found| found.0).or_else(|| self.eat_words(&["empty"]).then_some(Behavior::EmptyArray))
    }
}
