//! WITH: common table expressions.

use datum::error::sqlstate;
use datum::{Error, Result};

use super::recursive_cte::mentions_query;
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
        for cte in &with.ctes {
            let entry = self.cte(cte, with.recursive)?;
            self.cte_scope.push(entry);
        }
        Ok(())
    }

    fn cte(&mut self, cte: &ast::CteDef, recursive: bool) -> Result<CteEntry> {
        let name = cte.name.text.clone();
        let mut writes = false;
        if (cte.search.is_some() || cte.cycle.is_some())
            && !matches!(&cte.body, CteBody::Query(query) if recursive && mentions_query(query, &name))
        {
            let error = Error::new(sqlstate::SYNTAX_ERROR, "WITH query is not recursive");
            return Err(error.at(cte.name.pos as usize));
        }
        let rel = match &cte.body {
            CteBody::Query(query) => {
                if recursive && mentions_query(query, &name) {
                    self.recursive_cte(cte, query)?
                } else {
                    let before = self.lateral;
                    let mut rel = self.query(query)?;
                    self.lateral = before;
                    self.settle_unknown(&mut rel)?;
                    rel
                }
            }
            body => {
                if self.levels.iter().any(|l| !l.items.is_empty()) || self.view_depth > 0 {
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
            inline: (cte.materialized == Some(false) || dependent) && !writes,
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
        };
        let kind = if silent { CteKind::Silent } else { CteKind::Scan(index) };
        Ok(CteEntry { name, columns, kind })
    }

    /// Whether a tree reads rows of an iteration of a recursive query around it, directly or through another common
    /// table expression. `own` holds the recursive queries inside the tree.
    fn reads_outside(&self, rel: &Rel, own: &mut Vec<u32>) -> bool {
        let before = own.len();
        let reads = match rel {
            Rel::WorkScan { id, .. } => !own.contains(id),
            Rel::CteScan { index, .. } => self.ctes[*index].dependent,
            Rel::Recursive { id, .. } => {
                own.push(*id);
                false
            }
            _ => false,
        };
        let reads = reads || with_stack(|| rel.inputs().into_iter().any(|i| self.reads_outside(i, own)));
        own.truncate(before);
        reads
    }

    /// Adds the common table expressions of this level that are computed in place.
    pub(super) fn with_local(&mut self, level: &[CteEntry], rel: Rel) -> Rel {
        let mut local = Vec::new();
        for entry in level {
            if let CteKind::Scan(index) = entry.kind
                && let Some(cte) = self.ctes.get_mut(index).filter(|cte| cte.local)
            {
                let (name, cols) = (cte.name.clone(), cte.rel.cols());
                local.push(LocalCte { index, name, cols, rel: cte.rel.take() });
            }
        }
        if local.is_empty() { rel } else { Rel::With { ctes: local, input: Box::new(rel) } }
    }
}
