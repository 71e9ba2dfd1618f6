//! CREATE TYPE and ALTER TYPE.

use datum::error::sqlstate;
use datum::{Error, Result};

use crate::ast::*;
use crate::keywords::K;
use crate::parser::Parser;

impl Parser<'_> {
    /// After CREATE TYPE.
    pub(super) fn create_type(&mut self) -> Result<Statement> {
        let name = self.qname()?;
        if self.is(K::AS) && self.is_punct_at(1, b'(') {
            self.i += 2;
            let attributes = if self.is_punct(b')') { Vec::new() } else { self.list(Self::attribute)? };
            self.expect_punct(b')')?;
            return Ok(Statement::DefineType {
                name,
                definition: Box::new(TypeDefinition::Composite(attributes)),
            });
        }
        if self.eat_all(&[K::AS, K::RANGE]) {
            let mut options = RangeOptions::default();
            self.paren_list(|p| p.range_option(&mut options))?;
            return Ok(Statement::DefineType { name, definition: Box::new(TypeDefinition::Range(options)) });
        }
        if !(self.is(K::AS) && self.kw_at(1) == K::ENUM) {
            return self.refuse("CREATE TYPE of a base type");
        }
        self.i += 2;
        self.expect_punct(b'(')?;
        let labels = if self.is_punct(b')') { Vec::new() } else { self.list(Self::string)? };
        self.expect_punct(b')')?;
        Ok(Statement::CreateType { name, labels })
    }

    fn range_option(&mut self, options: &mut RangeOptions) -> Result<()> {
        let name = self.col_label()?;
        if !self.eat_op("=") {
            return Err(self.error());
        }
        let is_repeated = match name.text.as_str() {
            "subtype" => options.subtype.replace(self.type_name()?).is_some(),
            "collation" => options.collation.replace(self.qname()?).is_some(),
            "subtype_diff" => options.subtype_diff.replace(self.qname()?).is_some(),
            "multirange_type_name" => options.multirange.replace(self.qname()?).is_some(),
            option @ ("canonical" | "subtype_opclass") => {
                return Err(
                    Error::unsupported(format!("the option {option} of a range type")).at(name.pos as usize)
                );
            }
            other => {
                return Err(Error::new(
                    sqlstate::SYNTAX_ERROR,
                    format!("type attribute \"{other}\" not recognized"),
                ));
            }
        };
        if is_repeated {
            return Err(
                Error::new(sqlstate::SYNTAX_ERROR, "conflicting or redundant options").at(name.pos as usize)
            );
        }
        Ok(())
    }

    /// After ALTER TYPE.
    pub(super) fn alter_enum(&mut self) -> Result<Statement> {
        let name = self.qname()?;
        let change = if self.eat_all(&[K::ADD, K::VALUE]) {
            let if_not_exists = self.if_not_exists();
            let value = self.string()?;
            let before = self.eat(K::BEFORE);
            let place = if before || self.eat(K::AFTER) { Some((before, self.string()?)) } else { None };
            AlterType::AddValue { name: value, if_not_exists, place }
        } else if self.eat_all(&[K::RENAME, K::VALUE]) {
            let value = self.string()?;
            self.expect(K::TO)?;
            AlterType::RenameValue(value, self.string()?)
        } else if let Some(action) = self.type_name_change()? {
            AlterType::Name(action)
        } else if self.kw_at(1) == K::ATTRIBUTE {
            AlterType::Attributes(self.list(Self::alter_attribute)?)
        } else if matches!(self.kw(), K::ADD | K::DROP | K::ALTER | K::RENAME | K::SET) {
            return self.refuse("this form of ALTER TYPE");
        } else {
            return Err(self.error());
        };
        Ok(Statement::AlterType { name, change })
    }

    /// RENAME TO, SET SCHEMA or OWNER TO of a type or a domain.
    pub(super) fn type_name_change(&mut self) -> Result<Option<AlterAction>> {
        Ok(if self.eat_all(&[K::RENAME, K::TO]) {
            Some(AlterAction::RenameTo(self.col_id()?))
        } else if self.eat_all(&[K::SET, K::SCHEMA]) {
            Some(AlterAction::SetSchema(self.col_id()?))
        } else if self.eat_all(&[K::OWNER, K::TO]) {
            Some(AlterAction::OwnerTo(self.role()?))
        } else {
            None
        })
    }

    fn attribute(&mut self) -> Result<ColumnDef> {
        Ok(ColumnDef { name: self.col_id()?, ty: self.collated_type_name()?, constraints: Vec::new() })
    }

    fn alter_attribute(&mut self) -> Result<AlterAttribute> {
        let action = if self.eat_all(&[K::ADD, K::ATTRIBUTE]) {
            AlterAttribute::Add(self.attribute()?)
        } else if self.eat_all(&[K::DROP, K::ATTRIBUTE]) {
            let if_exists = self.if_exists();
            return Ok(AlterAttribute::Drop { name: self.col_id()?, if_exists, cascade: self.cascade() });
        } else if self.eat_all(&[K::ALTER, K::ATTRIBUTE]) {
            let name = self.col_id()?;
            self.eat_all(&[K::SET, K::DATA]);
            self.expect(K::TYPE)?;
            AlterAttribute::SetType(name, self.collated_type_name()?)
        } else if self.eat_all(&[K::RENAME, K::ATTRIBUTE]) {
            let name = self.col_id()?;
            self.expect(K::TO)?;
            AlterAttribute::Rename(name, self.col_id()?)
        } else {
            return Err(self.error());
        };
        // CASCADE is about typed tables, which do not exist.
        self.cascade();
        Ok(action)
    }
}
