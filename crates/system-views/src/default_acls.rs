//! The privileges that objects begin with: pg_default_acl for new objects, pg_init_privs for those of the system.

use std::collections::BTreeSet;

use catalog::access::{Object, ObjectKind};
use catalog::system_tables::pg_catalog::{PG_CLASS, PG_DEFAULT_ACL, PG_INIT_PRIVS, PG_NAMESPACE, PG_PROC};
use catalog::{DescriptorId, Snapshot, system};
use datum::{Batch, Datum, Result};

use super::procs::function_name;
use super::rows::{Rows, oid, text};
use super::{VirtualContext, VirtualTable, acl, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] =
    &[virtual_table(&PG_DEFAULT_ACL, default_acl), virtual_table(&PG_INIT_PRIVS, init_privs)];

fn default_acl(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_DEFAULT_ACL);
    let snapshot = &ctx.catalog.snapshot;
    for defaults in snapshot.default_privileges().filter(|found| found.database == ctx.catalog.database) {
        rows.push([
            ("oid", oid(defaults.id)),
            ("defaclrole", oid(defaults.role)),
            ("defaclnamespace", defaults.schema.map_or(Datum::Oid(0), oid)),
            ("defaclobjtype", text(char::from(defaults.kind.letter()).to_string())),
            ("defaclacl", acl::shown_to(ctx.catalog, &defaults.acl)),
        ]);
    }
    Ok(rows.done())
}

/// A row for each object of pg_catalog whose ACL column is not NULL. pg_dump dumps the difference between the two.
fn init_privs(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_INIT_PRIVS);
    let (snapshot, without_grants) = (&ctx.catalog.snapshot, Snapshot::default());
    let database = ctx.catalog.database;
    let mut changed: BTreeSet<DescriptorId> = snapshot.cluster_wide_accesses().map(|(id, _)| id).collect();
    changed.extend(snapshot.access(database).into_iter().flat_map(|access| access.built_ins.keys().copied()));
    let has_list = |id: DescriptorId| snapshot.access_in(database, id).is_some_and(|it| it.acl.is_some());
    changed.retain(|id| *id != system::PG_CATALOG && has_list(*id));
    for id in changed.into_iter().chain([system::PG_CATALOG]) {
        let function =
            Object::function_oid(id).and_then(|oid| Some(Object::function(oid, function_name(oid)?)));
        let Some(object) = function.or_else(|| snapshot.object(id)) else { continue };
        let class = match object.kind {
            ObjectKind::Schema if id == system::PG_CATALOG => PG_NAMESPACE.oid,
            ObjectKind::Table if object.schema == Some(system::PG_CATALOG) => PG_CLASS.oid,
            ObjectKind::Function => PG_PROC.oid,
            _ => continue,
        };
        rows.push([
            ("objoid", Datum::Oid(Object::function_oid(id).unwrap_or(id.0))),
            ("classoid", Datum::Oid(class)),
            ("privtype", text("i")),
            ("initprivs", acl::shown_to(ctx.catalog, &without_grants.acl(database, &object))),
        ]);
    }
    Ok(rows.done())
}
