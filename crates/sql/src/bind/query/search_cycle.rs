//! SEARCH and CYCLE of a recursive query. They add columns to both of its terms:
//!
//! ```text
//!   clause                 column   first row              next row
//!   SEARCH DEPTH FIRST     order    ARRAY[ROW(by)]         order || ROW(by)
//!   SEARCH BREADTH FIRST   order    ROW(0, by)             ROW(order.depth + 1, by)
//!   CYCLE                  mark     the DEFAULT value      the TO value if ROW(by) is in path
//!                          path     ARRAY[ROW(by)]         path || ROW(by)
//! ```
//! A row that has the TO value gets no next rows.

use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use sql_eval::Expr;

use crate::bind::Binder;
use crate::logical::{ColId, Rel};
use crate::parse::ast::{self, AnyRight, CteDef, ExprKind, NO_POS, Name, OpName, SetExpr, TableRef};

/// The names of the added columns, in their order.
pub(super) fn added_names(cte: &CteDef) -> impl Iterator<Item = &Name> {
    let cycle = cte.cycle.iter().flat_map(|cycle| [&cycle.mark, &cycle.path]);
    cte.search.iter().map(|search| &search.order).chain(cycle)
}

/// The recursive term with the added columns of the previous row at the end of its select list.
pub(super) fn with_previous(cte: &CteDef, term: &SetExpr) -> Result<SetExpr> {
    let mut term = term.clone();
    let mut body = &mut term;
    while let SetExpr::Query(query) = body {
        body = &mut query.body;
    }
    let SetExpr::Select(select) = body else {
        return Err(syntax("with a SEARCH or CYCLE clause, the right side of the UNION must be a SELECT"));
    };
    let reference = reference(&select.from, &cte.name).cloned().ok_or_else(|| {
        let message = format!(
            "with a SEARCH or CYCLE clause, the recursive reference to WITH query \"{}\" must be at the top level of \
             its right-hand SELECT",
            cte.name.text
        );
        Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message)
    })?;
    for name in added_names(cte) {
        let name = [&reference, name].map(|part| Name { text: part.text.clone(), pos: NO_POS });
        select.items.push(ast::SelectItem { expr: node(ExprKind::Column(name.to_vec())), alias: None });
    }
    Ok(term)
}

/// The name that the recursive reference has in FROM.
fn reference<'a>(from: &'a [TableRef], cte: &Name) -> Option<&'a Name> {
    let mut open: Vec<&TableRef> = from.iter().collect();
    while let Some(item) = open.pop() {
        match item {
            TableRef::Relation { name, alias, .. } if matches!(&name[..], [only] if only.text == cte.text) => {
                return alias.as_ref().map(|alias| &alias.name).or(name.first());
            }
            TableRef::Join { left, right, .. } => open.extend([&**left, &**right]),
            _ => {}
        }
    }
    None
}

impl Binder<'_> {
    /// Adds the columns to the non-recursive term.
    pub(super) fn add_first_values(&mut self, cte: &CteDef, term: Rel) -> Result<Rel> {
        let cols = term.cols();
        let name = |(at, id): (usize, &ColId)| match cte.columns.get(at) {
            Some(name) => name.text.to_string(),
            None => self.cols[*id as usize].name.clone(),
        };
        let names: Vec<String> = cols.iter().enumerate().map(name).collect();
        check_names(cte, &names)?;
        self.add_values(cte, term, &names)
    }

    /// Computes the added columns of a term. `names` are those of the query's own columns. In the recursive term, the
    /// added columns of the previous row follow them.
    pub(super) fn add_values(&mut self, cte: &CteDef, mut term: Rel, names: &[String]) -> Result<Rel> {
        let cols = term.cols();
        let own = || names.iter().zip(cols.iter().copied());
        let listed = |by: &[Name]| -> Vec<ColId> {
            by.iter().filter_map(|by| Some(own().find(|(name, _)| *name == by.text.as_str())?.1)).collect()
        };
        let mut previous = cols.iter().copied().skip(names.len());
        let mut values = Vec::new();
        if let Some(search) = &cte.search {
            let (by, order) = (listed(&search.by), previous.next());
            values.push(if search.is_breadth_first {
                self.level_row(order, &by)?
            } else {
                self.path(order, &by)?
            });
        }
        if let Some(cycle) = &cte.cycle {
            let (by, mark, path) = (listed(&cycle.by), previous.next(), previous.next());
            let is_repeated = path.map_or(ExprKind::Bool(false), |path| ExprKind::AnyAll {
                left: Box::new(row(&by)),
                op: operator("="),
                all: false,
                right: AnyRight::Array(Box::new(column(path))),
            });
            let whens = vec![(node(is_repeated), cycle.to.clone())];
            let otherwise = Some(Box::new(cycle.default.clone()));
            values.push(self.expr(&node(ExprKind::Case { operand: None, whens, otherwise }))?);
            values.push(self.path(path, &by)?);
            if let Some(mark) = mark {
                let goes_on =
                    ExprKind::Binary(operator("<>"), Box::new(column(mark)), Box::new(cycle.to.clone()));
                term = Rel::Filter { input: Box::new(term), conds: vec![self.expr(&node(goes_on))?] };
            }
        }
        let mut exprs: Vec<(ColId, Expr)> = own().map(|(_, id)| (id, self.column(id))).collect();
        for (name, value) in added_names(cte).zip(values) {
            exprs.push((self.column_for(name.text.as_str(), &value), value));
        }
        Ok(Rel::Project { input: Box::new(term), exprs })
    }

    /// The array of the rows that lead to this one, and this one.
    fn path(&mut self, previous: Option<ColId>, by: &[ColId]) -> Result<Expr> {
        let last = node(ExprKind::Array(vec![row(by)]));
        self.expr(&match previous {
            Some(path) => node(ExprKind::Binary(operator("||"), Box::new(column(path)), Box::new(last))),
            None => last,
        })
    }

    /// The row that orders breadth first: the depth, then the columns.
    fn level_row(&mut self, previous: Option<ColId>, by: &[ColId]) -> Result<Expr> {
        let number = |n| Expr::Const(Datum::Int8(n), Type::Int8);
        let depth = match previous {
            Some(order) => {
                let depth = Expr::Field(Box::new(self.column(order)), 0, Type::Int8);
                self.function_by_name("int8pl", vec![(depth, NO_POS), (number(1), NO_POS)], NO_POS)?
            }
            None => number(0),
        };
        Ok(Expr::Row(std::iter::once(depth).chain(self.columns(by)).collect(), None))
    }
}

/// The listed columns must exist, and the added ones must not.
fn check_names(cte: &CteDef, columns: &[String]) -> Result<()> {
    let exists = |name: &Name| columns.iter().any(|column| column == name.text.as_str());
    if cte.columns.len() > columns.len() {
        let (name, has, wants) = (&cte.name.text, columns.len(), cte.columns.len());
        let message =
            format!("WITH query \"{name}\" has {has} columns available but {wants} columns specified");
        return Err(Error::new(sqlstate::INVALID_COLUMN_REFERENCE, message).at(cte.name.pos as usize));
    }
    let search = cte.search.iter().map(|search| ("search", &search.by, search.pos));
    for (clause, by, pos) in search.chain(cte.cycle.iter().map(|cycle| ("cycle", &cycle.by, cycle.pos))) {
        for (at, name) in by.iter().enumerate() {
            let column = format!("{clause} column \"{}\"", name.text);
            if !exists(name) {
                return Err(syntax(format!("{column} not in WITH query column list")).at(pos as usize));
            }
            if by.iter().take(at).any(|earlier| earlier.text == name.text) {
                let message = format!("{column} specified more than once");
                return Err(Error::new(sqlstate::DUPLICATE_COLUMN, message).at(pos as usize));
            }
        }
    }
    let search = cte.search.iter().map(|search| ("search sequence", &search.order, search.pos));
    let cycle = cte
        .cycle
        .iter()
        .flat_map(|cycle| [("cycle mark", &cycle.mark, cycle.pos), ("cycle path", &cycle.path, cycle.pos)]);
    let added: Vec<_> = search.chain(cycle).collect();
    for (at, (role, name, pos)) in added.iter().enumerate() {
        if exists(name) {
            let message =
                format!("{role} column name \"{}\" already used in WITH query column list", name.text);
            return Err(syntax(message).at(*pos as usize));
        }
        if let Some((other, _, pos)) = added.iter().take(at).find(|(_, other, _)| other.text == name.text) {
            return Err(
                syntax(format!("{other} column name and {role} column name are the same")).at(*pos as usize)
            );
        }
    }
    Ok(())
}

fn syntax(message: impl Into<String>) -> Error {
    Error::new(sqlstate::SYNTAX_ERROR, message)
}

fn node(kind: ExprKind) -> ast::Expr {
    ast::Expr { kind, pos: NO_POS }
}

fn column(id: ColId) -> ast::Expr {
    node(ExprKind::Bound(id))
}

fn row(cols: &[ColId]) -> ast::Expr {
    node(ExprKind::Row(cols.iter().copied().map(column).collect()))
}

fn operator(symbol: &str) -> OpName {
    OpName { symbol: symbol.into(), schema: None, pos: NO_POS }
}
