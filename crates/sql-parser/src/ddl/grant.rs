//! GRANT, REVOKE and ALTER DEFAULT PRIVILEGES.

use catalog::access::ObjectKind;
use datum::{Error, Result};

use crate::ast::{Grant, GrantOn, QName, Statement, TypeName};
use crate::clause::{GrantChange, MembershipOptions};
use crate::keywords::K;
use crate::lexer::{Tok, Token};
use crate::parser::Parser;

impl Parser<'_> {
    pub(crate) fn grant(&mut self) -> Result<Statement> {
        self.grant_on(|p| if p.eat(K::ON) { p.grant_objects() } else { Ok(GrantOn::Roles) })
    }

    /// After ALTER DEFAULT.
    pub(super) fn default_privileges(&mut self) -> Result<Statement> {
        self.expect(K::PRIVILEGES)?;
        let (mut roles, mut schemas) = (Vec::new(), Vec::new());
        while !matches!(self.kw(), K::GRANT | K::REVOKE) {
            if self.eat_all(&[K::FOR, K::ROLE]) || self.eat_all(&[K::FOR, K::USER]) {
                roles = self.list(Self::role)?;
            } else if self.eat_all(&[K::IN, K::SCHEMA]) {
                schemas = self.list(Self::col_id)?;
            } else {
                return Err(self.error());
            }
        }
        self.grant_on(|p| {
            p.expect(K::ON)?;
            let word = p.next();
            let kind = match word.kw {
                K::TABLES => ObjectKind::Table,
                K::SEQUENCES => ObjectKind::Sequence,
                K::FUNCTIONS | K::ROUTINES => ObjectKind::Function,
                K::TYPES => ObjectKind::Type,
                K::SCHEMAS => ObjectKind::Schema,
                K::LARGE => return Err(Error::unsupported("a default privilege on large objects")),
                _ => return Err(p.error_at(word)),
            };
            Ok(GrantOn::Defaults(kind, roles, schemas))
        })
    }

    fn grant_on(&mut self, objects: impl FnOnce(&mut Self) -> Result<GrantOn>) -> Result<Statement> {
        let revoke = self.next().kw == K::REVOKE;
        let mut options = Vec::new();
        for option in [K::GRANT, K::ADMIN, K::INHERIT, K::SET] {
            let word = self.peek();
            if revoke && self.eat_all(&[option, K::OPTION, K::FOR]) {
                options.push((word, false));
            }
        }
        let columns = |p: &mut Self| -> Result<Vec<String>> {
            Ok(p.opt_name_list()?.into_iter().map(|c| c.text.to_string()).collect())
        };
        let privileges = if self.eat(K::ALL) {
            self.eat(K::PRIVILEGES);
            vec![("all".to_owned(), columns(self)?)]
        } else {
            self.list(|p| Ok((p.col_label()?.text.to_string(), columns(p)?)))?
        };
        let on = objects(self)?;
        self.expect(if revoke { K::FROM } else { K::TO })?;
        let grantees = self.list(|p| Ok(p.role()?.text.to_string()))?;
        let syntax_error = (revoke && self.is(K::WITH)).then(|| self.error());
        if self.eat(K::WITH) {
            options.extend(self.list(Self::grant_option)?.into_iter().filter(|_| !revoke));
        }
        let mut membership = MembershipOptions::default();
        for (option, is_on) in options {
            // An object has only the grant option, and a membership has only the others.
            if (option.kw == K::GRANT) == matches!(on, GrantOn::Roles) {
                return Err(self.error_at(option));
            }
            match option.kw {
                K::INHERIT => membership.inherit = Some(is_on),
                K::SET => membership.set = Some(is_on),
                _ => membership.admin = Some(is_on),
            }
        }
        let grant_option = membership.admin == Some(!revoke);
        let granted_by =
            if self.eat_all(&[K::GRANTED, K::BY]) { Some(self.role()?.text.to_string()) } else { None };
        let cascade = revoke && self.cascade();
        let change = GrantChange {
            revoke,
            privileges,
            grantees,
            grant_option,
            membership,
            granted_by,
            cascade,
            syntax_error,
        };
        Ok(Statement::Grant(Box::new(Grant { change, on })))
    }

    /// GRANT OPTION, or an option of a membership with its value.
    fn grant_option(&mut self) -> Result<(Token, bool)> {
        let option = self.next();
        if !matches!(option.kw, K::GRANT | K::ADMIN | K::INHERIT | K::SET) {
            return Err(self.error_at(option));
        }
        let value = self.next();
        match value.kw {
            K::OPTION => Ok((option, true)),
            K::TRUE | K::FALSE if option.kw != K::GRANT => Ok((option, value.kw == K::TRUE)),
            _ => Err(self.error_at(value)),
        }
    }

    fn grant_objects(&mut self) -> Result<GrantOn> {
        if self.eat(K::ALL) {
            let word = self.next();
            let kind = match word.kw {
                K::TABLES => ObjectKind::Table,
                K::SEQUENCES => ObjectKind::Sequence,
                K::FUNCTIONS | K::PROCEDURES | K::ROUTINES => ObjectKind::Function,
                _ => return Ok(self.skip_objects(self.error_at(word))),
            };
            self.expect(K::IN)?;
            self.expect(K::SCHEMA)?;
            let only = match word.kw {
                K::FUNCTIONS => Some(catalog::RoutineKind::Function),
                K::PROCEDURES => Some(catalog::RoutineKind::Procedure),
                _ => None,
            };
            return Ok(GrantOn::All(kind, only, self.list(Self::col_id)?));
        }
        // A word before TO, FROM or punctuation is the name of a table, even if it is a key word here.
        let plain = matches!(self.peek_at(1).tok, Tok::Punct(_)) || matches!(self.kw_at(1), K::TO | K::FROM);
        let kind = match self.kw() {
            _ if plain => return Ok(GrantOn::Named(ObjectKind::Table, self.qname_list()?)),
            K::TABLE => ObjectKind::Table,
            K::SEQUENCE => ObjectKind::Sequence,
            K::SCHEMA => ObjectKind::Schema,
            K::DATABASE => ObjectKind::Database,
            K::DOMAIN => return Ok(self.objects_or_skip(|p| Ok(GrantOn::Domains(p.qname_list()?)))),
            K::TYPE => {
                return Ok(self.objects_or_skip(|p| Ok(GrantOn::Named(ObjectKind::Type, p.qname_list()?))));
            }
            word @ (K::FUNCTION | K::PROCEDURE | K::ROUTINE) => {
                let kind = super::routine::kind_of(word);
                return Ok(self.objects_or_skip(|p| Ok(GrantOn::Functions(kind, p.list(Self::signature)?))));
            }
            K::LARGE => {
                return Ok(self.objects_or_skip(|p| {
                    p.expect(K::OBJECT)?;
                    Ok(GrantOn::LargeObjects(p.list(Self::large_object_id)?))
                }));
            }
            other @ (K::LANGUAGE | K::TABLESPACE | K::FOREIGN | K::PARAMETER) => {
                let what = format!("a privilege ON {}", other.text().to_ascii_uppercase());
                return Ok(self.skip_objects(Error::unsupported(what)));
            }
            _ => return Ok(GrantOn::Named(ObjectKind::Table, self.qname_list()?)),
        };
        self.next();
        Ok(GrantOn::Named(kind, self.qname_list()?))
    }

    /// The objects after a key word. The first release did not read them, so a syntax error waits for the execution.
    fn objects_or_skip(&mut self, objects: impl FnOnce(&mut Self) -> Result<GrantOn>) -> GrantOn {
        self.next();
        let start = self.i;
        let error = match objects(self) {
            Ok(on) if matches!(self.kw(), K::TO | K::FROM) => return on,
            Ok(_) => self.error(),
            Err(error) => error,
        };
        self.i = start;
        self.skip_objects(error)
    }

    /// Skips objects that cannot have privileges, for this reason.
    fn skip_objects(&mut self, why: Error) -> GrantOn {
        while !matches!(self.kw(), K::TO | K::FROM) && self.peek().tok != Tok::End && !self.is_punct(b';') {
            self.next();
        }
        GrantOn::Others(why)
    }

    /// The name of a function, and the types of its arguments if they follow.
    fn signature(&mut self) -> Result<(QName, Option<Vec<TypeName>>)> {
        let mut name = vec![self.col_label()?];
        while self.eat_punct(b'.') {
            name.push(self.col_label()?);
        }
        if !self.eat_punct(b'(') {
            return Ok((name, None));
        }
        let mut types = Vec::new();
        while !self.eat_punct(b')') {
            // The mode and the name of an argument stand before its type.
            let mut is_result = false;
            let ty = loop {
                let start = self.i;
                match self.type_name() {
                    Ok(ty) if self.is_punct(b',') || self.is_punct(b')') => break ty,
                    _ => self.i = start,
                }
                is_result |= self.is(K::OUT);
                self.col_label()?;
            };
            types.extend((!is_result).then_some(ty));
            self.eat_punct(b',');
        }
        Ok((name, Some(types)))
    }
}
