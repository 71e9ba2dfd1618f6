//! [`Past`]: what a read of the past needs beyond the rights of the present.
//!
//! A client reads old rows only if it could read them at their time and can read them now.
//!
//! | without the check of | a client would read |
//! |---|---|
//! | the past | what was masked or deleted before its GRANT |
//! | the present | what a REVOKE has taken from it |
//!
//! A statement runs the views and functions of its time, so the present cannot be asked about those that have changed.
//! Only their owners may use them. A client that is a superuser now can take any role, and so has no further checks.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use datum::{Error, Result};

use super::{Acl, Authority, Object, ObjectKind, Privileges, Rights};
use crate::{
    ColumnId, Descriptor, DescriptorId, RelationKind, RoutineDescriptor, SECURITY_BARRIER, SECURITY_INVOKER,
    Snapshot, TableDescriptor,
};

/// The roles that a client has chosen. A SECURITY DEFINER function changes neither of them.
#[derive(Clone, Copy, Debug)]
pub struct ClientRoles {
    /// The session user.
    pub session: DescriptorId,
    /// The role of SET ROLE, or else the session user.
    pub role: DescriptorId,
}

/// The rights of a client at the time that it reads.
#[derive(Debug)]
pub(super) struct Past {
    /// Those of the current user, by the catalog of that time alone.
    pub then: Rights,
    /// The role of the client, as it is now.
    client: Authority,
    /// The client could connect and take its role. Otherwise not even a grant to PUBLIC was of use to it.
    was_admitted: bool,
}

impl Past {
    /// The authority that a role had.
    pub fn authority(&self, who: &Authority) -> Cow<'_, Authority> {
        match who.role.id == self.then.user.role.id {
            true => Cow::Borrowed(&self.then.user),
            false => Cow::Owned(self.then.of(who.role.id)),
        }
    }
}

impl Rights {
    /// The same rights for a client whose roles may differ from the current user.
    pub fn of_client(self, client: ClientRoles) -> Rights {
        let past = self.past_of(client).map(Arc::new);
        Rights { client, past, ..self }
    }

    /// `None` if the present alone decides.
    fn past_of(&self, roles: ClientRoles) -> Option<Past> {
        if self.read.version == self.present.version {
            return None;
        }
        let client = Some(self.of(roles.role)).filter(|client| !client.unrestricted)?;
        let user = (self.user.role.id, self.user.role.name.as_str());
        let then = Rights::new(self.read.clone(), None, self.database, user, self.enforced);
        let login = then.of(roles.session);
        let could_connect = then
            .object(self.database)
            .is_none_or(|database| then.privileges(&login, &database).0.has(Privileges::CONNECT));
        let was_admitted = self.read.role_by_id(roles.role).is_some()
            && (self.of(roles.session).unrestricted || could_connect && then.may_become(&login, roles.role));
        Some(Past { then, client, was_admitted })
    }

    /// The rights at the time that the statement reads, if they count and may differ from those of the present.
    pub fn earlier(&self) -> Option<&Rights> {
        self.past.as_ref().map(|past| &past.then)
    }

    /// The privileges and grant options that `held` finds both now and at the time that the statement reads.
    pub(super) fn now_and_then(
        &self,
        who: &Authority,
        object: &Object<'_>,
        held: impl Fn(&Rights, &Authority, &Object<'_>) -> (Privileges, Privileges),
    ) -> (Privileges, Privileges) {
        let now = held(self, who, object);
        let Some(past) = &self.past else { return now };
        let Some(old) = past.then.object(object.id).filter(|old| old.kind == object.kind) else { return now };
        let gives_data = matches!(old.kind, ObjectKind::Table | ObjectKind::Sequence | ObjectKind::Function);
        if gives_data && !past.was_admitted {
            return (Privileges::NONE, Privileges::NONE);
        }
        let then = held(&past.then, &past.authority(who), &old);
        (now.0 & then.0, now.1 & then.1)
    }

    /// Whether a list that was stored with the old rows gave the current user these privileges at their time.
    pub fn was_allowed(&self, acl: &Acl, needed: Privileges) -> bool {
        self.past.as_ref().is_none_or(|past| {
            let who = past.authority(&self.user);
            past.was_admitted && (who.unrestricted || acl.of(&who.roles).0.has(needed))
        })
    }

    /// Whether the current user had another name at the time that the statement reads.
    pub fn was_renamed(&self) -> bool {
        self.past.as_ref().is_some_and(|past| past.authority(&self.user).role.name != self.user.role.name)
    }

    /// Whether a relation may have shown more than it does now, and the client is not its owner. That is so if it was
    /// dropped, has lost one of these columns, has moved to a closed schema, or is a view that has changed.
    pub fn hides_past<'c>(&self, id: DescriptorId, mut columns: impl Iterator<Item = &'c ColumnId>) -> bool {
        let Some(past) = &self.past else { return false };
        let Some(then) = self.read.table_by_id(id) else { return false };
        if self.object(id).is_some_and(|object| past.client.has_role(object.owner)) {
            return false;
        }
        self.present.table_by_id(id).is_none_or(|now| {
            let is_same = |option| now.is_on(option) == then.is_on(option);
            let is_view = matches!(then.kind, RelationKind::View { .. });
            now.kind != then.kind
                || !is_same(SECURITY_INVOKER)
                || !is_same(SECURITY_BARRIER)
                || columns.any(|column| now.column_ordinal(*column).is_none())
                || now.schema != then.schema && self.require(now.schema, Privileges::USAGE).is_err()
                || is_view && (now.owner != then.owner || self.runs_changed_routine(id))
        })
    }

    /// Whether a parent had rows in a partition or child that has been detached or dropped since, and the client neither
    /// owns the parent nor may read these columns of that table now.
    pub fn hides_former_child(&self, id: DescriptorId, columns: &[ColumnId]) -> bool {
        let Some(past) = &self.past else { return false };
        let Some(parent) = self.read.table_by_id(id) else { return false };
        if self.object(id).is_some_and(|object| past.client.has_role(object.owner)) {
            return false;
        }
        let client = (past.client.role.id, past.client.role.name.as_str());
        let now = Rights::new(self.present.clone(), None, self.database, client, self.enforced);
        let may_read = |child: &TableDescriptor| {
            let own: Vec<ColumnId> = columns.iter().filter_map(|it| child.same_column(parent, *it)).collect();
            self.present.table_by_id(child.id).is_some_and(|table| {
                own.iter().all(|column| table.column_ordinal(*column).is_some())
                    && now.require(table.schema, Privileges::USAGE).is_ok()
                    && now.may_see(table.id, &own)
            })
        };
        // A table comes before its children, which the client reads through it.
        let mut readable: BTreeSet<DescriptorId> = BTreeSet::new();
        for table in self.read.with_descendants(id) {
            if readable.contains(&table.id) {
                continue;
            }
            if table.id == id || may_read(&table) {
                readable.extend(self.present.with_descendants(table.id).iter().map(|it| it.id));
            } else if !table.is_partitioned() {
                return true;
            }
        }
        false
    }

    /// Checks that the current user may call a user's function or procedure.
    ///
    /// # Errors
    /// 42501 without EXECUTE, or if an outdated definition would run with other rights than those of the client.
    pub fn require_routine(&self, routine: &RoutineDescriptor) -> Result<()> {
        self.require(routine.id, Privileges::EXECUTE)?;
        let Some(past) = &self.past else { return Ok(()) };
        let has_other_rights = routine.security_definer || self.user.role.id != past.client.role.id;
        match past.then.object(routine.id).filter(|_| has_other_rights && self.has_changed(routine.id)) {
            Some(old) if !past.client.has_role(old.owner) => {
                Err(old.denied().detail("It has been changed or dropped since the time that is read."))
            }
            _ => Ok(()),
        }
    }

    /// Whether a view or a function may run one that was changed or dropped after the time that the statement reads.
    pub fn runs_changed_routine(&self, id: DescriptorId) -> bool {
        self.past.is_some() && reached_from(&self.read, id).into_iter().any(|id| self.has_changed(id))
    }

    /// The error for a missing privilege.
    pub fn denied(&self, object: &Object<'_>) -> Error {
        match self.past {
            Some(_) => object.denied().hint("A read of the past needs the privilege at that time and now."),
            None => object.denied(),
        }
    }

    fn has_changed(&self, routine: DescriptorId) -> bool {
        self.read.routine_by_id(routine).is_some_and(|then| self.present.routine_by_id(routine) != Some(then))
    }
}

/// An object, what it needs, and what the functions and operators among these need.
fn reached_from(catalog: &Snapshot, first: DescriptorId) -> Vec<DescriptorId> {
    let mut found = vec![first];
    let mut at = 0;
    while let Some(id) = found.get(at).copied() {
        at += 1;
        if id == first || matches!(catalog.get(id), Some(Descriptor::Routine(_) | Descriptor::Auxiliary(_))) {
            for (needed, _) in catalog.needs(id) {
                if !found.contains(&needed) {
                    found.push(needed);
                }
            }
        }
    }
    found
}
