//! [`Compiler`]: the state of the PL/pgSQL parser, and its basic operations.

use catalog::CatalogView;
use datum::error::sqlstate;
use datum::text::parse_bool;
use datum::{ColumnType, Error, Result, Type};
use smol_str::SmolStr;
use sql::parse::ast::{Name, Pos};
use sql::parse::lexer::Tok;
use sql::parse::parser::Parser;
use sql::{BindContext, DeclaredTypes, VariableConflict};

use super::Header;
use super::names::{Meaning, Names, Scope};
use super::program::*;

/// Most variables, labels and aliases of a routine. A name is found by a linear search.
const NAMES_MAX: usize = 10_000;

/// Words that cannot be the name of a variable or label unless they are quoted.
const RESERVED: &[&str] = &[
    "all", "begin", "by", "case", "declare", "else", "end", "execute", "for", "foreach", "from", "if", "in",
    "into", "loop", "not", "null", "or", "strict", "then", "to", "using", "when", "while",
];

/// The parser's state. Errors have positions in bytes of the body.
pub(super) struct Compiler<'a> {
    pub p: Parser<'a>,
    pub header: &'a Header<'a>,
    pub types: DeclaredTypes<'a>,
    pub variables: Vec<Variable>,
    pub names: Names,
    pub scope: Scope,
    pub sql_count: usize,
    pub shadowing: Vec<(SmolStr, usize)>,
    /// The number of statements that are open.
    pub depth: u32,
    line_ends: Vec<usize>,
    found: VariableId,
    trigger: Option<VariableId>,
    conflict: VariableConflict,
    prints_strict_params: bool,
}

impl<'a> Compiler<'a> {
    pub fn new(
        body: &'a str,
        header: &'a Header<'a>,
        catalog: &'a dyn CatalogView,
        context: &'a BindContext<'a>,
    ) -> Result<Compiler<'a>> {
        let setting = |name: &str| context.session.setting(name).unwrap_or_default();
        Ok(Compiler {
            p: Parser::new(body)?,
            header,
            types: DeclaredTypes::new(catalog, context, body),
            variables: Vec::new(),
            names: Names::default(),
            scope: Scope::default(),
            sql_count: 0,
            shadowing: Vec::new(),
            depth: 0,
            line_ends: body.match_indices('\n').map(|(at, _)| at).collect(),
            found: 0,
            trigger: None,
            conflict: match setting("plpgsql.variable_conflict").to_ascii_lowercase().as_str() {
                "use_variable" => VariableConflict::UseVariable,
                "use_column" => VariableConflict::UseColumn,
                _ => VariableConflict::Error,
            },
            prints_strict_params: parse_bool(&setting("plpgsql.print_strict_params")).unwrap_or(false),
        })
    }

    /// The whole body: options, and one block.
    pub fn routine(&mut self) -> Result<Statement> {
        self.declare_header()?;
        self.options()?;
        let label = self.label()?;
        let block = self.block(label)?;
        self.p.eat_punct(b';');
        if self.p.peek().tok != Tok::End {
            return Err(self.p.error());
        }
        Ok(block)
    }

    pub fn finish(self, body: Statement) -> Program {
        let params = self.header.params.iter().enumerate();
        Program {
            outputs: params.filter(|(_, param)| param.is_output).map(|(id, _)| id).collect(),
            variables: self.variables,
            found: self.found,
            trigger: self.trigger,
            body,
            conflict: self.conflict,
            prints_strict_params: self.prints_strict_params,
            sql_count: self.sql_count,
            shadowing: self.shadowing,
            names: self.names,
        }
    }

    /// Declares the parameters and the variables that exist without a declaration.
    fn declare_header(&mut self) -> Result<()> {
        let header = self.header;
        self.add_name(header.name, Meaning::Block)?;
        for (at, param) in header.params.iter().enumerate() {
            let number = format!("${}", at + 1);
            if param.name.is_empty() {
                self.add_variable(&number, param.ty)?;
                continue;
            }
            if self.names.is_declared_here(self.scope, param.name) {
                let message = format!("parameter name \"{}\" used more than once", param.name);
                return Err(Error::new(sqlstate::INVALID_FUNCTION_DEFINITION, message));
            }
            let id = self.add_variable(param.name, param.ty)?;
            self.add_name(&number, Meaning::Variable(id))?;
        }
        if header.is_polymorphic && !self.has_outputs() {
            self.add_variable("$0", header.result.into())?;
        }
        if let Some(row) = header.trigger_row {
            self.trigger = Some(self.variables.len());
            for name in TRIGGER_VARIABLES {
                let ty = match name {
                    "new" | "old" => row,
                    "tg_when" | "tg_level" | "tg_op" => Type::Text,
                    "tg_relid" => Type::Oid,
                    "tg_nargs" => Type::Int4,
                    "tg_argv" => Type::Array(&Type::Text),
                    _ => Type::Name,
                };
                self.add_variable(name, ty.into())?;
            }
        }
        if header.is_event_trigger {
            self.trigger = Some(self.add_variable("tg_event", Type::Text.into())?);
            self.add_variable("tg_tag", Type::Text.into())?;
        }
        self.found = self.add_variable("found", Type::Bool.into())?;
        Ok(())
    }

    /// `#variable_conflict …` and the other options before the block.
    fn options(&mut self) -> Result<()> {
        while self.p.eat_op("#") {
            if self.eat("variable_conflict") {
                self.conflict = self
                    .choice(&[
                        ("error", VariableConflict::Error),
                        ("use_variable", VariableConflict::UseVariable),
                        ("use_column", VariableConflict::UseColumn),
                    ])
                    .ok_or_else(|| self.p.error())?;
            } else if self.eat("print_strict_params") {
                self.prints_strict_params =
                    self.choice(&[("on", true), ("off", false)]).ok_or_else(|| self.p.error())?;
            } else {
                // PostgreSQL writes the tree to the server's standard output.
                self.expect("option")?;
                self.expect("dump")?;
            }
        }
        Ok(())
    }

    pub fn has_outputs(&self) -> bool {
        self.header.params.iter().any(|param| param.is_output)
    }

    pub fn add_name(&mut self, name: &str, meaning: Meaning) -> Result<LabelId> {
        if self.names.count() >= NAMES_MAX {
            let message = format!("a routine can have at most {NAMES_MAX} variables, blocks and loops");
            return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, message));
        }
        Ok(self.names.add(&mut self.scope, name, meaning))
    }

    /// Declares a variable without options in the current scope.
    pub fn add_variable(&mut self, name: &str, ty: ColumnType) -> Result<VariableId> {
        let variable = self.new_variable(name, ty);
        self.add(variable)
    }

    pub fn new_variable(&self, name: &str, ty: ColumnType) -> Variable {
        let line = self.line_at(self.p.pos());
        Variable {
            name: name.into(),
            ty,
            line,
            is_constant: false,
            not_null: false,
            default: None,
            cursor: None,
        }
    }

    pub fn add(&mut self, variable: Variable) -> Result<VariableId> {
        let id = self.variables.len();
        self.add_name(&variable.name, Meaning::Variable(id))?;
        self.variables.push(variable);
        Ok(id)
    }

    /// The line of a position, from 1.
    pub fn line_at(&self, pos: Pos) -> u32 {
        self.line_ends.partition_point(|end| *end < pos as usize) as u32 + 1
    }

    /// Whether the next token is this word.
    pub fn is(&self, word: &str) -> bool {
        self.is_at(0, word)
    }

    pub fn is_at(&self, n: usize, word: &str) -> bool {
        let token = self.p.peek_at(n);
        token.tok == Tok::Word && self.p.text(token).eq_ignore_ascii_case(word)
    }

    pub fn is_any(&self, words: &[&str]) -> bool {
        words.iter().any(|word| self.is(word))
    }

    pub fn eat(&mut self, word: &str) -> bool {
        let found = self.is(word);
        self.p.i += usize::from(found);
        found
    }

    pub fn expect(&mut self, word: &str) -> Result<()> {
        if self.eat(word) { Ok(()) } else { Err(self.p.error()) }
    }

    /// Takes one of these words, and returns its value.
    pub fn choice<T: Copy>(&mut self, words: &[(&str, T)]) -> Option<T> {
        words.iter().find(|(word, _)| self.eat(word)).map(|(_, value)| *value)
    }

    /// Takes `:=` or `=`.
    pub fn eat_assign(&mut self) -> bool {
        let found = self.p.peek().tok == Tok::Assign || self.p.is_op("=");
        self.p.i += usize::from(found);
        found
    }

    /// An identifier that is not reserved.
    pub fn identifier(&mut self) -> Result<Name> {
        if self.is_any(RESERVED) {
            return Err(self.p.error());
        }
        self.p.col_label()
    }

    /// `a`, `a.b` or `a.b.c`. The first part may be `$1`. Empty if no name follows.
    pub fn path(&mut self) -> Result<Vec<Name>> {
        let first = self.p.peek();
        let mut path = match first.tok {
            Tok::Param => {
                self.p.next();
                vec![Name { text: self.p.text(first).into(), pos: first.pos }]
            }
            Tok::Word | Tok::Quoted | Tok::UnicodeQuoted if !self.is_any(RESERVED) => {
                vec![self.p.col_label()?]
            }
            _ => return Ok(Vec::new()),
        };
        while path.len() < 3
            && self.p.is_punct(b'.')
            && matches!(self.p.peek_at(1).tok, Tok::Word | Tok::Quoted | Tok::UnicodeQuoted)
        {
            self.p.next();
            path.push(self.p.col_label()?);
        }
        Ok(path)
    }

    /// The variable that a path begins with, and the number of parts that name it.
    pub fn find(&self, path: &[Name]) -> Option<(VariableId, usize)> {
        let parts: Vec<&str> = path.iter().map(|part| part.text.as_str()).collect();
        self.names.find(self.scope, &parts, &self.variables)
    }

    /// The variable or field that the next tokens name. They are taken only if they name one.
    pub fn try_target(&mut self) -> Result<Option<Target>> {
        let start = self.p.i;
        let path = self.path()?;
        let target = self.find(&path).filter(|(_, parts)| path.len() <= parts + 1);
        if target.is_none() {
            self.p.i = start;
        }
        Ok(target
            .map(|(variable, parts)| Target { variable, field: path.get(parts).map(|f| f.text.clone()) }))
    }

    /// A variable or field that gets a value.
    pub fn target(&mut self) -> Result<Target> {
        let pos = self.p.pos();
        let Some(target) = self.try_target()? else { return Err(self.unknown_variable()) };
        self.check_assignable(target.variable, pos)?;
        Ok(target)
    }

    /// A record variable, or a list of other targets.
    pub fn targets(&mut self) -> Result<Targets> {
        let first = self.target()?;
        if self.is_record(&first) {
            if self.p.is_punct(b',') {
                return Err(syntax(
                    "record variable cannot be part of multiple-item INTO list",
                    self.p.pos(),
                ));
            }
            return Ok(Targets::Record(first.variable));
        }
        let mut list = vec![first];
        while self.p.eat_punct(b',') {
            let pos = self.p.pos();
            let target = self.target()?;
            if self.is_record(&target) {
                let name = &self.variables[target.variable].name;
                return Err(syntax(format!("\"{name}\" is not a scalar variable"), pos));
            }
            list.push(target);
        }
        Ok(Targets::List(list))
    }

    pub fn is_record(&self, target: &Target) -> bool {
        target.field.is_none() && self.variables[target.variable].ty.ty.is_row()
    }

    pub fn check_assignable(&self, id: VariableId, pos: Pos) -> Result<()> {
        self.variables[id].check_assignable().map_err(|error| error.at(pos as usize))
    }

    /// The error for the next tokens, which should name a variable.
    pub fn unknown_variable(&mut self) -> Error {
        let pos = self.p.pos();
        match self.path() {
            Ok(path) if path.is_empty() => self.p.error(),
            Ok(path) => syntax(format!("\"{}\" is not a known variable", joined(&path)), pos),
            Err(error) => error,
        }
    }

    /// 42601 `{message} at or near` the next token.
    pub fn near(&self, message: &str) -> Error {
        let token = self.p.peek();
        match token.tok {
            Tok::End => syntax(format!("{message} at end of input"), token.pos),
            _ => syntax(format!("{message} at or near \"{}\"", self.p.text(token)), token.pos),
        }
    }
}

/// The error 42601.
pub(super) fn syntax(message: impl Into<String>, pos: Pos) -> Error {
    Error::new(sqlstate::SYNTAX_ERROR, message).at(pos as usize)
}

/// The parts of a name, with dots between them.
pub(super) fn joined(path: &[Name]) -> String {
    path.iter().map(|part| part.text.clone()).collect::<Vec<SmolStr>>().join(".")
}
