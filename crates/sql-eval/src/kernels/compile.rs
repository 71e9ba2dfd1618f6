//! [`Compiler`]: makes [`Node`]s of expressions, and gives each a column. It returns `None` for an expression that has
//! no kernels.

use std::sync::Arc;

use datum::datetime::{DayField, TimeZone, Truncation};
use datum::row::RowLayout;
use datum::types::{ColumnType, Type};
use datum::value::Datum;
use datum::volatility::Volatility;

use super::column::{BATCH_ROWS, Cell, Form, Frame, Kind};
use super::documents::Path;
use super::like::Pattern;
use super::load::{Load, Loader, Loads};
use super::node::{Argument, Callee, Node, Operation};
use super::rows::{KeyReader, StoredRows};
use super::scalar::{Binary, Operator, Unary, trimmed};
use crate::eval::is_padded;
use crate::expr::{Expr, InList};
use crate::function::{ArgType, Comparison, Function};
use crate::functions::zoned;
use crate::semantics::corrections::may_differ;

/// A column has 4 KiB.
const COLUMNS_MAX: usize = 512;
/// Nodes recurse without a check of the stack.
const DEPTH_MAX: usize = 32;
/// A longer IN list is searched by its hash set.
const LINEAR_SEARCH_MAX: usize = 8;
/// The functions whose numerics mostly fit a column. A quotient or a root has 16 digits or more, and mostly does not.
const SHORT_NUMERICS: &[&str] = &[
    "abs",
    "ceil",
    "ceiling",
    "extract",
    "floor",
    "mod",
    "numeric_mod",
    "numeric_uminus",
    "round",
    "sign",
    "trunc",
];

pub(super) struct Compiler<'p> {
    layout: &'p RowLayout,
    /// The first value of each column, which a constant keeps.
    columns: Vec<Cell>,
    loads: Vec<Load>,
    rows: StoredRows,
    depth: usize,
    /// Set during [`Compiler::over_joined_rows`].
    joined: Option<Vec<JoinedColumn>>,
}

/// A column of joined rows that nodes read. The caller must fill it.
pub(super) struct JoinedColumn {
    /// Its position in the program's row.
    pub place: u32,
    pub kind: Kind,
    pub column: usize,
    /// The column of the frame that has its values for the stored rows, unless it belongs to a table.
    pub stored: Option<usize>,
}

/// A state of the compiler to which it can return.
#[derive(Clone, Copy)]
pub(super) struct Mark {
    columns: usize,
    loads: usize,
}

/// The conditions that [`Expr::eval_bool`] tests one after the other, until one is not true.
pub(crate) fn conjuncts(condition: &Expr) -> Vec<&Expr> {
    let (mut found, mut pending) = (Vec::new(), vec![condition]);
    while let Some(expr) = pending.pop() {
        match expr {
            Expr::And(parts) => pending.extend(parts.iter().rev()),
            other => found.push(other),
        }
    }
    found
}

impl<'p> Compiler<'p> {
    pub fn new(layout: &'p RowLayout) -> Compiler<'p> {
        Compiler {
            layout,
            columns: Vec::new(),
            loads: Vec::new(),
            rows: StoredRows::new(),
            depth: 0,
            joined: None,
        }
    }

    /// Compiles one step of a program. Returns it with the columns that no earlier step decodes. Steps must run in the
    /// order of these calls.
    pub fn step<T>(&mut self, compile: impl FnOnce(&mut Self) -> Option<T>) -> Option<(Loads, T)> {
        let mark = self.mark();
        let Some(step) = compile(self) else {
            self.roll_back(mark);
            return None;
        };
        let columns = self.loads[mark.loads..].to_vec();
        let in_key = |ordinal| columns.iter().any(|load| load.entry.is_none() && load.ordinal == ordinal);
        let key = columns.iter().any(|load| load.entry.is_none()).then(|| {
            self.layout.decoder_into(self.layout.width as usize, |ordinal| in_key(ordinal).then_some(ordinal))
        });
        Some((Loads { columns, key }, step))
    }

    /// Compiles nodes that see joined rows in place of stored ones. Returns them with the columns that they read.
    pub fn over_joined_rows<T>(
        &mut self,
        compile: impl FnOnce(&mut Self) -> Option<T>,
    ) -> Option<(T, Vec<JoinedColumn>)> {
        self.joined = Some(Vec::new());
        let compiled = compile(self);
        compiled.zip(self.joined.take())
    }

    pub fn mark(&self) -> Mark {
        Mark { columns: self.columns.len(), loads: self.loads.len() }
    }

    /// Forgets all nodes since the mark.
    pub(crate) fn roll_back(&mut self, mark: Mark) {
        self.columns.truncate(mark.columns);
        self.loads.truncate(mark.loads);
    }

    pub fn finish(mut self, keys: KeyReader, reads_values: bool) -> (Frame, Loader) {
        self.rows.open(reads_values);
        let columns = self.columns.iter().map(|cell| [*cell; BATCH_ROWS]).collect();
        (Frame { rows: self.rows, columns }, Loader::new(&self.loads, self.layout, keys))
    }

    pub fn condition(&mut self, expr: &Expr) -> Option<Node> {
        self.value_of(Kind::Bool, expr)
    }

    pub fn value(&mut self, expr: &Expr) -> Option<Node> {
        self.nested(|compiler| compiler.node(expr))
    }

    /// A value for a call, a cast or IS NULL. Only these take a document.
    fn argument(&mut self, expr: &Expr) -> Option<Node> {
        if expr.ty() == Type::Jsonb { self.document(expr) } else { self.value(expr) }
    }

    /// A column of the type `jsonb`, or a field of it.
    fn document(&mut self, expr: &Expr) -> Option<Node> {
        let node = match expr {
            Expr::Column(place, ty) => self.column(*place, *ty)?,
            Expr::Call { function, args, .. } => {
                let (path, document) = Path::of(function, args)?;
                self.field(path, document)?
            }
            _ => return None,
        };
        (node.kind == Kind::Jsonb).then_some(node)
    }

    fn field(&mut self, path: Path, document: &Expr) -> Option<Node> {
        let document = self.nested(|compiler| compiler.document(document))?;
        self.unary(if path.is_text { Kind::Text } else { Kind::Jsonb }, Unary::Field(path), document)
    }

    fn nested(&mut self, compile: impl FnOnce(&mut Self) -> Option<Node>) -> Option<Node> {
        if self.depth == DEPTH_MAX {
            return None;
        }
        self.depth += 1;
        let node = compile(self);
        self.depth -= 1;
        node
    }

    pub fn values<'e>(&mut self, exprs: impl IntoIterator<Item = &'e Expr>) -> Option<Vec<Node>> {
        exprs.into_iter().map(|expr| self.value(expr)).collect()
    }

    /// A value where the condition is true, and NULL elsewhere.
    pub(crate) fn value_where(&mut self, condition: &Expr, expr: &Expr) -> Option<Node> {
        let (conditions, value) = (self.conditions(condition)?, self.value(expr)?);
        let kind = value.kind;
        let otherwise = self.constant(kind, Cell::NULL)?;
        self.add(kind, Operation::Case(vec![(conditions, value), (Vec::new(), otherwise)]))
    }

    fn value_of(&mut self, kind: Kind, expr: &Expr) -> Option<Node> {
        match expr {
            Expr::Const(Datum::Null, _) => self.constant(kind, Cell::NULL),
            _ => self.value(expr).filter(|node| node.kind == kind),
        }
    }

    fn values_of<'e>(&mut self, kind: Kind, exprs: impl IntoIterator<Item = &'e Expr>) -> Option<Vec<Node>> {
        exprs.into_iter().map(|expr| self.value_of(kind, expr)).collect()
    }

    /// The [`conjuncts`] of a condition.
    pub fn conditions(&mut self, expr: &Expr) -> Option<Vec<Node>> {
        self.values_of(Kind::Bool, conjuncts(expr))
    }

    fn node(&mut self, expr: &Expr) -> Option<Node> {
        if let Some(inner) = expr.relabelled() {
            return self.value(inner);
        }
        match expr {
            Expr::Const(value, ty) => {
                let kind = Kind::of(*ty)?;
                let cell = kind.cell(value, &mut self.rows)?;
                self.constant(kind, cell)
            }
            Expr::Column(place, ty) => self.column(*place, *ty).filter(|node| node.kind != Kind::Jsonb),
            Expr::Call { function, args, ty } => self.call(function, args, Kind::of(*ty)?),
            Expr::Cast { expr, to, explicit } => self.cast(expr, *to, *explicit),
            Expr::And(parts) | Expr::Or(parts) => {
                let (decisive, parts) = (matches!(expr, Expr::Or(_)), self.values_of(Kind::Bool, parts)?);
                self.add(Kind::Bool, Operation::Junction { decisive, parts })
            }
            Expr::Not(inner) => {
                self.condition(inner).and_then(|inner| self.unary(Kind::Bool, Unary::Not, inner))
            }
            Expr::IsNull(inner) => {
                self.argument(inner).and_then(|inner| self.unary(Kind::Bool, Unary::IsNull, inner))
            }
            Expr::IsDistinct { left, right, negated } => {
                let (form, operands) = self.compared(left, right, left.ty() == Type::Bpchar, false)?;
                self.add(
                    Kind::Bool,
                    Operation::Binary(Binary::IsDistinct { form, negated: *negated }, operands),
                )
            }
            Expr::Case { whens, otherwise, ty } => {
                let (kind, null) = (Kind::of(*ty)?, Expr::Const(Datum::Null, *ty));
                let mut branches = Vec::new();
                for (condition, result) in whens {
                    branches.push((self.conditions(condition)?, self.value_of(kind, result)?));
                }
                branches.push((Vec::new(), self.value_of(kind, otherwise.as_deref().unwrap_or(&null))?));
                self.add(kind, Operation::Case(branches))
            }
            Expr::Coalesce(parts, ty) if !parts.is_empty() => {
                let kind = Kind::of(*ty)?;
                let parts = self.values_of(kind, parts)?;
                self.add(kind, Operation::Coalesce(parts))
            }
            Expr::In { left, list } => self.member(left, list),
            Expr::AnyAll { left, function, array, all } => {
                let Expr::Const(Datum::Array(array), _) = &**array else { return None };
                let is_padded = is_padded(function);
                if is_padded != (left.ty() == Type::Bpchar) {
                    return None;
                }
                let left = self.operand(left, is_padded)?;
                self.quantified(left, function.comparison?, *all, &array.items, is_padded)
            }
            _ => None,
        }
    }

    fn add(&mut self, kind: Kind, operation: Operation) -> Option<Node> {
        self.constant(kind, Cell::NULL).map(|node| Node { operation, ..node })
    }

    fn constant(&mut self, kind: Kind, cell: Cell) -> Option<Node> {
        let column = self.columns.len();
        self.columns.push(cell);
        (column < COLUMNS_MAX).then_some(Node { kind, column, operation: Operation::Ready })
    }

    fn unary(&mut self, kind: Kind, operation: Unary, input: Node) -> Option<Node> {
        self.add(kind, Operation::Unary(operation, Box::new(input)))
    }

    fn column(&mut self, place: u32, ty: Type) -> Option<Node> {
        let Some(joined) = &self.joined else { return self.stored_column(place) };
        if let Some(known) = joined.iter().find(|known| known.place == place) {
            return Some(Node { kind: known.kind, column: known.column, operation: Operation::Ready });
        }
        let (kind, stored) = match place < self.layout.width {
            true => self.stored_column(place).map(|node| (node.kind, Some(node.column)))?,
            false => (Kind::of(ty)?, None),
        };
        let node = self.add(kind, Operation::Ready)?;
        self.joined.as_mut()?.push(JoinedColumn { place, kind, column: node.column, stored });
        Some(node)
    }

    fn stored_column(&mut self, ordinal: u32) -> Option<Node> {
        if let Some(load) = self.loads.iter().find(|load| load.ordinal == ordinal) {
            return Some(Node { kind: load.kind, column: load.column, operation: Operation::Ready });
        }
        let (ty, kind, entry) = match self.layout.value.iter().find(|column| column.ordinal == ordinal) {
            Some(column) => {
                let kind = if column.ty == Type::Jsonb { Kind::Jsonb } else { Kind::of(column.ty)? };
                (column.ty, kind, Some((column.id, kind.cell(&column.missing, &mut self.rows)?)))
            }
            None => {
                let ty = self.layout.key.iter().find(|column| column.ordinal == ordinal)?.ty;
                (ty, Kind::of(ty)?, None)
            }
        };
        let node = self.add(kind, Operation::Ready)?;
        self.loads.push(Load { ordinal, ty, kind: node.kind, column: node.column, entry });
        Some(node)
    }

    /// A value as it is compared.
    fn operand(&mut self, expr: &Expr, is_padded: bool) -> Option<Node> {
        let node = self.value(expr)?;
        if !is_padded || node.kind != Kind::Text {
            return Some(node);
        }
        if expr.is_const() {
            self.columns[node.column] = trimmed(self.columns[node.column], &self.rows);
            return Some(node);
        }
        self.unary(Kind::Text, Unary::Trim, node)
    }

    /// The two sides of a comparison, in one form.
    fn compared(
        &mut self,
        left: &Expr,
        right: &Expr,
        is_padded: bool,
        converts_dates: bool,
    ) -> Option<(Form, Box<(Node, Node)>)> {
        let (mut left, mut right) = (self.operand(left, is_padded)?, self.operand(right, is_padded)?);
        match (left.kind, right.kind) {
            (Kind::Date, Kind::Timestamp) if converts_dates => {
                left = self.unary(Kind::Timestamp, Unary::Moment, left)?
            }
            (Kind::Timestamp, Kind::Date) if converts_dates => {
                right = self.unary(Kind::Timestamp, Unary::Moment, right)?
            }
            _ => {}
        }
        left.kind.compares_with(right.kind).then(|| (left.kind.form(), Box::new((left, right))))
    }

    fn member(&mut self, left: &Expr, list: &Arc<InList>) -> Option<Node> {
        let (set, is_padded) = (list.set.as_ref()?, left.ty() == Type::Bpchar);
        let left = self.operand(left, is_padded)?;
        match set.members_up_to(LINEAR_SEARCH_MAX) {
            // The set has dropped the padding of its members.
            Some(members) => self.quantified(left, Comparison::Eq, false, &members, false),
            None => {
                self.unary(Kind::Bool, Unary::InSet { kind: left.kind, list: list.clone(), is_padded }, left)
            }
        }
    }

    fn quantified(
        &mut self,
        left: Node,
        comparison: Comparison,
        all: bool,
        values: &[Datum],
        is_padded: bool,
    ) -> Option<Node> {
        // Without values, even NULL has an answer.
        values.first()?;
        let mut items = Vec::with_capacity(values.len());
        for value in values.iter().filter(|value| !value.is_null()) {
            let (kind, cell) =
                Cell::of(value, &mut self.rows).filter(|(kind, _)| kind.compares_with(left.kind))?;
            items.push(if is_padded && kind == Kind::Text { trimmed(cell, &self.rows) } else { cell });
        }
        let (form, has_null) = (left.kind.form(), items.len() < values.len());
        self.unary(Kind::Bool, Unary::Quantified { form, comparison, all, items, has_null }, left)
    }

    fn call(&mut self, function: &'static Function, args: &[Expr], kind: Kind) -> Option<Node> {
        if function.volatility == Volatility::Volatile {
            return None;
        }
        if let Some((path, document)) = Path::of(function, args) {
            return self.field(path, document).filter(|node| node.kind == kind);
        }
        if let Some((operation, time)) = of_time(function, args, kind) {
            let time = self.value(time).filter(|node| Some(node.kind) == Kind::of(time.ty()))?;
            return self.unary(kind, operation, time);
        }
        // The legacy twin of a function has its name, and typed code.
        if let ([left, right], None) = (args, function.typed) {
            if let Some(comparison) = function.comparison {
                let (form, operands) = self.compared(left, right, is_padded(function), true)?;
                return self.add(Kind::Bool, Operation::Binary(Binary::Compare(form, comparison), operands));
            }
            let parameter = |at: usize| match function.args.get(at) {
                Some(ArgType::Exact(ty)) => Kind::of(*ty),
                _ => None,
            };
            if let (Some(first), Some(second)) = (parameter(0), parameter(1)) {
                if let Some(operation) = arithmetic(function, first, second, kind) {
                    let operands = Box::new((self.value_of(first, left)?, self.value_of(second, right)?));
                    return self.add(kind, Operation::Binary(operation, operands));
                }
                if let (Some(symbol @ ("~~" | "!~~")), Expr::Const(Datum::Text(pattern), _)) =
                    (function.operator, right)
                {
                    let like = Unary::Like { pattern: Pattern::new(pattern), negated: symbol == "!~~" };
                    let text = self.value_of(Kind::Text, left)?;
                    return self.unary(Kind::Bool, like, text);
                }
                if let ("extract", Expr::Const(Datum::Text(name), _), Kind::Date) =
                    (function.name, left, second)
                    && let Some(field) = DayField::named(name)
                {
                    let date = self.value_of(Kind::Date, right)?;
                    return self.unary(Kind::Numeric, Unary::Extract(field), date);
                }
            }
        }
        let is_short = SHORT_NUMERICS.contains(&function.name) || std::ptr::eq(function, &zoned::EXTRACT);
        if kind == Kind::Numeric && !is_short {
            return None;
        }
        let argument = |expr: &Expr| match expr {
            Expr::Const(value, _) => Some(Argument::Constant(value.clone())),
            _ => self.argument(expr).map(Argument::Computed),
        };
        let arguments = args.iter().map(argument).collect::<Option<Vec<Argument>>>()?;
        let callee = Callee::Function(function, args.iter().map(Expr::ty).collect());
        self.add(kind, Operation::Call(callee, arguments, kind))
    }

    fn cast(&mut self, expr: &Expr, to: ColumnType, explicit: bool) -> Option<Node> {
        let (from, kind, input) = (expr.ty(), Kind::of(to.ty)?, self.argument(expr)?);
        if to.typmod < 0 && Kind::of(from) == Some(input.kind) {
            match (from, to.ty) {
                // The cells stay as they are: an integer is a decimal with the scale 0.
                (Type::Int2, Type::Int4)
                | (Type::Int2 | Type::Int4, Type::Int8)
                | (Type::Int2 | Type::Int4 | Type::Int8, Type::Numeric)
                | (Type::Float4, Type::Float8) => return Some(Node { kind, ..input }),
                (Type::Int2 | Type::Int4 | Type::Int8, Type::Float8) => {
                    return self.unary(kind, Unary::IntToFloat, input);
                }
                (Type::Timestamp, Type::Date) => return self.unary(kind, Unary::Date, input),
                (Type::Bpchar, Type::Text | Type::Varchar) => return self.unary(kind, Unary::Trim, input),
                _ => {}
            }
        }
        self.add(
            kind,
            Operation::Call(Callee::Cast { from, to, explicit }, vec![Argument::Computed(input)], kind),
        )
    }
}

/// The kernel of a function whose other arguments are constant units and zones, and its argument that is a time.
fn of_time<'e>(function: &Function, args: &'e [Expr], result: Kind) -> Option<(Unary, &'e Expr)> {
    use Datum::Text;
    use Expr::Const;
    let (operation, time, types) = match args {
        // Another node sends the legacy twin of a function wherever both have the same results.
        _ if function.typed.is_some() && may_differ(function, args) => return None,
        [Const(Text(unit), _), time] if function.name == "date_trunc" => {
            (Unary::Truncate(Truncation::named(unit)?, None), time, (Type::Timestamp, Kind::Timestamp))
        }
        [Const(Text(unit), _), time, Const(Text(zone), _)] if std::ptr::eq(function, &zoned::TRUNCATE) => {
            let operation = Unary::Truncate(Truncation::named(unit)?, Some(TimeZone::parse_setting(zone)?));
            (operation, time, (Type::TimestampTz, Kind::TimestampTz))
        }
        [time, Const(Text(zone), _)] if std::ptr::eq(function, &zoned::TO_LOCAL) => {
            (Unary::ToLocal(TimeZone::parse_setting(zone)?), time, (Type::TimestampTz, Kind::Timestamp))
        }
        [Const(Text(zone), _), time] if function.name == "timezone" => {
            (Unary::ToLocal(TimeZone::parse(zone).ok()?), time, (Type::TimestampTz, Kind::Timestamp))
        }
        _ => return None,
    };
    (types == (time.ty(), result)).then_some((operation, time))
}

/// The kernel of an operator with these kinds of parameters and of result.
fn arithmetic(function: &Function, left: Kind, right: Kind, result: Kind) -> Option<Binary> {
    let operator = match function.operator? {
        "+" => Operator::Add,
        "-" => Operator::Subtract,
        "*" => Operator::Multiply,
        "/" => Operator::Divide,
        "%" => Operator::Remainder,
        _ => return None,
    };
    if !result.compares_with(left) || !result.compares_with(right) {
        return None;
    }
    match (result, operator) {
        (Kind::Float8, Operator::Remainder) | (Kind::Numeric, Operator::Divide | Operator::Remainder) => None,
        (Kind::Float8, _) => Some(Binary::Float(operator)),
        (Kind::Numeric, _) => Some(Binary::Decimal(operator)),
        _ => Some(Binary::Int(operator, result.int_range()?)),
    }
}
