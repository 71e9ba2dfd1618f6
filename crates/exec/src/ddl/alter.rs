//! ALTER TABLE: columns and constraints. Rows that need another format are copied to a new storage.

use std::sync::Arc;

use catalog::access::Access;
use catalog::*;
use datum::error::sqlstate;
use datum::function::Volatility;
use datum::{Datum, Error, Expr, Result, Type};
use sql::Renaming;
use sql::statement::*;

use super::Ddl;
use super::create::{ROWID, check_audit_option};
use super::names::has_constraint;
use super::rewrite::{TableScan, contains_nulls};
use crate::operators::eval_rows;

impl Ddl<'_> {
    /// ALTER TABLE.
    pub(super) async fn alter_table(&mut self, alter: &AlterTable) -> Result<()> {
        self.require_no_pending_events(&alter.table, "ALTER TABLE")?;
        for action in &alter.actions {
            self.alter_with_descendants(alter, action).await?;
        }
        self.check_retyped_columns(alter).await
    }

    /// `bound` is the table as it was when the statement was bound. Expressions refer to its columns by position.
    pub(super) async fn alter_action(&mut self, bound: &TableDescriptor, action: &AlterAction) -> Result<()> {
        let id = bound.id;
        let old = self.table(id)?;
        match action {
            AlterAction::AddColumn { column, constraints, if_not_exists } => {
                if old.columns.iter().any(|c| c.name == column.name && !c.hidden) {
                    let message =
                        format!("column \"{}\" of relation \"{}\" already exists", column.name, old.name);
                    if *if_not_exists {
                        self.notice(sqlstate::DUPLICATE_COLUMN, format!("{message}, skipping"));
                        return Ok(());
                    }
                    return Err(Error::new(sqlstate::DUPLICATE_COLUMN, message));
                }
                self.alter_add_column(&old, column).await?;
                for constraint in constraints {
                    self.alter_add_constraint(id, constraint).await?;
                }
                Ok(())
            }
            AlterAction::DropColumn { name, if_exists, cascade } => {
                let Some(column) = old.columns.iter().find(|c| c.name == *name && !c.hidden) else {
                    if *if_exists {
                        self.notice(
                            sqlstate::SUCCESSFUL_COMPLETION,
                            format!(
                                "column \"{name}\" of relation \"{}\" does not exist, skipping",
                                old.name
                            ),
                        );
                        return Ok(());
                    }
                    return Err(undefined_column(&old, name));
                };
                let column = column.id;
                self.alter_drop_column(&old, column, *cascade).await
            }
            AlterAction::RenameColumn { name, new_name } => {
                let column = old.columns[ordinal(&old, name).map_err(|_| {
                    Error::new(sqlstate::UNDEFINED_COLUMN, format!("column \"{name}\" does not exist"))
                })?]
                .id;
                let views = self.views_over(old.id);
                if old.columns.iter().any(|c| c.name == *new_name && !c.hidden) {
                    return Err(Error::new(
                        sqlstate::DUPLICATE_COLUMN,
                        format!("column \"{new_name}\" of relation \"{}\" already exists", old.name),
                    ));
                }
                let meanings = self.pin_names(&old, &[name, new_name])?;
                let change = Renaming::Column { table: old.id, column, name: new_name };
                let views = self.rename_in_views(views, change)?;
                self.rename_column(&old, name, new_name)?;
                self.put_views(views)?;
                self.check_meanings(&meanings)
            }
            AlterAction::SetDefault { name, default } => {
                let text = default.as_ref().map(|default| default.text.clone());
                self.change_column(&old, name, |column| {
                    column.default = text;
                    Ok(())
                })
            }
            AlterAction::SetNotNull { name, not_null } => {
                let at = ordinal(&old, name)?;
                if *not_null {
                    let mut cx = self.cx();
                    let mut scan = TableScan::new(&old, &mut cx)?;
                    while let Some(batch) = scan.next(&mut cx).await? {
                        if batch.rows().any(|row| row[at].is_null()) {
                            return Err(contains_nulls(&old, name, &cx));
                        }
                    }
                } else if layout::primary_key_ordinals(&old).contains(&at) {
                    return Err(Error::new(
                        sqlstate::INVALID_TABLE_DEFINITION,
                        format!("column \"{name}\" is in a primary key"),
                    ));
                }
                self.change_column(&old, name, |column| {
                    column.nullable = !not_null;
                    Ok(())
                })
            }
            AlterAction::SetType { name, ty, using } => {
                let at = ordinal(&old, name)?;
                let column = old.columns[at].id;
                // An unchanged type only rewrites the table.
                if old.columns[at].ty != *ty
                    && let Some(view) = self.views_over_column(old.id, column).first()
                {
                    let view = self.table(*view)?;
                    return Err(Error::new(
                        sqlstate::FEATURE_NOT_SUPPORTED,
                        "cannot alter type of a column used by a view or rule",
                    )
                    .detail(format!(
                        "rule _RETURN on {} depends on column \"{name}\"",
                        self.describe(view.id)
                    )));
                }
                if old.columns[at].ty != *ty
                    && let Some((table, policy)) = self.policies_over(old.id, Some(column)).first()
                {
                    return Err(Error::new(
                        sqlstate::FEATURE_NOT_SUPPORTED,
                        "cannot alter type of a column used in a policy definition",
                    )
                    .detail(format!(
                        "policy {policy} on {} depends on column \"{name}\"",
                        self.describe(*table)
                    )));
                }
                if old.columns[at].ty != *ty
                    && let Some(routine) = self.routines_over_column(old.id, column).first()
                {
                    let message = "cannot alter type of a column used by a function or procedure";
                    return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message)
                        .detail(format!("{} depends on column \"{name}\"", self.describe(*routine))));
                }
                if let Some((_, trigger)) = self.triggers_over_column(&old, column).first() {
                    let message = "cannot alter type of a column used in a trigger definition";
                    return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message).detail(format!(
                        "trigger {trigger} on {} depends on column \"{name}\"",
                        self.describe(id)
                    )));
                }
                if let Generated::Identity { sequence, .. } = old.columns[at].generated
                    && matches!(ty.ty, Type::Int2 | Type::Int4 | Type::Int8)
                    && let Some(sequence) = self.catalog().sequence_by_id(sequence).cloned()
                {
                    let options = sql::statement::SequenceOptions { ty: Some(ty.ty), ..Default::default() };
                    self.alter_sequence(&sequence, &options).await?;
                }
                let mut new = (*old).clone();
                new.columns[at].ty = *ty;
                // Expressions that use the column must still be valid with its new type.
                let catalog = self.state.session.catalog.clone();
                let generated = new.columns.iter().filter_map(|column| match &column.generated {
                    Generated::Stored { expr } => Some(expr),
                    _ => None,
                });
                let predicates = new.indexes.iter().filter_map(|index| index.predicate.as_ref());
                let keys =
                    new.indexes.iter().flat_map(|index| &index.keys).filter_map(|key| match &key.what {
                        IndexKeyKind::Expression(text, _) => Some(text),
                        IndexKeyKind::Column(_) => None,
                    });
                for check in &new.checks {
                    crate::expressions::over_table(&check.expr, &new, &catalog)?;
                }
                let immutable = generated
                    .map(|text| (text, "generation expression is not immutable"))
                    .chain(
                        predicates
                            .map(|text| (text, "functions in index predicate must be marked IMMUTABLE")),
                    )
                    .chain(keys.map(|text| (text, "functions in index expression must be marked IMMUTABLE")));
                for (text, message) in immutable {
                    let expr = crate::expressions::over_table(text, &new, &catalog)?;
                    if expr.columns().contains(&(at as u32))
                        && expr.declared_volatility() != Volatility::Immutable
                    {
                        return Err(Error::new(sqlstate::INVALID_OBJECT_DEFINITION, message));
                    }
                }
                let shape = new.clone();
                for key in new.indexes.iter_mut().flat_map(|index| &mut index.keys) {
                    if let IndexKeyKind::Expression(text, ty) = &mut key.what {
                        let now = crate::expressions::over_table(text, &shape, &catalog)?.ty();
                        if now != ty.ty {
                            *ty = now.into();
                        }
                    }
                }
                // The operators of an exclusion constraint must exist for the new types of its keys.
                for (key, symbol) in new.indexes.iter().flat_map(|i| i.keys.iter().zip(&i.method.exclusion)) {
                    let now = match &key.what {
                        IndexKeyKind::Column(other) if *other != column => continue,
                        IndexKeyKind::Column(_) => ty.ty,
                        IndexKeyKind::Expression(_, own) => own.ty,
                    };
                    if symbol != "=" && sql::exclusion_operator(symbol, now).is_none() {
                        let message = format!("operator does not exist: {now} {symbol} {now}");
                        return Err(Error::new(sqlstate::UNDEFINED_FUNCTION, message)
                            .detail("An exclusion constraint uses the operator."));
                    }
                }
                let mut columns = Self::same_columns(&old);
                // An earlier action of this statement may have dropped columns before it.
                let present = |i: u32| {
                    let column = bound.columns.get(i as usize).and_then(|c| old.column_ordinal(c.id));
                    column.map_or(u32::MAX, |at| at as u32)
                };
                columns[at] = Some(using.remap_columns(&present));
                self.rewrite(&old, new, columns).await.map(|_| ())
            }
            AlterAction::AddIdentity { name, always, options } => {
                let at = ordinal(&old, name)?;
                let column = old.columns[at].clone();
                if column.nullable {
                    return Err(Error::new(
                        sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE,
                        format!(
                            "column \"{name}\" of relation \"{}\" must be declared NOT NULL before identity can be added",
                            old.name
                        ),
                    ));
                }
                if matches!(column.generated, Generated::Identity { .. }) || column.default.is_some() {
                    let what = if column.default.is_some() {
                        "already has a default value"
                    } else {
                        "is already an identity column"
                    };
                    return Err(Error::new(
                        sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE,
                        format!("column \"{name}\" of relation \"{}\" {what}", old.name),
                    ));
                }
                let mut options = options.clone();
                let ty = if column.ty.ty == Type::Numeric { Type::Int8 } else { column.ty.ty };
                options.ty.get_or_insert(ty);
                options.owned_by = Some(Some((old.id, column.id)));
                let sequence = self.free_sequence_name(&old, name);
                let sequence = self.new_sequence(old.schema, &sequence, &options).await?;
                let always = *always;
                self.change_column(&old, name, |column| {
                    column.generated = Generated::Identity { always, sequence };
                    column.owned_sequence = Some(sequence);
                    Ok(())
                })
            }
            AlterAction::SetIdentity { name, always, options } => {
                let at = ordinal(&old, name)?;
                let Generated::Identity { always: before, sequence } = old.columns[at].generated.clone()
                else {
                    return Err(not_identity(&old, name));
                };
                if let Some(found) = self.catalog().sequence_by_id(sequence).cloned() {
                    self.alter_sequence(&found, options).await?;
                }
                let always = always.unwrap_or(before);
                self.change_column(&old, name, |column| {
                    column.generated = Generated::Identity { always, sequence };
                    Ok(())
                })
            }
            AlterAction::DropIdentity { name, if_exists } => {
                let at = ordinal(&old, name)?;
                let Generated::Identity { sequence, .. } = old.columns[at].generated.clone() else {
                    if *if_exists {
                        self.notice(
                            sqlstate::SUCCESSFUL_COMPLETION,
                            format!(
                                "column \"{name}\" of relation \"{}\" is not an identity column, skipping",
                                old.name
                            ),
                        );
                        return Ok(());
                    }
                    return Err(not_identity(&old, name));
                };
                self.change_column(&old, name, |column| {
                    column.generated = Generated::No;
                    column.owned_sequence = None;
                    Ok(())
                })?;
                self.drop_relation(sequence, false, &mut Default::default(), &mut Vec::new())
            }
            AlterAction::DropExpression { name, if_exists } => {
                let at = ordinal(&old, name)?;
                if !matches!(old.columns[at].generated, Generated::Stored { .. }) {
                    if *if_exists {
                        return Ok(());
                    }
                    return Err(Error::new(
                        sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE,
                        format!(
                            "column \"{name}\" of relation \"{}\" is not a stored generated column",
                            old.name
                        ),
                    ));
                }
                self.change_column(&old, name, |column| {
                    column.generated = Generated::No;
                    Ok(())
                })
            }
            AlterAction::AddConstraint(spec) => self.alter_add_constraint(id, spec).await,
            AlterAction::DropConstraint { name, if_exists, cascade } => {
                self.alter_drop_constraint(&old, name, *if_exists, *cascade).await
            }
            AlterAction::RenameConstraint { name, new_name } => {
                if has_constraint(&old, new_name) {
                    return Err(Error::new(
                        sqlstate::DUPLICATE_OBJECT,
                        format!("constraint \"{new_name}\" for relation \"{}\" already exists", old.name),
                    ));
                }
                let mut new = (*old).clone();
                let checks = new.checks.iter_mut().map(|c| &mut c.name);
                let keys = new.foreign_keys.iter_mut().map(|k| &mut k.name);
                let indexes = new.indexes.iter_mut().filter(|i| i.constraint).map(|i| &mut i.name);
                let Some(found) = checks.chain(keys).chain(indexes).find(|n| **n == *name) else {
                    return Err(undefined_constraint(&old, name));
                };
                *found = new_name.clone();
                self.put_table(new)?;
                Ok(())
            }
            AlterAction::ValidateConstraint(name) => self.validate_constraint(&old, name).await,
            AlterAction::AlterConstraint { name, deferrable, initially_deferred } => {
                self.alter_constraint(&old, name, *deferrable, *initially_deferred)
            }
            AlterAction::Name(change) => {
                let mut new = (*old).clone();
                match change {
                    NameChange::Rename(name) => {
                        self.is_taken(new.schema, name, false)?;
                        new.name = name.clone();
                    }
                    NameChange::Schema(schema) => {
                        if self.is_temporary(new.schema) {
                            return Err(Error::new(
                                sqlstate::FEATURE_NOT_SUPPORTED,
                                "cannot move objects into or out of temporary schemas",
                            ));
                        }
                        if *schema != new.schema {
                            self.is_taken(*schema, &new.name, false)?;
                        }
                        new.schema = *schema;
                    }
                    NameChange::Owner(owner) => new.owner = self.owner(owner)?,
                }
                if (&new.name, new.schema) == (&old.name, old.schema) {
                    self.put_table(new)?;
                    return Ok(());
                }
                let views = self.move_in_views(id, new.schema, &new.name)?;
                self.put_table(new)?;
                self.put_views(views)
            }
            AlterAction::SetOptions(options) => {
                let mut new = (*old).clone();
                for (name, value) in options {
                    new.options.retain(|(known, _)| known != name);
                    new.options.extend(value.clone().map(|value| (name.clone(), value)));
                }
                check_audit_option(&new)?;
                if new.options != old.options {
                    self.put_table(new)?;
                }
                Ok(())
            }
            AlterAction::RowSecurity(on) => {
                self.put_access(id, Access { row_security: *on, ..self.access(id) })
            }
            AlterAction::ForceRowSecurity(on) => {
                self.put_access(id, Access { force_row_security: *on, ..self.access(id) })
            }
            AlterAction::Inheritance(change) => Box::pin(self.change_inheritance(id, change)).await,
            AlterAction::EnableTriggers(which, mode) => self.enable_triggers(&old, which, *mode),
            AlterAction::Nothing => Ok(()),
        }
    }

    fn change_column(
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

    /// Renames a column, also in all stored expressions.
    fn rename_column(&mut self, old: &Arc<TableDescriptor>, name: &str, new_name: &str) -> Result<()> {
        let at = ordinal(old, name)?;
        let mut new = (**old).clone();
        new.columns[at].name = new_name.to_owned();
        let catalog = self.state.session.catalog.clone();
        // Bound expressions refer to columns by position, so deparsing them yields the new names.
        let rewrite = |text: &str| -> Result<String> {
            let expr = crate::expressions::over_table(text, old, &catalog)?;
            Ok(crate::expressions::deparse(&expr, &new))
        };
        let mut checks = new.checks.clone();
        for check in &mut checks {
            check.expr = rewrite(&check.expr)?;
        }
        let mut indexes = new.indexes.clone();
        for index in &mut indexes {
            if let Some(predicate) = &mut index.predicate {
                *predicate = rewrite(predicate)?;
            }
            for key in &mut index.keys {
                if let IndexKeyKind::Expression(text, _) = &mut key.what {
                    *text = rewrite(text)?;
                }
            }
        }
        let mut columns = new.columns.clone();
        for column in &mut columns {
            if let Generated::Stored { expr } = &mut column.generated {
                *expr = rewrite(expr)?;
            }
        }
        new.checks = checks;
        new.indexes = indexes;
        new.columns = columns;
        self.rename_in_conditions(old, &mut new)?;
        self.put_table(new)?;
        Ok(())
    }

    pub(super) async fn alter_add_column(
        &mut self,
        old: &Arc<TableDescriptor>,
        spec: &ColumnSpec,
    ) -> Result<()> {
        let meanings = self.pin_names(old, &[&spec.name])?;
        self.add_filled_column(old, spec).await?;
        self.check_meanings(&meanings)
    }

    /// Adds a column, and gives the existing rows their values.
    async fn add_filled_column(&mut self, old: &Arc<TableDescriptor>, spec: &ColumnSpec) -> Result<()> {
        let mut new = (**old).clone();
        self.add_column(&mut new, spec).await?;
        self.check_generated_columns(&new)?;
        let at = new
            .columns
            .iter()
            .position(|c| c.name == spec.name && !c.hidden)
            .ok_or_else(|| Error::internal("an added column does not exist"))?;
        let fill = match (&spec.generated, &spec.default) {
            // The rewrite computes it.
            (GeneratedSpec::Stored(_), _) => Some(Expr::Const(Datum::Null, spec.ty.ty)),
            (GeneratedSpec::Serial | GeneratedSpec::Identity { .. }, _) => {
                let sequence = new.columns[at].owned_sequence.unwrap_or(DescriptorId(0));
                let arg = Expr::Const(Datum::Oid(sequence.0), Type::RegClass);
                let nextval = datum::function::function("nextval", &[Type::RegClass])
                    .ok_or_else(|| Error::internal("the function nextval does not exist"))?;
                let value = Expr::call(nextval, vec![arg]);
                Some(Expr::Cast { expr: Box::new(value), to: spec.ty, explicit: false })
            }
            (GeneratedSpec::No, Some(default)) => Some(default.expr.clone()),
            (GeneratedSpec::No, None) if spec.ty.domain().is_some() => {
                Some(sql::bind_column_default(&new.columns[at], &self.state.session.catalog)?)
            }
            (GeneratedSpec::No, None) => None,
        };
        // The constraints of a domain apply to the value of each row, so an empty table does not violate them.
        let constant = fill.as_ref().filter(|expr| {
            matches!(spec.generated, GeneratedSpec::No)
                && expr.volatility() != Volatility::Volatile
                && spec.ty.domain().is_none()
        });
        match (constant, &fill) {
            (Some(expr), _) => {
                // Existing rows are not changed: they read the current value as the column's default.
                let expr = expr.clone();
                let value = eval_rows(&mut self.cx(), |eval| expr.eval(&[], eval)).await?;
                if value.is_null() && spec.not_null {
                    self.refuse_nulls(old, &new, &spec.name).await?;
                }
                new.columns[at].missing = value;
                self.put_table(new)?;
                Ok(())
            }
            (None, Some(expr)) => {
                self.put_table(new.clone())?;
                self.refresh();
                let mut columns = Self::same_columns(old);
                columns.insert(at, Some(expr.clone()));
                self.rewrite(old, new, columns).await.map(|_| ())
            }
            (None, None) => {
                if spec.not_null {
                    self.refuse_nulls(old, &new, &spec.name).await?;
                }
                self.put_table(new)?;
                Ok(())
            }
        }
    }

    /// Returns 23502 if a table has rows, because they would have NULL in a new column.
    async fn refuse_nulls(
        &mut self,
        old: &Arc<TableDescriptor>,
        new: &TableDescriptor,
        column: &str,
    ) -> Result<()> {
        let mut cx = self.cx();
        let mut scan = TableScan::new(old, &mut cx)?;
        while let Some(batch) = scan.next(&mut cx).await? {
            if !batch.is_empty() {
                return Err(contains_nulls(new, column, &cx));
            }
        }
        Ok(())
    }

    pub(super) async fn alter_drop_column(
        &mut self,
        old: &Arc<TableDescriptor>,
        id: ColumnId,
        cascade: bool,
    ) -> Result<()> {
        let catalog = self.state.session.catalog.clone();
        let at = old.column_ordinal(id).ok_or_else(|| Error::internal("the column does not exist"))?;
        let name = old.columns[at].name.clone();
        let mentions = |text: &str| -> Result<bool> {
            Ok(crate::expressions::over_table(text, old, &catalog)?.columns().contains(&(at as u32)))
        };
        for column in old.columns.iter().filter(|c| c.id != id) {
            if let Generated::Stored { expr } = &column.generated
                && mentions(expr)?
            {
                if cascade {
                    self.report_cascade(&[format!("column {} of table {}", column.name, old.name)]);
                    Box::pin(self.alter_drop_column(old, column.id, true)).await?;
                    return Box::pin(self.alter_drop_column(&self.table(old.id)?, id, true)).await;
                }
                return Err(Error::new(
                    sqlstate::DEPENDENT_OBJECTS_STILL_EXIST,
                    format!(
                        "cannot drop column {name} of table {} because other objects depend on it",
                        old.name
                    ),
                )
                .detail(format!(
                    "column {} of table {} depends on column {name} of table {}",
                    column.name, old.name, old.name
                ))
                .hint("Use DROP ... CASCADE to drop the dependent objects too."));
            }
        }
        self.drop_dependents_of_column(old, id, &name, cascade)?;
        let mut access = self.access(old.id);
        access.columns.retain(|(column, _)| *column != id);
        self.put_access(old.id, access)?;
        // Foreign keys of other tables that reference the column.
        let mut pointing = Vec::new();
        for child in old.referenced_by.iter().filter(|child| **child != old.id) {
            let child = self.table(*child)?;
            let keys = child.foreign_keys.iter();
            pointing.extend(
                keys.filter(|key| key.target == old.id && key.target_columns.contains(&id))
                    .map(|key| (child.id, key.name.clone())),
            );
        }
        let what = format!("column {name} of table {}", old.name);
        self.drop_dependent_keys(&what, &what, pointing, cascade)?;
        let keys: Vec<String> = old
            .foreign_keys
            .iter()
            .filter(|key| {
                key.columns.contains(&id) || (key.target == old.id && key.target_columns.contains(&id))
            })
            .map(|key| key.name.clone())
            .collect();
        for key in keys {
            self.remove_foreign_key(old.id, &key)?;
        }
        let mut new = (*self.table(old.id)?).clone();
        let mut kept_checks = Vec::new();
        for check in &new.checks {
            if !mentions(&check.expr)? {
                kept_checks.push(check.clone());
            }
        }
        new.checks = kept_checks;
        let mut gone = Vec::new();
        let mut kept = Vec::new();
        for index in new.indexes.drain(..) {
            let mut uses = layout::key_columns(&index).contains(&id) || index.include.contains(&id);
            for key in &index.keys {
                if let IndexKeyKind::Expression(text, _) = &key.what {
                    uses |= mentions(text)?;
                }
            }
            if let Some(predicate) = &index.predicate {
                uses |= mentions(predicate)?;
            }
            if uses { gone.push(index) } else { kept.push(index) }
        }
        new.indexes = kept;
        new.comments.retain(|(column, _)| *column != id);
        let sequences = self.catalog().owned_sequences(old, Some(id));
        new.columns.retain(|column| column.id != id);
        if gone.iter().any(|index| index.id == old.indexes[0].id) {
            // The dropped index determines the storage order: copy the rows to a storage with a hidden key.
            self.add_rowid(&mut new).await?;
            let mut columns = Self::same_columns(old);
            columns.remove(at);
            columns.push(None);
            self.rewrite(old, new, columns).await?;
        } else {
            for index in &gone {
                self.discard(keys::index_span(old.storage_id, index.id));
            }
            self.put_table(new)?;
        }
        sequences.into_iter().try_for_each(|sequence| self.remove_sequence(sequence))
    }

    /// ADD CONSTRAINT: checks the existing rows.
    pub(super) async fn alter_add_constraint(
        &mut self,
        id: DescriptorId,
        spec: &ConstraintSpec,
    ) -> Result<()> {
        let old = self.table(id)?;
        let mut new = (*old).clone();
        match &spec.kind {
            ConstraintKind::PrimaryKey { columns, buckets, .. } => {
                if old.indexes.iter().any(|index| index.primary) {
                    return Err(Error::new(
                        sqlstate::INVALID_TABLE_DEFINITION,
                        format!("multiple primary keys for table \"{}\" are not allowed", old.name),
                    ));
                }
                if spec.deferrable {
                    self.add_table_constraint(&mut new, spec).await?;
                    return self.rewrite(&old, new, Self::same_columns(&old)).await.map(|_| ());
                }
                let mut index = self.primary_key(&mut new, spec.name.as_deref(), columns).await?;
                index.buckets = *buckets;
                let hidden = old.columns.iter().position(|c| c.hidden && c.name == ROWID);
                let mut values = Self::same_columns(&old);
                if let Some(hidden) = hidden {
                    new.columns.remove(hidden);
                    values.remove(hidden);
                }
                new.indexes[0] = index;
                self.rewrite(&old, new, values).await?;
                Ok(())
            }
            ConstraintKind::Unique { .. } | ConstraintKind::Exclusion(_) => {
                self.add_table_constraint(&mut new, spec).await?;
                let index = new.indexes.last().map(|index| index.id).unwrap_or_default();
                let table = self.put_table(new)?;
                self.refresh();
                super::index::backfill(&table, index, &mut self.cx()).await
            }
            ConstraintKind::Check { expr, .. } => {
                self.add_table_constraint(&mut new, spec).await?;
                let name = new.checks.last().map(|check| check.name.clone()).unwrap_or_default();
                if let Some(check) = new.checks.last_mut() {
                    check.not_valid = self.is_marked_not_valid(spec);
                }
                if !spec.not_valid {
                    // An earlier action of this statement may have moved the columns since it was bound.
                    let expr = crate::expressions::over_table(&expr.text, &old, &self.state.session.catalog)?;
                    self.check_rows(&old, &name, &expr).await?;
                }
                self.put_table(new)?;
                Ok(())
            }
            ConstraintKind::ForeignKey { .. } => {
                self.add_table_constraint(&mut new, spec).await?;
                if let Some(key) = new.foreign_keys.last_mut() {
                    key.not_valid = self.is_marked_not_valid(spec);
                }
                let target = new.foreign_keys.last().map(|key| key.target);
                let table = self.put_table(new)?;
                if let Some(target) = target.filter(|target| *target != id) {
                    self.set_reference(target, id, true)?;
                }
                self.refresh();
                if !spec.not_valid
                    && let Some(key) = table.foreign_keys.last()
                {
                    self.check_key(&table, key.clone()).await?;
                }
                Ok(())
            }
            ConstraintKind::UsingIndex { index, primary } => {
                let index = old.index(*index).ok_or_else(|| Error::internal("the index does not exist"))?;
                if let Some(name) = spec.name.as_ref().filter(|name| **name != index.name) {
                    let message = format!(
                        "ALTER TABLE / ADD CONSTRAINT USING INDEX will rename index \"{}\" to \"{name}\"",
                        index.name
                    );
                    self.notice(sqlstate::SUCCESSFUL_COMPLETION, message);
                }
                if *primary {
                    return self.primary_key_from(&old, index, spec).await;
                }
                if spec.deferrable {
                    // The entries of a deferrable constraint have another form.
                    self.add_table_constraint(&mut new, spec).await?;
                    for found in new.indexes.iter_mut().filter(|found| found.id == index.id) {
                        let nulls_not_distinct = found.rules.nulls_not_distinct;
                        (found.unique, found.rules) =
                            (false, KeyRules { nulls_not_distinct, ..spec.key_rules() });
                    }
                    if !self.keys_over(&old, index).is_empty() {
                        return Err(Error::unsupported(
                            "a deferrable constraint on an index that a foreign key uses",
                        ));
                    }
                    return self.rewrite(&old, new, Self::same_columns(&old)).await.map(|_| ());
                }
                self.add_table_constraint(&mut new, spec).await?;
                self.put_table(new)?;
                Ok(())
            }
        }
    }

    /// PRIMARY KEY USING INDEX. Rows are stored in the order of the primary key, so they are copied, and the index is
    /// dropped.
    async fn primary_key_from(
        &mut self,
        table: &Arc<TableDescriptor>,
        index: &IndexDescriptor,
        spec: &ConstraintSpec,
    ) -> Result<()> {
        let ids = layout::key_columns(index);
        let name_of = |id: &ColumnId| table.columns.iter().find(|c| c.id == *id).map(|c| c.name.clone());
        let columns = ids.iter().filter_map(name_of).collect();
        let include = index.include.iter().filter_map(name_of).collect();
        self.remove_index(table.id, index.id)?;
        let spec = ConstraintSpec {
            name: Some(spec.name.clone().unwrap_or_else(|| index.name.clone())),
            kind: ConstraintKind::PrimaryKey { columns, include, buckets: index.buckets },
            ..spec.clone()
        };
        Box::pin(self.alter_add_constraint(table.id, &spec)).await
    }

    pub(super) async fn alter_drop_constraint(
        &mut self,
        old: &Arc<TableDescriptor>,
        name: &str,
        if_exists: bool,
        cascade: bool,
    ) -> Result<()> {
        if old.checks.iter().any(|check| check.name == name) {
            let mut new = (**old).clone();
            new.checks.retain(|check| check.name != name);
            self.put_table(new)?;
            return Ok(());
        }
        if old.foreign_keys.iter().any(|key| key.name == name) {
            return self.remove_foreign_key(old.id, name);
        }
        if old.triggers.named(name).is_some_and(|trigger| trigger.constraint.is_some()) {
            let table = self.describe(old.id);
            let message = format!(
                "cannot drop constraint {name} on {table} because trigger {name} on {table} requires it"
            );
            return Err(Error::new(sqlstate::DEPENDENT_OBJECTS_STILL_EXIST, message)
                .hint(format!("You can drop trigger {name} on {table} instead.")));
        }
        let Some(index) = old.indexes.iter().find(|index| index.constraint && index.name == name).cloned()
        else {
            if if_exists {
                self.notice(
                    sqlstate::SUCCESSFUL_COMPLETION,
                    format!("constraint \"{name}\" of relation \"{}\" does not exist, skipping", old.name),
                );
                return Ok(());
            }
            return Err(undefined_constraint(old, name));
        };
        let keys = self.keys_over(old, &index);
        self.drop_dependent_keys(
            &format!("constraint {name} on table {}", old.name),
            &format!("index {name}"),
            keys,
            cascade,
        )?;
        if !layout::is_primary_index(old, index.id) {
            return self.remove_index(old.id, index.id);
        }
        let old = self.table(old.id)?;
        let mut new = (*old).clone();
        new.indexes.remove(0);
        self.add_rowid(&mut new).await?;
        let mut columns = Self::same_columns(&old);
        columns.push(None);
        self.rewrite(&old, new, columns).await.map(|_| ())
    }
}

fn ordinal(table: &TableDescriptor, name: &str) -> Result<usize> {
    table
        .columns
        .iter()
        .position(|c| c.name == name && !c.hidden)
        .ok_or_else(|| undefined_column(table, name))
}

pub(super) fn undefined_column(table: &TableDescriptor, name: &str) -> Error {
    Error::new(
        sqlstate::UNDEFINED_COLUMN,
        format!("column \"{name}\" of relation \"{}\" does not exist", table.name),
    )
}

pub(super) fn undefined_constraint(table: &TableDescriptor, name: &str) -> Error {
    Error::new(
        sqlstate::UNDEFINED_OBJECT,
        format!("constraint \"{name}\" of relation \"{}\" does not exist", table.name),
    )
}

fn not_identity(table: &TableDescriptor, name: &str) -> Error {
    Error::new(
        sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE,
        format!("column \"{name}\" of relation \"{}\" is not an identity column", table.name),
    )
}
