//! Writes and reads privileges and policies.

use std::collections::BTreeMap;

use datum::Result;

use super::reader::Reader;
use super::writer::Writer;
use crate::access::{Access, Acl, AclItem, DefaultPrivileges, ObjectKind, Policy, Privileges};
use crate::{Membership, corrupt};

impl Writer {
    /// The last bytes of a descriptor. Nodes before cluster version 9 refuse the list of built-in objects.
    pub fn access(&mut self, access: &Access) {
        self.own_access(access);
        let built_ins: Vec<_> = access.built_ins.iter().collect();
        if !built_ins.is_empty() {
            self.list(&built_ins, |w, (id, access)| {
                w.id(**id);
                w.own_access(access);
            });
        }
    }

    fn own_access(&mut self, access: &Access) {
        self.option(access.acl.as_ref(), Writer::acl);
        self.list(&access.columns, |w, (column, acl)| {
            w.uint(u64::from(*column));
            w.acl(acl);
        });
        self.flag(access.row_security);
        self.flag(access.force_row_security);
        self.list(&access.policies, |w, policy| {
            w.id(policy.id);
            w.text(&policy.name);
            w.flag(policy.permissive);
            w.option(policy.command.as_ref(), |w, command| w.uint(u64::from(command.0)));
            w.list(&policy.roles, |w, role| w.id(*role));
            w.option(policy.using.as_ref(), |w, text| w.text(text));
            w.option(policy.check.as_ref(), |w, text| w.text(text));
        });
    }

    pub fn default_privileges(&mut self, defaults: &DefaultPrivileges) {
        [defaults.id, defaults.database, defaults.role].into_iter().for_each(|id| self.id(id));
        self.option(defaults.schema.as_ref(), |w, schema| w.id(*schema));
        self.byte(defaults.kind.letter());
        self.acl(&defaults.acl);
    }

    /// The last bytes of a role. Since cluster version 7.
    pub fn memberships(&mut self, all: &[Membership]) {
        if !all.is_empty() {
            self.list(all, |w, membership| {
                w.id(membership.group);
                w.option(membership.inherit.as_ref(), |w, inherit| w.flag(*inherit));
                w.flag(membership.set);
            });
        }
    }

    fn acl(&mut self, acl: &Acl) {
        self.list(&acl.0, |w, item| {
            w.id(item.grantee);
            w.id(item.grantor);
            w.uint(u64::from(item.privileges.0));
            w.uint(u64::from(item.grantable.0));
        });
    }
}

impl Reader<'_> {
    pub fn access(&mut self) -> Result<Access> {
        let mut access = self.own_access()?;
        if !self.is_at_end() {
            access.built_ins.extend(self.list(|r| Ok((r.id()?, r.own_access()?)))?);
            if access.built_ins.is_empty() {
                return Err(corrupt("descriptor has bytes left over"));
            }
        }
        Ok(access)
    }

    fn own_access(&mut self) -> Result<Access> {
        Ok(Access {
            acl: self.option(Reader::acl)?,
            columns: self.list(|r| Ok((r.small()?, r.acl()?)))?,
            row_security: self.flag()?,
            force_row_security: self.flag()?,
            policies: self.list(|r| {
                Ok(Policy {
                    id: r.id()?,
                    name: r.text()?,
                    permissive: r.flag()?,
                    command: r.option(Reader::privileges)?,
                    roles: r.list(Reader::id)?,
                    using: r.option(Reader::text)?,
                    check: r.option(Reader::text)?,
                })
            })?,
            built_ins: BTreeMap::new(),
        })
    }

    pub fn default_privileges(&mut self) -> Result<DefaultPrivileges> {
        let (id, database, role, schema) = (self.id()?, self.id()?, self.id()?, self.option(Reader::id)?);
        let letter = self.byte()?;
        let known = ObjectKind::LETTERS.into_iter().find(|(_, known)| *known == letter);
        let (kind, _) =
            known.ok_or_else(|| corrupt(format!("descriptor has unknown object kind {letter}")))?;
        Ok(DefaultPrivileges { id, database, role, schema, kind, acl: self.acl()? })
    }

    pub fn memberships(&mut self) -> Result<Vec<Membership>> {
        if self.is_at_end() {
            return Ok(Vec::new());
        }
        let all = self
            .list(|r| Ok(Membership { group: r.id()?, inherit: r.option(Reader::flag)?, set: r.flag()? }))?;
        if all.is_empty() { Err(corrupt("descriptor has bytes left over")) } else { Ok(all) }
    }

    fn acl(&mut self) -> Result<Acl> {
        let item = |r: &mut Self| {
            Ok(AclItem {
                grantee: r.id()?,
                grantor: r.id()?,
                privileges: r.privileges()?,
                grantable: r.privileges()?,
            })
        };
        self.list(item).map(Acl)
    }

    fn privileges(&mut self) -> Result<Privileges> {
        u16::try_from(self.uint()?).map(Privileges).map_err(|_| corrupt("descriptor has unknown privileges"))
    }
}

#[cfg(test)]
mod tests {
    use crate::encoding::{decode, encode};
    use crate::{Descriptor, system};

    #[test]
    fn privileges_on_built_in_objects_keep_their_bytes() {
        let bytes = b"\x01\x0e\x06\x00\x00\x00\x00\x00\x01\x0b\x01\x01\x09\x0a\x02\x00\x00\x00\x00\x00";
        let decoded = decode(bytes).unwrap();
        let Descriptor::Access(of, access) = &decoded else { panic!("{decoded:?}") };
        assert_eq!(*of, system::HOLDFAST);
        assert_eq!(access.built_ins[&system::PG_CATALOG].roles(), [system::POSTGRES_ROLE, system::ROOT]);
        assert_eq!(encode(&decoded).unwrap(), bytes);
    }
}
