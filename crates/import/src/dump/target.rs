//! Translates a [`Catalog`] into the [`Schema`](crate::schema::Schema) that the import creates.

use std::collections::BTreeMap;

use sqlparser::ast::{Expr, FunctionArg, FunctionArgExpr, FunctionArguments, ObjectName, OrderBySort, Value};

use super::Dialect;
use super::ddl::{Catalog, Column, DumpName, Key, KeyKind, Table, View};
use super::expr::{Relations, Translator, value_of};
use super::names::{Names, fold, fold_column};
use crate::report::Plan;
use crate::schema::{self, EnumType, Name, Schema, Type, quote};
use crate::source::{Kind, Statement};

/// PostgreSQL refuses longer labels of enums.
const LABEL_BYTES_MAX: usize = 63;

/// What the tables and views of the dump are called in the target.
struct Targets<'a> {
    catalog: &'a Catalog,
    /// The schema of names that have none: that of the view that uses them.
    schema: Option<String>,
    names: BTreeMap<DumpName, Name>,
    /// The tables that are translated already, and the columns of views.
    tables: BTreeMap<Name, schema::Table>,
}

impl Relations for Targets<'_> {
    fn find(&self, name: &ObjectName) -> (Name, Option<&schema::Table>) {
        let target = self.target(&full_name(self.catalog, name, &self.schema));
        let table = self.tables.get(&target);
        (target, table)
    }
}

impl Targets<'_> {
    fn target(&self, name: &DumpName) -> Name {
        if let Some(target) = self.names.get(name) {
            return target.clone();
        }
        let known = self.catalog.find(name).and_then(|at| self.names.get(&self.catalog.tables[at].name));
        known.cloned().unwrap_or_else(|| self.catalog.target(name))
    }
}

/// The name of a table or view. `schema` is that of names without one.
fn full_name(catalog: &Catalog, name: &ObjectName, schema: &Option<String>) -> DumpName {
    let name = catalog.name(name);
    DumpName { schema: name.schema.or_else(|| schema.clone()), ..name }
}

/// See [`Catalog::finish`].
pub fn translate(catalog: &Catalog, dialect: &dyn Dialect, plan: &mut Plan) {
    let mut used: BTreeMap<Option<String>, Names> = BTreeMap::new();
    let mut targets = Targets { catalog, schema: None, names: BTreeMap::new(), tables: BTreeMap::new() };
    let tables = catalog.tables.iter().map(|table| (&table.name, table.line));
    for (name, line) in tables.chain(catalog.views.iter().map(|view| (&view.name, view.line))) {
        let schema = catalog.target(name).schema;
        let target = used.entry(schema.clone()).or_default().take(&name.name);
        if target != name.name.to_ascii_lowercase() {
            plan.note(
                line,
                format!("name {}: renamed to {target}, because its name is taken or too long", name.name),
            );
        }
        targets.names.insert(name.clone(), Name { schema, name: target });
    }

    let mut schema = Schema::default();
    for table in &catalog.tables {
        let target = columns(table, &targets, &mut used, &mut schema, plan);
        targets.tables.insert(target.name.clone(), target.clone());
        schema.tables.push(target);
    }
    for (at, table) in catalog.tables.iter().enumerate() {
        let translator = Translator {
            dialect,
            relations: &targets,
            tables: vec![(schema.tables[at].name.name.clone(), &targets.tables[&schema.tables[at].name])],
        };
        let mut target = schema.tables[at].clone();
        expressions(table, &mut target, &translator, plan);
        keys(table, &mut target, &translator, &mut used, plan);
        for key in &table.foreign_keys {
            let constraint = &key.constraint;
            let mut actions = Vec::new();
            actions.extend(constraint.on_delete.iter().map(|action| format!("ON DELETE {action}")));
            actions.extend(constraint.on_update.iter().map(|action| format!("ON UPDATE {action}")));
            target.foreign_keys.push(schema::ForeignKey {
                name: constraint.name.as_ref().map(|name| fold(&name.value)),
                line: key.line,
                columns: constraint.columns.iter().map(|name| fold_column(&name.value)).collect(),
                table: targets.target(&key.table),
                referred: constraint.referred_columns.iter().map(|name| fold_column(&name.value)).collect(),
                actions: actions.join(" "),
            });
        }
        schema.tables[at] = target;
    }
    views(catalog, &mut targets, dialect, &mut schema, plan);
    schema.schemas = used.into_keys().flatten().collect();
    plan.schema = schema;
}

/// The table with its columns, and the enum types for them.
fn columns(
    table: &Table,
    targets: &Targets<'_>,
    used: &mut BTreeMap<Option<String>, Names>,
    schema: &mut Schema,
    plan: &mut Plan,
) -> schema::Table {
    let name = targets.target(&table.name);
    let mut names = Names::default();
    let columns = table.columns.iter().map(|column| {
        let target = names.take(&fold_column(&column.name));
        if target != column.name.to_ascii_lowercase() {
            let old = format!("{}.{}", table.name.name, column.name);
            plan.note(
                column.line,
                format!("column {old}: renamed to {target}, because its name is taken or too long"),
            );
        }
        let ty = match &column.ty {
            Type::Enum(_) if column.labels.iter().any(|label| label.len() > LABEL_BYTES_MAX) => {
                let old = format!("{}.{}", table.name.name, column.name);
                plan.note(
                    column.line,
                    format!("column {old}: a label of the enum is too long, so the type is text"),
                );
                Type::Text
            }
            Type::Enum(_) => {
                let type_name =
                    used.entry(name.schema.clone()).or_default().take(&format!("{}_{target}", name.name));
                let name = Name { schema: name.schema.clone(), name: type_name };
                schema.enums.push(EnumType { name: name.clone(), labels: column.labels.clone() });
                Type::Enum(name)
            }
            // `numeric(18, 0) IDENTITY`
            ty if column.identity && !matches!(ty, Type::SmallInt | Type::Integer | Type::BigInt) => {
                Type::BigInt
            }
            ty => ty.clone(),
        };
        schema::Column {
            not_null: column.not_null,
            identity: column.identity && column.generated.is_none(),
            next: table.next.filter(|_| column.identity),
            comment: column.comment.clone(),
            ..schema::Column::new(target, ty)
        }
    });
    let columns = columns.collect();
    let mut target = schema::Table::new(name, table.line, columns);
    target.comment.clone_from(&table.comment);
    target
}

/// Adds defaults, generated columns and checks.
fn expressions(table: &Table, target: &mut schema::Table, translator: &Translator<'_>, plan: &mut Plan) {
    let old = &table.name.name;
    let name = target.name.to_string();
    for (column, target) in table.columns.iter().zip(&mut target.columns) {
        if let Some(expression) = &column.default
            && !target.identity
        {
            match default(column, expression, &target.ty, translator) {
                Ok(default) => target.default = Some(default),
                Err(why) => {
                    plan.lost_defaults.push((name.clone(), target.name.clone()));
                    plan.note(
                        column.line,
                        format!("default of column {old}.{}: {why} has no equivalent", column.name),
                    );
                }
            }
        }
        if let Some(expression) = &column.generated {
            match translator.expression(expression) {
                Ok(sql) if matches!(target.ty, Type::Text | Type::Varchar(_)) => {
                    target.generated = Some(sql.as_text());
                }
                Ok(sql) if target.ty == Type::Boolean => target.generated = Some(sql.condition().text),
                Ok(sql) => target.generated = Some(sql.as_number().text),
                Err(why) => {
                    plan.lacks_code = true;
                    let what = format!("expression of the generated column {old}.{}", column.name);
                    plan.note(column.line, format!("{what}: {why} has no equivalent"));
                }
            }
        }
    }
    for check in &table.checks {
        match translator.condition(&check.condition) {
            Ok(sql) => target.checks.push(schema::Check {
                name: check.name.as_ref().map(|name| fold(name)),
                line: check.line,
                condition: sql.text,
            }),
            Err(why) => {
                let name = check.name.as_ref().map(|name| format!(" {name}")).unwrap_or_default();
                plan.note(check.line, format!("check{name} of table {old}: {why} has no equivalent"));
            }
        }
    }
}

/// A default as the type of the column needs it.
fn default(
    column: &Column,
    expression: &Expr,
    ty: &Type,
    translator: &Translator<'_>,
) -> Result<String, String> {
    let sql = match expression {
        Expr::Value(value) if matches!(value.value, Value::DoubleQuotedString(_)) => value_of(&value.value)?,
        _ => translator.expression(expression)?,
    };
    let is_number = sql.is_integer() || matches!(sql.ty, Some(Type::Numeric(_)));
    Ok(match (ty, &sql.literal) {
        (Type::Boolean, Some(number)) if number.trim_matches(['0', '.', '-']).is_empty() => {
            "false".to_owned()
        }
        (Type::Boolean, Some(_)) => "true".to_owned(),
        (Type::Enum(_), Some(label)) if !column.labels.contains(label) => {
            // The labels of MySQL ignore case.
            let found = column.labels.iter().find(|other| other.eq_ignore_ascii_case(label));
            schema::literal(found.ok_or_else(|| format!("the value {label}"))?)
        }
        (
            Type::SmallInt | Type::Integer | Type::BigInt | Type::Numeric(_) | Type::Real | Type::Double,
            Some(number),
        ) if super::insert::is_number(number.as_bytes()) => number.clone(),
        (Type::Text | Type::Varchar(_) | Type::Char(_), Some(text)) if is_number => schema::literal(text),
        _ => sql.for_type(ty).text,
    })
}

/// Adds the primary key, indexes and unique constraints.
fn keys(
    table: &Table,
    target: &mut schema::Table,
    translator: &Translator<'_>,
    used: &mut BTreeMap<Option<String>, Names>,
    plan: &mut Plan,
) {
    for key in &table.keys {
        let columns: Option<Vec<String>> =
            key.parts.iter().map(|part| plain_column(&part.column.expr)).collect();
        if let (KeyKind::Primary, Some(columns)) = (key.kind, columns) {
            for column in &mut target.columns {
                column.not_null |= columns.contains(&column.name);
            }
            target.primary_key = columns;
            continue;
        }
        let old = key.name.as_deref().unwrap_or("PRIMARY");
        let parts: Result<Vec<String>, String> =
            key.parts.iter().map(|part| self::part(part, key, target, translator)).collect();
        let condition = key.condition.as_ref().map(|condition| translator.condition(condition)).transpose();
        let (keys, condition) = match (parts, condition) {
            (Ok(keys), Ok(condition)) => (keys, condition.map(|sql| sql.text)),
            (Err(why), _) | (_, Err(why)) => {
                plan.note(
                    key.line,
                    format!("index {old} of table {}: {why} has no equivalent", table.name.name),
                );
                continue;
            }
        };
        // The names of indexes are unique in a table there, and in a schema here.
        let names = used.entry(target.name.schema.clone()).or_default();
        let name = key.name.as_ref().map(|name| match names.contains(name) {
            true => names.take(&format!("{}_{name}", target.name.name)),
            false => names.take(name),
        });
        if let Some(part) =
            keys.iter().find(|part| part.starts_with("(left(") || part.starts_with("(substring("))
        {
            let table = &table.name.name;
            plan.note(
                key.line,
                format!("index {old} of table {table}: it serves only queries that compare {part}"),
            );
        }
        let unique = key.kind != KeyKind::Index;
        target.indexes.push(schema::Index { name, line: key.line, unique, keys, condition });
    }
}

/// The folded name, if the key is a plain column.
fn plain_column(expression: &Expr) -> Option<String> {
    match expression {
        Expr::Identifier(name) => Some(fold_column(&name.value)),
        _ => None,
    }
}

/// The column and the length, if only the beginning of a column is a part of the key: `name(10)`.
fn prefix(expression: &Expr) -> Option<(String, u64)> {
    let Expr::Function(function) = expression else { return None };
    let [part] = &function.name.0[..] else { return None };
    let FunctionArguments::List(list) = &function.args else { return None };
    let [FunctionArg::Unnamed(FunctionArgExpr::Expr(Expr::Value(length)))] = &list.args[..] else {
        return None;
    };
    Some((fold_column(&part.as_ident()?.value), length.to_string().parse().ok()?))
}

/// A part of an index, as PostgreSQL writes it.
fn part(
    part: &sqlparser::ast::IndexColumn,
    key: &Key,
    table: &schema::Table,
    translator: &Translator<'_>,
) -> Result<String, String> {
    let order = if part.column.options.sort == Some(OrderBySort::Desc) { " DESC" } else { "" };
    if let Some(column) = plain_column(&part.column.expr) {
        return Ok(format!("{}{order}", quote(&column)));
    }
    if let Some((name, length)) = prefix(&part.column.expr)
        && let Some(column) = table.columns.iter().find(|column| column.name == name)
    {
        let is_long = matches!(column.ty, Type::Text | Type::Bytea);
        let quoted = quote(&name);
        return Ok(match (&column.ty, is_long || key.kind != KeyKind::Index) {
            // An index on the whole value serves the same queries, and more.
            (_, false) => format!("{quoted}{order}"),
            (Type::Bytea, true) => format!("(substring({quoted}, 1, {length})){order}"),
            (_, true) => format!("(left({quoted}, {length})){order}"),
        });
    }
    Ok(format!("({}){order}", translator.expression(&part.column.expr)?.text))
}

/// Adds the views, each after those that it uses.
fn views(
    catalog: &Catalog,
    targets: &mut Targets<'_>,
    dialect: &dyn Dialect,
    schema: &mut Schema,
    plan: &mut Plan,
) {
    let mut left: Vec<&View> = catalog.views.iter().collect();
    while !left.is_empty() {
        let is_ready = |view: &&View| {
            let used = super::query::relations(&view.query);
            !used
                .iter()
                .map(|name| full_name(catalog, name, &view.name.schema))
                .any(|name| left.iter().any(|other| other.name == name))
        };
        let at = left.iter().position(is_ready).unwrap_or(0);
        let view = left.remove(at);
        let name = targets.target(&view.name);
        targets.schema.clone_from(&view.name.schema);
        let translated = {
            let translator = Translator { dialect, relations: &*targets, tables: Vec::new() };
            translator
                .query(&view.query)
                .map(|query| (query, super::query::columns(&translator, &view.query)))
        };
        let (query, columns) = match translated {
            Ok(translated) => translated,
            Err(why) => {
                plan.note(view.line, format!("view {}: {why} has no equivalent", view.name.name));
                continue;
            }
        };
        let names: Vec<String> = view.columns.iter().map(|name| quote(&fold_column(name))).collect();
        let names = if names.is_empty() { String::new() } else { format!(" ({})", names.join(", ")) };
        let sql = format!("CREATE VIEW {name}{names} AS {query}");
        schema.later.push(Statement { sql, line: view.line, kind: Kind::Optional });
        if view.columns.is_empty() {
            targets.tables.insert(name.clone(), schema::Table::new(name, view.line, columns));
        }
    }
}
