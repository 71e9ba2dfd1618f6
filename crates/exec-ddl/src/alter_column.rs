//! The actions of ALTER TABLE that change a column: its name, default, type, NOT NULL and expression.

use std::sync::Arc;

use catalog::*;
use datum::error::sqlstate;
use datum::volatility::Volatility;
use datum::{ColumnType, Error, Result, Type};
use exec_state::basics::expressions;
use sql::Renaming;
use sql::statement::SequenceOptions;
use sql_eval::Expr;

use super::Ddl;
use super::alter::ordinal;

impl Ddl<'_> {
    /// RENAME COLUMN, also in the views over the table.
    pub(super) fn alter_rename_column(
        &mut self,
        old: &Arc<TableDescriptor>,
        name: &str,
        new_name: &str,
    ) -> Result<()> {
        let column = old.columns[ordinal(old, name).map_err(|_| {
            Error::new(sqlstate::UNDEFINED_COLUMN, format!("column \"{name}\" does not exist"))
        })?]
        .id;
        let views = self.views_using(old.id);
        if old.columns.iter().any(|c| c.name == *new_name && !c.hidden) {
            return Err(Error::new(
                sqlstate::DUPLICATE_COLUMN,
                format!("column \"{new_name}\" of relation \"{}\" already exists", old.name),
            ));
        }
        let meanings = self.pin_names(old.id, &[name, new_name])?;
        let change = Renaming::Column { table: old.id, column, name: new_name };
        let views = self.rename_in_views(views, change)?;
        let before = self.state.session.catalog.clone();
        self.rename_column(old, name, new_name)?;
        // A text may read the field from a column that has the table's row type.
        if self.catalog().containers_of(old.database, old.id).len() > 1 {
            self.renew_users(&before, old.id)?;
        }
        self.rename_in_publications(old)?;
        self.put_views(views)?;
        self.check_meanings(&meanings)
    }

    /// Renames a column, also in all stored expressions.
    fn rename_column(&mut self, old: &Arc<TableDescriptor>, name: &str, new_name: &str) -> Result<()> {
        let at = ordinal(old, name)?;
        let mut new = (**old).clone();
        new.columns[at].name = new_name.to_owned();
        // Bound expressions refer to columns by position, so deparsing them yields the new names.
        print_expressions(&mut new, old, &|_, _| true, &self.state.session.catalog)?;
        self.rename_in_conditions(old, &mut new)?;
        self.put_table(new)?;
        Ok(())
    }

    /// SET DEFAULT and DROP DEFAULT.
    pub(super) fn set_column_default(
        &mut self,
        old: &TableDescriptor,
        name: &str,
        text: Option<&str>,
    ) -> Result<()> {
        self.change_column(old, name, |column| {
            column.default = text.map(str::to_owned);
            Ok(())
        })
    }

    /// SET NOT NULL and DROP NOT NULL.
    pub(super) async fn set_column_not_null(
        &mut self,
        old: &Arc<TableDescriptor>,
        name: &str,
        not_null: bool,
    ) -> Result<()> {
        let at = ordinal(old, name)?;
        if not_null {
            self.require_not_null(old, name).await?;
        } else if layout::primary_key_ordinals(old).contains(&at) {
            super::sharding::refuse_distribution_column(old, old.columns[at].id, "allow null values in")?;
            return Err(Error::new(
                sqlstate::INVALID_TABLE_DEFINITION,
                format!("column \"{name}\" is in a primary key"),
            ));
        } else if old
            .identity_index()
            .is_some_and(|index| layout::key_columns(index).contains(&old.columns[at].id))
        {
            let message = format!("column \"{name}\" is in index used as replica identity");
            return Err(Error::new(sqlstate::INVALID_TABLE_DEFINITION, message));
        }
        let mut new = (**old).clone();
        new.columns[at].nullable = !not_null;
        new.checks.retain(|check| not_null || old.not_null_column(check) != Some(at));
        self.put_table(new).map(drop)
    }

    /// The stored expressions of a table in the job whose statement this session runs again, if there is one.
    fn texts_of_inherited_job(&self, table: DescriptorId) -> Result<Vec<String>> {
        let jobs = self.shared.builds.all();
        let mut written = jobs.iter().filter(|job| job.is_inherited).flat_map(|job| &job.details.descriptors);
        let Some((_, Some(bytes))) = written.find(|(id, _)| *id == table.0) else { return Ok(Vec::new()) };
        let Descriptor::Table(mut table) = encoding::decode(bytes)? else { return Ok(Vec::new()) };
        Ok(expression_texts(Arc::make_mut(&mut table)).map(std::mem::take).collect())
    }

    /// SET DATA TYPE. `using` refers to the columns of `bound` by position.
    pub(super) async fn set_column_type(
        &mut self,
        old: &Arc<TableDescriptor>,
        bound: &TableDescriptor,
        name: &str,
        ty: ColumnType,
        using: &Expr,
    ) -> Result<()> {
        let at = ordinal(old, name)?;
        let column = old.columns[at].id;
        self.check_column_users(old, at, ty)?;
        if let Generated::Identity { sequence, .. } = old.columns[at].generated
            && let Some(sequence) = self.catalog().sequence_by_id(sequence).cloned()
        {
            let options = SequenceOptions { ty: Some(ty.ty), ..Default::default() };
            self.alter_sequence(&sequence, &options).await?;
        }
        let mut new = (**old).clone();
        new.columns[at].ty = ty;
        let catalog = self.state.session.catalog.clone();
        check_expressions(&new, at, &catalog)?;
        // The new type may need other casts.
        let (retyped, kept) = (new.clone(), self.texts_of_inherited_job(old.id)?);
        let is_chosen = |text: &str, expr: &Expr| {
            expr.columns().contains(&(at as u32)) && kept.iter().all(|it| it != text)
        };
        print_expressions(&mut new, &retyped, &is_chosen, &catalog)?;
        retype_index_keys(&mut new, &catalog)?;
        check_exclusion_operators(&new, column, ty.ty)?;
        for (at, index) in old.indexes.iter().enumerate() {
            let (before, after) = (index.key_types(old), new.indexes[at].key_types(&new));
            if let Some((before, after)) = before.zip(after).filter(|(before, after)| before != after) {
                sql::retype_index(&mut new.indexes[at].method, &before, &after, &catalog)?;
            }
        }
        self.retype_cells(&mut new)?;
        let mut columns = Self::same_columns(old);
        // An earlier action of this statement may have dropped columns before it.
        let present = |i: u32| {
            let column = bound.columns.get(i as usize).and_then(|c| old.column_ordinal(c.id));
            column.map_or(u32::MAX, |at| at as u32)
        };
        columns[at] = Some(using.remap_columns(&present));
        self.announce_rewrite(old, super::auxiliaries::RewriteReason::NewType).await?;
        let meanings = self.meanings(old.id);
        self.rewrite(old, new, columns).await?;
        self.check_meanings(&meanings)
    }

    /// Refuses to change the type of a column or an attribute that a view, a policy or a routine names.
    pub(super) fn check_queries_over(&self, of: DescriptorId, column: ColumnId, name: &str) -> Result<()> {
        if let Some(view) = self.views_over_column(of, column).first() {
            let view = self.table(*view)?;
            return Err(Error::new(
                sqlstate::FEATURE_NOT_SUPPORTED,
                "cannot alter type of a column used by a view or rule",
            )
            .detail(format!("rule _RETURN on {} depends on column \"{name}\"", self.describe(view.id))));
        }
        if let Some((table, policy)) = self.policies_over(of, Some(column)).first() {
            return Err(Error::new(
                sqlstate::FEATURE_NOT_SUPPORTED,
                "cannot alter type of a column used in a policy definition",
            )
            .detail(format!("policy {policy} on {} depends on column \"{name}\"", self.describe(*table))));
        }
        if let Some(routine) = self.routines_over_column(of, column).first() {
            let message = "cannot alter type of a column used by a function or procedure";
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message)
                .detail(format!("{} depends on column \"{name}\"", self.describe(*routine))));
        }
        Ok(())
    }

    /// Refuses to change the type of a column that a view, a policy, a routine, a publication or a trigger uses.
    fn check_column_users(&self, old: &TableDescriptor, at: usize, ty: ColumnType) -> Result<()> {
        let (column, name) = (old.columns[at].id, &old.columns[at].name);
        // An unchanged type only rewrites the table.
        if old.columns[at].ty != ty {
            self.check_queries_over(old.id, column, name)?;
        }
        if old.columns[at].ty != ty
            && let Some(publication) = self.publications_over(old.id, column).first()
        {
            let message = "cannot alter type of a column used by a publication WHERE clause";
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message).detail(format!(
                "{} depends on column \"{name}\"",
                self.describe_member(*publication, old.id)
            )));
        }
        if let Some((_, trigger)) = self.triggers_over_column(old, column).first() {
            let message = "cannot alter type of a column used in a trigger definition";
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message).detail(format!(
                "trigger {trigger} on {} depends on column \"{name}\"",
                self.describe(old.id)
            )));
        }
        Ok(())
    }

    /// SET EXPRESSION. The rewrite computes the new values.
    pub(super) async fn set_column_expression(
        &mut self,
        old: &Arc<TableDescriptor>,
        name: &str,
        text: &str,
    ) -> Result<()> {
        let mut new = (**old).clone();
        let Generated::Stored { expr, .. } = &mut new.columns[ordinal(old, name)?].generated else {
            let message = format!("column \"{name}\" of relation \"{}\" is not a generated column", old.name);
            return Err(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message));
        };
        *expr = text.to_owned();
        self.check_generated_columns(&new)?;
        self.announce_rewrite(old, super::auxiliaries::RewriteReason::NewColumn).await?;
        self.rewrite(old, new, Self::same_columns(old)).await.map(drop)
    }

    /// DROP EXPRESSION.
    pub(super) fn drop_column_expression(
        &mut self,
        old: &TableDescriptor,
        name: &str,
        if_exists: bool,
    ) -> Result<()> {
        let at = ordinal(old, name)?;
        if !matches!(old.columns[at].generated, Generated::Stored { .. }) {
            if if_exists {
                return Ok(());
            }
            return Err(Error::new(
                sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE,
                format!("column \"{name}\" of relation \"{}\" is not a stored generated column", old.name),
            ));
        }
        self.change_column(old, name, |column| {
            column.generated = Generated::No;
            column.is_virtual = false;
            Ok(())
        })
    }

    pub(super) fn change_column(
        &mut self,
        table: &TableDescriptor,
        name: &str,
        change: impl FnOnce(&mut ColumnDescriptor) -> Result<()>,
    ) -> Result<()> {
        let at = ordinal(table, name)?;
        let mut new = table.clone();
        change(&mut new.columns[at])?;
        self.put_table(new)?;
        Ok(())
    }
}

/// Binds the stored expressions of a table over the columns of `bound`, and prints the chosen ones with its own.
fn print_expressions(
    table: &mut TableDescriptor,
    bound: &TableDescriptor,
    is_chosen: &dyn Fn(&str, &Expr) -> bool,
    catalog: &SessionCatalog,
) -> Result<()> {
    let printed = table.clone();
    for text in expression_texts(table) {
        let expr = expressions::over_table(text, bound, catalog)?;
        if is_chosen(text, &expr) {
            *text = expressions::rewritten(text, &expr, &printed);
        }
    }
    Ok(())
}

fn expression_texts(table: &mut TableDescriptor) -> impl Iterator<Item = &mut String> {
    let checks = table.checks.iter_mut().map(|check| &mut check.expr);
    let indexes = table.indexes.iter_mut().flat_map(IndexDescriptor::texts_mut);
    let generated = table.columns.iter_mut().filter_map(|column| match &mut column.generated {
        Generated::Stored { expr } => Some(expr),
        _ => None,
    });
    checks.chain(indexes).chain(generated).chain(table.ttl.expression_mut())
}

/// Checks that the expressions that use a column are still valid with its new type.
fn check_expressions(new: &TableDescriptor, at: usize, catalog: &SessionCatalog) -> Result<()> {
    let generated = new.columns.iter().filter_map(|column| match &column.generated {
        Generated::Stored { expr } => Some(expr),
        _ => None,
    });
    let predicates = new.indexes.iter().filter_map(|index| index.predicate.as_ref());
    let keys = new.indexes.iter().flat_map(|index| &index.keys).filter_map(|key| match &key.what {
        IndexKeyKind::Expression(text, _) => Some(text),
        IndexKeyKind::Column(_) => None,
    });
    super::ttl::check_expression(new, catalog)?;
    for check in &new.checks {
        expressions::over_table(&check.expr, new, catalog)?;
    }
    let immutable = generated
        .map(|text| (text, "generation expression is not immutable"))
        .chain(predicates.map(|text| (text, "functions in index predicate must be marked IMMUTABLE")))
        .chain(keys.map(|text| (text, "functions in index expression must be marked IMMUTABLE")));
    for (text, message) in immutable {
        let expr = expressions::over_table(text, new, catalog)?;
        if expr.columns().contains(&(at as u32)) && expr.declared_volatility() != Volatility::Immutable {
            return Err(Error::new(sqlstate::INVALID_OBJECT_DEFINITION, message));
        }
    }
    Ok(())
}

/// Gives the expression keys of indexes the types and collations that they have now.
fn retype_index_keys(new: &mut TableDescriptor, catalog: &SessionCatalog) -> Result<()> {
    let shape = new.clone();
    for index in &mut new.indexes {
        for (at, key) in index.keys.iter_mut().enumerate() {
            if let IndexKeyKind::Expression(text, ty) = &mut key.what {
                let now = expressions::over_table(text, &shape, catalog)?.ty();
                if now != ty.ty {
                    *ty = now.into();
                }
                let is_written = index.method.collations.written(at).is_some();
                let own = sql::key_collation(text, &shape, catalog)
                    .or_else(|error| if is_written { Ok(None) } else { Err(error) })?;
                super::collations::derive(&mut index.method.collations, at, now, own)?;
            }
        }
    }
    Ok(())
}

/// Checks that the operators of exclusion constraints exist for the new types of their keys.
fn check_exclusion_operators(new: &TableDescriptor, column: ColumnId, ty: Type) -> Result<()> {
    for (key, symbol) in new.indexes.iter().flat_map(|i| i.keys.iter().zip(&i.method.exclusion)) {
        let now = match &key.what {
            IndexKeyKind::Column(other) if *other != column => continue,
            IndexKeyKind::Column(_) => ty,
            IndexKeyKind::Expression(_, own) => own.ty,
        };
        if symbol != "=" && sql::exclusion_operator(symbol, now).is_none() {
            let message = format!("operator does not exist: {now} {symbol} {now}");
            return Err(Error::new(sqlstate::UNDEFINED_FUNCTION, message)
                .detail("An exclusion constraint uses the operator."));
        }
    }
    Ok(())
}
