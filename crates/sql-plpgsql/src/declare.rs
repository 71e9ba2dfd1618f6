//! Blocks: declarations, the types of variables, and the EXCEPTION clause.

use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};
use sql::parse::ast::Name;

use super::compiler::{Compiler, joined, syntax};
use super::conditions;
use super::names::Meaning;
use super::program::*;

impl Compiler<'_> {
    /// `[DECLARE …] BEGIN … [EXCEPTION …] END [label]`
    pub fn block(&mut self, name: Option<Name>) -> Result<Statement> {
        let outer = self.scope;
        let label = self.add_name(name.as_deref().unwrap_or_default(), Meaning::Block)?;
        let mut variables = Vec::new();
        if self.eat("declare") {
            while !self.is("begin") {
                if self.p.is_op("<<") {
                    return Err(syntax("block label must be placed before DECLARE, not after", self.p.pos()));
                }
                if !self.eat("declare") {
                    variables.extend(self.declaration()?);
                }
            }
        }
        let line = self.line_at(self.p.pos());
        self.expect("begin")?;
        let body = self.statements()?;
        let exceptions = if self.eat("exception") { Some(self.exceptions()?) } else { None };
        self.expect("end")?;
        self.end_label(name.as_ref())?;
        self.scope = outer;
        Ok(Statement { line, action: Action::Block(Block { label, variables, body, exceptions }) })
    }

    /// One declaration. Returns the variable, unless it is an alias.
    fn declaration(&mut self) -> Result<Option<VariableId>> {
        let name = self.new_name()?;
        if self.is("alias") && self.is_at(1, "for") {
            self.p.i += 2;
            let pos = self.p.pos();
            let path = self.path()?;
            let Some((id, _)) = self.find(&path).filter(|(_, parts)| *parts == path.len()) else {
                let message = format!("variable \"{}\" does not exist", joined(&path));
                return Err(Error::new(sqlstate::UNDEFINED_OBJECT, message).at(pos as usize));
            };
            self.add_name(&name, Meaning::Variable(id))?;
            self.p.expect_punct(b';')?;
            return Ok(None);
        }
        let mut variable = self.new_variable(&name, Type::RefCursor.into());
        variable.line = self.line_at(name.pos);
        if self.is_any(&["cursor", "scroll"]) || self.is("no") && self.is_at(1, "scroll") {
            variable.cursor = Some(self.bound_cursor(&name)?);
        } else {
            self.type_and_default(&mut variable)?;
        }
        self.p.expect_punct(b';')?;
        self.add(variable).map(Some)
    }

    /// A name that the current block does not have yet.
    fn new_name(&mut self) -> Result<Name> {
        let start = self.p.i;
        let name = self.identifier()?;
        if self.names.is_declared_here(self.scope, &name) {
            self.p.i = start;
            return Err(self.near("duplicate declaration"));
        }
        if self.find(std::slice::from_ref(&name)).is_some() {
            self.shadowing.push((name.text.clone(), name.pos as usize));
        }
        Ok(name)
    }

    /// `[CONSTANT] type [COLLATE name] [NOT NULL] [:= value]`
    fn type_and_default(&mut self, variable: &mut Variable) -> Result<()> {
        variable.is_constant = self.eat("constant");
        variable.ty = self.variable_type(&variable.name)?;
        if self.eat("collate") {
            variable.ty = self.types.with_collation(variable.ty, &self.p.qname()?)?;
        }
        let pos = self.p.pos();
        if self.eat("not") {
            self.expect("null")?;
            variable.not_null = true;
        }
        if self.eat_assign() || self.eat("default") {
            variable.default = Some(self.expression(&[";"])?);
        } else if variable.not_null {
            let name = &variable.name;
            let message =
                format!("variable \"{name}\" must have a default value, since it's declared NOT NULL");
            return Err(Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, message).at(pos as usize));
        }
        Ok(())
    }

    /// `[[NO] SCROLL] CURSOR [(arguments)] FOR query`
    fn bound_cursor(&mut self, name: &str) -> Result<BoundCursor> {
        let scroll = self.scroll();
        self.expect("cursor")?;
        let outer = self.scope;
        self.add_name(name, Meaning::Block)?;
        let mut args = Vec::new();
        if self.p.eat_punct(b'(') {
            while args.is_empty() || self.p.eat_punct(b',') {
                let name = self.new_name()?;
                let ty = self.variable_type(&name)?;
                args.push(self.add_variable(&name, ty)?);
            }
            self.p.expect_punct(b')')?;
        }
        if !self.eat("is") {
            self.expect("for")?;
        }
        let mut query = self.query(&[";"])?;
        query.parsed.is_cursor = true;
        self.scope = outer;
        Ok(BoundCursor { args, scroll, query })
    }

    /// A type, `name%TYPE` or `table%ROWTYPE`.
    fn variable_type(&mut self, variable: &str) -> Result<ColumnType> {
        let start = self.p.i;
        let path = self.path()?;
        if !path.is_empty() && self.p.eat_op("%") {
            let ty = if self.eat("rowtype") {
                self.types.row_type(&path)?
            } else {
                self.expect("type")?;
                self.type_of(&path)?
            };
            return self.with_brackets(ty);
        }
        self.p.i = start;
        if self.p.is_punct(b';') {
            return Err(self.near("missing data type declaration"));
        }
        let name = self.p.type_name()?;
        let ty = self.types.named(&name)?;
        if ty.ty == Type::Array(&Type::Record) {
            let message = format!("variable \"{variable}\" has pseudo-type {}", ty.ty);
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
        }
        Ok(ty)
    }

    /// The array of a type, if `[]` or ARRAY follows.
    fn with_brackets(&mut self, ty: ColumnType) -> Result<ColumnType> {
        if !self.eat("array") && !self.p.is_punct(b'[') {
            return Ok(ty);
        }
        while self.p.eat_punct(b'[') {
            if self.p.peek().tok == sql::parse::lexer::Tok::Integer {
                self.p.next();
            }
            self.p.expect_punct(b']')?;
        }
        let array = ty.ty.innermost().array_of().filter(|_| ty.ty != Type::Record);
        let missing = || {
            Error::new(
                sqlstate::UNDEFINED_OBJECT,
                format!("could not find array type for data type {}", ty.ty),
            )
        };
        Ok(ColumnType { ty: array.ok_or_else(missing)?, ..ty })
    }

    /// The type of a variable, of a field, or of a column of a table.
    fn type_of(&mut self, path: &[Name]) -> Result<ColumnType> {
        let unknown = || syntax(format!("invalid type name \"{}%TYPE\"", joined(path)), path[0].pos);
        let row = match (self.find(path), path) {
            (Some((id, parts)), _) if parts == path.len() => return Ok(self.variables[id].ty),
            (Some((id, parts)), _) if parts + 1 == path.len() => self.variables[id].ty,
            (_, [table @ .., _]) if !table.is_empty() => self.types.row_type(table).map_err(|_| unknown())?,
            _ => return Err(unknown()),
        };
        let fields = row.ty.composite().map(|composite| composite.fields()).unwrap_or_default();
        let field = fields.iter().find(|field| path.last().is_some_and(|name| name.text == field.name));
        field.map(|field| field.ty).ok_or_else(unknown)
    }

    /// The handlers after EXCEPTION.
    fn exceptions(&mut self) -> Result<Exceptions> {
        let mut constant = |name: &str| {
            let variable = Variable { is_constant: true, ..self.new_variable(name, Type::Text.into()) };
            self.add(variable)
        };
        let (sqlstate, sqlerrm) = (constant("sqlstate")?, constant("sqlerrm")?);
        let mut handlers = Vec::new();
        while handlers.is_empty() || self.is("when") {
            self.expect("when")?;
            let mut conditions = self.condition()?;
            while self.eat("or") {
                conditions.extend(self.condition()?);
            }
            self.expect("then")?;
            handlers.push((conditions, self.statements()?));
        }
        Ok(Exceptions { sqlstate, sqlerrm, handlers })
    }

    /// OTHERS, `SQLSTATE 'code'`, or a name. Some names stand for two codes.
    fn condition(&mut self) -> Result<Vec<Condition>> {
        if self.eat("sqlstate") {
            return Ok(vec![Condition::Code(self.sqlstate()?)]);
        }
        let name = self.identifier()?;
        if name.text == "others" {
            return Ok(vec![Condition::Others]);
        }
        conditions::code_of(&name)?;
        Ok(conditions::codes_of(&name).map(|code| Condition::Code(code.into())).collect())
    }
}
