//! pg_policy and pg_policies: the policies of row-level security.

use catalog::TableDescriptor;
use catalog::access::{Policy, Privileges};
use catalog::system_tables::pg_catalog::{PG_POLICIES, PG_POLICY};
use datum::{Batch, Datum, Result, Type};
use sql::deparse;

use super::rows::{Rows, oid, optional, text};
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] =
    &[virtual_table(&PG_POLICY, policy), virtual_table(&PG_POLICIES, policies)];

/// The policies of the selected tables, with these.
pub fn all<'a>(
    ctx: &VirtualContext<'a>,
) -> impl Iterator<Item = (&'a TableDescriptor, &'a Policy)> + use<'a> {
    let snapshot = &ctx.catalog.snapshot;
    ctx.objects.tables().flat_map(move |table| {
        let policies = snapshot.access(table.id).into_iter().flat_map(|access| &access.policies);
        policies.map(move |policy| (&**table, policy))
    })
}

/// The letter and the name of a policy's command.
fn command(policy: &Policy) -> (char, &'static str) {
    let one = policy.command.into_iter().flat_map(Privileges::each).next();
    one.map_or(('*', "ALL"), |(_, letter, name)| (letter, name))
}

/// The texts of USING and WITH CHECK.
fn conditions(ctx: &VirtualContext<'_>, table: &TableDescriptor, policy: &Policy) -> [Option<String>; 2] {
    let shown =
        |text: &String| ctx.reader().definition(sql::StoredDefinition::Policy(text, policy.id, table));
    [&policy.using, &policy.check].map(|text| text.as_ref().map(shown))
}

fn policy(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_POLICY);
    for (table, policy) in all(ctx) {
        let [using, check] = conditions(ctx, table, policy);
        rows.push([
            ("oid", oid(policy.id)),
            ("polname", text(&policy.name)),
            ("polrelid", oid(table.id)),
            ("polcmd", text(command(policy).0.to_string())),
            ("polpermissive", Datum::Bool(policy.permissive)),
            ("polroles", Datum::array(Type::Oid, policy.roles.iter().copied().map(oid).collect())),
            ("polqual", optional(using)),
            ("polwithcheck", optional(check)),
        ]);
    }
    Ok(rows.done())
}

fn policies(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_POLICIES);
    let reader = ctx.reader();
    let shown = |stored: Option<String>| {
        optional(stored.map(|stored| deparse::reprint(&stored, reader.style(false))))
    };
    for (table, policy) in all(ctx) {
        let name = |id| ctx.catalog.snapshot.role_by_id(id).map_or("public", |role| role.name.as_str());
        let mut roles: Vec<&str> = policy.roles.iter().copied().map(name).collect();
        roles.sort_unstable();
        roles.dedup();
        let [using, check] = conditions(ctx, table, policy);
        rows.push([
            ("schemaname", ctx.schema_name(table.schema)),
            ("tablename", text(&table.name)),
            ("policyname", text(&policy.name)),
            ("permissive", text(if policy.permissive { "PERMISSIVE" } else { "RESTRICTIVE" })),
            ("roles", Datum::array(Type::Name, roles.into_iter().map(text).collect())),
            ("cmd", text(command(policy).1)),
            ("qual", shown(using)),
            ("with_check", shown(check)),
        ]);
    }
    Ok(rows.done())
}
