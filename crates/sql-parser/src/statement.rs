//! One statement: its first word says which part of the grammar reads it.

use datum::Result;

use super::ast::*;
use super::keywords::K;
use super::lexer::Tok;
use super::parser::Parser;
use crate::clause::Discard;

impl Parser<'_> {
    /// One statement, up to its end.
    pub fn statement(&mut self) -> Result<Statement> {
        let t = self.peek();
        if matches!(t.kw, K::IDENT | K::SHOW | K::CREATE | K::ALTER | K::DROP)
            && let Some(statement) = self.job_statement()?
        {
            return Ok(statement);
        }
        if matches!(t.kw, K::SET | K::RESET | K::SHOW)
            && let Some(statement) = self.cluster_setting_statement()?
        {
            return Ok(statement);
        }
        match t.kw {
            K::SELECT | K::VALUES | K::TABLE => Ok(Statement::Query(Box::new(self.query()?))),
            _ if t.tok == Tok::Punct(b'(') => Ok(Statement::Query(Box::new(self.query()?))),
            K::WITH => {
                let with = self.with_clause()?;
                Ok(match self.kw() {
                    K::INSERT => Statement::Insert(Box::new(self.insert(with)?)),
                    K::UPDATE => Statement::Update(Box::new(self.update(with)?)),
                    K::DELETE => Statement::Delete(Box::new(self.delete(with)?)),
                    K::MERGE => Statement::Merge(Box::new(self.merge(with)?)),
                    _ => Statement::Query(Box::new(self.query_after_with(with)?)),
                })
            }
            K::INSERT => Ok(Statement::Insert(Box::new(self.insert(None)?))),
            K::UPDATE => Ok(Statement::Update(Box::new(self.update(None)?))),
            K::DELETE => Ok(Statement::Delete(Box::new(self.delete(None)?))),
            K::MERGE => Ok(Statement::Merge(Box::new(self.merge(None)?))),
            K::CREATE => self.nested(|p| p.create()),
            K::DROP => self.drop_statement(),
            K::ALTER => self.alter(),
            K::TRUNCATE => self.truncate(),
            K::COMMENT => self.comment(),
            K::EXPLAIN => self.nested(|p| p.explain()),
            K::COPY => self.copy(),
            K::BEGIN | K::START => self.begin(),
            K::COMMIT | K::END => {
                self.next();
                if self.is(K::PREPARED) {
                    return self.refuse("COMMIT PREPARED");
                }
                self.work();
                Ok(Statement::Commit { chain: self.chain()? })
            }
            K::ROLLBACK | K::ABORT => {
                self.next();
                if self.is(K::PREPARED) {
                    return self.refuse("ROLLBACK PREPARED");
                }
                self.work();
                if t.kw == K::ROLLBACK && self.eat(K::TO) {
                    self.eat(K::SAVEPOINT);
                    return Ok(Statement::RollbackTo(self.col_id()?));
                }
                Ok(Statement::Rollback { chain: self.chain()? })
            }
            K::SAVEPOINT => {
                self.next();
                Ok(Statement::Savepoint(self.col_id()?))
            }
            K::RELEASE => {
                self.next();
                if self.is(K::SAVEPOINT) && !matches!(self.peek_at(1).tok, Tok::End | Tok::Punct(b';')) {
                    self.next();
                }
                Ok(Statement::Release(self.col_id()?))
            }
            K::SET => self.set(),
            K::SHOW => {
                self.next();
                if let Some(ranges) = self.show_ranges()? {
                    Ok(ranges)
                } else if let Some(zone) = self.show_zone()? {
                    Ok(zone)
                } else if let Some(regions) = self.show_regions()? {
                    Ok(regions)
                } else if self.eat(K::ALL) {
                    Ok(Statement::Show(None))
                } else if self.eat_all(&[K::TRANSACTION, K::ISOLATION, K::LEVEL]) {
                    Ok(Statement::Show(Some(crate::clause::REQUESTED_ISOLATION.to_owned())))
                } else {
                    Ok(Statement::Show(Some(self.setting_name()?)))
                }
            }
            K::RESET => {
                self.next();
                if self.eat(K::ALL) {
                    Ok(Statement::Reset(None))
                } else {
                    Ok(Statement::Reset(Some(self.setting_name()?)))
                }
            }
            K::PREPARE => self.nested(|p| p.prepare()),
            K::EXECUTE => {
                let (name, args) = self.execute()?;
                Ok(Statement::Execute { name, args, into: None })
            }
            K::DEALLOCATE => {
                self.next();
                self.eat(K::PREPARE);
                if self.eat(K::ALL) {
                    return Ok(Statement::Deallocate(None));
                }
                Ok(Statement::Deallocate(Some(self.col_id()?)))
            }
            K::DECLARE => self.declare(),
            K::FETCH | K::MOVE => self.fetch(),
            K::CLOSE => {
                self.next();
                if self.eat(K::ALL) {
                    Ok(Statement::Close(None))
                } else {
                    Ok(Statement::Close(Some(self.col_id()?)))
                }
            }
            K::GRANT | K::REVOKE => self.grant(),
            K::ANALYZE | K::ANALYSE => {
                self.next();
                let (_, skip_locked) = self.vacuum_options("ANALYZE")?;
                self.eat(K::VERBOSE);
                Ok(Statement::Analyze(self.vacuum_tables(skip_locked)?))
            }
            K::VACUUM => {
                self.next();
                let (mut analyze, skip_locked) = self.vacuum_options("VACUUM")?;
                self.eat(K::FULL);
                self.eat(K::FREEZE);
                self.eat(K::VERBOSE);
                analyze |= self.eat(K::ANALYZE) || self.eat(K::ANALYSE);
                Ok(Statement::Vacuum { tables: self.vacuum_tables(skip_locked)?, analyze })
            }
            K::CHECKPOINT => {
                self.next();
                Ok(Statement::Nothing("CHECKPOINT"))
            }
            K::REINDEX => self.reindex(),
            K::CLUSTER => self.cluster(),
            K::DISCARD => {
                self.next();
                let what = match self.next().kw {
                    K::ALL => Discard::All,
                    K::PLANS => Discard::Plans,
                    K::SEQUENCES => Discard::Sequences,
                    K::TEMP | K::TEMPORARY => Discard::Temp,
                    _ => {
                        self.i -= 1;
                        return Err(self.error());
                    }
                };
                Ok(Statement::Discard(what))
            }
            K::LOCK => self.lock(),
            K::LISTEN => {
                self.next();
                Ok(Statement::Listen(self.col_id()?))
            }
            K::NOTIFY => {
                self.next();
                let channel = self.col_id()?;
                let payload = if self.eat_punct(b',') { Some(self.string()?) } else { None };
                Ok(Statement::Notify(channel, payload))
            }
            K::UNLISTEN => {
                self.next();
                if self.eat_op("*") {
                    Ok(Statement::Unlisten(None))
                } else {
                    Ok(Statement::Unlisten(Some(self.col_id()?)))
                }
            }
            K::DO => self.do_statement(),
            K::CALL => self.call_statement(),
            K::REFRESH => self.refresh(),
            K::IMPORT => self.refuse("IMPORT FOREIGN SCHEMA"),
            K::SECURITY => self.refuse("SECURITY LABEL"),
            K::REASSIGN => {
                self.next();
                self.owned(true)
            }
            K::LOAD => self.refuse("LOAD"),
            _ => Err(self.error()),
        }
    }
}
