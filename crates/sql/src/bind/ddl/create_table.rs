//! CREATE TABLE, with LIKE, and CREATE TABLE AS.

use std::sync::Arc;

use catalog::generated_names::choose;
use catalog::{Generated, IndexKeyKind, OnCommit, SESSION_SCHEMA, TableDescriptor};
use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};

use super::Columns;
use super::column::{COLUMNS_MAX, system_column, system_column_name, too_many_columns};
use super::constraint::{multiple_primary_keys, read_columns};
use super::index::index_key_name;
use crate::bind::errors::duplicate_column;
use crate::bind::from::without_position;
use crate::bind::scope::Clause;
use crate::bind::{Binder, Bound};
use crate::parse::ast::{self, TableElement};
use crate::statement::{
    BoundText, ColumnSpec, ConstraintKind, ConstraintSpec, CreateTable, CreateTableAs, GeneratedSpec,
    IndexKeySpec, IndexKeySpecKind, IndexSpec, Statement,
};

impl Binder<'_> {
    pub(crate) fn create_table(&mut self, create: &ast::CreateTable) -> Result<Statement> {
        let name = self.new_name(&create.name, create.temporary)?;
        // All columns first: constraints may name any of them.
        let inherited = self.inherited(create)?;
        let mut known: Columns = inherited.columns.iter().map(|c| (c.name.as_str().into(), c.ty)).collect();
        let mut unmerged = known.clone();
        let mut likes = Vec::new();
        self.new_relations = vec![name.name.clone()];
        let mut add = |name: &str, ty: ColumnType| -> Result<()> {
            if let Some(at) = unmerged.iter().position(|c| c.0 == name) {
                unmerged.remove(at);
                return Ok(());
            }
            if known.iter().any(|c| c.0 == name) {
                return Err(duplicate_column(name));
            }
            if system_column(name) {
                return Err(system_column_name(name));
            }
            if known.len() >= COLUMNS_MAX {
                return Err(too_many_columns());
            }
            known.push((name.into(), ty));
            Ok(())
        };
        for element in &create.elements {
            match element {
                // Options for a column of a partition.
                TableElement::Column(def) if def.ty.name.is_empty() => {
                    add(&def.name.text, Type::Unknown.into())?
                }
                TableElement::Column(def) => {
                    let (ty, is_serial) = self.column_type_of(&def.ty)?;
                    add(&def.name.text, ty)?;
                    let is_identity = def
                        .constraints
                        .iter()
                        .any(|it| matches!(it.kind, ast::ColumnConstraintKind::Identity(..)));
                    if is_serial || is_identity {
                        self.new_relations.push(choose(
                            &name.name,
                            Some(def.name.text.as_str()),
                            "seq",
                            |_| false,
                        ));
                    }
                }
                TableElement::Like(like) => {
                    let source = self.table(&like.table)?;
                    let source = self.with_shown_columns(source);
                    for column in source.columns.iter().filter(|c| !c.hidden) {
                        add(&column.name, column.ty)?;
                    }
                    likes.push(source);
                }
                TableElement::Constraint(_) => {}
            }
        }
        let mut out = CreateTable {
            name: name.clone(),
            if_not_exists: create.if_not_exists,
            on_commit: create.on_commit,
            columns: Vec::with_capacity(known.len()),
            constraints: Vec::new(),
            indexes: Vec::new(),
            comments_from: Vec::new(),
            statistics_from: Vec::new(),
            own_names: self.new_relations.clone(),
            inheritance: Default::default(),
            options: create.options.clone(),
        };
        if create.on_commit != OnCommit::PreserveRows && name.schema != SESSION_SCHEMA {
            return Err(Error::new(
                sqlstate::INVALID_TABLE_DEFINITION,
                "ON COMMIT can only be used on temporary tables",
            ));
        }
        let mut likes = likes.into_iter();
        let mut primary = false;
        for element in &create.elements {
            match element {
                TableElement::Column(def) => {
                    let (column, constraints) = self.column_spec(&name.name, def, &known, None, primary)?;
                    primary |=
                        constraints.iter().any(|c| matches!(c.kind, ConstraintKind::PrimaryKey { .. }));
                    out.columns.push(column);
                    out.constraints.extend(constraints);
                }
                TableElement::Constraint(constraint) => {
                    let found = self.table_constraint(&name.name, constraint, &known, None)?;
                    if matches!(found.kind, ConstraintKind::UsingIndex { .. }) {
                        return Err(
                            Error::unsupported("USING INDEX in CREATE TABLE").at(constraint.pos as usize)
                        );
                    }
                    if matches!(
                        found.kind,
                        ConstraintKind::PrimaryKey { .. } | ConstraintKind::Temporal { primary: true, .. }
                    ) {
                        if primary {
                            return Err(multiple_primary_keys(&name.name).at(constraint.pos as usize));
                        }
                        primary = true;
                    }
                    out.constraints.push(found);
                }
                TableElement::Like(like) => {
                    if let Some(source) = likes.next() {
                        self.note_use(source.id, catalog::access::Privileges::NONE).whole =
                            catalog::access::Privileges::SELECT;
                        let before = std::mem::replace(&mut self.stored_text, true);
                        let copied = self.like(&source, like, &known, &mut out, &mut primary);
                        self.stored_text = before;
                        copied?;
                    }
                }
            }
        }
        // The keys that LIKE has copied stay apart from the others.
        if !create.elements.iter().any(|element| matches!(element, TableElement::Like(_))) {
            self.merge_equal_keys(&mut out.constraints);
        }
        if !inherited.columns.is_empty() {
            declare_not_null(&mut out);
        }
        self.inherit(create, inherited, &known, &mut out)?;
        mark_not_null(&mut out);
        self.check_own_references(&out)?;
        Ok(Statement::CreateTable(Box::new(out)))
    }

    /// LIKE: copies the columns of another table, and the properties that INCLUDING names.
    fn like(
        &mut self,
        source: &Arc<TableDescriptor>,
        like: &ast::LikeClause,
        known: &Columns,
        out: &mut CreateTable,
        primary: &mut bool,
    ) -> Result<()> {
        let wanted = |what: &str| {
            let mut on = false;
            for (including, option) in &like.options {
                if option == what || option == "all" {
                    on = *including;
                }
            }
            on
        };
        for column in source.columns.iter().filter(|c| !c.hidden) {
            let mut spec = ColumnSpec {
                name: column.name.clone(),
                ty: column.ty,
                not_null: !column.nullable,
                default: None,
                generated: GeneratedSpec::No,
                comment: None,
                commutative: column.commutative && wanted("storage"),
                is_virtual: column.is_virtual && wanted("generated"),
            };
            if wanted("defaults")
                && let Some(text) = &column.default
            {
                let expr = self.default_of(column)?;
                spec.default = Some(BoundText { text: text.clone(), expr });
            }
            let inherited = self.inherited_identity(source, column);
            match &inherited.as_ref().unwrap_or(column).generated {
                Generated::Identity { always, sequence } if wanted("identity") => {
                    spec.generated =
                        GeneratedSpec::Identity { always: *always, options: self.options_like(*sequence) };
                }
                Generated::Stored { expr } if wanted("generated") => {
                    let parsed = crate::parse::parse_expr(expr).map_err(without_position)?;
                    spec.generated = GeneratedSpec::Stored(
                        self.generated_text(&out.name.name.clone(), known, &column.name, column.ty, &parsed)
                            .map_err(without_position)?,
                    );
                }
                _ => {}
            }
            if wanted("comments") {
                spec.comment = source.comments.iter().find(|c| c.0 == column.id).map(|c| c.1.clone());
            }
            out.columns.push(spec);
        }
        // As in PostgreSQL 18, the names are copied. Otherwise they are hidden, and follow the new table.
        for constraint in source.not_null_constraints().into_iter().filter(|_| self.compatibility().is_18()) {
            let column = source.columns.iter().find(|c| c.id == constraint.column && !c.hidden);
            out.constraints.extend(column.map(|column| {
                let kind = ConstraintKind::NotNull {
                    column: column.name.clone(),
                    no_inherit: constraint.no_inherit,
                };
                ConstraintSpec::plain(Some(constraint.name), kind)
            }));
        }
        out.comments_from.extend(wanted("comments").then(|| source.clone()));
        out.statistics_from.extend(wanted("statistics").then(|| source.clone()));
        let table = out.name.name.clone();
        if wanted("constraints") {
            for check in &source.checks {
                let parsed = crate::parse::parse_expr(&check.expr).map_err(without_position)?;
                let expr = self
                    .check_text(&table, known, &parsed, Clause::Check, "CHECK")
                    .map_err(without_position)?;
                let columns = read_columns(&expr, known);
                out.constraints.push(ConstraintSpec {
                    name: Some(check.name.clone()),
                    kind: ConstraintKind::Check {
                        expr,
                        columns,
                        no_inherit: source.inheritance.private_checks.contains(&check.oid),
                        is_not_null: check.kind == catalog::CheckKind::NotNull,
                    },
                    not_enforced: check.kind == catalog::CheckKind::NotEnforced,
                    nulls_not_distinct: false,
                    deferrable: false,
                    initially_deferred: false,
                    not_valid: false,
                });
            }
        }
        if !wanted("indexes") {
            return Ok(());
        }
        let name_of = |id| source.columns.iter().find(|c| c.id == id && !c.hidden).map(|c| c.name.clone());
        for (i, index) in source.indexes.iter().enumerate() {
            if i == 0 && !index.primary {
                // The primary index on the hidden row id.
                continue;
            }
            if catalog::layout::key_columns(index).into_iter().any(|id| name_of(id).is_none()) {
                // An index on the hidden column of row TTL, which is not copied.
                continue;
            }
            let include: Vec<String> = index.include.iter().copied().filter_map(name_of).collect();
            if (index.constraint || index.primary) && !index.is_exclusion() {
                let columns: Vec<String> =
                    catalog::layout::key_columns(index).into_iter().filter_map(name_of).collect();
                if index.primary && *primary {
                    return Err(multiple_primary_keys(&table));
                }
                *primary |= index.primary;
                let buckets = index.buckets;
                let kind = if index.primary {
                    ConstraintKind::PrimaryKey { columns, include, buckets }
                } else {
                    ConstraintKind::Unique { columns, include, buckets }
                };
                out.constraints.push(ConstraintSpec {
                    name: None,
                    kind,
                    nulls_not_distinct: index.rules.nulls_not_distinct,
                    deferrable: index.rules.deferrable,
                    initially_deferred: index.rules.initially_deferred,
                    not_enforced: false,
                    not_valid: false,
                });
                continue;
            }
            let mut keys = Vec::with_capacity(index.keys.len());
            for key in &index.keys {
                let what = match &key.what {
                    IndexKeyKind::Column(id) => IndexKeySpecKind::Column(name_of(*id).unwrap_or_default()),
                    IndexKeyKind::Expression(text, ty) => {
                        let parsed = crate::parse::parse_expr(text).map_err(without_position)?;
                        let bound = self
                            .over_row(&table, known, &parsed, Clause::IndexExpr)
                            .map_err(without_position)?;
                        let name =
                            index_key_name(text, |id| Some(self.catalog.routine_by_id(id)?.name.clone()));
                        IndexKeySpecKind::Expression(self.bound_text(bound, known)?, *ty, name)
                    }
                };
                keys.push(IndexKeySpec { what, desc: key.desc, nulls_first: key.nulls_first });
            }
            let predicate = match &index.predicate {
                Some(text) => {
                    let parsed = crate::parse::parse_expr(text).map_err(without_position)?;
                    Some(
                        self.check_text(&table, known, &parsed, Clause::IndexPredicate, "WHERE")
                            .map_err(without_position)?,
                    )
                }
                None => None,
            };
            let spec = IndexSpec {
                name: None,
                unique: index.unique,
                rules: index.rules,
                keys,
                buckets: index.buckets,
                method: index.method.clone(),
                include,
                predicate,
            };
            match index.is_exclusion() {
                true => out.constraints.push(ConstraintSpec {
                    name: None,
                    kind: match index.rules.without_overlaps {
                        true => ConstraintKind::Temporal { primary: index.primary, index: Box::new(spec) },
                        false => ConstraintKind::Exclusion(Box::new(spec)),
                    },
                    nulls_not_distinct: false,
                    deferrable: index.rules.deferrable,
                    initially_deferred: index.rules.initially_deferred,
                    not_enforced: false,
                    not_valid: false,
                }),
                false => out.indexes.push(spec),
            }
        }
        Ok(())
    }

    pub(crate) fn create_table_as(&mut self, create: &ast::CreateTableAs) -> Result<Bound> {
        let name = self.new_name(&create.name, create.temporary)?;
        let mut rel = self.query(&create.query)?;
        self.settle_unknown(&mut rel)?;
        self.settle_collations(&rel, |column| {
            format!(
                "no collation was derived for column \"{}\" with collatable type {}",
                column.name, column.ty.ty
            )
        })?;
        let cols = rel.cols();
        if create.columns.len() > cols.len() {
            return Err(Error::new(sqlstate::SYNTAX_ERROR, "too many column names were specified"));
        }
        let mut columns: Vec<ColumnSpec> = Vec::with_capacity(cols.len());
        for (i, id) in cols.iter().enumerate() {
            let meta = &self.cols[*id as usize];
            let column = create.columns.get(i).map_or_else(|| meta.name.clone(), |n| n.text.to_string());
            if columns.iter().any(|c| c.name == column) {
                return Err(duplicate_column(&column));
            }
            self.require_catalog_type(meta.ty.ty)?;
            if meta.ty.ty == Type::Record || meta.ty.ty.innermost() == datum::builtin::cstring::TYPE {
                return Err(Error::new(
                    sqlstate::INVALID_TABLE_DEFINITION,
                    format!("column \"{column}\" has pseudo-type {}", meta.ty.ty),
                ));
            }
            columns.push(ColumnSpec {
                name: column,
                ty: meta.ty,
                not_null: false,
                default: None,
                generated: GeneratedSpec::No,
                comment: None,
                commutative: false,
                is_virtual: false,
            });
        }
        if columns.len() > COLUMNS_MAX {
            return Err(too_many_columns());
        }
        let (if_not_exists, on_commit, with_data) =
            (create.if_not_exists, create.on_commit, create.with_data);
        let options = create.options.clone();
        Ok(Bound::query(self.finish(rel)?, move |query| {
            let create = CreateTableAs {
                name,
                if_not_exists,
                on_commit,
                columns,
                query,
                with_data,
                materialized: None,
                options,
            };
            Statement::CreateTableAs(Box::new(create))
        }))
    }
}

/// Gives a child a constraint for each NOT NULL of its own, to tell them from those that it inherits.
fn declare_not_null(out: &mut CreateTable) {
    let mut declared: Vec<ConstraintSpec> = Vec::new();
    for column in out.columns.iter().filter(|column| column.not_null) {
        let kind = ConstraintKind::NotNull { column: column.name.clone(), no_inherit: false };
        declared.push(ConstraintSpec::plain(None, kind));
    }
    // A later constraint of the column adds its name and its option.
    out.constraints.splice(..0, declared);
}

/// Marks the columns that a constraint of the table makes NOT NULL.
fn mark_not_null(out: &mut CreateTable) {
    for constraint in &out.constraints {
        let names = match &constraint.kind {
            ConstraintKind::PrimaryKey { columns, .. } => columns.as_slice(),
            ConstraintKind::NotNull { column, .. } => std::slice::from_ref(column),
            _ => continue,
        };
        for column in &mut out.columns {
            column.not_null |= names.contains(&column.name);
        }
    }
}
