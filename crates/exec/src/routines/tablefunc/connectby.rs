//! `connectby`: the rows of a tree, depth first. One query for each row finds its children.

use std::collections::BTreeSet;

use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type, get};
use sql_eval::functions::text::quote_string;

use super::{ResultRows, Source, invalid_result, require_width, text_of};
use crate::session::Frame;

const NAME: &str = "connectby";

/// The arguments of a call. As in PostgreSQL, the first four are pieces of SQL.
pub(super) struct Tree<'a> {
    table: &'a str,
    key: &'a str,
    parent: &'a str,
    /// The order of siblings. With it, the last column numbers the rows.
    order: Option<&'a str>,
    /// The key of the first row, which need not exist.
    root: &'a str,
    /// 0 or less: no limit.
    depth_max: i32,
    /// With it, the fourth column has the keys from the root on.
    separator: Option<&'a str>,
}

/// A row whose children are being visited.
struct Level {
    key: String,
    branch: String,
    children: Source,
    visited: usize,
}

impl<'a> Tree<'a> {
    pub fn of(args: &'a [Datum], has_order: bool) -> Result<Tree<'a>> {
        let arg = |at: usize| args.get(at).ok_or_else(|| Error::internal("connectby lacks an argument"));
        let root = 3 + usize::from(has_order);
        Ok(Tree {
            table: get::txt(arg(0)?)?,
            key: get::txt(arg(1)?)?,
            parent: get::txt(arg(2)?)?,
            order: if has_order { Some(get::txt(arg(3)?)?) } else { None },
            root: get::txt(arg(root)?)?,
            depth_max: get::i4(arg(root + 1)?)?,
            separator: args.get(root + 2).map(get::txt).transpose()?,
        })
    }

    fn check_columns(&self, out: &ResultRows) -> Result<()> {
        let mut wanted = vec![("depth", Type::Int4)];
        wanted.extend(self.separator.map(|_| ("branch", Type::Text)));
        wanted.extend(self.order.map(|_| ("serial", Type::Int4)));
        require_width(NAME, out, 2 + wanted.len())?;
        let places = ["Third", "Fourth", "Fifth"].into_iter().zip(&out.columns[2..]);
        for ((what, ty), (place, column)) in wanted.into_iter().zip(places) {
            if column.ty != ty {
                return Err(invalid_result(
                    NAME,
                    format!("{place} return column ({what}) must be type {ty}."),
                ));
            }
        }
        Ok(())
    }

    /// The rows whose parent has this key.
    async fn children(&self, frame: &mut Frame<'_>, of: &str, out: &ResultRows) -> Result<Source> {
        let Tree { table, key, parent, .. } = self;
        let query = format!(
            "SELECT {key}, {parent} FROM {table} WHERE {parent} = {} AND {key} IS NOT NULL AND {key} <> {parent}{}",
            quote_string(of),
            self.order.map(|order| format!(" ORDER BY {order}")).unwrap_or_default()
        );
        let children = Source::read(frame, &query).await?;
        if children.rows.is_empty() {
            return Ok(children);
        }
        if children.columns.len() < 2 {
            return Err(datum::error::invalid("invalid connectby source data query")
                .detail("The query must return at least two columns."));
        }
        for ((found, wanted), what) in children.columns.iter().zip(&out.columns).zip(["key", "parent key"]) {
            if found.ty != wanted.ty {
                let detail =
                    format!("Source {what} type {found} does not match return {what} type {wanted}.");
                return Err(invalid_result(NAME, detail));
            }
        }
        Ok(children)
    }
}

/// Adds the root and its descendants. Returns 42P19 if a row is its own ancestor.
pub(super) async fn walk(frame: &mut Frame<'_>, tree: &Tree<'_>, out: &mut ResultRows) -> Result<()> {
    tree.check_columns(out)?;
    let mut path: Vec<Level> = Vec::new();
    let mut ancestors: BTreeSet<String> = BTreeSet::new();
    let mut key = tree.root.to_owned();
    let mut values = vec![(Datum::text(&key), Type::Text), (Datum::Null, Type::Text)];
    loop {
        if ancestors.contains(&key) {
            return Err(Error::new(sqlstate::INVALID_RECURSION, "infinite recursion detected"));
        }
        let depth = path.len() as i32;
        let branch = match (path.last(), tree.separator) {
            (_, None) => String::new(),
            (None, Some(_)) => key.clone(),
            (Some(above), Some(separator)) => format!("{}{separator}{key}", above.branch),
        };
        datum::value_limit::check_bytes(branch.len())?;
        values.push((Datum::Int4(depth), Type::Int4));
        values.extend(tree.separator.map(|_| (Datum::text(&branch), Type::Text)));
        values.extend(tree.order.map(|_| (Datum::Int4(out.rows.len() as i32 + 1), Type::Int4)));
        out.push(frame, values).await?;
        if tree.depth_max <= 0 || depth < tree.depth_max {
            let children = tree.children(frame, &key, out).await?;
            ancestors.insert(key.clone());
            path.push(Level { key, branch, children, visited: 0 });
        }
        while let Some(done) = path.pop_if(|level| level.visited == level.children.rows.len()) {
            ancestors.remove(&done.key);
        }
        let Some(level) = path.last_mut() else { return Ok(()) };
        let (row, columns) = (&level.children.rows[level.visited], &level.children.columns);
        key = text_of(frame, &row[0], columns[0].ty)?.unwrap_or_default();
        values = vec![(row[0].clone(), columns[0].ty), (row[1].clone(), columns[1].ty)];
        level.visited += 1;
    }
}
