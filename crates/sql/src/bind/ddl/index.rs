//! CREATE INDEX.

use datum::error::sqlstate;
use datum::{Buckets, ColumnType, Error, Result, Type};
use smol_str::SmolStr;

use super::Columns;
use super::collation::without_collate;
use super::names::strings;
use crate::bind::Binder;
use crate::bind::scope::Clause;
use crate::parse::ast::{self, ExprKind};
use crate::statement::{CreateIndex, IndexKeySpec, IndexKeySpecKind, IndexSpec, Statement};

/// Most keys of an index, as in PostgreSQL.
pub(super) const INDEX_KEYS_MAX: usize = 32;

impl Binder<'_> {
    pub(crate) fn create_index(&mut self, create: &ast::CreateIndex) -> Result<Statement> {
        let table = self.stored_table(&create.table)?;
        let method = create.method.as_ref();
        // PostgreSQL writes `USING hash` before the keys, CockroachDB behind them.
        let mut hashed = method.is_some_and(|method| method.text == "hash").then_some(Buckets::DEFAULT);
        if create.keys.len() > INDEX_KEYS_MAX {
            return Err(too_many_keys());
        }
        let known: Columns = table.columns.iter().map(|c| (SmolStr::new(&c.name), c.ty)).collect();
        let mut keys = Vec::with_capacity(create.keys.len());
        let mut types: Vec<Type> = Vec::with_capacity(create.keys.len());
        for element in &create.keys {
            let (key, _) = without_collate(&element.expr);
            let what = match &key.kind {
                ExprKind::Column(name) if name.len() == 1 => {
                    let Some(column) =
                        table.columns.iter().find(|c| c.name == name[0].text.as_str() && c.is_addressable())
                    else {
                        return Err(Error::new(
                            sqlstate::UNDEFINED_COLUMN,
                            format!("column \"{}\" does not exist", name[0].text),
                        ));
                    };
                    types.push(column.ty.ty);
                    IndexKeySpecKind::Column(column.name.clone())
                }
                _ => {
                    let bound = self.over_row(&table.name, &known, key, Clause::IndexExpr)?;
                    self.require_immutable(
                        &bound,
                        "functions in index expression must be marked IMMUTABLE",
                        ast::NO_POS,
                    )?;
                    types.push(bound.ty());
                    let ty = self.column_type(&bound);
                    let text = self.bound_text(bound, &known)?;
                    IndexKeySpecKind::Expression(
                        text,
                        ColumnType::plain(ty.ty),
                        expression_name(&element.expr),
                    )
                }
            };
            keys.push(IndexKeySpec {
                what,
                desc: element.desc,
                nulls_first: element.nulls_first.unwrap_or(element.desc),
            });
        }
        for name in &create.include {
            if !table.columns.iter().any(|c| c.name == name.text.as_str() && c.is_addressable()) {
                return Err(Error::new(
                    sqlstate::UNDEFINED_COLUMN,
                    format!("column \"{}\" does not exist", name.text),
                ));
            }
        }
        let predicate = match &create.predicate {
            Some(e) => {
                let bound = self.check_text(&table.name, &known, e, Clause::IndexPredicate, "WHERE")?;
                self.require_immutable(
                    &bound.expr,
                    "functions in index predicate must be marked IMMUTABLE",
                    ast::NO_POS,
                )?;
                Some(bound)
            }
            None => None,
        };
        let mut method = self.index_method(create, &types)?;
        method.collations = self.key_collations(&table.name, &known, &create.keys)?;
        if hashed.is_some() && super::index_method::stores_hashes(create, &types, &method) {
            (method.name, method.entries, hashed) =
                ("hash".to_owned(), catalog::IndexEntries::Inverted, None);
        } else if hashed.is_some() && super::index_method::is_shown_as_hash(create) {
            method.name = "hash".to_owned();
        }
        Ok(Statement::CreateIndex(Box::new(CreateIndex {
            table,
            index: IndexSpec {
                name: create.name.as_ref().map(|n| n.text.to_string()),
                unique: create.unique,
                rules: catalog::KeyRules {
                    nulls_not_distinct: create.nulls_not_distinct,
                    ..Default::default()
                },
                keys,
                method,
                buckets: create.buckets.or(hashed),
                include: strings(&create.include),
                predicate,
            },
            only: create.only,
            if_not_exists: create.if_not_exists,
            concurrently: create.concurrently,
        })))
    }
}

pub(super) fn too_many_keys() -> Error {
    Error::new(
        sqlstate::TOO_MANY_COLUMNS,
        format!("cannot use more than {INDEX_KEYS_MAX} columns in an index"),
    )
}

/// PostgreSQL's name for an expression in a generated index name.
pub(crate) fn expression_name(e: &ast::Expr) -> String {
    match crate::bind::query::column_name(e) {
        name if name == "?column?" => "expr".to_owned(),
        name => name,
    }
}

/// The name that a stored key expression has as a column of its index, and in a generated name of an index.
/// The text calls a user's function by its id, which `routine_name` looks up.
pub fn index_key_name(text: &str, routine_name: impl Fn(catalog::DescriptorId) -> Option<String>) -> String {
    let name = crate::parse::parse_expr(text).map_or_else(|_| "expr".to_owned(), |e| expression_name(&e));
    crate::deparse::id_in_name(&name).and_then(routine_name).unwrap_or(name)
}
