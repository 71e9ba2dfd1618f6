//! Scopes: which names mean which columns.

use std::sync::Arc;

use catalog::{DescriptorId, IndexKeyKind, RelationKind};
use datum::composite::CompositeType;
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use smol_str::SmolStr;
use sql_eval::Expr;

use super::Binder;
use super::ctid::RowKey;
use crate::logical::{ApplyUse, ColId, Rel};
use crate::parse::ast::{Name, Pos};
use crate::plan::WindowCall;

/// A column in scope.
#[derive(Clone, Debug)]
pub(crate) struct ScopeCol {
    pub(crate) name: SmolStr,
    pub(crate) id: ColId,
    /// Not part of `*`: the row id.
    pub(crate) hidden: bool,
}

/// A table, subquery, function or join in FROM.
#[derive(Clone, Debug)]
pub(crate) struct ScopeItem {
    /// Alias or name; `None` for joins without one.
    pub(crate) name: Option<SmolStr>,
    /// Schema, where it is a table without alias.
    pub(crate) schema: Option<SmolStr>,
    pub(crate) table: Option<DescriptorId>,
    pub(crate) cols: Vec<ScopeCol>,
    /// `name.column` can refer to it.
    pub(crate) rel_visible: bool,
    /// `column` and `*` can refer to it.
    pub(crate) cols_visible: bool,
    /// Only LATERAL items can refer to it yet.
    pub(crate) lateral_only: bool,
    /// LATERAL items find it but may not read it: it is on the wrong side of an outer join.
    pub(crate) lateral_bad: bool,
    /// A function with a scalar result: its name alone means its column.
    pub(crate) scalar: bool,
    /// It is on the nullable side of an outer join.
    pub(crate) optional: bool,
    /// A function that returns rows of this type.
    pub(crate) returns: Option<&'static CompositeType>,
}

impl ScopeItem {
    /// An item that can be read without restrictions.
    pub(crate) fn new(name: Option<SmolStr>, cols: Vec<ScopeCol>) -> ScopeItem {
        ScopeItem {
            name,
            schema: None,
            table: None,
            cols,
            rel_visible: true,
            cols_visible: true,
            lateral_only: false,
            lateral_bad: false,
            scalar: false,
            optional: false,
            returns: None,
        }
    }
}

/// The name of a column in a query.
pub(super) struct ColumnName<'n> {
    text: &'n str,
    /// It cannot mean a hidden column. Either a user's column has the name of a table's hidden key, or it may be a
    /// record of [`catalog::TableDescriptor::tree`], which has columns that a parent does not show.
    is_taken: bool,
}

impl<'n> ColumnName<'n> {
    pub(super) fn among<'c>(text: &'n str, cols: impl IntoIterator<Item = &'c ScopeCol>) -> ColumnName<'n> {
        let is_taken = text.starts_with('?')
            || (text == catalog::ROWID && cols.into_iter().any(|col| col.name == text && !col.hidden));
        ColumnName { text, is_taken }
    }

    pub(super) fn means(&self, col: &ScopeCol) -> bool {
        col.name == self.text && !(col.hidden && self.is_taken)
    }
}

/// A clause. It decides which constructs are allowed, and it is named in messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Clause {
    Select,
    Where,
    GroupBy,
    Having,
    OrderBy,
    On,
    FromFunction,
    FromSubquery,
    Values,
    Limit,
    Offset,
    Returning,
    Set,
    InsertTarget,
    /// The only row of INSERT … VALUES.
    InsertRow,
    Check,
    Default,
    IndexExpr,
    IndexPredicate,
    Generated,
    Using,
    Filter,
    WindowPartition,
    WindowOrder,
    WindowFrame,
    Execute,
    CopyWhere,
    ConflictWhere,
    SplitAt,
    SystemTime,
    JobOperand,
    ClusterSetting,
    MergeWhen,
    TriggerWhen,
    Policy,
    /// WHERE of a publication.
    RowFilter,
}

impl Clause {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Clause::Select => "SELECT",
            Clause::Where | Clause::RowFilter => "WHERE",
            Clause::GroupBy => "GROUP BY",
            Clause::Having => "HAVING",
            Clause::OrderBy => "ORDER BY",
            Clause::On => "JOIN/ON",
            Clause::FromFunction => "functions in FROM",
            Clause::FromSubquery => "FROM clause of their own query level",
            Clause::Values => "VALUES",
            Clause::Limit => "LIMIT",
            Clause::Offset => "OFFSET",
            Clause::Returning => "RETURNING",
            Clause::Set => "UPDATE",
            Clause::InsertTarget | Clause::InsertRow => "INSERT",
            Clause::Check => "check constraints",
            Clause::Default => "DEFAULT expressions",
            Clause::IndexExpr => "index expressions",
            Clause::IndexPredicate => "index predicates",
            Clause::Generated => "column generation expressions",
            Clause::Using => "transform expressions",
            Clause::Filter => "FILTER",
            Clause::WindowPartition => "window definitions",
            Clause::WindowOrder => "window definitions",
            Clause::WindowFrame => "window frames",
            Clause::Execute => "EXECUTE parameters",
            Clause::CopyWhere => "COPY FROM WHERE conditions",
            Clause::ConflictWhere => "ON CONFLICT",
            Clause::SplitAt => "SPLIT AT",
            Clause::SystemTime => "AS OF SYSTEM TIME",
            Clause::ClusterSetting => "SET CLUSTER SETTING",
            Clause::JobOperand => "statements about backups and jobs",
            Clause::MergeWhen => "MERGE WHEN conditions",
            Clause::TriggerWhen => "trigger WHEN conditions",
            Clause::Policy => "policy expressions",
        }
    }

    pub(crate) fn aggregates(self) -> bool {
        matches!(
            self,
            Clause::Select
                | Clause::Having
                | Clause::OrderBy
                | Clause::WindowPartition
                | Clause::WindowOrder
                | Clause::WindowFrame
        )
    }

    pub(crate) fn windows(self) -> bool {
        matches!(self, Clause::Select | Clause::OrderBy)
    }

    pub(crate) fn sets(self) -> bool {
        matches!(self, Clause::Select | Clause::OrderBy | Clause::GroupBy | Clause::InsertRow)
    }

    /// `cannot use subquery in …` where not.
    pub(crate) fn no_subquery(self) -> Option<&'static str> {
        match self {
            Clause::Check => Some("check constraint"),
            Clause::Default => Some("DEFAULT expression"),
            Clause::IndexExpr => Some("index expression"),
            Clause::IndexPredicate => Some("index predicate"),
            Clause::Generated => Some("column generation expression"),
            Clause::Using => Some("transform expression"),
            Clause::Execute => Some("EXECUTE parameter"),
            Clause::CopyWhere => Some("COPY FROM WHERE condition"),
            Clause::SplitAt => Some("SPLIT AT"),
            Clause::TriggerWhen => Some("trigger WHEN condition"),
            Clause::RowFilter => Some("publication WHERE expression"),
            Clause::SystemTime => Some("AS OF SYSTEM TIME"),
            Clause::ClusterSetting => Some("SET CLUSTER SETTING"),
            Clause::JobOperand => Some("statements about backups and jobs"),
            _ => None,
        }
    }
}

/// A subquery that has not been attached to a relation yet.
#[derive(Debug)]
pub(crate) struct PendingSubquery {
    pub(crate) inner: Rel,
    pub(crate) kind: ApplyUse,
}

impl PendingSubquery {
    /// The columns that it reads, including columns of outer queries.
    pub(crate) fn reads(&self) -> Vec<ColId> {
        let mut reads = self.inner.free_cols();
        reads.extend(self.kind.exprs().into_iter().flat_map(crate::logical::expr_cols));
        reads
    }
}

/// A set-returning function in a select list: column, name, arguments, result type.
pub(crate) type SetCall = (ColId, &'static str, Vec<Expr>, Type);

/// Aggregates of a query level, collected while its expressions are bound.
#[derive(Debug, Default)]
pub(crate) struct Aggregates {
    pub(crate) calls: Vec<(ColId, sql_eval::aggregate::AggregateCall, Pos)>,
    pub(crate) grouping: Vec<(ColId, Vec<Expr>, Pos)>,
    /// Subqueries in arguments and GROUP BY.
    pub(crate) pending: Vec<PendingSubquery>,
    /// Set-returning functions in GROUP BY.
    pub(crate) sets: Vec<SetCall>,
    /// The output columns that GROUP BY names, each with the position of its key.
    pub(crate) outputs: Vec<(usize, usize)>,
}

impl Aggregates {
    /// The place of the aggregate or GROUPING that gives this column.
    pub(crate) fn place_of(&self, id: ColId) -> Option<Pos> {
        let calls = self.calls.iter().map(|call| (call.0, call.2));
        calls
            .chain(self.grouping.iter().map(|call| (call.0, call.2)))
            .find(|call| call.0 == id)
            .map(|call| call.1)
    }
}

/// Calls over one window.
#[derive(Debug)]
pub(crate) struct WindowGroup {
    pub(crate) partition: Vec<Expr>,
    pub(crate) order: Vec<crate::plan::SortKey>,
    pub(crate) calls: Vec<(ColId, WindowCall)>,
}

/// A named window of the WINDOW clause.
#[derive(Clone, Debug)]
pub(crate) struct NamedWindow {
    pub(crate) name: SmolStr,
    pub(crate) partition: Vec<Expr>,
    pub(crate) order: Vec<crate::plan::SortKey>,
    pub(crate) frame: Option<crate::parse::ast::FrameSpec>,
}

/// A query level.
#[derive(Debug)]
pub(crate) struct Level {
    pub(crate) items: Vec<ScopeItem>,
    pub(crate) clause: Clause,
    pub(crate) pending: Vec<PendingSubquery>,
    pub(crate) aggs: Aggregates,
    pub(crate) in_aggregate: bool,
    pub(crate) in_window: bool,
    pub(crate) windows: Vec<WindowGroup>,
    /// Subqueries in calls of window functions. They are needed for all rows, even if the call is in a branch of CASE.
    pub(crate) window_subqueries: Vec<PendingSubquery>,
    pub(crate) named: Vec<NamedWindow>,
    pub(crate) sets: Vec<SetCall>,
    /// Outer levels cannot be seen from here (views, stored expressions).
    pub(crate) opaque: bool,
}

impl Level {
    pub(crate) fn new() -> Level {
        Level {
            items: Vec::new(),
            clause: Clause::Select,
            pending: Vec::new(),
            aggs: Aggregates::default(),
            in_aggregate: false,
            in_window: false,
            windows: Vec::new(),
            window_subqueries: Vec::new(),
            named: Vec::new(),
            sets: Vec::new(),
            opaque: false,
        }
    }
}

/// A row as a value.
pub(crate) struct WholeRow {
    pub(crate) cols: Vec<ScopeCol>,
    /// If all of these columns are NULL, the outer join has no row here. Empty if there always is a row.
    pub(crate) absent: Vec<ColId>,
    /// The table or view, if it is a row of one.
    pub(crate) table: Option<DescriptorId>,
    /// See [`ScopeItem::returns`].
    pub(crate) returns: Option<&'static CompositeType>,
}

/// What a name refers to.
pub(crate) enum Referent {
    Column(ColId),
    /// A whole row.
    Row(WholeRow),
    /// The system column tableoid: the table, and what [`WholeRow::absent`] says.
    TableOid(DescriptorId, Vec<ColId>),
    /// The system column ctid: the columns that identify a row, if the table has such.
    Ctid(Option<RowKey>),
}

impl Binder<'_> {
    /// Finds a column by name: `a`, `t.a`, `s.t.a`, `d.s.t.a`.
    pub(crate) fn resolve(&mut self, name: &[Name], pos: Pos) -> Result<Referent> {
        match name {
            [column] => self.resolve_bare(column, pos),
            [table, column] => self.resolve_qualified(None, table, column, pos),
            [schema, table, column] => self.resolve_qualified(Some(schema), table, column, pos),
            [_, schema, table, column] => self.resolve_qualified(Some(schema), table, column, pos),
            _ => {
                let text: Vec<&str> = name.iter().map(|n| n.text.as_str()).collect();
                Err(Error::new(
                    sqlstate::SYNTAX_ERROR,
                    format!("improper qualified name (too many dotted names): {}", text.join(".")),
                )
                .at(pos as usize))
            }
        }
    }

    fn resolve_bare(&mut self, column: &Name, pos: Pos) -> Result<Referent> {
        let mut whole: Option<WholeRow> = None;
        let items = self.levels.iter().flat_map(|level| &level.items).filter(|item| item.cols_visible);
        let name = ColumnName::among(&column.text, items.flat_map(|item| &item.cols));
        for level in self.levels.iter().rev() {
            let mut found: Option<ColId> = None;
            for item in level.items.iter().filter(|i| i.cols_visible) {
                let hits = item.cols.iter().filter(|c| name.means(c));
                for hit in hits {
                    if item.lateral_only && !self.lateral {
                        continue;
                    }
                    if item.lateral_bad {
                        return Err(bad_lateral(&column.text, true, pos));
                    }
                    if found.is_some() {
                        return Err(ambiguous(&column.text, pos));
                    }
                    found = Some(hit.id);
                }
            }
            if let Some(id) = found {
                self.seen.push((id, pos));
                self.note_column(id, column);
                self.note_bare(id, column);
                return Ok(Referent::Column(id));
            }
            if matches!(column.text.as_str(), "tableoid" | "ctid") {
                let shown =
                    level.items.iter().filter(|i| i.cols_visible && (!i.lateral_only || self.lateral));
                let mut found = shown.filter_map(|item| self.system_value(item, column));
                if let Some(first) = found.next() {
                    return if found.next().is_some() {
                        Err(ambiguous(&column.text, pos))
                    } else {
                        Ok(first)
                    };
                }
            }
            if whole.is_none()
                && let Some(item) =
                    level.items.iter().find(|i| i.rel_visible && i.name.as_ref() == Some(&column.text))
            {
                if item.scalar
                    && let Some(only) = item.cols.first()
                {
                    self.seen.push((only.id, pos));
                    return Ok(Referent::Column(only.id));
                }
                whole = Some(self.whole_row(item));
            }
            if level.opaque {
                break;
            }
        }
        if let Some(row) = whole {
            for col in &row.cols {
                self.seen.push((col.id, pos));
            }
            return Ok(Referent::Row(row));
        }
        if let Some(kind) = system_column(&column.text) {
            return Err(kind.at(pos as usize));
        }
        let mut error =
            Error::new(sqlstate::UNDEFINED_COLUMN, format!("column \"{}\" does not exist", column.text))
                .at(pos as usize);
        if let Some(hint) = self.column_hint(None, &column.text) {
            error = error.hint(hint);
        }
        Err(error)
    }

    fn resolve_qualified(
        &mut self,
        schema: Option<&Name>,
        table: &Name,
        column: &Name,
        pos: Pos,
    ) -> Result<Referent> {
        let mut invisible = false;
        for level in self.levels.iter().rev() {
            let mut matching = level.items.iter().filter(|i| {
                i.name.as_ref() == Some(&table.text)
                    && schema.is_none_or(|s| i.schema.as_ref() == Some(&s.text))
                    && (!i.lateral_only || self.lateral)
            });
            let found = matching.find(|i| i.rel_visible);
            if let Some(item) = found {
                if item.lateral_bad {
                    return Err(bad_lateral(&table.text, false, pos));
                }
                let name = ColumnName::among(&column.text, &item.cols);
                let mut hits = item.cols.iter().filter(|c| name.means(c));
                let Some(hit) = hits.next() else {
                    if matches!(column.text.as_str(), "tableoid" | "ctid")
                        && let Some(found) = self.system_value(item, column)
                    {
                        return Ok(found);
                    }
                    if let Some(kind) = system_column(&column.text) {
                        return Err(kind.at(pos as usize));
                    }
                    let mut error = Error::new(
                        sqlstate::UNDEFINED_COLUMN,
                        format!("column {}.{} does not exist", table.text, column.text),
                    )
                    .at(pos as usize);
                    if let Some(hint) = self.column_hint(Some(&table.text), &column.text) {
                        error = error.hint(hint);
                    }
                    return Err(error);
                };
                if hits.next().is_some() {
                    return Err(ambiguous(&column.text, pos));
                }
                let id = hit.id;
                self.seen.push((id, pos));
                self.note_column(id, column);
                return Ok(Referent::Column(id));
            }
            invisible |= level.items.iter().any(|i| i.name.as_ref() == Some(&table.text));
            if level.opaque {
                break;
            }
        }
        Err(self.missing_from(&table.text, invisible, pos))
    }

    /// The system column tableoid or ctid of an item. Views do not have them.
    fn system_value(&self, item: &ScopeItem, column: &Name) -> Option<Referent> {
        let table = self.catalog.table_by_id(item.table?)?;
        let has_rows = !matches!(table.kind, RelationKind::View { .. });
        has_rows.then(|| match column.text.as_str() {
            "ctid" => Referent::Ctid(self.ctid_key(item)),
            _ => Referent::TableOid(table.id, self.whole_row(item).absent),
        })
    }

    pub(crate) fn missing_from(&self, table: &str, invisible: bool, pos: Pos) -> Error {
        let invisible = invisible || self.masked.iter().any(|i| i.name.as_deref() == Some(table));
        let error = if invisible {
            Error::new(
                sqlstate::UNDEFINED_TABLE,
                format!("invalid reference to FROM-clause entry for table \"{table}\""),
            )
            .hint(format!(
                "There is an entry for table \"{table}\", but it cannot be referenced from this part of the query."
            ))
        } else {
            let mut error = Error::new(
                sqlstate::UNDEFINED_TABLE,
                format!("missing FROM-clause entry for table \"{table}\""),
            );
            // The table is in FROM, but has an alias.
            let aliased = self.levels.iter().rev().flat_map(|l| &l.items).find_map(|i| {
                let id = i.table?;
                let found = self.catalog.table_by_id(id)?;
                (found.name == table && i.name.as_deref() != Some(table)).then(|| i.name.clone())?
            });
            if let Some(alias) = aliased {
                error = Error::new(
                    sqlstate::UNDEFINED_TABLE,
                    format!("invalid reference to FROM-clause entry for table \"{table}\""),
                )
                .hint(format!("Perhaps you meant to reference the table alias \"{alias}\"."));
            }
            error
        };
        error.at(pos as usize)
    }

    /// `Perhaps you meant to reference the column "t.a".` for a near miss.
    fn column_hint(&self, table: Option<&str>, wanted: &str) -> Option<String> {
        let mut best: Option<(usize, String)> = None;
        let mut equal = 0;
        for item in self.levels.iter().rev().flat_map(|l| &l.items) {
            let Some(name) = &item.name else { continue };
            if table.is_some_and(|t| t != name.as_str()) {
                continue;
            }
            for col in item.cols.iter().filter(|c| !c.hidden) {
                let distance = edit_distance(wanted, &col.name);
                if distance > 3 || distance * 2 > wanted.chars().count() {
                    continue;
                }
                match &best {
                    Some((d, _)) if *d < distance => {}
                    Some((d, _)) if *d == distance => equal += 1,
                    _ => {
                        best = Some((distance, format!("{name}.{}", col.name)));
                        equal = 0;
                    }
                }
            }
        }
        let (_, found) = best?;
        (equal == 0).then(|| format!("Perhaps you meant to reference the column \"{found}\"."))
    }

    /// The columns of `t.*`.
    pub(crate) fn resolve_star(&mut self, name: &[Name], pos: Pos) -> Result<WholeRow> {
        let (schema, table) = match name {
            [table] => (None, table),
            [schema, table] => (Some(schema), table),
            [_, schema, table] => (Some(schema), table),
            _ => return Err(Error::new(sqlstate::SYNTAX_ERROR, "improper qualified name").at(pos as usize)),
        };
        let mut invisible = false;
        for level in self.levels.iter().rev() {
            let found = level.items.iter().find(|i| {
                i.rel_visible
                    && i.name.as_ref() == Some(&table.text)
                    && schema.is_none_or(|s| i.schema.as_ref() == Some(&s.text))
                    && (!i.lateral_only || self.lateral)
            });
            if let Some(item) = found {
                let row = self.whole_row(item);
                for col in &row.cols {
                    self.seen.push((col.id, pos));
                }
                return Ok(row);
            }
            invisible |= level.items.iter().any(|i| i.name.as_ref() == Some(&table.text));
            if level.opaque {
                break;
            }
        }
        Err(self.missing_from(&table.text, invisible, pos))
    }

    /// A row of an item. If an outer join has no row, all columns are NULL. For a table it is enough to test the
    /// columns of its primary index: they are never NULL in a row.
    pub(super) fn whole_row(&self, item: &ScopeItem) -> WholeRow {
        let cols: Vec<ScopeCol> = item.cols.iter().filter(|c| !c.hidden).cloned().collect();
        if !item.optional {
            return WholeRow { cols, absent: Vec::new(), table: item.table, returns: item.returns };
        }
        let table = item.table.and_then(|id| self.catalog.table_by_id(id));
        let key = table.as_ref().and_then(|table| match table.indexes.first()?.keys.first()?.what {
            IndexKeyKind::Column(id) => item.cols.get(table.column_ordinal(id)?),
            IndexKeyKind::Expression(..) => None,
        });
        let absent = match key {
            // A row that is written through a partitioned table has its row id only in the partition.
            Some(key) if key.hidden && table.as_ref().is_some_and(|table| table.is_partitioned()) => {
                let partition = item.cols.iter().find(|col| col.hidden && col.name == "tableoid");
                partition.into_iter().chain([key]).map(|col| col.id).collect()
            }
            Some(key) => vec![key.id],
            None => cols.iter().map(|c| c.id).collect(),
        };
        WholeRow { cols, absent, table: item.table, returns: item.returns }
    }

    /// Whether the binder is in an expression that the catalog keeps as text, such as a check.
    pub(crate) fn is_stored_expression(&self) -> bool {
        self.stored_text || self.levels.last().is_some_and(|l| l.clause.no_subquery().is_some())
    }

    /// Whether the catalog keeps the text of the bound expression, and not the text that the user has written.
    pub(crate) fn is_deparsed(&self) -> bool {
        use Clause::{Check, Default, Generated, IndexExpr, IndexPredicate, Policy, RowFilter, TriggerWhen};
        let clause = self.levels.last().map(|level| level.clause);
        self.stored_text
            || matches!(
                clause,
                Some(
                    Check
                        | Default
                        | Generated
                        | IndexExpr
                        | IndexPredicate
                        | Policy
                        | RowFilter
                        | TriggerWhen
                )
            )
    }

    /// A whole row as a value, with the names of its columns.
    pub(crate) fn row_value(&self, row: &WholeRow) -> Expr {
        let first = row.cols.first().map(|col| col.id);
        if let Some((_, whole)) = self.routine.whole_rows.iter().find(|(id, _)| Some(*id) == first) {
            return self.column(*whole);
        }
        let fields = row.cols.iter().map(|c| self.column(c.id)).collect();
        // The row has the type of its table, and so its names, even if an alias renames columns. The text of a stored
        // expression does not name the table.
        let table =
            row.table.filter(|_| !self.is_stored_expression()).and_then(|id| self.catalog.table_by_id(id));
        let names_of = |table: &catalog::TableDescriptor| -> Arc<[SmolStr]> {
            table.columns.iter().filter(|c| !c.hidden).map(|c| SmolStr::new(&c.name)).collect()
        };
        let table = table
            .filter(|table| table.kind != RelationKind::Virtual && names_of(table).len() == row.cols.len());
        let names: Arc<[SmolStr]> = match (table.as_deref(), row.returns) {
            (Some(table), _) => names_of(table),
            (None, Some(ty)) => ty.fields().iter().map(|field| field.name.clone()).collect(),
            (None, None) => row.cols.iter().map(|c| c.name.clone()).collect(),
        };
        let value = self.unless_absent(Expr::Row(fields, Some(names)), &row.absent);
        match table {
            Some(table) => Expr::Cast {
                expr: Box::new(value),
                to: self.catalog.row_type(&table).into(),
                explicit: false,
            },
            None => value,
        }
    }

    /// A value that is NULL if there is no row. There is none if all of these columns are NULL.
    pub(crate) fn unless_absent(&self, value: Expr, absent: &[ColId]) -> Expr {
        if absent.is_empty() {
            return value;
        }
        let tests = absent.iter().map(|id| Expr::is_null_value(self.column(*id))).collect();
        let ty = value.ty();
        Expr::Case {
            whens: vec![(Expr::And(tests), Expr::Const(Datum::Null, ty))],
            otherwise: Some(Box::new(value)),
            ty,
        }
    }

    /// Names and types of a record's fields, as far as they are known.
    pub(crate) fn fields_of(&self, value: &Expr) -> Option<Arc<[(SmolStr, Type)]>> {
        if let Some(composite) = value.ty().composite() {
            return Some(composite.fields().iter().map(|field| (field.name.clone(), field.ty.ty)).collect());
        }
        match value {
            Expr::Column(id, _) => self.cols.get(*id as usize)?.fields.clone(),
            Expr::Row(items, None) => {
                Some(items.iter().zip(1..).map(|(item, n)| (format!("f{n}").into(), item.ty())).collect())
            }
            Expr::Cast { expr, to, .. } if to.ty == Type::Record => self.fields_of(expr),
            Expr::Row(items, Some(names)) => {
                Some(names.iter().cloned().zip(items.iter().map(Expr::ty)).collect())
            }
            Expr::Call { function, args, .. } if function.name == sql_eval::routine::NAME => {
                super::routine_call::result_fields(args)
            }
            Expr::Case { otherwise: Some(row), ty: Type::Record, .. } => self.fields_of(row),
            _ => None,
        }
    }

    /// Reads a column.
    pub(crate) fn column(&self, id: ColId) -> Expr {
        if let Some(value) = self.views.computed.iter().find(|c| c.id == id).and_then(|c| c.value.as_ref()) {
            return value.clone();
        }
        Expr::Column(id, self.cols.get(id as usize).map_or(Type::Unknown, |c| c.ty.ty))
    }
}

pub(super) fn ambiguous(column: &str, pos: Pos) -> Error {
    Error::new(sqlstate::AMBIGUOUS_COLUMN, format!("column reference \"{column}\" is ambiguous"))
        .at(pos as usize)
}

fn bad_lateral(name: &str, column: bool, pos: Pos) -> Error {
    let what = if column { "column" } else { "table" };
    Error::new(
        sqlstate::INVALID_COLUMN_REFERENCE,
        format!("invalid reference to FROM-clause entry for {what} \"{name}\""),
    )
    .detail("The combining JOIN type must be INNER or LEFT for a LATERAL reference.")
    .at(pos as usize)
}

fn system_column(name: &str) -> Option<Error> {
    matches!(name, "ctid" | "xmin" | "xmax" | "cmin" | "cmax")
        .then(|| Error::unsupported(format!("system column \"{name}\"")))
}

/// Levenshtein distance, over characters.
pub(super) fn edit_distance(a: &str, b: &str) -> usize {
    let b: Vec<char> = b.chars().collect();
    let mut row: Vec<usize> = (0..=b.len()).collect();
    for (i, ca) in a.chars().enumerate() {
        let mut corner = row[0];
        row[0] = i + 1;
        for (j, cb) in b.iter().enumerate() {
            let cost = corner + usize::from(ca != *cb);
            corner = row[j + 1];
            row[j + 1] = cost.min(row[j] + 1).min(corner + 1);
        }
    }
    *row.last().unwrap_or(&0)
}
