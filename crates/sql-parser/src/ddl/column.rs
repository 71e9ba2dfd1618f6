//! The definition of a column, with its constraints.

use datum::error::sqlstate;
use datum::{Error, Result};

use crate::ast::*;
use crate::keywords::K;
use crate::parser::Parser;

impl Parser<'_> {
    pub(crate) fn column_def(&mut self) -> Result<ColumnDef> {
        let name = self.col_id()?;
        self.column_def_after(name)
    }

    /// The type and the constraints of a column or a domain.
    pub(super) fn column_def_after(&mut self, name: Name) -> Result<ColumnDef> {
        let ty = self.type_name()?;
        self.column_constraints(name, ty)
    }

    /// The rest of a column's definition.
    pub(super) fn column_constraints(&mut self, name: Name, mut ty: TypeName) -> Result<ColumnDef> {
        let mut constraints: Vec<ColumnConstraint> = Vec::new();
        loop {
            if self.eat(K::STORAGE) || (self.is(K::COMPRESSION) && self.eat(K::COMPRESSION)) {
                self.col_label()?;
                continue;
            }
            let pos = self.pos();
            let constraint_name = if self.eat(K::CONSTRAINT) { Some(self.col_id()?) } else { None };
            let mut attributes = ConstraintAttributes::default();
            let kind = match self.kw() {
                K::NOT if self.kw_at(1) == K::NULL => {
                    self.i += 2;
                    attributes.no_inherit = self.eat_all(&[K::NO, K::INHERIT]);
                    ColumnConstraintKind::NotNull
                }
                K::NULL => {
                    self.next();
                    ColumnConstraintKind::Null
                }
                K::DEFAULT => {
                    self.next();
                    ColumnConstraintKind::Default(self.column_default()?)
                }
                K::PRIMARY => {
                    self.next();
                    self.expect(K::KEY)?;
                    ColumnConstraintKind::PrimaryKey(self.index_parameters()?)
                }
                K::UNIQUE => {
                    self.next();
                    attributes.nulls_not_distinct = self.nulls_not_distinct();
                    ColumnConstraintKind::Unique(self.index_parameters()?)
                }
                K::CHECK => {
                    self.next();
                    self.expect_punct(b'(')?;
                    let condition = self.expr()?;
                    self.expect_punct(b')')?;
                    attributes.no_inherit = self.eat_all(&[K::NO, K::INHERIT]);
                    ColumnConstraintKind::Check(condition)
                }
                K::REFERENCES => ColumnConstraintKind::References(self.references(false)?),
                K::COLLATE => {
                    self.next();
                    ty.collation = Some(self.qname()?);
                    continue;
                }
                K::GENERATED => {
                    self.next();
                    let always = self.always_or_default()?;
                    self.expect(K::AS)?;
                    if self.eat(K::IDENTITY) {
                        ColumnConstraintKind::Identity(always, self.identity_sequence()?)
                    } else {
                        self.expect_punct(b'(')?;
                        let value = self.expr()?;
                        self.expect_punct(b')')?;
                        let is_virtual = !self.eat(K::STORED);
                        if is_virtual {
                            self.eat_words(&["virtual"]);
                        }
                        if !always {
                            return Err(Error::new(
                                sqlstate::SYNTAX_ERROR,
                                "for a generated column, GENERATED ALWAYS must be specified",
                            )
                            .at(pos as usize));
                        }
                        if is_virtual {
                            ColumnConstraintKind::Virtual(value)
                        } else {
                            ColumnConstraintKind::Stored(value)
                        }
                    }
                }
                // Attributes of the previous constraint.
                word if constraint_name.is_none()
                    && (matches!(word, K::DEFERRABLE | K::INITIALLY | K::NOT)
                        || self.is_word(0, "enforced")) =>
                {
                    let Some((new, last)) = self.constraint_attributes()?.zip(constraints.last_mut()) else {
                        // After NOT, the next word is the wrong one.
                        self.eat(K::NOT);
                        return Err(self.error());
                    };
                    add_attributes(last, new, pos)?;
                    continue;
                }
                _ if constraint_name.is_some() => return Err(self.error()),
                _ => break,
            };
            constraints.push(ColumnConstraint { name: constraint_name, kind, attributes, pos });
        }
        Ok(ColumnDef { name, ty, constraints })
    }

    /// ALWAYS (`true`) or BY DEFAULT, after GENERATED.
    pub(super) fn always_or_default(&mut self) -> Result<bool> {
        let always = self.eat(K::ALWAYS);
        if !always {
            self.expect(K::BY)?;
            self.expect(K::DEFAULT)?;
        }
        Ok(always)
    }

    /// The options of an identity column's sequence, in parentheses.
    pub(super) fn identity_sequence(&mut self) -> Result<Vec<SeqOption>> {
        if !self.eat_punct(b'(') {
            return Ok(Vec::new());
        }
        let options = self.sequence_options()?;
        self.expect_punct(b')')?;
        Ok(options)
    }
}

fn add_attributes(constraint: &mut ColumnConstraint, new: ConstraintAttributes, pos: Pos) -> Result<()> {
    use ColumnConstraintKind::{Check, PrimaryKey, References, Unique};
    let misplaced = |clause: &str| {
        Err(Error::new(sqlstate::SYNTAX_ERROR, format!("misplaced {clause} clause")).at(pos as usize))
    };
    if new.deferrable && !matches!(constraint.kind, References(_) | Unique(_) | PrimaryKey(_)) {
        return misplaced("DEFERRABLE");
    }
    if let Some(enforced) = new.enforced
        && !matches!(constraint.kind, References(_) | Check(_))
    {
        return misplaced(if enforced { "ENFORCED" } else { "NOT ENFORCED" });
    }
    if new.not_valid || new.no_inherit {
        return misplaced(if new.not_valid { "NOT VALID" } else { "NO INHERIT" });
    }
    let own = &mut constraint.attributes;
    own.deferrable |= new.deferrable;
    own.initially_deferred |= new.initially_deferred;
    own.enforced = new.enforced.or(own.enforced);
    Ok(())
}
