//! The stored texts of RESTORE TABLE. They find other objects by name, so they are bound before they are published.

use std::collections::BTreeMap;
use std::sync::Arc;

use catalog::*;
use datum::error::sqlstate;
use datum::settings::default_settings;
use datum::{Error, Result};
use sql::{BindContext, PolicyText, Renaming, ViewText};
use sql_eval::expr::NoSession;

use super::id_map::IdMap;
use super::{Failure, Restore, Restored, describe, warning};

fn context() -> BindContext<'static> {
    BindContext { params: &[], settings: default_settings(), session: &NoSession, user: "" }
}

fn session(catalog: &Arc<Snapshot>, database: DescriptorId) -> SessionCatalog {
    SessionCatalog::new(catalog.clone(), database, "", "public", None)
}

/// Lets views and policies name the restored relations by their new names. In `catalog` these still have their old
/// ones, and hide their originals. A text that cannot be bound stays, for [`check`].
pub(super) fn rename(
    catalog: &Arc<Snapshot>,
    ids: &IdMap,
    renamed: &BTreeMap<DescriptorId, String>,
    restored: &mut Restored,
) {
    let renamed: BTreeMap<DescriptorId, &str> =
        renamed.iter().map(|(id, name)| (ids.object(*id), name.as_str())).collect();
    let changes = |text: &ViewText<'_>, own: Option<DescriptorId>| -> Vec<Renaming<'_>> {
        let mut objects = text.objects();
        objects.extend(own);
        objects
            .into_iter()
            .filter_map(|id| Some(Renaming::Object { id, name: renamed.get(&id).copied()? }))
            .collect()
    };
    for descriptor in restored.values_mut() {
        match descriptor {
            Descriptor::Table(view) => {
                let Some((_, path)) = view.query() else { continue };
                let bound =
                    ViewText::new(view, &session(catalog, view.database).of_view(view, path, ""), &context());
                if let Ok(new) = bound.and_then(|text| text.renamed(&changes(&text, None)))
                    && let Some((query, _)) = Arc::make_mut(view).query_mut()
                {
                    *query = new;
                }
            }
            Descriptor::Access(of, access) => {
                let Some(table) = catalog.table_by_id(*of) else { continue };
                let policies = Arc::make_mut(access).policies.iter_mut();
                for text in policies.flat_map(|policy| policy.using.iter_mut().chain(&mut policy.check)) {
                    let bound = PolicyText::new(text, table, &session(catalog, table.database), &context());
                    if let Ok(new) = bound.and_then(|it| it.renamed(&changes(&it.names, Some(table.id)))) {
                        *text = new;
                    }
                }
            }
            _ => {}
        }
    }
}

/// Binds all texts in the catalog that will be published. A policy that cannot be bound lets no row pass, so that the
/// rows can still be had.
pub(super) fn check(
    restore: &Restore<'_>,
    catalog: &Arc<Snapshot>,
    restored: &mut Restored,
    warnings: &mut Vec<Error>,
) -> std::result::Result<(), Failure> {
    for (old, descriptor) in restored {
        if let Descriptor::Access(of, access) = descriptor {
            let Some(table) = catalog.table_by_id(*of) else { continue };
            for policy in &mut Arc::make_mut(access).policies {
                for text in policy.using.iter_mut().chain(&mut policy.check) {
                    let Err(error) =
                        PolicyText::new(text, table, &session(catalog, table.database), &context()).map(drop)
                    else {
                        continue;
                    };
                    let message =
                        format!("policy \"{}\" of {} lets no row pass", policy.name, describe(catalog, *of));
                    let detail = format!(
                        "Its condition cannot be restored: {}. It was: {text}",
                        error.fields().message
                    );
                    warnings.push(warning(message).detail(detail).hint("ALTER POLICY sets a condition."));
                    *text = "false".to_owned();
                }
            }
        } else if let Some((id, database)) = descriptor.ids().first().zip(descriptor.database()) {
            bind(*id, &session(catalog, database)).map_err(|error| Failure::of(restore, *old, error))?;
        }
    }
    Ok(())
}

fn bind(id: DescriptorId, catalog: &SessionCatalog) -> Result<()> {
    let snapshot = &catalog.snapshot;
    if let Some(routine) = snapshot.present_routine(id) {
        sql::columns_in_body(&routine, catalog, &context())?;
    }
    if let Some((ty, domain)) = snapshot.type_by_id(id).and_then(|ty| Some((ty, ty.domain()?))) {
        let base = datum::ColumnType { ty: snapshot.type_of(ty), ..domain.base };
        for text in domain.checks.iter().map(|check| &check.expr).chain(&domain.default) {
            sql::bind_domain_expr(text, base, catalog)?;
        }
    }
    let Some(table) = snapshot.table_by_id(id) else { return Ok(()) };
    for column in &table.columns {
        sql::bind_column_default(column, catalog)?;
    }
    for check in &table.checks {
        sql::bind_table_expr(&check.expr, table, catalog)?;
    }
    for text in table.triggers.list.iter().filter_map(|trigger| trigger.when.as_ref()) {
        sql::bind_when(text, table, catalog)?;
    }
    sql::bind_generated(table, catalog)?;
    if table.kind == RelationKind::Table {
        TableLayout::new(table, |index| sql::bind_index(table, index, catalog))?;
    }
    let Some((_, path)) = table.query() else { return Ok(()) };
    let own = table.columns.iter().filter(|column| !column.hidden).map(|column| column.ty.ty);
    match sql::bind_view(table, &catalog.of_view(table, path, ""), &context())? {
        query if query.root.columns.iter().map(|column| column.ty.ty).eq(own) => Ok(()),
        _ => Err(Error::new(
            sqlstate::DATATYPE_MISMATCH,
            "the query of the view has other columns in this cluster",
        )),
    }
}
