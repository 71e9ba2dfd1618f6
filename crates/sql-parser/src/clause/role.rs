//! Options of roles, and what GRANT and the statements about policies do.

use catalog::access::Privileges;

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

/// What a GRANT gives, or a REVOKE takes.
#[derive(Clone, Debug, Default)]
pub struct GrantChange {
    /// REVOKE.
    pub revoke: bool,
    /// Privileges with their columns, or `all`. Of a role grant: the roles.
    pub privileges: Vec<(String, Vec<String>)>,
    /// To whom (`public` for PUBLIC).
    pub grantees: Vec<String>,
    /// WITH GRANT OPTION, GRANT OPTION FOR.
    pub grant_option: bool,
    /// Of a role grant: its options. REVOKE … OPTION FOR turns one off.
    pub membership: MembershipOptions,
    /// GRANTED BY.
    pub granted_by: Option<String>,
    /// CASCADE.
    pub cascade: bool,
    /// PostgreSQL's error for a clause that the first release accepted. An insecure node only warns.
    pub syntax_error: Option<datum::Error>,
}

/// Options of a membership in a role; `None` = not given.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MembershipOptions {
    /// ADMIN
    pub admin: Option<bool>,
    /// INHERIT
    pub inherit: Option<bool>,
    /// SET
    pub set: Option<bool>,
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
