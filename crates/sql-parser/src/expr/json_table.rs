//! The `COLUMNS` of `JSON_TABLE`.

use datum::Result;
use sql_eval::sql_json::Form;

use super::string_expr;
use crate::ast::*;
use crate::keywords::K;
use crate::lexer::Tok;
use crate::parser::Parser;

impl Parser<'_> {
    /// `COLUMNS (…)`. Each column and each nested path becomes an argument.
    pub(super) fn json_table_columns(&mut self, args: &mut Vec<Expr>) -> Result<()> {
        self.expect_word("columns")?;
        args.extend(self.nested(|p| p.paren_list(Self::json_table_column))?);
        Ok(())
    }

    fn json_table_column(&mut self) -> Result<Expr> {
        let pos = self.pos();
        let after_path = self.peek_at(1 + usize::from(self.is_word(1, "path"))).tok;
        if matches!(after_path, Tok::String | Tok::Escape | Tok::Dollar) && self.eat_words(&["nested"]) {
            self.eat_words(&["path"]);
            let mut args = vec![self.json_table_path()?];
            let label = if self.eat(K::AS) { Some(self.col_id()?) } else { None };
            self.json_table_columns(&mut args)?;
            return Ok(self.json_node(JsonSyntax { label, ..JsonSyntax::of(Form::Nested) }, args, pos));
        }
        let name = self.col_id()?;
        if self.eat_all(&[K::FOR, K::ORDINALITY]) {
            return Ok(self.json_node(
                JsonSyntax { label: Some(name), ..JsonSyntax::of(Form::Ordinality) },
                Vec::new(),
                pos,
            ));
        }
        let returning = Some(self.type_name()?);
        let form = if self.eat(K::EXISTS) { Form::Exists } else { Form::Value };
        let is_formatted = form == Form::Value && self.json_format()?;
        let mut args =
            vec![if self.eat_words(&["path"]) { self.json_table_path()? } else { path_of_key(&name) }];
        let mut syntax = JsonSyntax { returning, label: Some(name), is_formatted, ..JsonSyntax::of(form) };
        if form == Form::Value {
            let before = self.i;
            self.json_wrapper_and_quotes(&mut syntax.clauses)?;
            if is_formatted || self.i > before {
                syntax.clauses.form = Form::Query;
            }
        }
        self.json_behaviors(&mut syntax.clauses, &mut args)?;
        Ok(self.json_node(syntax, args, pos))
    }

    fn json_table_path(&mut self) -> Result<Expr> {
        let pos = self.pos();
        Ok(string_expr(&self.string()?, pos))
    }
}

/// The path of a column that names none.
fn path_of_key(name: &Name) -> Expr {
    let mut path = b"$.".to_vec();
    datum::json::write_string(name, &mut path);
    string_expr(&String::from_utf8_lossy(&path), NO_POS)
}
