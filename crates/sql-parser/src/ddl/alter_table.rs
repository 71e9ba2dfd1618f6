//! The actions of ALTER TABLE. ALTER INDEX, VIEW and SEQUENCE share some of them.

use catalog::ReplicaIdentity;
use datum::Result;

use crate::ast::*;
use crate::clause::IdentityChoice;
use crate::keywords::K;
use crate::lexer::Tok;
use crate::parser::Parser;

impl Parser<'_> {
    pub(super) fn alter_actions(&mut self) -> Result<Vec<AlterAction>> {
        if self.eat(K::RENAME) {
            let action = if self.eat(K::TO) {
                AlterAction::RenameTo(self.col_id()?)
            } else if self.eat(K::CONSTRAINT) {
                let name = self.col_id()?;
                self.expect(K::TO)?;
                AlterAction::RenameConstraint(name, self.col_id()?)
            } else {
                self.eat(K::COLUMN);
                let name = self.col_id()?;
                self.expect(K::TO)?;
                AlterAction::RenameColumn(name, self.col_id()?)
            };
            return Ok(vec![action]);
        }
        if self.eat_all(&[K::SET, K::SCHEMA]) {
            return Ok(vec![AlterAction::SetSchema(self.col_id()?)]);
        }
        self.list(Self::alter_action)
    }

    fn alter_action(&mut self) -> Result<AlterAction> {
        let t = self.next();
        match t.kw {
            K::ADD => {
                if matches!(
                    self.kw(),
                    K::CONSTRAINT | K::PRIMARY | K::UNIQUE | K::CHECK | K::FOREIGN | K::NOT
                ) || (self.is(K::EXCLUDE) && (self.kw_at(1) == K::USING || self.is_punct_at(1, b'(')))
                {
                    return Ok(AlterAction::AddConstraint(self.table_constraint()?));
                }
                self.eat(K::COLUMN);
                let if_not_exists = self.if_not_exists();
                Ok(AlterAction::AddColumn(self.column_def()?, if_not_exists))
            }
            K::DROP => {
                if self.eat(K::CONSTRAINT) {
                    let if_exists = self.if_exists();
                    let name = self.col_id()?;
                    return Ok(AlterAction::DropConstraint(name, if_exists, self.cascade()));
                }
                self.eat(K::COLUMN);
                let if_exists = self.if_exists();
                let name = self.col_id()?;
                Ok(AlterAction::DropColumn(name, if_exists, self.cascade()))
            }
            K::ALTER => {
                if self.eat(K::CONSTRAINT) {
                    let name = self.col_id()?;
                    let inherits = self.eat(K::INHERIT);
                    if inherits || self.eat_all(&[K::NO, K::INHERIT]) {
                        return Ok(AlterAction::InheritConstraint(name, inherits));
                    }
                    let attributes = self.constraint_attributes()?.unwrap_or_default();
                    return Ok(AlterAction::AlterConstraint(name, attributes));
                }
                self.eat(K::COLUMN);
                if self.peek().tok == Tok::Integer {
                    self.next();
                    self.expect(K::SET)?;
                    self.expect(K::STATISTICS)?;
                    if !self.eat(K::DEFAULT) {
                        self.signed_integer()?;
                    }
                    return Ok(AlterAction::Nothing);
                }
                let name = self.col_id()?;
                self.alter_column(name)
            }
            K::VALIDATE => {
                self.expect(K::CONSTRAINT)?;
                Ok(AlterAction::ValidateConstraint(self.col_id()?))
            }
            K::OWNER => {
                self.expect(K::TO)?;
                Ok(AlterAction::OwnerTo(self.role()?))
            }
            K::SET => {
                if self.is_punct(b'(') || self.is_word(0, "locality") {
                    let options =
                        if self.is_punct(b'(') { self.relation_options()? } else { self.locality()? };
                    return Ok(AlterAction::SetOptions(
                        options.into_iter().map(|(name, value)| (name, Some(value))).collect(),
                    ));
                } else if self.eat(K::TABLESPACE) || self.eat_all(&[K::ACCESS, K::METHOD]) {
                    if !self.eat(K::DEFAULT) {
                        self.col_id()?;
                    }
                } else if self.eat(K::WITHOUT) {
                    if !self.eat(K::CLUSTER) {
                        self.expect(K::OIDS)?;
                    }
                } else if matches!(self.kw(), K::LOGGED | K::UNLOGGED) {
                    return Ok(AlterAction::SetUnlogged(self.next().kw == K::UNLOGGED));
                } else {
                    return Err(self.error());
                }
                Ok(AlterAction::Nothing)
            }
            K::RESET => Ok(AlterAction::SetOptions(
                self.relation_options()?.into_iter().map(|(name, _)| (name, None)).collect(),
            )),
            K::ENABLE | K::DISABLE if self.eat_all(&[K::ROW, K::LEVEL, K::SECURITY]) => {
                Ok(AlterAction::RowSecurity(t.kw == K::ENABLE))
            }
            K::FORCE if self.eat_all(&[K::ROW, K::LEVEL, K::SECURITY]) => {
                Ok(AlterAction::ForceRowSecurity(true))
            }
            K::NO if self.eat_all(&[K::FORCE, K::ROW, K::LEVEL, K::SECURITY]) => {
                Ok(AlterAction::ForceRowSecurity(false))
            }
            K::CLUSTER => {
                self.expect(K::ON)?;
                self.col_id()?;
                Ok(AlterAction::Nothing)
            }
            K::REPLICA => {
                self.expect(K::IDENTITY)?;
                let names_index = self.eat(K::USING);
                if names_index {
                    self.expect(K::INDEX)?;
                }
                let (keyword, word) = (self.kw(), self.col_label()?.text.to_string());
                Ok(AlterAction::ReplicaIdentity(match keyword {
                    _ if names_index => IdentityChoice::Index(word),
                    K::DEFAULT => IdentityChoice::Plain(ReplicaIdentity::Default),
                    K::FULL => IdentityChoice::Plain(ReplicaIdentity::Full),
                    K::NOTHING => IdentityChoice::Plain(ReplicaIdentity::Nothing),
                    _ => IdentityChoice::Unknown(word),
                }))
            }
            K::ENABLE | K::DISABLE => self.enable_triggers(t.kw == K::ENABLE),
            K::ATTACH | K::DETACH | K::INHERIT | K::NO => self.inheritance_change(t.kw),
            _ => Err(self.error_at(t)),
        }
    }

    fn alter_column(&mut self, name: Name) -> Result<AlterAction> {
        let t = self.next();
        match t.kw {
            K::TYPE => self.alter_type(name),
            K::DROP => {
                if self.eat(K::DEFAULT) {
                    return Ok(AlterAction::SetDefault(name, None));
                }
                if self.eat_all(&[K::NOT, K::NULL]) {
                    return Ok(AlterAction::SetNotNull(name, false));
                }
                let identity = self.eat(K::IDENTITY);
                if !identity {
                    self.expect(K::EXPRESSION)?;
                }
                let if_exists = self.if_exists();
                Ok(if identity {
                    AlterAction::DropIdentity(name, if_exists)
                } else {
                    AlterAction::DropExpression(name, if_exists)
                })
            }
            K::ADD => {
                self.expect(K::GENERATED)?;
                let always = self.always_or_default()?;
                self.expect(K::AS)?;
                self.expect(K::IDENTITY)?;
                Ok(AlterAction::AddIdentity(name, always, self.identity_sequence()?))
            }
            K::RESTART => {
                self.i -= 1;
                let options = self.identity_options()?;
                Ok(AlterAction::SetIdentity(name, options.0, options.1))
            }
            K::SET => match self.kw() {
                K::DEFAULT => {
                    self.next();
                    Ok(AlterAction::SetDefault(name, Some(self.expr()?)))
                }
                K::NOT => {
                    self.next();
                    self.expect(K::NULL)?;
                    Ok(AlterAction::SetNotNull(name, true))
                }
                K::EXPRESSION => {
                    self.next();
                    self.expect(K::AS)?;
                    self.expect_punct(b'(')?;
                    let value = self.expr()?;
                    self.expect_punct(b')')?;
                    Ok(AlterAction::SetExpression(name, value))
                }
                K::DATA => {
                    self.next();
                    self.expect(K::TYPE)?;
                    self.alter_type(name)
                }
                K::STATISTICS => {
                    self.next();
                    if !self.eat(K::DEFAULT) {
                        self.signed_integer()?;
                    }
                    Ok(AlterAction::Nothing)
                }
                K::STORAGE | K::COMPRESSION => {
                    self.next();
                    self.col_label()?;
                    Ok(AlterAction::Nothing)
                }
                _ if self.is_punct(b'(') => self.column_options(name, false),
                _ => {
                    self.i -= 1;
                    let options = self.identity_options()?;
                    Ok(AlterAction::SetIdentity(name, options.0, options.1))
                }
            },
            K::RESET => self.column_options(name, true),
            _ => Err(self.error_at(t)),
        }
    }

    /// SET (…) or RESET (…) of a column. PostgreSQL's own options have no effect.
    fn column_options(&mut self, name: Name, resets: bool) -> Result<AlterAction> {
        let options = self.relation_options()?;
        Ok(match options.into_iter().rfind(|(option, _)| option == catalog::COMMUTATIVE) {
            Some(_) if resets => AlterAction::SetCommutative(name, "false".to_owned()),
            Some((_, value)) => AlterAction::SetCommutative(name, value),
            None => AlterAction::Nothing,
        })
    }

    /// SET GENERATED …, SET INCREMENT …, RESTART, one after the other.
    fn identity_options(&mut self) -> Result<(Option<bool>, Vec<SeqOption>)> {
        let (mut always, mut options) = (None, Vec::new());
        loop {
            if self.eat(K::SET) {
                if self.eat(K::GENERATED) {
                    always = Some(self.always_or_default()?);
                    continue;
                }
                match self.sequence_option()? {
                    Some(option) => options.push(option),
                    None => return Err(self.error()),
                }
            } else if self.is(K::RESTART) {
                options.extend(self.sequence_option()?);
            } else {
                return Ok((always, options));
            }
        }
    }

    fn alter_type(&mut self, name: Name) -> Result<AlterAction> {
        let ty = self.collated_type_name()?;
        let using = if self.eat(K::USING) { Some(self.expr()?) } else { None };
        Ok(AlterAction::SetType(name, ty, using))
    }
}
