//! Roles and privileges.

use catalog::DescriptorId;
use catalog::access::{ObjectKind, Privileges};

/// Options of a role; `None` = not given.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RoleOptions {
    /// CREATE USER: LOGIN is the default.
    pub user: bool,
    /// SUPERUSER
    pub superuser: Option<bool>,
    /// CREATEDB
    pub create_db: Option<bool>,
    /// CREATEROLE
    pub create_role: Option<bool>,
    /// INHERIT
    pub inherit: Option<bool>,
    /// LOGIN
    pub login: Option<bool>,
    /// REPLICATION
    pub replication: Option<bool>,
    /// BYPASSRLS
    pub bypass_rls: Option<bool>,
    /// CONNECTION LIMIT
    pub connection_limit: Option<i32>,
    /// PASSWORD; `Some(None)` = NULL.
    pub password: Option<Option<String>>,
    /// VALID UNTIL
    pub valid_until: Option<String>,
    /// IN ROLE
    pub in_roles: Vec<String>,
    /// ROLE, USER: members.
    pub members: Vec<String>,
    /// ADMIN
    pub admins: Vec<String>,
    /// PostgreSQL's error for options that the first release accepted. An insecure node only warns.
    pub syntax_error: Option<datum::Error>,
}

/// GRANT, REVOKE, ALTER DEFAULT PRIVILEGES.
#[derive(Clone, Debug)]
pub struct Grant {
    /// What is granted to whom.
    pub change: GrantChange,
    /// On what.
    pub objects: GrantObjects,
}

/// What a GRANT gives, or a REVOKE takes.
#[derive(Clone, Debug, Default)]
pub struct GrantChange {
    /// REVOKE.
    pub revoke: bool,
    /// Privileges with their columns, or `all`. Of a role grant: the roles.
    pub privileges: Vec<(String, Vec<String>)>,
    /// To whom (`public` for PUBLIC).
    pub grantees: Vec<String>,
    /// WITH GRANT OPTION, GRANT OPTION FOR, WITH ADMIN OPTION.
    pub grant_option: bool,
    /// GRANTED BY.
    pub granted_by: Option<String>,
    /// CASCADE.
    pub cascade: bool,
    /// PostgreSQL's error for a clause that the first release accepted. An insecure node only warns.
    pub syntax_error: Option<datum::Error>,
}

/// Objects of a GRANT.
#[derive(Clone, Debug)]
pub enum GrantObjects {
    /// Membership in roles.
    Roles,
    /// These objects. Tables may include sequences.
    Named(ObjectKind, Vec<DescriptorId>),
    /// Functions: names, and the OIDs of the types of their arguments if they are given.
    Functions(Vec<(String, Option<Vec<u32>>)>),
    /// All objects of a kind in these schemas.
    All(ObjectKind, Option<catalog::RoutineKind>, Vec<DescriptorId>),
    /// Objects that will be created.
    Defaults {
        /// Their kind.
        kind: ObjectKind,
        /// The roles that create them; empty for the current user.
        roles: Vec<String>,
        /// Their schemas; empty for all.
        schemas: Vec<DescriptorId>,
    },
    /// Objects that have no privileges here: what they are, or why they cannot be found.
    Others(datum::Error),
}

/// CREATE POLICY, ALTER POLICY, DROP POLICY.
#[derive(Clone, Debug)]
pub struct PolicyChange {
    /// Its table.
    pub table: DescriptorId,
    /// Its name.
    pub name: String,
    /// What happens to it.
    pub action: PolicyAction,
    /// TO; empty if it is not given.
    pub roles: Vec<String>,
    /// USING, as the catalog stores it.
    pub using: Option<String>,
    /// WITH CHECK.
    pub check: Option<String>,
}

/// What happens to a policy.
#[derive(Clone, Debug)]
pub enum PolicyAction {
    /// CREATE
    Create {
        /// AS PERMISSIVE
        permissive: bool,
        /// FOR; `None` is ALL.
        command: Option<Privileges>,
    },
    /// ALTER
    Alter,
    /// ALTER … RENAME TO
    Rename(String),
    /// DROP
    Drop {
        /// IF EXISTS
        if_exists: bool,
    },
}
