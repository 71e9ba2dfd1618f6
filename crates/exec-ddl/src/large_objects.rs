//! Owners, privileges and comments of large objects, and what happens to them with their roles and databases.

use catalog::DescriptorId;
use catalog::access::Acl;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::transaction::large_object_store::{Metadata, PRIVILEGES, Store};
use sql::statement::GrantChange;

use super::Ddl;
use super::authorize::require_member;
use super::grants::{Editor, is_mistake, on_whole};

/// The most objects that the error of DROP ROLE names.
const LISTED_MAX: usize = 100;

impl Ddl<'_> {
    fn large_objects(&mut self, database: DescriptorId) -> Store<'_> {
        Store { storage: self.tx.catalog.large_object_storage(database), tx: &mut self.tx }
    }

    fn own_large_objects(&mut self) -> Store<'_> {
        let database = self.database();
        // The transaction may change no descriptor, and must not commit after a demotion (SB3).
        self.tx.add_table_reads(&[(database, 0)]);
        self.large_objects(database)
    }

    pub(super) async fn has_large_objects(&mut self, database: DescriptorId) -> Result<bool> {
        Ok(!self.large_objects(database).is_empty().await?)
    }

    /// For DROP DATABASE. Its idempotency keys lie in the same storage.
    pub(super) async fn discard_large_objects(&mut self, database: DescriptorId) -> Result<()> {
        let storage = self.tx.catalog.large_object_storage(database);
        if self.has_large_objects(database).await? || self.tx.has_idempotency_keys(storage).await? {
            let span = self.large_objects(database).span();
            self.discard(span);
        }
        Ok(())
    }

    async fn owned_large_object(&mut self, oid: u32) -> Result<Metadata> {
        let object = self.own_large_objects().get(oid).await?;
        if self.rights().user.has_role(object.owner) { Ok(object) } else { Err(object.not_owned()) }
    }

    fn give_large_object(&mut self, mut object: Metadata, owner: DescriptorId) -> Result<()> {
        if let Some(acl) = &mut object.acl {
            acl.change_owner(object.owner, owner);
        }
        self.own_large_objects().put(&Metadata { owner, ..object })
    }

    /// ALTER LARGE OBJECT … OWNER TO.
    pub(super) async fn alter_large_object(&mut self, oid: u32, owner: &str) -> Result<()> {
        let (owner, object) = (self.role(owner)?, self.owned_large_object(oid).await?);
        if owner.id != object.owner {
            require_member(&self.rights(), &owner)?;
        }
        self.give_large_object(object, owner.id)
    }

    /// COMMENT ON LARGE OBJECT.
    pub(super) async fn comment_large_object(&mut self, oid: u32, text: Option<&str>) -> Result<()> {
        self.owned_large_object(oid).await?;
        self.own_large_objects().set_comment(oid, text.filter(|text| !text.is_empty()))
    }

    /// GRANT and REVOKE ON LARGE OBJECT.
    pub(super) async fn grant_large_objects(
        &mut self,
        oids: &[u32],
        change: &GrantChange,
        grantees: &[DescriptorId],
    ) -> Result<()> {
        for oid in oids {
            let object = self.own_large_objects().get(*oid).await;
            match object.and_then(|object| self.grant_large_object(object, change, grantees)) {
                Err(error) if is_mistake(&error) || error.code() == sqlstate::UNDEFINED_OBJECT => {
                    self.tolerate(error)?;
                }
                done => done?,
            }
        }
        Ok(())
    }

    fn grant_large_object(
        &mut self,
        object: Metadata,
        change: &GrantChange,
        grantees: &[DescriptorId],
    ) -> Result<()> {
        if change.privileges.iter().any(|(_, columns)| !columns.is_empty()) {
            let message = "column privileges are only valid for relations";
            return Err(Error::new(sqlstate::INVALID_GRANT_OPERATION, message));
        }
        let (wanted, rights) = (on_whole(change, PRIVILEGES, "large object")?, self.rights());
        let mut acl = object.effective_acl();
        if !rights.user.has_role(object.owner) && acl.of(&rights.user.roles).0.is_empty() {
            return Err(object.denied());
        }
        let editor = Editor { rights: &rights, owner: object.owner, above: &Acl::default() };
        let granted = editor.grantor(&acl, wanted.privileges);
        self.warn_of_rest(change, wanted, granted.1, &format!("\"large object {}\"", object.oid));
        editor.apply(&mut acl, change, grantees, granted)?;
        self.own_large_objects().put(&Metadata { acl: Some(acl), ..object })
    }

    /// For REASSIGN OWNED.
    pub(super) async fn reassign_large_objects(
        &mut self,
        role: DescriptorId,
        to: DescriptorId,
    ) -> Result<()> {
        let objects = self.own_large_objects().of_role(role).await?;
        let mut owned = objects.into_iter().filter(|object| object.owner == role);
        owned.try_for_each(|object| self.give_large_object(object, to))
    }

    /// For DROP OWNED.
    pub(super) async fn drop_large_objects(&mut self, role: DescriptorId) -> Result<()> {
        for object in self.own_large_objects().of_role(role).await? {
            if object.owner == role {
                self.own_large_objects().unlink(&object).await?;
            } else {
                self.revoke_large_object(object, role, self.database())?;
            }
        }
        Ok(())
    }

    fn revoke_large_object(
        &mut self,
        object: Metadata,
        role: DescriptorId,
        database: DescriptorId,
    ) -> Result<()> {
        let (rights, mut acl) = (self.rights(), object.effective_acl());
        let editor = Editor { rights: &rights, owner: object.owner, above: &Acl::default() };
        for item in acl.0.clone().into_iter().filter(|item| item.grantee == role || item.grantor == role) {
            editor.revoke(&mut acl, item, true)?;
        }
        self.large_objects(database).put(&Metadata { acl: Some(acl), ..object })
    }

    /// The lines for the error of DROP ROLE. Where privileges are not checked, those of the role are revoked instead.
    pub(super) async fn large_object_dependents(&mut self, role: DescriptorId) -> Result<Vec<String>> {
        let (catalog, mut lines) = (self.tx.catalog.clone(), Vec::new());
        let databases: Vec<_> = catalog.databases().collect();
        for database in databases {
            let mut found = Vec::new();
            for object in self.large_objects(database.id).of_role(role).await? {
                if object.owner == role {
                    found.push(format!("owner of large object {}", object.oid));
                } else if self.rights().enforced {
                    found.push(format!("privileges for large object {}", object.oid));
                } else {
                    self.revoke_large_object(object, role, database.id)?;
                }
            }
            match found.len() {
                0 => {}
                1..=LISTED_MAX if database.id == self.database() => lines.extend(found),
                1 => lines.push(format!("1 object in database {}", database.name)),
                count => lines.push(format!("{count} objects in database {}", database.name)),
            }
        }
        Ok(lines)
    }
}
