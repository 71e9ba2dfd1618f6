//! pg_shdepend: which roles own objects, and which have privileges on them. Scripts read it before they drop a role.

use std::collections::BTreeSet;

use catalog::access::PUBLIC;
use catalog::system_tables::pg_catalog::{PG_AUTHID, PG_DATABASE, PG_SHDEPEND};
use catalog::{Descriptor, DescriptorId, FIRST_USER_ID};
use datum::{Batch, Datum, Result};

use super::depend::{CLASS, NAMESPACE, PROC, TYPE};
use super::extensions::EXTENSION_CLASS;
use super::rows::{Rows, oid, text};
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[virtual_table(&PG_SHDEPEND, shared_depend)];

fn shared_depend(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let (mut rows, snapshot) = (Rows::new(&PG_SHDEPEND), &ctx.catalog.snapshot);
    for (id, descriptor) in snapshot.descriptors() {
        let class = match descriptor {
            Descriptor::Database(_) => PG_DATABASE.oid,
            Descriptor::Schema(_) => NAMESPACE,
            Descriptor::Table(_) | Descriptor::Sequence(_) => CLASS,
            Descriptor::Type(_) => TYPE,
            Descriptor::Routine(_) => PROC,
            Descriptor::Extension(_) => EXTENSION_CLASS,
            Descriptor::Publication(_) => super::publications::PUBLICATION_CLASS,
            Descriptor::Auxiliary(object) => object.kind() as u32,
            _ => continue,
        };
        let Some(object) = snapshot.object(id) else { continue };
        let mut roles = BTreeSet::from([(0, object.owner, "o")]);
        if let Some(access) = snapshot.access(id) {
            let of_columns = access.columns.iter().map(|(column, acl)| (*column, acl));
            for (column, acl) in access.acl.iter().map(|acl| (0, acl)).chain(of_columns) {
                let named = acl.0.iter().flat_map(|item| [item.grantee, item.grantor]);
                roles.extend(named.filter(|role| *role != object.owner).map(|role| (column, role, "a")));
            }
        }
        // Built-in roles cannot be dropped, and need no entry.
        for (column, role, kind) in
            roles.into_iter().filter(|(_, role, _)| *role != PUBLIC && role.0 >= FIRST_USER_ID)
        {
            rows.push([
                ("dbid", oid(object.database.unwrap_or(DescriptorId(0)))),
                ("classid", Datum::Oid(class)),
                ("objid", oid(id)),
                ("objsubid", Datum::Int4(column as i32)),
                ("refclassid", Datum::Oid(PG_AUTHID.oid)),
                ("refobjid", oid(role)),
                ("deptype", text(kind)),
            ]);
        }
    }
    Ok(rows.done())
}
