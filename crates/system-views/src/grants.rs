//! The views of information_schema about privileges and roles.

use catalog::access::{Acl, Object, ObjectKind, PUBLIC, Privileges};
use catalog::system_tables::information_schema::*;
use catalog::{DescriptorId, system};
use datum::{Batch, Datum, Result};

use super::information_schema::{TABLE, names};
use super::procs::PROCS;
use super::rows::{Rows, optional, shown_columns, text, yes};
use super::viewer::Viewer;
use super::{SystemTable, VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[
    virtual_table(&IS_TABLE_PRIVILEGES, |ctx| on_tables(&Grants::new(ctx, &IS_TABLE_PRIVILEGES)?)),
    virtual_table(&IS_ROLE_TABLE_GRANTS, |ctx| on_tables(&Grants::new(ctx, &IS_ROLE_TABLE_GRANTS)?)),
    virtual_table(&IS_COLUMN_PRIVILEGES, |ctx| on_columns(&Grants::new(ctx, &IS_COLUMN_PRIVILEGES)?)),
    virtual_table(&IS_ROLE_COLUMN_GRANTS, |ctx| on_columns(&Grants::new(ctx, &IS_ROLE_COLUMN_GRANTS)?)),
    virtual_table(&IS_USAGE_PRIVILEGES, |ctx| of_usage(&Grants::new(ctx, &IS_USAGE_PRIVILEGES)?)),
    virtual_table(&IS_ROLE_USAGE_GRANTS, |ctx| of_usage(&Grants::new(ctx, &IS_ROLE_USAGE_GRANTS)?)),
    virtual_table(&IS_ROUTINE_PRIVILEGES, |ctx| on_routines(&Grants::new(ctx, &IS_ROUTINE_PRIVILEGES)?)),
    virtual_table(&IS_ROLE_ROUTINE_GRANTS, |ctx| on_routines(&Grants::new(ctx, &IS_ROLE_ROUTINE_GRANTS)?)),
    virtual_table(&IS_ENABLED_ROLES, enabled_roles),
    virtual_table(&IS_APPLICABLE_ROLES, |ctx| memberships(ctx, &IS_APPLICABLE_ROLES, false)),
    virtual_table(&IS_ADMINISTRABLE_ROLE_AUTHORIZATIONS, |ctx| {
        memberships(ctx, &IS_ADMINISTRABLE_ROLE_AUTHORIZATIONS, true)
    }),
];

/// One privilege that one role has granted to another.
#[derive(Clone, Copy, PartialEq)]
struct Grant {
    grantor: DescriptorId,
    grantee: DescriptorId,
    privilege: &'static str,
    grantable: bool,
}

/// A view that lists the grants by and to the roles whose privileges the current user has.
struct Grants<'a> {
    ctx: &'a VirtualContext<'a>,
    viewer: Viewer<'a>,
    view: &'a SystemTable,
    /// It also lists all grants to PUBLIC. The views `role_…_grants` do not.
    with_public: bool,
}

impl<'a> Grants<'a> {
    fn new(ctx: &'a VirtualContext<'a>, view: &'a SystemTable) -> Result<Grants<'a>> {
        Ok(Grants { ctx, viewer: ctx.viewer()?, view, with_public: !view.name.starts_with("role_") })
    }

    /// The grants of these privileges in an ACL that the view lists.
    fn listed(&self, acl: &Acl, owner: DescriptorId, wanted: Privileges) -> Vec<Grant> {
        let rights = self.viewer.rights;
        let mut out = Vec::new();
        for item in &acl.0 {
            let (grantor, grantee) = (item.grantor, item.grantee);
            if !(rights.user.has_role(grantor)
                || rights.user.has_role(grantee)
                || self.with_public && grantee == PUBLIC)
            {
                continue;
            }
            // An owner has all grant options, although its item does not say so.
            let is_owner = grantee == owner || grantee != PUBLIC && rights.checked(grantee).has_role(owner);
            out.extend((item.privileges & wanted).each().map(|(one, _, privilege)| Grant {
                grantor,
                grantee,
                privilege,
                grantable: is_owner || item.grantable.has(one),
            }));
        }
        out
    }

    /// The same for the ACL of an object.
    fn on(&self, object: &Object<'_>, wanted: Privileges) -> Vec<Grant> {
        self.listed(&self.ctx.catalog.snapshot.acl(self.ctx.catalog.database, object), object.owner, wanted)
    }

    /// The columns that all of these views have.
    fn row(&self, grant: Grant) -> Vec<(&'static str, Datum)> {
        let name = |id| optional(self.ctx.catalog.snapshot.role_by_id(id).map(|role| &role.name));
        vec![
            ("grantor", name(grant.grantor)),
            ("grantee", if grant.grantee == PUBLIC { text("PUBLIC") } else { name(grant.grantee) }),
            ("privilege_type", text(grant.privilege)),
            ("is_grantable", yes(grant.grantable)),
        ]
    }
}

fn on_tables(grants: &Grants<'_>) -> Result<Batch> {
    let (ctx, mut rows) = (grants.ctx, Rows::new(grants.view));
    for table in ctx.tables() {
        let Some(object) = ctx.catalog.snapshot.object(table.id) else { continue };
        for grant in grants.on(&object, ObjectKind::Table.privileges()) {
            let mut row = grants.row(grant);
            row.extend(names(ctx, TABLE, table.schema, &table.name));
            row.push(("with_hierarchy", yes(grant.privilege == "SELECT")));
            rows.push(row);
        }
    }
    Ok(rows.done())
}

/// A privilege on a table is listed for each of its columns.
fn on_columns(grants: &Grants<'_>) -> Result<Batch> {
    let (ctx, mut rows) = (grants.ctx, Rows::new(grants.view));
    let snapshot = &ctx.catalog.snapshot;
    for table in ctx.tables() {
        let Some(object) = snapshot.object(table.id) else { continue };
        let on_table = grants.on(&object, ObjectKind::ON_COLUMNS);
        for column in shown_columns(table) {
            let acl = snapshot
                .access_in(ctx.catalog.database, table.id)
                .and_then(|access| access.column(column.id));
            let own =
                acl.into_iter().flat_map(|acl| grants.listed(acl, object.owner, ObjectKind::ON_COLUMNS));
            for grant in on_table.iter().copied().chain(own.filter(|grant| !on_table.contains(grant))) {
                let mut row = grants.row(grant);
                row.extend(names(ctx, TABLE, table.schema, &table.name));
                row.push(("column_name", text(&column.name)));
                rows.push(row);
            }
        }
    }
    Ok(rows.done())
}

/// USAGE on sequences, and on collations, which all roles may use.
fn of_usage(grants: &Grants<'_>) -> Result<Batch> {
    let (ctx, mut rows) = (grants.ctx, Rows::new(grants.view));
    let mut push = |grant, kind: &str, schema, name: &str| {
        let mut row = grants.row(grant);
        row.extend(names(ctx, ["object_catalog", "object_schema", "object_name"], schema, name));
        row.push(("object_type", text(kind)));
        rows.push(row);
    };
    if grants.with_public || grants.viewer.rights.user.has_role(system::ROOT) {
        let grant = Grant { grantor: system::ROOT, grantee: PUBLIC, privilege: "USAGE", grantable: false };
        for own in super::collations::all(ctx).filter(|own| ctx.admits_schema("object_schema", own.schema)) {
            push(grant, "COLLATION", own.schema, &own.name);
        }
    }
    for sequence in ctx.objects.sequences() {
        let Some(object) = ctx.catalog.snapshot.object(sequence.id) else { continue };
        for grant in grants.on(&object, Privileges::USAGE) {
            push(grant, "SEQUENCE", sequence.schema, &sequence.name);
        }
    }
    Ok(rows.done())
}

fn on_routines(grants: &Grants<'_>) -> Result<Batch> {
    let (ctx, mut rows) = (grants.ctx, Rows::new(grants.view));
    let schemas = ["specific_schema", "routine_schema"];
    let has_built_in = schemas.iter().all(|column| ctx.admits_schema(column, system::PG_CATALOG));
    let built_in = PROCS.iter().filter(|p| has_built_in && ctx.keys.admit_name("routine_name", p.name));
    let built_in = built_in.map(|p| (p.oid, Object::function(p.oid, p.name)));
    let own = ctx.objects.routines().filter_map(|own| Some((own.id.0, ctx.catalog.snapshot.object(own.id)?)));
    for (oid, p) in built_in.chain(own) {
        let specific = format!("{}_{oid}", p.name);
        for grant in grants.on(&p, Privileges::EXECUTE) {
            let (mut row, schema) = (grants.row(grant), p.schema.unwrap_or(system::PG_CATALOG));
            row.extend(names(
                ctx,
                ["specific_catalog", "specific_schema", "specific_name"],
                schema,
                &specific,
            ));
            row.extend(names(ctx, ["routine_catalog", "routine_schema", "routine_name"], schema, p.name));
            rows.push(row);
        }
    }
    Ok(rows.done())
}

/// The roles whose privileges the current user has; all roles for a superuser.
fn enabled_roles(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&IS_ENABLED_ROLES);
    let rights = ctx.viewer()?.rights;
    let user = rights.checked(rights.user.role.id);
    for role in ctx.catalog.snapshot.roles().filter(|role| user.has_role(role.id)) {
        rows.push([("role_name", text(&role.name))]);
    }
    Ok(rows.done())
}

/// The direct memberships of the enabled roles.
fn memberships(ctx: &VirtualContext<'_>, view: &SystemTable, only_admin: bool) -> Result<Batch> {
    let mut rows = Rows::new(view);
    let (snapshot, rights) = (&ctx.catalog.snapshot, ctx.viewer()?.rights);
    let user = rights.checked(rights.user.role.id);
    let database_owner = snapshot.database_by_id(ctx.catalog.database).map(|database| &database.owner);
    for role in snapshot.roles().filter(|role| user.has_role(role.id)) {
        let implicit = (database_owner == Some(&role.name)).then_some(system::DATABASE_OWNER);
        for group in role.member_of.iter().copied().chain(implicit).filter_map(|id| snapshot.role_by_id(id)) {
            let is_admin = role.admin_of.contains(&group.id);
            if is_admin || !only_admin {
                rows.push([
                    ("grantee", text(&role.name)),
                    ("role_name", text(&group.name)),
                    ("is_grantable", yes(is_admin)),
                ]);
            }
        }
    }
    Ok(rows.done())
}
