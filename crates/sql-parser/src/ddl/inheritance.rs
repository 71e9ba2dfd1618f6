//! PARTITION BY, PARTITION OF, and the actions of ALTER TABLE for partitions and parents.

use datum::error::sqlstate;
use datum::{Error, Result};

use crate::ast::*;
use crate::keywords::K;
use crate::parser::Parser;

impl Parser<'_> {
    /// Behind PARTITION OF: the parent, further constraints, and the bound.
    pub(super) fn partition_of(&mut self) -> Result<(Vec<TableElement>, Inheritance)> {
        let parents = vec![self.qname()?];
        let elements =
            if self.is_punct(b'(') { self.paren_list(Self::partition_element)? } else { Vec::new() };
        Ok((elements, Inheritance { parents, bound: Some(self.partition_bound()?), key: None }))
    }

    /// A constraint, or the options of a column. The column's type has no name: it is the parent's.
    fn partition_element(&mut self) -> Result<TableElement> {
        if matches!(
            self.kw(),
            K::CONSTRAINT | K::PRIMARY | K::UNIQUE | K::CHECK | K::FOREIGN | K::NOT | K::EXCLUDE
        ) {
            return Ok(TableElement::Constraint(self.table_constraint()?));
        }
        let name = self.col_id()?;
        self.eat_all(&[K::WITH, K::OPTIONS]);
        let (modifiers, pos) = (Vec::new(), name.pos);
        let ty = TypeName {
            name: Vec::new(),
            modifiers,
            interval_fields: -1,
            array: false,
            setof: false,
            collation: None,
            pos,
        };
        Ok(TableElement::Column(self.column_constraints(name, ty)?))
    }

    /// PARTITION BY, if it follows.
    pub(super) fn partition_by(&mut self) -> Result<Option<(Name, Vec<IndexElement>)>> {
        if !self.eat_all(&[K::PARTITION, K::BY]) {
            return Ok(None);
        }
        Ok(Some((self.col_id()?, self.paren_list(Self::index_element)?)))
    }

    fn partition_bound(&mut self) -> Result<PartitionBound> {
        let pos = self.pos();
        if self.eat(K::DEFAULT) {
            return Ok(PartitionBound { values: PartitionValues::Default, pos });
        }
        self.expect(K::FOR)?;
        self.expect(K::VALUES)?;
        let pos = self.pos();
        let values = if self.eat(K::IN) {
            PartitionValues::List(self.paren_list(Self::expr)?)
        } else if self.eat(K::FROM) {
            let from = self.paren_list(Self::expr)?;
            self.expect(K::TO)?;
            PartitionValues::Range(from, self.paren_list(Self::expr)?)
        } else {
            self.expect(K::WITH)?;
            self.hash_bound()?
        };
        Ok(PartitionBound { values, pos })
    }

    fn hash_bound(&mut self) -> Result<PartitionValues> {
        let (mut modulus, mut remainder) = (None, None);
        for (name, value) in self.paren_list(|p| Ok((p.col_id()?, p.signed_integer()?)))? {
            let slot = match name.text.as_str() {
                "modulus" => &mut modulus,
                "remainder" => &mut remainder,
                other => {
                    let message = format!("unrecognized hash partition bound specification \"{other}\"");
                    return Err(Error::new(sqlstate::SYNTAX_ERROR, message).at(name.pos as usize));
                }
            };
            if slot.replace(value).is_some() {
                let message = format!("{} for hash partition provided more than once", name.text);
                return Err(Error::new(sqlstate::DUPLICATE_OBJECT, message).at(name.pos as usize));
            }
        }
        let missing =
            |what| Error::new(sqlstate::SYNTAX_ERROR, format!("{what} for hash partition must be specified"));
        Ok(PartitionValues::Hash(
            modulus.ok_or_else(|| missing("modulus"))?,
            remainder.ok_or_else(|| missing("remainder"))?,
        ))
    }

    /// Behind ATTACH, DETACH, INHERIT or NO.
    pub(super) fn inheritance_change(&mut self, word: K) -> Result<AlterAction> {
        let change = match word {
            K::INHERIT => InheritanceChange::Inherit(self.qname()?),
            K::NO => {
                self.expect(K::INHERIT)?;
                InheritanceChange::NoInherit(self.qname()?)
            }
            _ => {
                self.expect(K::PARTITION)?;
                let name = self.qname()?;
                if word == K::ATTACH {
                    let has_bound = self.is(K::FOR) || self.is(K::DEFAULT);
                    InheritanceChange::Attach(name, has_bound.then(|| self.partition_bound()).transpose()?)
                } else if self.eat(K::FINALIZE) {
                    // A detach is never left half done.
                    return Ok(AlterAction::Unsupported("DETACH PARTITION ... FINALIZE"));
                } else {
                    InheritanceChange::Detach(name, self.eat(K::CONCURRENTLY))
                }
            }
        };
        Ok(AlterAction::Inheritance(change))
    }
}
