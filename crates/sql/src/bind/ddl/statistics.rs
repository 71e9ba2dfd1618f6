//! CREATE STATISTICS.

use std::sync::Arc;

use catalog::generated_names::{choose, joined};
use catalog::{
    Auxiliary, AuxiliaryDescriptor, AuxiliaryKind, ColumnDescriptor, DescriptorId, RelationKind,
    SESSION_SCHEMA, STATISTICS_KEYS_MAX, StatisticsDefinition, StatisticsKind, TableDescriptor,
};
use datum::error::sqlstate;
use datum::key::is_indexable;
use datum::text::objects::has_names;
use datum::volatility::Volatility;
use datum::{Datum, Error, Result};
use smol_str::SmolStr;
use sql_eval::Expr;

use super::Columns;
use super::column::system_column;
use super::partition::reworded;
use crate::bind::Binder;
use crate::bind::scope::Clause;
use crate::parse::ast::{self, CreateStatistics, ExprKind, Name, StatisticsKey, TableRef};
use crate::statement::{AuxiliaryChange, Statement};

impl Binder<'_> {
    /// `name` is empty if the statement has none.
    pub(super) fn create_statistics(
        &mut self,
        name: &[Name],
        create: &CreateStatistics,
    ) -> Result<Statement> {
        let table = self.statistics_table(&create.from)?;
        let definition = Auxiliary::Statistics(self.statistics_definition(&table, create)?);
        let (schema, name) = self.statistics_name(name, &table, &create.keys)?;
        let object = AuxiliaryDescriptor {
            id: DescriptorId(0),
            database: table.database,
            schema: Some(schema),
            name,
            owner: String::new(),
            definition,
        };
        let change = AuxiliaryChange { if_not_exists: create.if_not_exists, ..AuxiliaryChange::of(object) };
        Ok(Statement::Auxiliary(Box::new(change)))
    }

    fn statistics_table(&mut self, from: &[TableRef]) -> Result<Arc<TableDescriptor>> {
        let name = match from {
            [TableRef::Relation { name, sample: None, .. }] => name,
            [_] => return Err(refused("CREATE STATISTICS only supports relation names in the FROM clause")),
            _ => return Err(refused("only a single relation is allowed in CREATE STATISTICS")),
        };
        let kind_of = |schema: DescriptorId, name: &str| match self.catalog.table(schema, name) {
            Some(table) => Some(matches!(table.kind, RelationKind::View { .. }).then_some("views")),
            None if self.catalog.index(schema, name).is_some() => Some(Some("indexes")),
            None if self.catalog.sequence(schema, name).is_some() => Some(Some("sequences")),
            None => self.catalog.user_type(schema, name)?.composite().map(|_| Some("composite types")),
        };
        if let Some((other, name)) = self.look_up(name, kind_of)?.flatten().zip(name.last()) {
            let message = format!("cannot define statistics for relation \"{}\"", name.text);
            return Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, message)
                .detail(format!("This operation is not supported for {other}.")));
        }
        self.stored_table(name)
    }

    /// An object is temporary exactly if its table is, so that no backup has one without the other.
    fn statistics_name(
        &self,
        name: &[Name],
        table: &TableDescriptor,
        keys: &[StatisticsKey],
    ) -> Result<(DescriptorId, String)> {
        let is_temporary = self.catalog.temporary_schema().is_some_and(|own| own.id == table.schema);
        if name.is_empty() {
            let word = |key: &StatisticsKey| match key {
                StatisticsKey::Column(name) => name.text.to_string(),
                StatisticsKey::Expression(_) => "expr".to_owned(),
            };
            let words: Vec<String> = keys.iter().map(word).collect();
            let is_taken = |name: &str| {
                self.catalog.auxiliary_in(table.schema, AuxiliaryKind::Statistics, name).is_some()
            };
            return Ok((table.schema, choose(&table.name, joined(&words).as_deref(), "stat", is_taken)));
        }
        let new = self.new_name(name, is_temporary && name.len() == 1)?;
        match (is_temporary, new.schema == SESSION_SCHEMA) {
            (true, true) => Ok((table.schema, new.name)),
            (false, false) => Ok((new.schema, new.name)),
            (true, false) => Err(Error::unsupported("a permanent statistics object on a temporary table")),
            (false, true) => Err(Error::unsupported("a temporary statistics object on a permanent table")),
        }
    }

    fn statistics_definition(
        &mut self,
        table: &TableDescriptor,
        create: &CreateStatistics,
    ) -> Result<StatisticsDefinition> {
        if create.keys.len() > STATISTICS_KEYS_MAX {
            let message = format!("cannot have more than {STATISTICS_KEYS_MAX} columns in statistics");
            return Err(Error::new(sqlstate::TOO_MANY_COLUMNS, message));
        }
        let mut definition = StatisticsDefinition {
            table: table.id,
            columns: Vec::new(),
            expressions: Vec::new(),
            reads: Vec::new(),
            uses: Vec::new(),
            kinds: Vec::new(),
            target: None,
        };
        for key in &create.keys {
            match key {
                StatisticsKey::Column(name) => definition.columns.push(key_column(table, name)?.id),
                StatisticsKey::Expression(written) => match &written.kind {
                    ExprKind::Column(name) if name.len() == 1 => {
                        definition.columns.push(key_column(table, &name[0])?.id);
                    }
                    _ => self.add_key_expression(table, written, create.keys.len() == 1, &mut definition)?,
                },
            }
        }
        definition.kinds = kinds(&create.kinds, &definition)?;
        definition.columns.sort_unstable();
        for numbers in [&mut definition.reads, &mut definition.uses] {
            numbers.sort_unstable();
            numbers.dedup();
        }
        let (columns, texts) = (&definition.columns, &definition.expressions);
        if columns.windows(2).any(|pair| pair[0] == pair[1]) {
            return Err(Error::new(
                sqlstate::DUPLICATE_COLUMN,
                "duplicate column name in statistics definition",
            ));
        }
        if texts.iter().enumerate().any(|(at, text)| texts[..at].contains(text)) {
            return Err(Error::new(
                sqlstate::DUPLICATE_COLUMN,
                "duplicate expression in statistics definition",
            ));
        }
        Ok(definition)
    }

    fn add_key_expression(
        &mut self,
        table: &TableDescriptor,
        written: &ast::Expr,
        is_alone: bool,
        definition: &mut StatisticsDefinition,
    ) -> Result<()> {
        let known: Columns = table.columns.iter().map(|c| (SmolStr::new(&c.name), c.ty)).collect();
        let bound = self
            .over_row(&table.name, &known, written, Clause::IndexExpr)
            .map_err(|error| reworded(error, &[("index expression", "statistics expression")]))?;
        for at in bound.columns() {
            definition.reads.push(usable(table.columns.get(at as usize))?.id);
        }
        if bound.volatility() == Volatility::Volatile || bound.any(&needs_session) {
            return Err(Error::unsupported("this expression in a statistics object").detail(
                "ANALYZE evaluates it without a session. So it cannot call a user's function, cast to a \
                 domain, be volatile, or read the catalog, a setting, the present time or the user.",
            ));
        }
        if !is_alone && !is_indexable(bound.ty()) {
            return Err(refused(format!(
                "expression cannot be used in multivariate statistics because its type {} has no default btree \
                 operator class",
                bound.ty()
            )));
        }
        bound.walk(&mut |part| definition.uses.extend(used_oids(part)));
        definition.expressions.push(self.bound_text(bound, &known)?.text);
        Ok(())
    }
}

fn refused(message: impl Into<String>) -> Error {
    Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message)
}

fn key_column<'t>(table: &'t TableDescriptor, name: &Name) -> Result<&'t ColumnDescriptor> {
    let found = table.columns.iter().find(|c| c.name == name.text.as_str() && c.is_addressable());
    if found.is_none() && !system_column(&name.text) {
        return Err(Error::new(
            sqlstate::UNDEFINED_COLUMN,
            format!("column \"{}\" does not exist", name.text),
        ));
    }
    let column = usable(found)?;
    if !is_indexable(column.ty.ty) {
        return Err(refused(format!(
            "column \"{}\" cannot be used in statistics because its type {} has no default btree operator class",
            column.name, column.ty.ty
        )));
    }
    Ok(column)
}

/// `None` stands for a system column.
fn usable(column: Option<&ColumnDescriptor>) -> Result<&ColumnDescriptor> {
    match column.filter(|column| column.is_addressable()) {
        None => Err(refused("statistics creation on system columns is not supported")),
        Some(column) if column.is_virtual => {
            Err(refused("statistics creation on virtual generated columns is not supported"))
        }
        Some(column) => Ok(column),
    }
}

/// The kinds that are named, or else all that the keys allow.
fn kinds(named: &[Name], definition: &StatisticsDefinition) -> Result<Vec<StatisticsKind>> {
    let is_single_expression = definition.columns.is_empty() && definition.expressions.len() == 1;
    if is_single_expression && !named.is_empty() {
        return Err(refused(
            "when building statistics on a single expression, statistics kinds may not be specified",
        ));
    }
    let is_known = |name: &Name| StatisticsKind::ALL.iter().any(|kind| kind.name() == name.text.as_str());
    if let Some(unknown) = named.iter().find(|name| !is_known(name)) {
        let message = format!("unrecognized statistics kind \"{}\"", unknown.text);
        return Err(Error::new(sqlstate::SYNTAX_ERROR, message));
    }
    if is_single_expression {
        return Ok(Vec::new());
    }
    if definition.columns.len() + definition.expressions.len() < 2 {
        let message = "extended statistics require at least 2 columns";
        return Err(Error::new(sqlstate::INVALID_OBJECT_DEFINITION, message));
    }
    let is_wanted = |kind: &StatisticsKind| {
        named.is_empty() || named.iter().any(|name| name.text.as_str() == kind.name())
    };
    Ok(StatisticsKind::ALL.into_iter().filter(is_wanted).collect())
}

/// Whether only a session can evaluate this node.
fn needs_session(part: &Expr) -> bool {
    match part {
        // The text of `regclass` and its relatives is a name in the catalog. A literal of them is such a cast too.
        Expr::Cast { expr, to, .. } => {
            let types = [expr.ty(), to.ty];
            types.iter().any(|ty| has_names(*ty)) && types.iter().any(|ty| ty.innermost().is_textual())
        }
        Expr::Call { function, args, .. } => {
            let may_use_names = args.iter().chain([part]).any(|value| has_names(value.ty()));
            sql_eval::routine::called(part).is_some()
                || sql_eval::domains::as_check_call(part).is_some()
                || function.name == "current_setting"
                || sql_eval::functions::session::names().any(|name| name == function.name)
                || (function.volatility != Volatility::Immutable && (args.is_empty() || may_use_names))
        }
        _ => false,
    }
}

/// The users' objects and the members of extensions that one node names. A column is dropped with its type anyway.
fn used_oids(part: &Expr) -> Vec<u32> {
    let (named, function) = match part {
        Expr::Column(..) => return Vec::new(),
        Expr::Const(Datum::Oid(id), ty) => (AuxiliaryKind::named_by(*ty).map(|_| *id), None),
        Expr::Call { function, .. } | Expr::AnyAll { function, .. } => (None, Some(function.oid)),
        _ => (None, None),
    };
    let ty = catalog::user_type_id(part.ty().into()).map(|id| id.0);
    let collation = sql_eval::collation::calls::as_collated(part).map(|it| it.collation.oid());
    let of_users = [named, ty, collation].into_iter().flatten().filter(|oid| *oid >= catalog::FIRST_USER_ID);
    let members = function.into_iter().chain([part.ty().oid()]);
    of_users.chain(members.filter(|oid| datum::extensions::of_member(*oid).is_some())).collect()
}
