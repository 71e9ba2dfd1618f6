//! Statistics objects: pg_statistic_ext, the views of what ANALYZE has found for them, and their definitions as SQL.

use std::sync::Arc;

use catalog::system_tables::pg_catalog::*;
use catalog::*;
use datum::arrays::Dimension;
use datum::settings::default_settings;
use datum::value::Array;
use datum::{Batch, Datum, Result, Type};
use sql::deparse::{self, quote_identifier};
use sql_eval::Expr;

use super::definitions::{Reader, qualified_name, relation_name};
use super::relations::vector;
use super::rows::{Rows, oid, optional, text};
use super::views::column_statistics;
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[
    virtual_table(&PG_STATISTIC_EXT, statistic_ext),
    virtual_table(&PG_STATISTIC_EXT_DATA, statistic_ext_data),
    virtual_table(&PG_STATS_EXT, stats_ext),
    virtual_table(&PG_STATS_EXT_EXPRS, stats_ext_exprs),
];

/// A statistics object with its table.
pub(crate) struct StatisticsObject {
    object: Arc<AuxiliaryDescriptor>,
    definition: StatisticsDefinition,
    table: Arc<TableDescriptor>,
}

/// An object with its bound keys, and what ANALYZE has found for it.
type Analyzed = (StatisticsObject, Vec<Expr>, Arc<ExtendedStatistics>);

impl StatisticsObject {
    pub fn find(catalog: &SessionCatalog, id: DescriptorId) -> Option<StatisticsObject> {
        let object = catalog.auxiliary(id)?;
        let definition = object.statistics()?.clone();
        Some(StatisticsObject { table: catalog.table_by_id(definition.table)?, object, definition })
    }

    /// The text of CREATE STATISTICS.
    pub fn statement(&self, reader: Reader<'_>) -> String {
        let kinds: Vec<&str> = self.definition.kinds.iter().map(|kind| kind.name()).collect();
        let is_default = kinds.is_empty() || kinds.len() == StatisticsKind::ALL.len();
        let kinds = if is_default { String::new() } else { format!(" ({})", kinds.join(", ")) };
        let name = qualified_name(reader.catalog, self.schema(), &self.object.name);
        let table = relation_name(reader.catalog, self.table.schema, &self.table.name);
        format!("CREATE STATISTICS {name}{kinds} ON {} FROM {table}", self.keys(reader))
    }

    /// What follows ON there.
    pub fn keys(&self, reader: Reader<'_>) -> String {
        let expressions = self.definition.expressions.iter().map(|stored| {
            let shown = deparse::key_expression(stored, reader.style(true));
            // A cast that changes nothing leaves a bare column. It is an expression only with its table.
            let mut names = self.table.columns.iter().map(|column| quote_identifier(&column.name));
            match names.find(|name| shown == format!("({name})")) {
                Some(name) => format!("({}.{name})", quote_identifier(&self.table.name)),
                None => shown,
            }
        });
        self.column_names().map(quote_identifier).chain(expressions).collect::<Vec<String>>().join(", ")
    }

    /// An array of its expressions. NULL if it has none.
    pub fn expressions(&self, reader: Reader<'_>) -> Datum {
        array(Type::Text, self.expression_texts(reader).into_iter().map(text).collect())
    }

    fn expression_texts(&self, reader: Reader<'_>) -> Vec<String> {
        self.definition
            .expressions
            .iter()
            .map(|stored| deparse::reprint(stored, reader.style(false)))
            .collect()
    }

    fn schema(&self) -> DescriptorId {
        self.object.schema.unwrap_or(self.table.schema)
    }

    fn column_names(&self) -> impl Iterator<Item = &str> {
        let own = self.table.columns.iter().filter(|column| self.definition.columns.contains(&column.id));
        own.map(|column| column.name.as_str())
    }

    fn kinds(&self) -> Datum {
        let letter = |kind: &StatisticsKind| match kind {
            StatisticsKind::Combinations => "d",
            StatisticsKind::Dependencies => "f",
            StatisticsKind::CommonValues => "m",
        };
        let of_expressions = (!self.definition.expressions.is_empty()).then_some("e");
        array(Type::Char, self.definition.kinds.iter().map(letter).chain(of_expressions).map(text).collect())
    }

    /// The columns with which both views of the findings begin.
    fn names(&self, ctx: &VirtualContext<'_>, found: &ExtendedStatistics) -> Vec<(&'static str, Datum)> {
        vec![
            ("schemaname", ctx.schema_name(self.table.schema)),
            ("tablename", text(&self.table.name)),
            ("statistics_schemaname", ctx.schema_name(self.schema())),
            ("statistics_name", text(&self.object.name)),
            ("statistics_owner", text(&self.object.owner)),
            ("inherited", Datum::Bool(found.is_inherited)),
        ]
    }

    /// As in PostgreSQL, a column has its own number, and the expressions are -1, -2 and so on.
    fn numbers(&self, positions: impl Iterator<Item = usize>) -> String {
        let columns = &self.definition.columns;
        let number = |at: usize| match columns.get(at) {
            Some(id) => id.to_string(),
            None => format!("-{}", at + 1 - columns.len()),
        };
        positions.map(number).collect::<Vec<String>>().join(", ")
    }

    fn combinations(&self, found: &ExtendedStatistics) -> Datum {
        let entry = |(set, count): &(StatisticsKeys, f64)| {
            format!("\"{}\": {count:.0}", self.numbers(key_positions(*set)))
        };
        braced(found.combinations.iter().map(entry).collect())
    }

    fn dependencies(&self, found: &ExtendedStatistics) -> Datum {
        let entry = |it: &KeyDependency| {
            let (from, to) =
                (self.numbers(key_positions(it.from)), self.numbers([usize::from(it.to)].into_iter()));
            format!("\"{from} => {to}\": {:.6}", it.degree)
        };
        braced(found.dependencies.iter().map(entry).collect())
    }
}

fn all(ctx: &VirtualContext<'_>) -> Vec<StatisticsObject> {
    let objects = ctx.catalog.auxiliaries(AuxiliaryKind::Statistics, None);
    objects.iter().filter_map(|object| StatisticsObject::find(ctx.catalog, object.id)).collect()
}

/// Only the owner of a table sees the findings, and not while policies hide rows from that role.
fn analyzed(ctx: &VirtualContext<'_>) -> Result<Vec<Analyzed>> {
    let rights = ctx.viewer()?.rights;
    let catalog = SessionCatalog { rights: None, ..ctx.catalog.clone() };
    let with_findings = |it: StatisticsObject| {
        let table = &it.table;
        if rights.require_owner(table.id).is_err() || rights.policies(&rights.user, table.id).is_some() {
            return None;
        }
        let keys = it.definition.keys(table, &|stored| sql::bind_table_expr(stored, table, &catalog)).ok()?;
        let found = catalog.snapshot.statistics(table.id)?.of_object(it.object.id, &keys)?.clone();
        Some((it, keys, found))
    };
    Ok(all(ctx).into_iter().filter_map(with_findings).collect())
}

fn statistic_ext(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_STATISTIC_EXT);
    for it in all(ctx) {
        let owner = ctx.catalog.snapshot.object(it.object.id).map_or(system::ROOT, |object| object.owner);
        let columns = it.definition.columns.iter().map(|id| Datum::Int2(*id as i16)).collect();
        let expressions = it.expression_texts(ctx.reader());
        rows.push([
            ("oid", oid(it.object.id)),
            ("stxrelid", oid(it.table.id)),
            ("stxname", text(&it.object.name)),
            ("stxnamespace", oid(it.schema())),
            ("stxowner", oid(owner)),
            ("stxstattarget", Datum::Int4(it.definition.target.map_or(-1, |target| target as i32))),
            ("stxkeys", vector(Type::Int2, columns)),
            ("stxkind", it.kinds()),
            ("stxexprs", optional((!expressions.is_empty()).then(|| expressions.join(", ")))),
        ]);
    }
    Ok(rows.done())
}

fn statistic_ext_data(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_STATISTIC_EXT_DATA);
    let as_text = |texts: Datum| {
        let ty = Type::Array(&Type::Text);
        optional((!texts.is_null()).then(|| datum::text::to_string(&texts, ty, default_settings())))
    };
    for (it, keys, found) in analyzed(ctx)? {
        rows.push([
            ("stxoid", oid(it.object.id)),
            ("stxdinherit", Datum::Bool(found.is_inherited)),
            ("stxdndistinct", it.combinations(&found)),
            ("stxddependencies", it.dependencies(&found)),
            ("stxdmcv", as_text(common_values(&found, &keys, Type::Text, shown))),
            ("stxdexpr", as_text(it.expressions(ctx.reader()))),
        ]);
    }
    Ok(rows.done())
}

fn stats_ext(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_STATS_EXT);
    for (it, keys, found) in analyzed(ctx)? {
        let fractions = |of: fn(&CommonValues) -> f64| {
            array(Type::Float8, found.common.iter().map(of).map(Datum::Float8).collect())
        };
        let nulls = common_values(&found, &keys, Type::Bool, |value, _| Datum::Bool(value.is_null()));
        rows.push(it.names(ctx, &found).into_iter().chain([
            ("attnames", array(Type::Name, it.column_names().map(text).collect())),
            ("exprs", it.expressions(ctx.reader())),
            ("kinds", it.kinds()),
            ("n_distinct", it.combinations(&found)),
            ("dependencies", it.dependencies(&found)),
            ("most_common_vals", common_values(&found, &keys, Type::Text, shown)),
            ("most_common_val_nulls", nulls),
            ("most_common_freqs", fractions(|entry| entry.fraction)),
            ("most_common_base_freqs", fractions(|entry| entry.base_fraction)),
        ]));
    }
    Ok(rows.done())
}

fn stats_ext_exprs(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_STATS_EXT_EXPRS);
    for (it, keys, found) in analyzed(ctx)? {
        let expressions = keys.iter().enumerate().skip(it.definition.columns.len());
        for ((at, key), written) in expressions.zip(it.expression_texts(ctx.reader())) {
            let Some(values) = column_statistics(&found.keys, at as u32 + 1, key.ty()) else { continue };
            rows.push(it.names(ctx, &found).into_iter().chain([("expr", text(written))]).chain(values));
        }
    }
    Ok(rows.done())
}

/// An array with a row for each common combination, and a column for each key. NULL if there is none.
fn common_values(
    found: &ExtendedStatistics,
    keys: &[Expr],
    element: Type,
    item: fn(&Datum, Type) -> Datum,
) -> Datum {
    if found.common.is_empty() {
        return Datum::Null;
    }
    let values = found.common.iter().flat_map(|entry| entry.values.iter().zip(keys));
    let mut all = Array::new(element, values.map(|(value, key)| item(value, key.ty())).collect());
    all.inner = vec![Dimension { lower: 1, len: keys.len() }];
    Datum::Array(Arc::new(all))
}

fn shown(value: &Datum, ty: Type) -> Datum {
    optional((!value.is_null()).then(|| datum::text::to_string(value, ty, default_settings())))
}

/// NULL without items.
fn array(element: Type, items: Vec<Datum>) -> Datum {
    if items.is_empty() { Datum::Null } else { Datum::array(element, items) }
}

/// NULL without entries.
fn braced(entries: Vec<String>) -> Datum {
    optional((!entries.is_empty()).then(|| format!("{{{}}}", entries.join(", "))))
}
