//! DROP, of any kind of object.

use datum::Result;
use datum::error::sqlstate;

use crate::ast::*;
use crate::keywords::K;
use crate::parser::Parser;

impl Parser<'_> {
    pub(crate) fn drop_statement(&mut self) -> Result<Statement> {
        self.expect(K::DROP)?;
        if let Some(kind) = self.auxiliary_kind() {
            return self.drop_auxiliaries(kind);
        }
        let t = self.peek();
        let kind = match t.kw {
            K::TABLE => ObjectKind::Table,
            K::VIEW => ObjectKind::View,
            K::INDEX => ObjectKind::Index,
            K::SEQUENCE => ObjectKind::Sequence,
            K::SCHEMA => ObjectKind::Schema,
            K::DATABASE => ObjectKind::Database,
            K::ROLE | K::USER | K::GROUP => ObjectKind::Role,
            K::MATERIALIZED if self.kw_at(1) == K::VIEW => {
                self.next();
                ObjectKind::MaterializedView
            }
            K::FUNCTION | K::PROCEDURE | K::ROUTINE | K::AGGREGATE => return self.drop_routines(),
            K::TYPE => ObjectKind::Type,
            K::DOMAIN => ObjectKind::Domain,
            K::COLLATION => ObjectKind::Collation,
            K::SUBSCRIPTION => {
                self.next();
                return self.drop_subscription();
            }
            K::TRIGGER => {
                self.next();
                return self.drop_trigger();
            }
            K::EXTENSION => {
                self.next();
                return self.drop_extension();
            }
            K::PUBLICATION => {
                self.next();
                return self.drop_publication();
            }
            K::POLICY => {
                self.next();
                return self.drop_policy();
            }
            K::OWNED => return self.owned(false),
            K::RULE | K::FOREIGN | K::SERVER => return self.drop_absent(),
            K::OPERATOR | K::TABLESPACE | K::LANGUAGE | K::TEXT => {
                return self.refuse("this kind of DROP");
            }
            _ => {
                return Err(self.error());
            }
        };
        self.next();
        let concurrently = kind == ObjectKind::Index && self.eat(K::CONCURRENTLY);
        let if_exists = self.if_exists();
        let names =
            if kind == ObjectKind::Role { self.list(|p| Ok(vec![p.role()?]))? } else { self.qname_list()? };
        let (mut cascade, mut force) = (false, false);
        match kind {
            ObjectKind::Database if self.eat(K::WITH) || self.is_punct(b'(') => {
                self.paren_list(|p| p.expect(K::FORCE))?;
                force = true;
            }
            ObjectKind::Database | ObjectKind::Role => {}
            _ => cascade = self.cascade(),
        }
        if concurrently && cascade {
            let message = "DROP INDEX CONCURRENTLY does not support CASCADE";
            self.note_mistake(sqlstate::FEATURE_NOT_SUPPORTED, message, NO_POS);
        }
        Ok(Statement::Drop { kind, names, if_exists, cascade, force, concurrently })
    }

    fn drop_absent(&mut self) -> Result<Statement> {
        let kind = if self.eat(K::SERVER) {
            Some(AbsentKind::Server)
        } else if self.eat_all(&[K::FOREIGN, K::TABLE]) {
            Some(AbsentKind::ForeignTable)
        } else if self.eat_all(&[K::FOREIGN, K::DATA, K::WRAPPER]) {
            Some(AbsentKind::Wrapper)
        } else {
            self.expect(K::RULE)?;
            None
        };
        let if_exists = self.if_exists();
        let kind = match kind {
            Some(kind) => kind,
            None => {
                let rule = self.col_id()?;
                self.expect(K::ON)?;
                AbsentKind::Rule(rule)
            }
        };
        let name = self.qname()?;
        let has_others = !matches!(kind, AbsentKind::Rule(_)) && self.eat_punct(b',');
        let others = if has_others { self.qname_list()? } else { Vec::new() };
        self.cascade();
        Ok(Statement::DropAbsent(Box::new(DropAbsent { kind, name, others, if_exists })))
    }
}
