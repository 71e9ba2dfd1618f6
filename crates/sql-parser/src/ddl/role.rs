//! CREATE ROLE, ALTER ROLE, REASSIGN OWNED and DROP OWNED.

use datum::error::sqlstate;
use datum::{Error, Result};

use crate::ast::*;
use crate::clause::{GrantChange, RoleOptions};
use crate::keywords::K;
use crate::lexer::Tok;
use crate::parser::Parser;

impl Parser<'_> {
    pub(crate) fn create_role(&mut self, what: K) -> Result<Statement> {
        let name = self.role()?;
        self.eat(K::WITH);
        let mut options = self.role_options(true)?;
        options.user = what == K::USER;
        Ok(Statement::CreateRole { name, options, tag: "CREATE ROLE" })
    }

    fn role_options(&mut self, creates: bool) -> Result<RoleOptions> {
        let (mut options, mut seen) = (RoleOptions::default(), Vec::new());
        while self.peek().tok == Tok::Word {
            let first = self.peek();
            let is_misplaced = !creates && matches!(first.kw, K::IN | K::ROLE | K::ADMIN | K::SYSID);
            // Of these, the first release applied only IN ROLE.
            let option = match is_misplaced && first.kw != K::IN {
                true => self.role_option(&mut RoleOptions::default())?,
                false => self.role_option(&mut options)?,
            };
            if is_misplaced {
                options.syntax_error.get_or_insert(self.error_at(first));
            } else if seen.contains(&option) {
                let error = Error::new(sqlstate::SYNTAX_ERROR, "conflicting or redundant options");
                options.syntax_error.get_or_insert(error.at(first.pos as usize));
            }
            seen.push(option);
        }
        Ok(options)
    }

    /// Reads one option. Returns its name, which is the same for all ways to write or negate it.
    fn role_option(&mut self, o: &mut RoleOptions) -> Result<String> {
        let roles = |p: &mut Self| -> Result<Vec<String>> { p.list(|p| Ok(p.role()?.text.to_string())) };
        let t = self.next();
        let word = self.text(t).to_ascii_lowercase();
        let name = match word.as_str() {
            "encrypted" | "unencrypted" => "password",
            "user" => "role",
            "createuser" | "nocreateuser" => "createrole",
            word => word.strip_prefix("no").unwrap_or(word),
        };
        let on = Some(!word.starts_with("no"));
        match (t.kw, name) {
            (K::PASSWORD, _) => {
                o.password = Some(if self.eat(K::NULL) { None } else { Some(self.string()?) });
            }
            (K::ENCRYPTED | K::UNENCRYPTED, _) => {
                self.expect(K::PASSWORD)?;
                o.password = Some(Some(self.string()?));
            }
            (K::CONNECTION, _) => {
                self.expect(K::LIMIT)?;
                o.connection_limit =
                    Some(self.signed_integer()?.clamp(i32::MIN.into(), i32::MAX.into()) as i32);
            }
            (K::VALID, _) => {
                self.expect(K::UNTIL)?;
                o.valid_until = Some(self.string()?);
            }
            (K::IN, _) => {
                if !self.eat(K::ROLE) {
                    self.expect(K::GROUP)?;
                }
                o.in_roles = roles(self)?;
            }
            (K::ROLE | K::USER, _) => o.members = roles(self)?,
            (K::ADMIN, _) => o.admins = roles(self)?,
            (K::SYSID, _) => {
                self.signed_integer()?;
            }
            (_, "inherit") => o.inherit = on,
            (_, "superuser") => o.superuser = on,
            (_, "createdb") => o.create_db = on,
            (_, "createrole") => o.create_role = on,
            (_, "login") => o.login = on,
            (_, "replication") => o.replication = on,
            (_, "bypassrls") => o.bypass_rls = on,
            _ => {
                let message = format!("unrecognized role option \"{word}\"");
                return Err(Error::new(sqlstate::SYNTAX_ERROR, message).at(t.pos as usize));
            }
        }
        Ok(name.to_owned())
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
        if database.is_some() && !matches!(self.kw(), K::SET | K::RESET) {
            return Err(self.error());
        }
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
        Ok(Statement::AlterRole { name, options: self.role_options(false)? })
    }
}
