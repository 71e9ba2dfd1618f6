//! RAISE and GET DIAGNOSTICS.

use datum::error::sqlstate;
use datum::{Error, Result};
use smol_str::SmolStr;
use sql::parse::ast::Pos;

use super::compiler::{Compiler, syntax};
use super::conditions;
use super::program::*;

const LEVELS: &[(&str, Level)] = &[
    ("debug", Level::Debug),
    ("log", Level::Log),
    ("info", Level::Info),
    ("notice", Level::Notice),
    ("warning", Level::Warning),
    ("exception", Level::Exception),
];

const OPTIONS: &[(&str, RaiseOption)] = &[
    ("errcode", RaiseOption::Errcode),
    ("message", RaiseOption::Message),
    ("detail", RaiseOption::Detail),
    ("hint", RaiseOption::Hint),
    ("column", RaiseOption::Column),
    ("constraint", RaiseOption::Constraint),
    ("datatype", RaiseOption::Datatype),
    ("table", RaiseOption::Table),
    ("schema", RaiseOption::Schema),
];

const DIAGNOSTICS: &[(&str, Diagnostic)] = &[
    ("row_count", Diagnostic::RowCount),
    ("pg_routine_oid", Diagnostic::RoutineOid),
    ("pg_context", Diagnostic::Context),
    ("pg_exception_context", Diagnostic::ErrorContext),
    ("returned_sqlstate", Diagnostic::Error(RaiseOption::Errcode)),
    ("message_text", Diagnostic::Error(RaiseOption::Message)),
    ("pg_exception_detail", Diagnostic::Error(RaiseOption::Detail)),
    ("pg_exception_hint", Diagnostic::Error(RaiseOption::Hint)),
    ("column_name", Diagnostic::Error(RaiseOption::Column)),
    ("constraint_name", Diagnostic::Error(RaiseOption::Constraint)),
    ("pg_datatype_name", Diagnostic::Error(RaiseOption::Datatype)),
    ("table_name", Diagnostic::Error(RaiseOption::Table)),
    ("schema_name", Diagnostic::Error(RaiseOption::Schema)),
];

impl Compiler<'_> {
    /// What follows RAISE.
    pub fn raise(&mut self) -> Result<Raise> {
        let mut raise = Raise {
            level: Level::Exception,
            condition: None,
            format: None,
            args: Vec::new(),
            options: Vec::new(),
        };
        if self.p.is_punct(b';') {
            return Ok(raise);
        }
        raise.level = self.choice(LEVELS).unwrap_or(Level::Exception);
        if self.p.is_string() {
            raise.format = Some(self.p.string()?);
            if self.p.eat_punct(b',') {
                raise.args = self.expressions(&[";", ",", "using"])?;
            }
        } else if self.eat("sqlstate") {
            raise.condition = Some(self.sqlstate()?);
        } else if !self.is("using") {
            let name = self.identifier()?;
            conditions::code_of(&name)?;
            raise.condition = Some(name.text);
        }
        if self.eat("using") {
            while raise.options.is_empty() || self.p.eat_punct(b',') {
                let option =
                    self.choice(OPTIONS).ok_or_else(|| self.near("unrecognized RAISE statement option"))?;
                if !self.eat_assign() {
                    return Err(self.near("syntax error, expected \"=\""));
                }
                raise.options.push((option, self.expression(&[";", ","])?));
            }
        }
        if !self.p.is_punct(b';') {
            return Err(self.p.error());
        }
        let wanted = raise.format.as_ref().map_or(0, |format| format.replace("%%", "").matches('%').count());
        if wanted != raise.args.len() {
            let what = if wanted < raise.args.len() { "many" } else { "few" };
            return Err(Error::new(
                sqlstate::SYNTAX_ERROR,
                format!("too {what} parameters specified for RAISE"),
            ));
        }
        Ok(raise)
    }

    /// The string after SQLSTATE.
    pub fn sqlstate(&mut self) -> Result<SmolStr> {
        let start = self.p.i;
        let code = self.p.string()?;
        if !conditions::is_code(&code) {
            self.p.i = start;
            return Err(self.near("invalid SQLSTATE code"));
        }
        Ok(code.into())
    }

    /// What follows GET.
    pub fn diagnostics(&mut self, pos: Pos) -> Result<Action> {
        let is_stacked = self.choice(&[("current", false), ("stacked", true)]) == Some(true);
        self.expect("diagnostics")?;
        let mut items = Vec::new();
        while items.is_empty() || self.p.eat_punct(b',') {
            let at = self.p.pos();
            let target = self.target()?;
            if self.is_record(&target) || self.p.is_punct(b'[') {
                let name = &self.variables[target.variable].name;
                return Err(syntax(format!("\"{name}\" is not a scalar variable"), at));
            }
            if !self.eat_assign() {
                return Err(self.p.error());
            }
            let name = self.p.text(self.p.peek()).to_ascii_uppercase();
            let item =
                self.choice(DIAGNOSTICS).ok_or_else(|| self.near("unrecognized GET DIAGNOSTICS item"))?;
            if item != Diagnostic::Context
                && is_stacked == matches!(item, Diagnostic::RowCount | Diagnostic::RoutineOid)
            {
                let area = if is_stacked { "STACKED" } else { "CURRENT" };
                return Err(syntax(
                    format!("diagnostics item {name} is not allowed in GET {area} DIAGNOSTICS"),
                    pos,
                ));
            }
            items.push((target, item));
        }
        Ok(Action::Diagnostics { is_stacked, items })
    }
}
