//! FROM: tables, views, CTEs, subqueries, functions and joins.

use std::sync::Arc;

use catalog::access::Privileges;
use catalog::{RelationKind, SECURITY_BARRIER, SequenceDescriptor, TableDescriptor};
use datum::error::sqlstate;
use datum::{ColumnType, Datum, Error, Result, Type};
use smol_str::SmolStr;
use sql_eval::Expr;

use super::coerce::result_type;
use super::definition::Definition;
use super::join::join;
use super::scope::{Clause, Level, ScopeCol, ScopeItem};
use super::set_functions::set_functions;
use super::{Binder, CteKind, missing_relation};
use crate::logical::{ColId, Rel};
use crate::parse::ast::{self, Alias, Name, Pos, TableRef};
use crate::plan::JoinKind;
use crate::stack::{DEPTH_MAX, too_deep, with_stack};

/// Views may be nested this deep.
const VIEW_DEPTH_MAX: u32 = 200;

/// Views in one statement. If each view reads the next one twice, their number doubles with each level.
const VIEWS_MAX: u32 = 5000;

impl Binder<'_> {
    /// Binds the list of FROM, and puts its items into the scope of the query level.
    pub(crate) fn from_list(&mut self, list: &[TableRef]) -> Result<Rel> {
        if list.len() > super::CHAIN_MAX {
            return Err(too_deep());
        }
        let mut rel: Option<Rel> = None;
        for item in list {
            let first = self.level().items.len();
            // LATERAL items can read the items before them.
            for earlier in &mut self.level().items {
                earlier.lateral_only = true;
            }
            let (right, items) = self.table_ref(item)?;
            self.level().items.truncate(first);
            self.check_names(&items)?;
            self.level().items.extend(items);
            rel = Some(match rel {
                None => right,
                Some(left) => join(left, right, JoinKind::Inner, Vec::new()),
            });
        }
        for item in &mut self.level().items {
            item.lateral_only = false;
        }
        Ok(rel.unwrap_or_else(Rel::unit))
    }

    pub(super) fn check_names(&mut self, new: &[ScopeItem]) -> Result<()> {
        for item in new.iter().filter(|i| i.rel_visible) {
            let Some(name) = &item.name else { continue };
            let clash = self.level().items.iter().any(|o| {
                o.rel_visible
                    && o.name.as_ref() == Some(name)
                    // Two tables of one name are told apart by their schemas.
                    && !(o.table.is_some() && item.table.is_some() && o.table != item.table && o.schema.is_some() && item.schema.is_some())
            });
            if clash {
                return Err(Error::new(
                    sqlstate::DUPLICATE_ALIAS,
                    format!("table name \"{name}\" specified more than once"),
                ));
            }
        }
        Ok(())
    }

    pub(super) fn table_ref(&mut self, item: &TableRef) -> Result<(Rel, Vec<ScopeItem>)> {
        with_stack(|| match item {
            TableRef::Relation { name, alias, only, sample } => {
                let (rel, items) = self.relation(name, alias.as_ref(), *only)?;
                match (sample, &items[..]) {
                    (Some(sample), [item]) => {
                        Ok((self.sample(rel, item, *only, sample, name[0].pos)?, items))
                    }
                    _ => Ok((rel, items)),
                }
            }
            TableRef::Query { lateral, query, alias, .. } => self.derived(*lateral, query, alias.as_ref()),
            TableRef::Functions { calls, ordinality, alias, rows_from, pos, .. } => {
                self.functions(calls, *ordinality, alias.as_ref(), *rows_from, *pos)
            }
            TableRef::Join { left, right, kind, condition, alias, pos } => {
                self.join(left, right, *kind, condition, alias.as_ref(), *pos)
            }
        })
    }

    fn relation(
        &mut self,
        name: &[Name],
        alias: Option<&Alias>,
        only: bool,
    ) -> Result<(Rel, Vec<ScopeItem>)> {
        if let [only] = name
            && let Some(entry) = self.cte_scope.iter().rev().find(|c| c.name == only.text).cloned()
        {
            let cols: Vec<ColId> = entry.columns.iter().map(|(n, ty)| self.new_col(n.clone(), *ty)).collect();
            let rel = match entry.kind {
                CteKind::Scan(index) => {
                    for (own, source) in cols.iter().zip(self.ctes[index].rel.cols()) {
                        self.copy_origin(source, *own);
                    }
                    Rel::CteScan { index, cols: cols.clone() }
                }
                CteKind::Silent => {
                    return Err(Error::new(
                        sqlstate::FEATURE_NOT_SUPPORTED,
                        format!("WITH query \"{}\" does not have a RETURNING clause", only.text),
                    )
                    .at(only.pos as usize));
                }
                CteKind::Work(id, _) => Rel::WorkScan { id, cols: cols.clone() },
            };
            let mut item = self.item(Some(&only.text), cols, alias, only.pos)?;
            if let CteKind::Work(_, added) = entry.kind {
                item.cols.iter_mut().rev().take(added).for_each(|col| col.hidden = true);
            }
            return Ok((rel, vec![item]));
        }
        let table = match self.find_table(name)? {
            Some(table) => table,
            None => {
                if let Some(sequence) = self.find_sequence(name)? {
                    self.note_object(sequence.id, name, alias.is_none());
                    return self.sequence_row(&sequence, alias, name[0].pos);
                }
                let mut error = missing_relation(name);
                if let [only] = name
                    && self.cte_scope.iter().any(|c| c.name == only.text)
                {
                    error = error.detail("There is a WITH item of that name, but it cannot be referenced from this part of the query.");
                }
                return Err(error);
            }
        };
        self.depend(&table);
        self.note_object(table.id, name, alias.is_none());
        let pos = name.first().map_or(0, |n| n.pos);
        if let RelationKind::View { query, search_path } = &table.kind {
            // The view is checked before the tables in it.
            let at = self.uses.tables.len();
            let (rel, cols) = self.view(&table, query, search_path)?;
            self.note_read(&table, &cols);
            self.uses.tables[at..].rotate_right(1);
            let mut item = self.item(Some(&SmolStr::new(&table.name)), cols, alias, pos)?;
            item.table = Some(table.id);
            item.schema = self.schema_name(&table);
            self.note_table(&table, &item);
            return Ok((rel, vec![item]));
        }
        let table = if only { table } else { table.tree() };
        let (rel, cols) = self.read(&table)?;
        let mut item = self.item(Some(&SmolStr::new(&table.name)), cols, alias, pos)?;
        for (col, column) in item.cols.iter_mut().zip(&table.columns) {
            col.hidden = column.hidden;
        }
        item.table = Some(table.id);
        if alias.is_none() {
            item.schema = self.schema_name(&table);
        }
        self.note_table(&table, &item);
        Ok((rel, vec![item]))
    }

    /// A scan of the rows of a table that the user may read.
    pub(super) fn read(&mut self, table: &Arc<TableDescriptor>) -> Result<(Rel, Vec<ColId>)> {
        let (rel, cols) = self.scan(table);
        match &rel {
            // Privileges name the columns of a system table by their numbers in its computed rows.
            Rel::Virtual { table, cols } => self.note_read(table, cols),
            _ => self.note_read(table, &cols),
        }
        let mut rel = self.with_shown_types(rel);
        let Some(&first) = cols.first() else { return Ok((rel, cols)) };
        self.policies.scan_owners.extend(self.policies.view_owner.map(|owner| (first, owner)));
        if let Some(policies) = self.policies(table, self.policies.view_owner)? {
            self.hide_rows(&mut rel, first, &policies, Privileges::SELECT)?;
        }
        Ok((rel, cols))
    }

    /// A sequence as a relation: one row with its state.
    fn sequence_row(
        &mut self,
        sequence: &SequenceDescriptor,
        alias: Option<&Alias>,
        pos: Pos,
    ) -> Result<(Rel, Vec<ScopeItem>)> {
        self.note_use(sequence.id, Privileges::SELECT);
        let id = Expr::Const(Datum::Oid(sequence.id.0), Type::RegClass);
        let state = self.function_by_name("pg_get_sequence_data", vec![(id, pos)], pos)?;
        let whole = self.new_col("state", ColumnType::plain(Type::Record));
        let row = Rel::Project { input: Box::new(Rel::unit()), exprs: vec![(whole, state)] };
        let field = |at, ty| Expr::Field(Box::new(Expr::Column(whole, Type::Record)), at, ty);
        let values = [
            ("last_value", field(0, Type::Int8)),
            ("log_cnt", Expr::Const(Datum::Int8(0), Type::Int8)),
            ("is_called", field(1, Type::Bool)),
        ];
        let exprs: Vec<(ColId, Expr)> = values
            .into_iter()
            .map(|(name, value)| (self.new_col(name, ColumnType::plain(value.ty())), value))
            .collect();
        let cols = exprs.iter().map(|(id, _)| *id).collect();
        let item = self.item(Some(&SmolStr::new(&sequence.name)), cols, alias, pos)?;
        Ok((Rel::Project { input: Box::new(row), exprs }, vec![item]))
    }

    pub(super) fn schema_name(&self, table: &TableDescriptor) -> Option<SmolStr> {
        self.catalog
            .search_path()
            .iter()
            .find(|s| s.id == table.schema)
            .map(|s| SmolStr::new(&s.name))
            .or_else(|| self.catalog.schema_by_id(table.schema).map(|s| SmolStr::new(&s.name)))
    }

    /// A scan of a stored or virtual table with new columns.
    pub(crate) fn scan(&mut self, table: &Arc<TableDescriptor>) -> (Rel, Vec<ColId>) {
        if matches!(table.kind, RelationKind::Virtual) {
            return self.scan_virtual(table);
        }
        let cols = self.table_cols(table);
        if let Some(first) = cols.first() {
            self.scans.push((*first, table.clone()));
        }
        let (table, scanned) = self.scanned_with_xmin(table, &cols);
        (Rel::Scan { table, cols: scanned, skips_locked: false }, cols)
    }

    /// Returns 42P17 if so many views enclose this one that they must refer to each other.
    pub(super) fn check_view_depth(&self, view: &TableDescriptor) -> Result<()> {
        if self.views.depth < VIEW_DEPTH_MAX {
            return Ok(());
        }
        let message = format!("infinite recursion detected in rules for relation \"{}\"", view.name);
        Err(Error::new(sqlstate::INVALID_OBJECT_DEFINITION, message))
    }

    /// Replaces a view by its query. Names of the outer query are not visible in it.
    pub(super) fn view(
        &mut self,
        table: &Arc<TableDescriptor>,
        text: &str,
        path: &[String],
    ) -> Result<(Rel, Vec<ColId>)> {
        self.check_view_depth(table)?;
        self.views.count += 1;
        self.search_for_xmin(text);
        let (query, levels) = crate::parse::parse_view(text).map_err(without_position)?;
        if self.views.count > VIEWS_MAX || self.views.levels + levels > DEPTH_MAX {
            return Err(too_deep());
        }
        let schemas = path.iter().filter_map(|name| self.catalog.schema(name)).collect();
        let before_path = self.path.replace(schemas);
        let before_version = self.views.compatibility.replace(catalog::Compatibility::of_query(text));
        let before_ctes = std::mem::take(&mut self.cte_scope);
        let before_lateral = std::mem::replace(&mut self.lateral, false);
        let owner = self.owner_inside(table);
        let before_owner = std::mem::replace(&mut self.policies.view_owner, owner);
        let first_cte = self.ctes.len();
        self.views.depth += 1;
        self.views.levels += levels;
        // This level hides all outer levels.
        let mut wall = Level::new();
        wall.opaque = true;
        self.levels.push(wall);
        let bound = self.in_definition(Definition::of_view(table), |b| b.query_of_view(&query));
        self.levels.pop();
        self.views.depth -= 1;
        self.views.levels -= levels;
        self.lateral = before_lateral;
        self.policies.view_owner = before_owner;
        self.cte_scope = before_ctes;
        self.path = before_path;
        self.views.compatibility = before_version;
        let mut rel = bound.map_err(without_position)?;
        if let Some(owner) = owner {
            self.note_past_view(&rel, first_cte, owner);
        }
        if table.is_on(SECURITY_BARRIER) {
            rel = Rel::Barrier { input: Box::new(rel) };
        }
        let inner = rel.cols();
        // The columns keep the names and types that they had when the view was created.
        let mut exprs = Vec::with_capacity(table.columns.len());
        for (i, column) in table.columns.iter().enumerate() {
            let Some(source) = inner.get(i) else {
                return Err(Error::internal(format!(
                    "the query of view \"{}\" has fewer columns than the view",
                    table.name
                )));
            };
            let id = self.new_col(column.name.clone(), column.ty);
            self.cols[id as usize].origin = Some((table.id, column.id));
            let mut value = self.column(*source);
            if value.ty() != column.ty.ty {
                value = Expr::Cast { expr: Box::new(value), to: column.ty, explicit: true };
            }
            exprs.push((id, value));
        }
        let cols = exprs.iter().map(|(id, _)| *id).collect();
        Ok((Rel::Project { input: Box::new(rel), exprs }, cols))
    }

    fn derived(
        &mut self,
        lateral: bool,
        query: &ast::Query,
        alias: Option<&Alias>,
    ) -> Result<(Rel, Vec<ScopeItem>)> {
        // A subquery without LATERAL sees no item of this FROM.
        let hidden = if lateral { None } else { Some(std::mem::take(&mut self.level().items)) };
        let masked = self.masked.len();
        self.masked.extend(hidden.iter().flatten().cloned());
        let before = self.lateral;
        if lateral {
            self.lateral = true;
        }
        let out = self.in_clause(Clause::FromSubquery, |b| b.query(query));
        self.lateral = before;
        if let Some(items) = hidden {
            self.level().items = items;
        }
        self.masked.truncate(masked);
        let mut rel = out?;
        self.settle_unknown(&mut rel)?;
        let cols = rel.cols();
        let pos = alias.map_or(0, |a| a.name.pos);
        let item = self.item(None, cols, alias, pos)?;
        Ok((rel, vec![item]))
    }

    fn functions(
        &mut self,
        calls: &[ast::TableFunction],
        ordinality: bool,
        alias: Option<&Alias>,
        rows_from: bool,
        pos: Pos,
    ) -> Result<(Rel, Vec<ScopeItem>)> {
        // Arguments see the items to the left.
        let before = std::mem::replace(&mut self.lateral, true);
        let out = self.in_clause(Clause::FromFunction, |b| b.preferred_functions(calls, pos));
        self.lateral = before;
        let (bound, names) = out?;
        if let ([only], None, false) = (calls, alias, ordinality || rows_from)
            && let (ast::ExprKind::Function(call), true) = (&only.call.kind, only.columns.is_empty())
        {
            self.note_naming_call(call);
        }
        let pending = std::mem::take(&mut self.level().pending);
        let mut cols = Vec::new();
        let only_scalar =
            bound.len() == 1 && bound[0].2.len() == 1 && !super::populate::is_expanded(&bound[0], calls);
        // Some functions name their result, as `value`.
        let is_named = |name: &str| match &calls[0].call.kind {
            ast::ExprKind::Function(call) => call.name.last().is_some_and(|own| own.text != name),
            _ => false,
        };
        // `unnest(a, b)` is bound as several functions, so they do not pair with the calls by position.
        let mut lists = calls.iter().map(|call| &call.columns).filter(|list| !list.is_empty()).peekable();
        for ((function, args, types), names) in bound.iter().zip(&names) {
            let written = lists.next_if(|list| list.iter().map(|(name, _)| name.text.as_str()).eq(names));
            let first = cols.len();
            let mut collations = written.into_iter().flatten().map(|(_, ty)| ty.collation.as_ref());
            for (ty, name) in super::result_types::of_function(function, args, types).into_iter().zip(names) {
                let ty = if types.len() == 1 { self.set_result(function, args, ty) } else { ty };
                let ty = collations.next().flatten().map_or(Ok(ty), |name| self.with_collation(ty, name))?;
                // A lone scalar function's column takes the alias.
                let name = match alias {
                    Some(a)
                        if only_scalar
                            && a.columns.is_empty()
                            && calls[0].columns.is_empty()
                            && !is_named(name) =>
                    {
                        a.name.text.to_string()
                    }
                    _ => name.clone(),
                };
                cols.push(self.new_col(name, ty));
            }
            if let Some(row) = super::result_types::row_of(function, args) {
                self.note_result_columns(row, &cols[first..]);
            }
        }
        if ordinality {
            cols.push(self.new_col("ordinality", ColumnType::plain(Type::Int8)));
        }
        let lists_columns = bound.iter().any(|call| call.0 == sql_eval::sql_json::table::NAME)
            || calls.iter().any(|call| !call.columns.is_empty());
        let returns = match bound.as_slice() {
            [(function, args, _)] => super::result_types::row_of(function, args),
            _ => None,
        };
        let mut rel = Rel::Functions { calls: bound, ordinality, cols: cols.clone() };
        if !pending.is_empty() {
            // Subqueries in arguments run first, and the function reads their results.
            let input = crate::bind::attach_all(Rel::unit(), pending);
            let keep: Vec<(ColId, Expr)> = cols.iter().map(|id| (*id, self.column(*id))).collect();
            rel =
                Rel::Project { input: Box::new(join(input, rel, JoinKind::Inner, Vec::new())), exprs: keep };
        }
        let name: SmolStr = match (&calls.first().map(|c| &c.call.kind), rows_from && calls.len() > 1) {
            (Some(ast::ExprKind::Function(call)), false) => {
                call.name.last().map(|n| n.text.clone()).unwrap_or_default()
            }
            _ => names.first().and_then(|n| n.first()).map(SmolStr::new).unwrap_or_default(),
        };
        let mut item = self.item(Some(&name), cols, alias, pos)?;
        item.scalar = only_scalar && !ordinality;
        item.returns = returns.filter(|row| !ordinality && row.fields().len() == item.cols.len());
        if let Some(alias) = alias.filter(|alias| alias.columns.is_empty() && !lists_columns) {
            self.note_function_columns(alias.name.pos, &item.cols);
        }
        Ok((rel, vec![item]))
    }

    /// [`Binder::function_list`] under [`Binder::preferring`].
    #[allow(clippy::type_complexity)]
    fn preferred_functions(
        &mut self,
        calls: &[ast::TableFunction],
        pos: Pos,
    ) -> Result<(Vec<(&'static str, Vec<Expr>, Vec<Type>)>, Vec<Vec<String>>)> {
        let (mut bound, mut names) = (Vec::new(), Vec::new());
        for function in calls {
            let bind = |b: &mut Self| b.function_list(std::slice::from_ref(function), pos);
            let own = match &function.call.kind {
                ast::ExprKind::Function(call) => {
                    self.preferring(&call.name, function.call.pos, bind).inspect(|_| self.note_call(call))?
                }
                _ => bind(self)?,
            };
            bound.extend(own.0);
            names.extend(own.1);
        }
        Ok((bound, names))
    }

    #[allow(clippy::type_complexity)]
    fn function_list(
        &mut self,
        calls: &[ast::TableFunction],
        pos: Pos,
    ) -> Result<(Vec<(&'static str, Vec<Expr>, Vec<Type>)>, Vec<Vec<String>>)> {
        let mut bound = Vec::new();
        let mut names = Vec::new();
        for table_function in calls {
            if let Some((function, columns)) =
                self.json_table(table_function)?.or(self.populate_in_from(table_function)?)
            {
                bound.push(function);
                names.push(columns);
                continue;
            }
            let at = table_function.call.pos;
            let mut definitions = Vec::new();
            for (name, ty) in &table_function.columns {
                definitions.push((name.text.to_string(), self.type_of(ty)?.ty));
            }
            if let ast::ExprKind::Function(call) = &table_function.call.kind {
                if let Some((routine, columns)) = self.routine_in_from(call, &table_function.columns, at)? {
                    bound.push(routine);
                    names.push(columns);
                    continue;
                }
                let positional = self.without_names(call, at)?;
                let call = positional.as_ref().unwrap_or(call);
                let name = call.name.last().map(|n| n.text.clone()).unwrap_or_default();
                let in_catalog = self.is_member_set_function(&call.name)?
                    || call.name.len() == 1
                    || call.name.first().is_some_and(|s| s.text == "pg_catalog");
                if in_catalog && !set_functions(&name).is_empty() {
                    if call.distinct
                        || call.filter.is_some()
                        || call.over.is_some()
                        || !call.order_by.is_empty()
                    {
                        return Err(Error::new(
                            sqlstate::WRONG_OBJECT_TYPE,
                            format!("{name} is not an aggregate function"),
                        )
                        .at(at as usize));
                    }
                    let mut args = Vec::new();
                    for arg in &call.args {
                        args.push((self.expr(&arg.value)?, arg.value.pos));
                    }
                    // unnest(a, b, …) is one function for each.
                    if name == "unnest" && args.len() > 1 {
                        for (arg, arg_pos) in args {
                            self.set_function_in_from(
                                &name,
                                vec![(arg, arg_pos)],
                                &definitions,
                                at,
                                &mut bound,
                                &mut names,
                            )?;
                        }
                        continue;
                    }
                    if self.set_function_in_from(
                        &name,
                        args.clone(),
                        &definitions,
                        at,
                        &mut bound,
                        &mut names,
                    )? {
                        continue;
                    }
                }
            }
            // A scalar expression: one row of one column.
            if !definitions.is_empty() {
                return Err(Error::new(
                    sqlstate::SYNTAX_ERROR,
                    "a column definition list is only allowed for functions returning \"record\"",
                )
                .at(pos as usize));
            }
            let value = self.expr(&table_function.call)?;
            if let Some(state) = self.sequence_data(&value, at)? {
                names.push(vec!["last_value".to_owned(), "is_called".to_owned()]);
                bound.push(("", vec![state], vec![Type::Int8, Type::Bool]));
                continue;
            }
            let value = self.resolve_unknown(value)?;
            let name = crate::bind::query::column_name(&table_function.call);
            let ty = value.ty();
            let fields = super::populate::composite_columns(ty).or_else(|| output_parameters(&value));
            let (columns, types) = fields.unwrap_or(vec![(name, ty)]).into_iter().unzip();
            names.push(columns);
            bound.push(("", vec![value], types));
        }
        Ok((bound, names))
    }

    #[allow(clippy::type_complexity)]
    pub(super) fn set_function_in_from(
        &mut self,
        name: &str,
        args: Vec<(Expr, Pos)>,
        definitions: &[(String, Type)],
        pos: Pos,
        bound: &mut Vec<(&'static str, Vec<Expr>, Vec<Type>)>,
        names: &mut Vec<Vec<String>>,
    ) -> Result<bool> {
        let types: Vec<Type> = args.iter().map(|(e, _)| e.ty()).collect();
        let Some((function, wanted)) = self.choose_set_function(name, &types, pos)? else {
            return Ok(false);
        };
        let out = self.set_arguments(function, args, &wanted)?;
        let mut columns: Vec<(String, Type)> = function
            .columns
            .iter()
            .map(|(n, ret)| (n.to_string(), result_type(*ret, function.args, &wanted)))
            .collect();
        if let ([_], Some(fields)) = (function.columns, super::populate::composite_columns(columns[0].1)) {
            if !definitions.is_empty() {
                return Err(super::populate::list_redundant(pos));
            }
            columns = fields;
        } else if function.columns.len() == 1 && columns[0].1 == Type::Record && !definitions.is_empty() {
            columns = definitions.to_vec();
        } else if !definitions.is_empty() {
            return Err(Error::new(
                sqlstate::SYNTAX_ERROR,
                "a column definition list is only allowed for functions returning \"record\"",
            )
            .at(pos as usize));
        }
        names.push(columns.iter().map(|c| c.0.clone()).collect());
        bound.push((function.name, out, columns.into_iter().map(|c| c.1).collect()));
        Ok(true)
    }

    /// A scope item over columns, renamed by an alias.
    fn item(
        &mut self,
        name: Option<&SmolStr>,
        cols: Vec<ColId>,
        alias: Option<&Alias>,
        pos: Pos,
    ) -> Result<ScopeItem> {
        let mut out: Vec<ScopeCol> = cols
            .iter()
            .map(|id| ScopeCol { name: SmolStr::new(&self.cols[*id as usize].name), id: *id, hidden: false })
            .collect();
        if let Some(alias) = alias {
            let visible = out.len();
            if alias.columns.len() > visible {
                return Err(Error::new(
                    sqlstate::INVALID_COLUMN_REFERENCE,
                    format!(
                        "table \"{}\" has {visible} columns available but {} columns specified",
                        alias.name.text,
                        alias.columns.len()
                    ),
                )
                .at(pos as usize));
            }
            for (col, name) in out.iter_mut().zip(&alias.columns) {
                col.name = name.text.clone();
                self.note_alias(col.id, name);
            }
        }
        Ok(ScopeItem::new(alias.map(|a| a.name.text.clone()).or_else(|| name.cloned()), out))
    }
}

/// Removes the position of an error in stored text: it is no position in the user's statement.
pub(crate) fn without_position(mut e: Error) -> Error {
    e.fields_mut().position = None;
    e
}

/// The columns of a built-in scalar function that returns a `record`.
fn output_parameters(call: &Expr) -> Option<Vec<(String, Type)>> {
    const SEQUENCE_PARAMETERS: [(&str, Type); 7] = [
        ("start_value", Type::Int8),
        ("minimum_value", Type::Int8),
        ("maximum_value", Type::Int8),
        ("increment", Type::Int8),
        ("cycle_option", Type::Bool),
        ("cache_size", Type::Int8),
        ("data_type", Type::Oid),
    ];
    matches!(call, Expr::Call { function, .. } if function.name == "pg_sequence_parameters")
        .then(|| SEQUENCE_PARAMETERS.iter().map(|(name, ty)| ((*name).to_owned(), *ty)).collect())
}
