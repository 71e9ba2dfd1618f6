//! CREATE ROLE, ALTER ROLE, REASSIGN OWNED and DROP OWNED.

use datum::error::sqlstate;
use datum::{Error, Result};

use crate::parse::ast::*;
use crate::parse::keywords::K;
use crate::parse::lexer::Tok;
use crate::parse::parser::Parser;
use crate::statement::{GrantChange, RoleOptions};

impl Parser<'_> {
    pub(crate) fn create_role(&mut self, what: K) -> Result<Statement> {
        let name = self.role()?;
        self.eat(K::WITH);
        let mut options = self.role_options()?;
        options.user = what == K::USER;
        Ok(Statement::CreateRole { name, options, tag: "CREATE ROLE" })
    }

    fn role_options(&mut self) -> Result<RoleOptions> {
        let mut o = RoleOptions::default();
        let roles = |p: &mut Self| -> Result<Vec<String>> { p.list(|p| Ok(p.role()?.text.to_string())) };
        loop {
            let t = self.peek();
            match t.kw {
                K::PASSWORD => {
                    self.next();
                    o.password = Some(if self.eat(K::NULL) { None } else { Some(self.string()?) });
                    continue;
                }
                K::ENCRYPTED | K::UNENCRYPTED => {
                    self.next();
                    self.expect(K::PASSWORD)?;
                    o.password = Some(Some(self.string()?));
                    continue;
                }
                K::CONNECTION => {
                    self.next();
                    self.expect(K::LIMIT)?;
                    o.connection_limit =
                        Some(self.signed_integer()?.clamp(i32::MIN.into(), i32::MAX.into()) as i32);
                    continue;
                }
                K::VALID => {
                    self.next();
                    self.expect(K::UNTIL)?;
                    o.valid_until = Some(self.string()?);
                    continue;
                }
                K::IN => {
                    self.next();
                    if !self.eat(K::ROLE) {
                        self.expect(K::GROUP)?;
                    }
                    o.in_roles = roles(self)?;
                    continue;
                }
                K::ROLE | K::USER => {
                    self.next();
                    o.members = roles(self)?;
                    continue;
                }
                K::ADMIN => {
                    self.next();
                    o.admins = roles(self)?;
                    continue;
                }
                K::SYSID => {
                    self.next();
                    self.signed_integer()?;
                    continue;
                }
                K::INHERIT => {
                    self.next();
                    o.inherit = Some(true);
                    continue;
                }
                _ => {}
            }
            if t.tok != Tok::Word {
                return Ok(o);
            }
            match self.text(t).to_ascii_lowercase().as_str() {
                "superuser" => o.superuser = Some(true),
                "nosuperuser" => o.superuser = Some(false),
                "createdb" => o.create_db = Some(true),
                "nocreatedb" => o.create_db = Some(false),
                "createrole" | "createuser" => o.create_role = Some(true),
                "nocreaterole" | "nocreateuser" => o.create_role = Some(false),
                "noinherit" => o.inherit = Some(false),
                "login" => o.login = Some(true),
                "nologin" => o.login = Some(false),
                "replication" => o.replication = Some(true),
                "noreplication" => o.replication = Some(false),
                "bypassrls" => o.bypass_rls = Some(true),
                "nobypassrls" => o.bypass_rls = Some(false),
                other => {
                    return Err(Error::new(
                        sqlstate::SYNTAX_ERROR,
                        format!("unrecognized role option \"{other}\""),
                    )
                    .at(t.pos as usize));
                }
            }
            self.next();
        }
    }

    /// After REASSIGN, or DROP.
    pub(crate) fn owned(&mut self, reassign: bool) -> Result<Statement> {
        self.expect(K::OWNED)?;
        self.expect(K::BY)?;
        let roles = self.list(Self::role)?;
        if !reassign {
            return Ok(Statement::Owned { roles, new_owner: None, cascade: self.cascade() });
        }
        self.expect(K::TO)?;
        Ok(Statement::Owned { roles, new_owner: Some(self.role()?), cascade: false })
    }

    pub(crate) fn alter_role(&mut self) -> Result<Statement> {
        let name = if self.eat(K::ALL) { None } else { Some(self.role()?) };
        let database = if self.eat_all(&[K::IN, K::DATABASE]) { Some(self.col_id()?) } else { None };
        if let Some(name) = &name {
            if self.eat_all(&[K::RENAME, K::TO]) {
                return Ok(Statement::RenameRole { name: name.clone(), new_name: self.role()? });
            }
            if matches!(self.kw(), K::ADD | K::DROP) {
                let drop = self.next().kw == K::DROP;
                self.expect(K::USER)?;
                let grantees = self.list(|p| Ok(p.role()?.text.to_string()))?;
                let privileges = vec![(name.text.to_string(), Vec::new())];
                let change = GrantChange { revoke: drop, privileges, grantees, ..GrantChange::default() };
                return Ok(Statement::Grant(Box::new(Grant { change, on: GrantOn::Roles })));
            }
        }
        if self.eat(K::SET) {
            let (setting, value) = self.setting_assignment()?;
            return Ok(Statement::AlterRoleSet { name, database, setting: Some(setting), value });
        }
        if self.eat(K::RESET) {
            let setting = if self.eat(K::ALL) { None } else { Some(self.setting_name()?) };
            return Ok(Statement::AlterRoleSet { name, database, setting, value: None });
        }
        let Some(name) = name else { return Err(self.error()) };
        self.eat(K::WITH);
        Ok(Statement::AlterRole { name, options: self.role_options()? })
    }
}
