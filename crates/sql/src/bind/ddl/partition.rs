//! The key of a partitioned table, and the bound of a partition.

use catalog::{
    IndexKeyKind, PartitionBound, PartitionKey, PartitionStrategy, PartitionValues, RangeEnd, TableDescriptor,
};
use datum::error::sqlstate;
use datum::{ColumnType, Datum, Error, Result};
use sql_eval::{EvalContext, Expr};

use super::Columns;
use super::collation::without_collate;
use super::column::system_column;
use super::index::INDEX_KEYS_MAX;
use crate::bind::Binder;
use crate::bind::coerce::Coercion;
use crate::bind::scope::Clause;
use crate::deparse::partition::range_end;
use crate::parse::ast::{self, ExprKind, Name};
use crate::statement::{ColumnSpec, GeneratedSpec, IndexKeySpecKind};

fn invalid(message: impl Into<String>) -> Error {
    Error::new(sqlstate::INVALID_OBJECT_DEFINITION, message.into())
}

fn malformed(message: impl Into<String>) -> Error {
    Error::new(sqlstate::INVALID_TABLE_DEFINITION, message.into())
}

/// Whether a part of a key needs the definition of a user's type. Stored keys and bounds do not follow its changes.
fn needs_user_type(part: &Expr) -> bool {
    let is_enum_column = matches!(part, Expr::Column(_, datum::Type::Enum(_)));
    sql_eval::domains::as_check_call(part).is_some()
        || (!is_enum_column && catalog::user_type_id(part.ty().into()).is_some())
}

impl Binder<'_> {
    /// PARTITION BY of a new table with these columns.
    pub(super) fn partition_key(
        &mut self,
        table: &str,
        strategy: &Name,
        parts: &[ast::IndexElement],
        known: &Columns,
        columns: &[ColumnSpec],
    ) -> Result<(PartitionStrategy, Vec<IndexKeySpecKind>, catalog::KeyCollations)> {
        use PartitionStrategy::{Hash, List, Range};
        let Some(strategy) =
            [Range, List, Hash].into_iter().find(|found| strategy.text.eq_ignore_ascii_case(found.name()))
        else {
            let message = format!("unrecognized partitioning strategy \"{}\"", strategy.text);
            return Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message));
        };
        if parts.len() > INDEX_KEYS_MAX {
            let message = format!("cannot partition using more than {INDEX_KEYS_MAX} columns");
            return Err(Error::new(sqlstate::TOO_MANY_COLUMNS, message));
        }
        if strategy == List && parts.len() > 1 {
            return Err(invalid("cannot use \"list\" partition strategy with more than one column"));
        }
        let mut out = Vec::with_capacity(parts.len());
        for part in parts {
            let pos = part.expr.pos as usize;
            if part.opclass.is_some() || part.desc || part.nulls_first.is_some() {
                return Err(Error::unsupported("an operator class or an order in a partition key").at(pos));
            }
            let bound = self.partition_expression(table, known, without_collate(&part.expr).0)?;
            let read: Vec<&ColumnSpec> =
                bound.columns().iter().filter_map(|at| columns.get(*at as usize)).collect();
            if let Some(column) =
                read.iter().find(|column| matches!(column.generated, GeneratedSpec::Stored(_)))
            {
                return Err(invalid("cannot use generated column in partition key")
                    .detail(format!("Column \"{}\" is a generated column.", column.name))
                    .at(pos));
            }
            let ty = bound.ty();
            if ty.is_row() || bound.any(&needs_user_type) {
                let what = "a partition key with a composite type, an array of enums, or a constant or cast of a user-defined type";
                return Err(Error::unsupported(what));
            }
            if !datum::key::is_indexable(ty) {
                let method = if strategy == Hash { "hash" } else { "btree" };
                let message =
                    format!("data type {ty} has no default operator class for access method \"{method}\"");
                return Err(Error::new(sqlstate::UNDEFINED_OBJECT, message).hint(format!(
                    "You must specify a {method} operator class or define a default {method} operator class for the data type."
                )));
            }
            if strategy == Hash && !datum::partition_hash::supports(ty) {
                return Err(Error::unsupported(format!("partitioning by the hash of type {ty}")).at(pos));
            }
            out.push(match (&bound, read.first()) {
                (_, None) => return Err(invalid("cannot use constant expression as partition key")),
                (Expr::Column(..), Some(column)) => IndexKeySpecKind::Column(column.name.clone()),
                _ => IndexKeySpecKind::Expression(self.bound_text(bound, known)?, ty.into(), String::new()),
            });
        }
        Ok((strategy, out, self.key_collations(table, known, parts)?))
    }

    fn partition_expression(&mut self, table: &str, known: &Columns, e: &ast::Expr) -> Result<Expr> {
        if let ExprKind::Column(name) = &e.kind
            && let [name] = name.as_slice()
            && !known.iter().any(|column| column.0 == name.text)
        {
            let name = &name.text;
            let error = match system_column(name) {
                true => invalid(format!("cannot use system column \"{name}\" in partition key")),
                false => Error::new(
                    sqlstate::UNDEFINED_COLUMN,
                    format!("column \"{name}\" named in partition key does not exist"),
                ),
            };
            return Err(error.at(e.pos as usize));
        }
        let bound = self.over_row(table, known, e, Clause::IndexExpr);
        let bound =
            bound.map_err(|error| reworded(error, &[("index expression", "partition key expression")]))?;
        if bound.calls_routine() {
            return Err(Error::unsupported("a user-defined function in a partition key"));
        }
        self.require_immutable(
            &bound,
            "functions in partition key expression must be marked IMMUTABLE",
            ast::NO_POS,
        )?;
        if !bound.is_immutable() {
            return Err(Error::unsupported("a user-defined function in a partition key").at(e.pos as usize));
        }
        Ok(bound)
    }

    /// The bound of the new partition `name` of a partitioned table.
    pub(super) fn partition_bound(
        &mut self,
        parent: &TableDescriptor,
        name: &str,
        written: &ast::PartitionBound,
    ) -> Result<PartitionBound> {
        use ast::PartitionValues as Written;
        let key =
            parent.inheritance.key.as_ref().ok_or_else(|| Error::internal("a table is not partitioned"))?;
        let (types, pos) = (key.types(parent), written.pos as usize);
        let values = match (&written.values, key.strategy) {
            (Written::Default, PartitionStrategy::Hash) => {
                return Err(malformed("a hash-partitioned table may not have a default partition"));
            }
            (Written::Default, _) => PartitionValues::Default,
            (Written::List(list), PartitionStrategy::List) => {
                let mut values: Vec<Datum> = Vec::with_capacity(list.len());
                for e in list {
                    values.push(self.bound_value(e, parent, key, 0)?);
                }
                let mut seen = base::map::HashSet::default();
                values.retain(|value| seen.insert(value.clone()));
                PartitionValues::List(values)
            }
            (Written::Range(from, to), PartitionStrategy::Range) => {
                let (lower, upper) =
                    (self.range_end(from, "FROM", parent, key)?, self.range_end(to, "TO", parent, key)?);
                if lower >= upper {
                    let show = |end| range_end(end, &types, self.ctx.settings);
                    return Err(invalid(format!("empty range bound specified for partition \"{name}\""))
                        .detail(format!(
                            "Specified lower bound {} is greater than or equal to upper bound {}.",
                            show(&lower),
                            show(&upper)
                        ))
                        .at(from.first().map_or(pos, |e| e.pos as usize)));
                }
                PartitionValues::Range(lower, upper)
            }
            (Written::Hash(modulus, remainder), PartitionStrategy::Hash) => {
                let modulus = u32::try_from(*modulus).ok().filter(|modulus| *modulus > 0);
                let modulus = modulus.ok_or_else(|| {
                    malformed("modulus for hash partition must be an integer value greater than zero")
                })?;
                let remainder = u32::try_from(*remainder).ok().filter(|remainder| *remainder < modulus);
                let remainder = remainder
                    .ok_or_else(|| malformed("remainder for hash partition must be less than modulus"))?;
                PartitionValues::Hash { modulus, remainder }
            }
            (_, strategy) => {
                return Err(malformed(format!(
                    "invalid bound specification for a {} partition",
                    strategy.name()
                ))
                .at(pos));
            }
        };
        let pos = match &written.values {
            Written::List(list) | Written::Range(list, _) => list.first().map_or(pos, |e| e.pos as usize),
            _ => pos,
        };
        self.check_siblings(parent, name, &values, pos)?;
        Ok(PartitionBound { types, values })
    }

    /// Returns 42P17 if a new bound does not fit beside the partitions that exist.
    fn check_siblings(
        &self,
        parent: &TableDescriptor,
        name: &str,
        values: &PartitionValues,
        pos: usize,
    ) -> Result<()> {
        let siblings: Vec<_> =
            parent.inheritance.children.iter().filter_map(|id| self.catalog.table_by_id(*id)).collect();
        for sibling in &siblings {
            if let (
                PartitionValues::Hash { modulus: new, .. },
                Some(PartitionValues::Hash { modulus: old, .. }),
            ) = (values, sibling.partition_values())
                && !new.max(old).is_multiple_of(*new.min(old))
            {
                let relation = if new > old { "divisible by" } else { "a factor of" };
                return Err(invalid("every hash partition modulus must be a factor of the next larger modulus").detail(format!(
                    "The new modulus {new} is not {relation} {old}, the modulus of existing partition \"{}\".",
                    sibling.name
                )));
            }
        }
        match siblings
            .iter()
            .find(|sibling| sibling.partition_values().is_some_and(|other| values.overlaps(other)))
        {
            Some(other) if other.is_default_partition() => Err(invalid(format!(
                "partition \"{name}\" conflicts with existing default partition \"{}\"",
                other.name
            ))
            .at(pos)),
            Some(other) => {
                Err(invalid(format!("partition \"{name}\" would overlap partition \"{}\"", other.name))
                    .at(pos))
            }
            None => Ok(()),
        }
    }

    fn range_end(
        &mut self,
        list: &[ast::Expr],
        word: &str,
        parent: &TableDescriptor,
        key: &PartitionKey,
    ) -> Result<Vec<RangeEnd>> {
        if list.len() != key.parts.len() {
            return Err(malformed(format!("{word} must specify exactly one value per partitioning column")));
        }
        let mut out: Vec<RangeEnd> = Vec::with_capacity(list.len());
        for (at, e) in list.iter().enumerate() {
            let is_word = |word: &str| matches!(&e.kind, ExprKind::Column(name) if matches!(name.as_slice(), [name] if name.text == word));
            let end = match (is_word("minvalue"), is_word("maxvalue")) {
                (true, _) => RangeEnd::Min,
                (_, true) => RangeEnd::Max,
                _ => match self.bound_value(e, parent, key, at)? {
                    Datum::Null => return Err(invalid("cannot specify NULL in range bound")),
                    value => RangeEnd::Value(value),
                },
            };
            if let Some(before) =
                out.last().filter(|before| !matches!(before, RangeEnd::Value(_)) && **before != end)
            {
                let word = if *before == RangeEnd::Min { "MINVALUE" } else { "MAXVALUE" };
                let message = format!("every bound following {word} must also be {word}");
                return Err(Error::new(sqlstate::DATATYPE_MISMATCH, message).at(e.pos as usize));
            }
            out.push(end);
        }
        Ok(out)
    }

    /// A value for one part of the key. It is computed once, now.
    fn bound_value(
        &mut self,
        e: &ast::Expr,
        parent: &TableDescriptor,
        key: &PartitionKey,
        at: usize,
    ) -> Result<Datum> {
        let pos = e.pos as usize;
        let bound = self.over_row("", &[], e, Clause::Default).map_err(|error| match error.code() {
            sqlstate::UNDEFINED_COLUMN | sqlstate::UNDEFINED_TABLE => Error::new(
                sqlstate::FEATURE_NOT_SUPPORTED,
                "cannot use column reference in partition bound expression",
            )
            .at(pos),
            _ => reworded(
                error,
                &[("DEFAULT expressions", "partition bound"), ("DEFAULT expression", "partition bound")],
            ),
        })?;
        // A literal gets the type of the key, not that of a value on its own.
        let bound =
            if matches!(e.kind, ExprKind::String(_) | ExprKind::Null) { self.expr(e)? } else { bound };
        let ty: Option<ColumnType> = key.types(parent).get(at).copied();
        let ty = ty.ok_or_else(|| Error::internal("a bound has more values than the key"))?;
        let Some(value) = self.try_coerce(bound, e.pos, ty, Coercion::Assignment)? else {
            let name = match key.parts.get(at) {
                Some(IndexKeyKind::Expression(text, _)) => datum::semantics::unmarked(text),
                Some(IndexKeyKind::Column(id)) => {
                    parent.columns.iter().find(|c| c.id == *id).map_or("", |c| &c.name)
                }
                None => "",
            };
            let message = format!("specified value cannot be cast to type {} for column \"{name}\"", ty.ty);
            return Err(Error::new(sqlstate::DATATYPE_MISMATCH, message).at(pos));
        };
        catalog::compared_bound(self.evaluated(value, [])?.eval(&[], &EvalContext::of(self.ctx.session))?, ty)
    }
}

/// Names the right clause in an error about a clause with the same rules.
pub(super) fn reworded(mut error: Error, words: &[(&str, &str)]) -> Error {
    let message = &mut error.fields_mut().message;
    for (old, new) in words {
        *message = message.replace(old, new);
    }
    error
}
