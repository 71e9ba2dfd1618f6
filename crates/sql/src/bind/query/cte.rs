//! WITH: common table expressions.

use datum::error::sqlstate;
use datum::{Error, Result};

use super::references::References;
use crate::bind::{Binder, CteEntry, CteKind};
use crate::logical::{CteRel, LocalCte, Rel, varies};
use crate::parse::ast::{self, CteBody};
use crate::stack::with_stack;

impl Binder<'_> {
    /// Puts the expressions of WITH into scope.
    pub(crate) fn with(&mut self, with: Option<&ast::With>) -> Result<()> {
        let Some(with) = with else { return Ok(()) };
        for (i, cte) in with.ctes.iter().enumerate() {
            if with.ctes[..i].iter().any(|c| c.name.text == cte.name.text) {
                return Err(Error::new(
                    sqlstate::DUPLICATE_ALIAS,
                    format!("WITH query name \"{}\" specified more than once", cte.name.text),
                )
                .at(cte.name.pos as usize));
            }
        }
        for cte in binding_order(with)? {
            let entry = self.cte(cte, with.recursive)?;
            self.cte_scope.push(entry);
        }
        Ok(())
    }

    fn cte(&mut self, cte: &ast::CteDef, recursive: bool) -> Result<CteEntry> {
        let name = cte.name.text.clone();
        let mut writes = false;
        let is_recursive = recursive && References::exist(&name, &cte.body);
        if (cte.search.is_some() || cte.cycle.is_some()) && !is_recursive {
            return Err(
                Error::new(sqlstate::SYNTAX_ERROR, "WITH query is not recursive").at(cte.name.pos as usize)
            );
        }
        let rel = match &cte.body {
            _ if is_recursive => self.recursive_cte(cte)?,
            CteBody::Query(query) => {
                let before = self.lateral;
                let mut rel = self.query(query)?;
                self.lateral = before;
                self.settle_unknown(&mut rel)?;
                rel
            }
            body => {
                if self.levels.iter().any(|l| !l.items.is_empty()) || self.views.depth > 0 {
                    return Err(Error::new(
                        sqlstate::FEATURE_NOT_SUPPORTED,
                        "WITH clause containing a data-modifying statement must be at the top level",
                    )
                    .at(cte.name.pos as usize));
                }
                writes = true;
                match body {
                    CteBody::Insert(insert) => self.insert(insert)?,
                    CteBody::Update(update) => self.update(update)?,
                    CteBody::Delete(delete) => self.delete(delete)?,
                    CteBody::Merge(merge) => self.merge(merge)?,
                    CteBody::Query(_) => {
                        return Err(Error::internal(
                            "unexpected query in place of a data-modifying statement",
                        ));
                    }
                }
            }
        };
        let cols = rel.cols();
        if cte.columns.len() > cols.len() {
            return Err(Error::new(
                sqlstate::INVALID_COLUMN_REFERENCE,
                format!(
                    "WITH query \"{name}\" has {} columns available but {} columns specified",
                    cols.len(),
                    cte.columns.len()
                ),
            )
            .at(cte.name.pos as usize));
        }
        let columns = cols
            .iter()
            .enumerate()
            .map(|(i, id)| {
                let meta = &self.cols[*id as usize];
                let name = cte.columns.get(i).map_or_else(|| meta.name.clone(), |n| n.text.to_string());
                (name, meta.ty)
            })
            .collect();
        let index = self.ctes.len();
        let dependent = !writes && (!rel.free_cols().is_empty() || self.reads_outside(&rel, &mut Vec::new()));
        self.ctes.push(CteRel {
            name: name.to_string(),
            materialized: cte.materialized == Some(true) || writes,
            inline: ((cte.materialized == Some(false) && !varies(&rel)) || dependent) && !writes,
            writes,
            dependent,
            local: dependent && (cte.materialized == Some(true) || varies(&rel)),
            rel,
        });
        // A data-modifying statement without RETURNING cannot be read at all.
        let silent = match &cte.body {
            CteBody::Query(_) => false,
            CteBody::Insert(insert) => insert.returning.is_empty(),
            CteBody::Update(update) => update.returning.is_empty(),
            CteBody::Delete(delete) => delete.returning.is_empty(),
            CteBody::Merge(merge) => merge.returning.is_empty(),
        };
        let kind = if silent { CteKind::Silent } else { CteKind::Scan(index) };
        Ok(CteEntry { name, columns, kind })
    }

    /// Whether a tree reads rows of an iteration of a recursive query around it, directly or through another common
    /// table expression. `own` holds those that the tree defines itself.
    fn reads_outside(&self, rel: &Rel, own: &mut Vec<CteKind>) -> bool {
        let before = own.len();
        let reads = match rel {
            // A transition table has a higher id, and the same rows in the whole statement.
            Rel::WorkScan { id, .. } => *id < self.next_work && !own.contains(&CteKind::Work(*id, 0)),
            Rel::CteScan { index, .. } => {
                self.ctes[*index].dependent && !own.contains(&CteKind::Scan(*index))
            }
            Rel::Recursive { id, .. } => {
                own.push(CteKind::Work(*id, 0));
                false
            }
            Rel::With { ctes, .. } => {
                own.extend(ctes.iter().map(|cte| CteKind::Scan(cte.index)));
                false
            }
            _ => false,
        };
        let reads = reads || with_stack(|| rel.inputs().into_iter().any(|i| self.reads_outside(i, own)));
        own.truncate(before);
        reads
    }

    /// Adds the common table expressions of this level that depend on their place.
    pub(super) fn with_local(&mut self, level: &[CteEntry], rel: Rel) -> Rel {
        let mut local = Vec::new();
        for entry in level {
            if let CteKind::Scan(index) = entry.kind
                && let Some(cte) = self.ctes.get_mut(index).filter(|cte| cte.dependent)
            {
                let (name, cols) = (cte.name.clone(), cte.rel.cols());
                local.push(LocalCte { index, name, cols, rel: cte.rel.take() });
            }
        }
        if local.is_empty() { rel } else { Rel::With { ctes: local, input: Box::new(rel) } }
    }
}

/// With RECURSIVE, an expression may refer to later ones. These are bound before it.
fn binding_order(with: &ast::With) -> Result<Vec<&ast::CteDef>> {
    if !with.recursive {
        return Ok(with.ctes.iter().collect());
    }
    let needs = |cte: &ast::CteDef| -> Vec<usize> {
        let is_needed = |other: &ast::CteDef| {
            other.name.text != cte.name.text && References::exist(&other.name.text, &cte.body)
        };
        with.ctes.iter().enumerate().filter(|(_, other)| is_needed(other)).map(|(at, _)| at).collect()
    };
    let mut waiting: Vec<(usize, &ast::CteDef, Vec<usize>)> =
        with.ctes.iter().enumerate().map(|(at, cte)| (at, cte, needs(cte))).collect();
    let (mut order, mut is_bound) = (Vec::new(), vec![false; waiting.len()]);
    while let Some((_, first, _)) = waiting.first() {
        let Some(ready) = waiting.iter().position(|(_, _, needs)| needs.iter().all(|at| is_bound[*at]))
        else {
            let message = "mutual recursion between WITH items is not implemented";
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message).at(first.name.pos as usize));
        };
        let (at, cte, _) = waiting.remove(ready);
        is_bound[at] = true;
        order.push(cte);
    }
    Ok(order)
}
