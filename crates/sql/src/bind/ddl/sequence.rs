//! CREATE SEQUENCE and ALTER SEQUENCE; options of sequences and identity columns.

use catalog::DescriptorId;
use datum::error::sqlstate;
use datum::{Error, Result, Type};

use super::names::no_column;
use crate::bind::Binder;
use crate::parse::ast::{Name, SeqOption};
use crate::statement::{SequenceOptions, Statement};

impl Binder<'_> {
    pub(crate) fn create_sequence(
        &mut self,
        name: &[Name],
        if_not_exists: bool,
        temporary: bool,
        options: &[SeqOption],
    ) -> Result<Statement> {
        let name = self.new_name(name, temporary)?;
        let options = self.new_sequence_options(options)?;
        Ok(Statement::CreateSequence { name, if_not_exists, options })
    }

    pub(crate) fn alter_sequence(
        &mut self,
        name: &[Name],
        if_exists: bool,
        options: &[SeqOption],
    ) -> Result<Statement> {
        let sequence = match self.sequence(name) {
            Err(e) if if_exists && e.code() == sqlstate::UNDEFINED_TABLE => {
                return Ok(super::alter_table::skipped(name));
            }
            other => other?,
        };
        let options = self.sequence_options(options)?;
        Ok(Statement::AlterSequence { sequence, options })
    }

    pub(crate) fn sequence_options(&mut self, options: &[SeqOption]) -> Result<SequenceOptions> {
        let mut out = SequenceOptions::default();
        let twice = || Err(Error::new(sqlstate::SYNTAX_ERROR, "conflicting or redundant options"));
        fn put<T>(slot: &mut Option<T>, value: T) -> bool {
            slot.replace(value).is_some()
        }
        for option in options {
            let again = match option {
                SeqOption::As(ty) => {
                    let found = self.type_of(ty)?.ty;
                    if !matches!(found, Type::Int2 | Type::Int4 | Type::Int8) {
                        return Err(Error::new(
                            sqlstate::INVALID_PARAMETER_VALUE,
                            "sequence type must be smallint, integer, or bigint",
                        ));
                    }
                    put(&mut out.ty, found)
                }
                SeqOption::Start(n) => put(&mut out.start, *n),
                SeqOption::Increment(0) => {
                    return Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, "INCREMENT must not be zero"));
                }
                SeqOption::Increment(n) => put(&mut out.increment, *n),
                SeqOption::Min(n) => put(&mut out.min, *n),
                SeqOption::Max(n) => put(&mut out.max, *n),
                SeqOption::Cycle(c) => put(&mut out.cycle, *c),
                SeqOption::Cache(n) if *n < 1 => {
                    return Err(Error::new(
                        sqlstate::INVALID_PARAMETER_VALUE,
                        format!("CACHE ({n}) must be greater than zero"),
                    ));
                }
                SeqOption::Cache(n) => put(&mut out.cache, *n),
                SeqOption::Order(order) => put(&mut out.order, *order),
                SeqOption::Restart(n) => put(&mut out.restart, *n),
                SeqOption::OwnedBy(name) => {
                    let owner = match name.as_slice() {
                        [] => None,
                        [_] => {
                            return Err(Error::new(sqlstate::SYNTAX_ERROR, "invalid OWNED BY option")
                                .hint("Specify OWNED BY table.column or OWNED BY NONE."));
                        }
                        [table @ .., column] => {
                            let found = self.stored_table(table)?;
                            let id = found
                                .columns
                                .iter()
                                .find(|c| c.name == column.text.as_str())
                                .map(|c| c.id)
                                .ok_or_else(|| no_column(column, Some(&found.name)))?;
                            Some((found.id, id))
                        }
                    };
                    put(&mut out.owned_by, owner)
                }
                SeqOption::Name(name) => put(&mut out.name, self.sequence_name(name)?),
                SeqOption::Other => false,
            };
            if again {
                return twice();
            }
        }
        Ok(out)
    }

    fn sequence_name(&self, name: &[Name]) -> Result<(Option<DescriptorId>, String)> {
        let (last, path) =
            name.split_last().ok_or_else(|| Error::internal("a sequence has an empty name"))?;
        let schema = path.last().map(|schema| {
            let found = if schema.text == "pg_temp" {
                self.catalog.temporary_schema()
            } else {
                self.catalog.schema(schema)
            };
            found.map(|found| found.id).ok_or_else(|| {
                Error::new(
                    sqlstate::INVALID_SCHEMA_NAME,
                    format!("schema \"{}\" does not exist", schema.text),
                )
            })
        });
        Ok((schema.transpose()?, last.text.to_string()))
    }

    /// The options of a new sequence like this one, for LIKE … INCLUDING IDENTITY.
    pub(super) fn options_like(&self, sequence: DescriptorId) -> SequenceOptions {
        self.catalog.sequence_by_id(sequence).map_or_else(SequenceOptions::default, |like| SequenceOptions {
            start: Some(like.start),
            increment: Some(like.increment),
            min: Some(Some(like.min)),
            max: Some(Some(like.max)),
            cycle: Some(like.cycle),
            cache: Some(like.cache),
            order: like.is_ordered.then_some(true),
            // As in PostgreSQL, whatever type the column has.
            ty: Some(Type::Int8),
            ..SequenceOptions::default()
        })
    }

    fn new_sequence_options(&mut self, options: &[SeqOption]) -> Result<SequenceOptions> {
        let out = self.sequence_options(options)?;
        let ty = out.ty.unwrap_or(Type::Int8);
        let (low, high) = match ty {
            Type::Int2 => (i64::from(i16::MIN), i64::from(i16::MAX)),
            Type::Int4 => (i64::from(i32::MIN), i64::from(i32::MAX)),
            _ => (i64::MIN, i64::MAX),
        };
        let up = out.increment.unwrap_or(1) > 0;
        let min = out.min.flatten().unwrap_or(if up { 1 } else { low });
        let max = out.max.flatten().unwrap_or(if up { high } else { -1 });
        let start = out.start.unwrap_or(if up { min } else { max });
        let bad = |message: String| Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message));
        if !(low..=high).contains(&max) {
            return bad(format!("MAXVALUE ({max}) is out of range for sequence data type {ty}"));
        }
        if !(low..=high).contains(&min) {
            return bad(format!("MINVALUE ({min}) is out of range for sequence data type {ty}"));
        }
        if min >= max {
            return bad(format!("MINVALUE ({min}) must be less than MAXVALUE ({max})"));
        }
        if start < min {
            return bad(format!("START value ({start}) cannot be less than MINVALUE ({min})"));
        }
        if start > max {
            return bad(format!("START value ({start}) cannot be greater than MAXVALUE ({max})"));
        }
        Ok(out)
    }
}
