//! [`Acl`]: who has granted which privileges to whom.

use std::fmt;
use std::ops::{BitAnd, BitOr, Sub};

use datum::error::sqlstate;
use datum::{Error, Result};

use crate::DescriptorId;

/// The grantee that stands for all roles.
pub const PUBLIC: DescriptorId = DescriptorId(0);

/// A set of privileges. The bits are stored.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct Privileges(pub u16);

/// The letter and the name of each privilege, by bit.
const NAMES: [(char, &str); 13] = [
    ('a', "INSERT"),
    ('r', "SELECT"),
    ('w', "UPDATE"),
    ('d', "DELETE"),
    ('D', "TRUNCATE"),
    ('x', "REFERENCES"),
    ('t', "TRIGGER"),
    ('X', "EXECUTE"),
    ('U', "USAGE"),
    ('C', "CREATE"),
    ('T', "TEMPORARY"),
    ('c', "CONNECT"),
    ('m', "MAINTAIN"),
];

#[allow(missing_docs)]
impl Privileges {
    pub const NONE: Privileges = Privileges(0);
    pub const INSERT: Privileges = Privileges(1);
    pub const SELECT: Privileges = Privileges(1 << 1);
    pub const UPDATE: Privileges = Privileges(1 << 2);
    pub const DELETE: Privileges = Privileges(1 << 3);
    pub const TRUNCATE: Privileges = Privileges(1 << 4);
    pub const REFERENCES: Privileges = Privileges(1 << 5);
    pub const TRIGGER: Privileges = Privileges(1 << 6);
    pub const EXECUTE: Privileges = Privileges(1 << 7);
    pub const USAGE: Privileges = Privileges(1 << 8);
    pub const CREATE: Privileges = Privileges(1 << 9);
    pub const TEMPORARY: Privileges = Privileges(1 << 10);
    pub const CONNECT: Privileges = Privileges(1 << 11);
    pub const MAINTAIN: Privileges = Privileges(1 << 12);
}

impl Privileges {
    /// The privilege with this name, in any case.
    pub fn named(name: &str) -> Option<Privileges> {
        let name = if name.eq_ignore_ascii_case("temp") { "temporary" } else { name };
        NAMES.iter().position(|(_, known)| known.eq_ignore_ascii_case(name)).map(|bit| Privileges(1 << bit))
    }

    /// The privilege with this letter in the text of an ACL.
    pub fn lettered(letter: char) -> Option<Privileges> {
        NAMES.iter().position(|(known, _)| *known == letter).map(|bit| Privileges(1 << bit))
    }

    /// Each privilege of the set, with its letter and name.
    pub fn each(self) -> impl Iterator<Item = (Privileges, char, &'static str)> {
        let all =
            NAMES.iter().enumerate().map(|(bit, (letter, name))| (Privileges(1 << bit), *letter, *name));
        all.filter(move |(one, ..)| self.has(*one))
    }

    /// Whether the set has all of these.
    pub fn has(self, all: Privileges) -> bool {
        self & all == all
    }

    /// Whether it has one of these.
    pub fn has_any(self, some: Privileges) -> bool {
        !(self & some).is_empty()
    }

    /// Whether it has none.
    pub fn is_empty(self) -> bool {
        self == Privileges::NONE
    }
}

impl fmt::Debug for Privileges {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.each().map(|(.., name)| name).collect::<Vec<_>>().join("|"))
    }
}

impl BitOr for Privileges {
    type Output = Privileges;

    fn bitor(self, other: Privileges) -> Privileges {
        Privileges(self.0 | other.0)
    }
}

impl BitAnd for Privileges {
    type Output = Privileges;

    fn bitand(self, other: Privileges) -> Privileges {
        Privileges(self.0 & other.0)
    }
}

impl Sub for Privileges {
    type Output = Privileges;

    fn sub(self, other: Privileges) -> Privileges {
        Privileges(self.0 & !other.0)
    }
}

/// What one role has granted to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AclItem {
    /// A role, or [`PUBLIC`].
    pub grantee: DescriptorId,
    /// The role that has granted it.
    pub grantor: DescriptorId,
    /// The privileges.
    pub privileges: Privileges,
    /// Those that the grantee may grant to others.
    pub grantable: Privileges,
}

/// An access control list. It has one item at most for each grantee and grantor.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Acl(pub Vec<AclItem>);

impl Acl {
    /// What these roles and PUBLIC have together: the privileges, and the grant options.
    pub fn of(&self, roles: &[DescriptorId]) -> (Privileges, Privileges) {
        let items = self.0.iter().filter(|item| item.grantee == PUBLIC || roles.contains(&item.grantee));
        items.fold(Default::default(), |(held, grantable), item| {
            (held | item.privileges, grantable | item.grantable)
        })
    }

    /// Adds privileges and grant options.
    pub fn grant(&mut self, new: AclItem) {
        match self.0.iter_mut().find(|item| (item.grantee, item.grantor) == (new.grantee, new.grantor)) {
            Some(item) => {
                (item.privileges, item.grantable) =
                    (item.privileges | new.privileges, item.grantable | new.grantable);
            }
            None if new.privileges.is_empty() => {}
            None => self.0.push(new),
        }
    }

    /// Removes privileges and grant options. With `cascade`, also what the grantee has granted with them. `options`
    /// says which grant options a role has by a list, including those of an owner.
    ///
    /// # Errors
    /// 2BP01 if the grantee has granted them, without `cascade`.
    pub fn revoke(
        &mut self,
        old: AclItem,
        cascade: bool,
        options: &dyn Fn(&Acl, DescriptorId) -> Privileges,
    ) -> Result<()> {
        let mut left = vec![old];
        while let Some(old) = left.pop() {
            let found =
                self.0.iter_mut().find(|item| (item.grantee, item.grantor) == (old.grantee, old.grantor));
            let Some(item) = found else { continue };
            let lost = item.grantable & (old.grantable | old.privileges);
            (item.privileges, item.grantable) = (item.privileges - old.privileges, item.grantable - lost);
            self.0.retain(|item| !item.privileges.is_empty());
            // Another grantor may have given the same options.
            let lost = lost - options(self, old.grantee);
            for item in
                self.0.iter().filter(|item| item.grantor == old.grantee && item.privileges.has_any(lost))
            {
                if !cascade {
                    return Err(Error::new(
                        sqlstate::DEPENDENT_OBJECTS_STILL_EXIST,
                        "dependent privileges exist",
                    )
                    .hint("Use CASCADE to revoke them too."));
                }
                left.push(AclItem { privileges: lost, grantable: lost, ..*item });
            }
        }
        Ok(())
    }

    /// Gives the items of an object's old owner to the new one.
    pub fn change_owner(&mut self, old: DescriptorId, new: DescriptorId) {
        let now = |role| if role == old { new } else { role };
        for item in std::mem::take(&mut self.0) {
            self.grant(AclItem { grantee: now(item.grantee), grantor: now(item.grantor), ..item });
        }
    }

    /// Adds MAINTAIN to the item with all other privileges of a table's owner. An owner needs no such entry, so lists
    /// begin without it.
    pub fn let_owner_maintain(&mut self) {
        for item in &mut self.0 {
            if item.grantee == item.grantor && item.privileges.has(super::ObjectKind::Table.privileges()) {
                item.privileges = item.privileges | Privileges::MAINTAIN;
            }
        }
    }

    /// Whether a role is a grantee or a grantor.
    pub fn names(&self, role: DescriptorId) -> bool {
        self.0.iter().any(|item| item.grantee == role || item.grantor == role)
    }

    /// The same items in the order of their roles.
    pub fn sorted(mut self) -> Acl {
        self.0.sort_by_key(|item| (item.grantee, item.grantor));
        self
    }
}
