//! The default and the constraints of a domain: ALTER DOMAIN, and the check of the values that are already stored.

use std::sync::Arc;

use catalog::*;
use datum::error::sqlstate;
use datum::{ColumnType, Datum, Error, Result};
use exec_operators::eval_rows;
use sql::statement::AlterDomain;
use sql_eval::Expr;

use super::Ddl;
use super::names::choose;
use super::rewrite::TableScan;

impl Ddl<'_> {
    /// Changes `domain`, which is a copy of the parts of `ty`.
    pub(super) async fn alter_domain(
        &mut self,
        ty: &TypeDescriptor,
        domain: &mut DomainDescriptor,
        change: &AlterDomain,
    ) -> Result<()> {
        let about =
            |name: &str, what: &str| format!("constraint \"{name}\" of domain \"{}\" {what}", ty.name);
        let find = |domain: &DomainDescriptor, name: &str| {
            let found = domain.checks.iter().find(|check| check.name == name).cloned();
            found.ok_or_else(|| Error::new(sqlstate::UNDEFINED_OBJECT, about(name, "does not exist")))
        };
        match change {
            AlterDomain::SetDefault(default) => domain.default = default.clone(),
            AlterDomain::SetNotNull(not_null) => {
                if *not_null && !domain.not_null {
                    self.check_stored_values(ty, None).await?;
                }
                domain.not_null = *not_null;
            }
            AlterDomain::AddCheck(check, not_valid) => {
                let added = CheckDescriptor { not_valid: *not_valid, ..check.clone() };
                self.add_domain_check(domain, &ty.name, added).await?;
                if !*not_valid {
                    self.check_stored_values(ty, Some(&check.expr)).await?;
                }
            }
            AlterDomain::Validate(name) => {
                let check = find(domain, name)?;
                self.check_stored_values(ty, Some(&check.expr)).await?;
                domain.checks.iter_mut().for_each(|own| own.not_valid &= own.oid != check.oid);
            }
            AlterDomain::DropConstraint(name, true) if find(domain, name).is_err() => {
                self.notice(sqlstate::SUCCESSFUL_COMPLETION, about(name, "does not exist, skipping"));
            }
            AlterDomain::DropConstraint(name, _) => {
                let oid = find(domain, name)?.oid;
                domain.checks.retain(|check| check.oid != oid);
                self.remove_attachments(oid)?;
            }
            AlterDomain::RenameConstraint(name, new_name) => {
                let check = find(domain, name)?;
                domain.checks.retain(|other| other.oid != check.oid);
                insert_check(domain, &ty.name, CheckDescriptor { name: new_name.clone(), ..check })?;
            }
        }
        Ok(())
    }

    /// Gives a constraint an OID, and a name if it has none, and adds it to a domain.
    pub(super) async fn add_domain_check(
        &self,
        domain: &mut DomainDescriptor,
        name: &str,
        mut check: CheckDescriptor,
    ) -> Result<()> {
        if check.name.is_empty() {
            check.name =
                choose(name, None, "check", |free| domain.checks.iter().any(|other| other.name == free));
        }
        let oid = self.next_id().await?;
        insert_check(domain, name, CheckDescriptor { oid, ..check })
    }

    /// Tests a condition on all stored values of a domain. Without a condition, the values must not be NULL.
    async fn check_stored_values(&mut self, ty: &TypeDescriptor, condition: Option<&str>) -> Result<()> {
        let catalog = self.state.session.catalog.clone();
        let snapshot = &catalog.snapshot;
        let own = snapshot.type_of(ty);
        let base = ty.domain().map_or(own.into(), |domain| ColumnType { ty: own, ..domain.base });
        let (test, code, problem) = match condition {
            Some(text) => {
                let test = sql::bind_domain_expr(text, base, &catalog)?;
                (test, sqlstate::CHECK_VIOLATION, "values that violate the new constraint")
            }
            None => {
                let (left, right) =
                    (Box::new(Expr::Column(0, base.ty)), Box::new(Expr::Const(Datum::Null, base.ty)));
                (
                    Expr::IsDistinct { left, right, negated: false },
                    sqlstate::NOT_NULL_VIOLATION,
                    "null values",
                )
            }
        };
        let users = snapshot.containers_of(ty.database, ty.id);
        let is_stored = |table: &&Arc<TableDescriptor>| table.kind == RelationKind::Table;
        let tables: Vec<&Arc<TableDescriptor>> =
            users.iter().filter_map(|id| snapshot.table_by_id(*id)).filter(is_stored).collect();
        let mut cx = self.cx();
        for table in tables {
            let mut scan = TableScan::new(table, &mut cx)?;
            while let Some(batch) = scan.next(&mut cx).await? {
                for (at, column) in
                    table.columns.iter().enumerate().filter(|(_, column)| column.ty.has_domains())
                {
                    let mut values = Vec::new();
                    batch.rows().filter_map(|row| row.get(at)).for_each(|value| {
                        values_of_domain(snapshot, ty.id, value, column.ty, &mut values);
                    });
                    let session = cx.session().clone();
                    let holds = eval_rows(&mut cx, |eval| {
                        while let Some(value) = values.last() {
                            if test.eval(std::slice::from_ref(*value), eval)?.as_bool() == Some(false) {
                                return Ok(false);
                            }
                            session.row_done();
                            values.pop();
                        }
                        Ok(true)
                    });
                    if !holds.await? {
                        let message = format!(
                            "column \"{}\" of table \"{}\" contains {problem}",
                            column.name, table.name
                        );
                        let schema = snapshot.schema_by_id(table.schema).map(|schema| schema.name.clone());
                        return Err(Error::new(code, message)
                            .table(schema.unwrap_or_default(), &table.name)
                            .column(&column.name));
                    }
                }
            }
        }
        Ok(())
    }
}

/// Constraints are checked in the order of their names.
fn insert_check(domain: &mut DomainDescriptor, name: &str, check: CheckDescriptor) -> Result<()> {
    match domain.checks.binary_search_by(|other| other.name.cmp(&check.name)) {
        Ok(_) => Err(Error::new(
            sqlstate::DUPLICATE_OBJECT,
            format!("constraint \"{}\" for domain \"{name}\" already exists", check.name),
        )),
        Err(at) => {
            domain.checks.insert(at, check);
            Ok(())
        }
    }
}

/// Collects the parts of a value that have a domain as their type.
fn values_of_domain<'v>(
    catalog: &Snapshot,
    domain: DescriptorId,
    value: &'v Datum,
    ty: ColumnType,
    out: &mut Vec<&'v Datum>,
) {
    let mut pending = vec![(value, ty)];
    while let Some((value, ty)) = pending.pop() {
        match (ty.domain().map(DescriptorId), value) {
            (Some(id), _) if id == domain => out.push(value),
            (Some(id), _) => {
                let below = catalog.type_by_id(id).and_then(|other| other.domain());
                pending.extend(below.map(|below| (value, ColumnType { typmod: below.base.typmod, ..ty })));
            }
            (None, Datum::Array(array)) => {
                pending.extend(
                    ty.element()
                        .into_iter()
                        .flat_map(|element| array.items.iter().map(move |item| (item, element))),
                );
            }
            (None, Datum::Record(row)) => {
                let fields = ty.ty.composite().map_or(&[][..], |composite| composite.fields());
                pending.extend(row.fields.iter().zip(fields.iter().map(|field| field.ty)));
            }
            _ => {}
        }
    }
}
