//! [`Node`]: a compiled expression. Its evaluation fills one column of the frame, for the selected rows.
//!
//! AND, OR, CASE and COALESCE evaluate a part only for the rows that the parts before it have left open.

use datum::types::{ColumnType, Type};
use datum::value::Datum;

use super::column::{Cell, Column, Form, Frame, Kind, Selection};
use super::documents::decoded;
use super::scalar::{Binary, Loop, Unary, select_numbers};
use crate::expr::EvalContext;
use crate::function::Function;
use crate::functions::cast_value;

#[derive(Debug)]
pub(super) struct Node {
    pub kind: Kind,
    /// Has its values. The columns of its parts come before it.
    pub column: usize,
    pub operation: Operation,
}

#[derive(Debug)]
pub(super) enum Operation {
    /// A constant, or a column that the loader fills.
    Ready,
    Unary(Unary, Box<Node>),
    Binary(Binary, Box<(Node, Node)>),
    /// AND (`decisive` is false) or OR.
    Junction {
        decisive: bool,
        parts: Vec<Node>,
    },
    /// Branches, each with conditions that must all be true. The last one has none.
    Case(Vec<(Vec<Node>, Node)>),
    Coalesce(Vec<Node>),
    /// Makes values of the arguments of each row, and calls the code that [`crate::Expr::eval`] calls.
    /// The kind is that of the result. The node has a wider one if a cast follows.
    Call(Callee, Vec<Argument>, Kind),
}

#[derive(Debug)]
pub(super) enum Callee {
    /// With the types of its arguments.
    Function(&'static Function, Vec<Type>),
    Cast {
        from: Type,
        to: ColumnType,
        explicit: bool,
    },
}

#[derive(Debug)]
pub(super) enum Argument {
    /// It may have any type.
    Constant(Datum),
    Computed(Node),
}

impl Node {
    /// Narrows a selection to the rows for which this condition is true. `None` if it gives up.
    pub fn select(&self, frame: &mut Frame, selection: &mut Selection) -> Option<()> {
        if let Operation::Binary(Binary::Compare(form @ (Form::Word | Form::Decimal), comparison), operands) =
            &self.operation
        {
            let (left, right) = &**operands;
            left.evaluate(frame, selection)?;
            right.evaluate(frame, selection)?;
            let columns = (&frame.columns[left.column], &frame.columns[right.column]);
            return select_numbers(*form, *comparison, columns, &frame.rows, selection);
        }
        self.evaluate(frame, selection)?;
        let truths = &frame.columns[self.column];
        selection.retain(|row| truths[usize::from(row)].is_true());
        Some(())
    }

    /// `None` if it gives up.
    pub fn evaluate(&self, frame: &mut Frame, selection: &Selection) -> Option<()> {
        match &self.operation {
            _ if selection.is_empty() => Some(()),
            Operation::Ready => Some(()),
            Operation::Unary(operation, input) => {
                input.evaluate(frame, selection)?;
                let (inputs, out, rows) = frame.split(self.column);
                operation.run(Loop { input: &inputs[input.column], out, selection }, rows)
            }
            Operation::Binary(operation, operands) => {
                let (left, right) = &**operands;
                left.evaluate(frame, selection)?;
                right.evaluate(frame, selection)?;
                let (inputs, out, rows) = frame.split(self.column);
                operation.run(
                    Loop { input: &inputs[left.column], out, selection },
                    &inputs[right.column],
                    rows,
                )
            }
            Operation::Junction { decisive, parts } => self.junction(*decisive, parts, frame, selection),
            Operation::Case(branches) => self.case(branches, frame, selection),
            Operation::Coalesce(parts) => self.coalesce(parts, frame, selection),
            Operation::Call(callee, args, kind) => self.call(callee, args, *kind, frame, selection),
        }
    }

    /// Evaluates a part. Returns its column, and the node's own.
    fn part<'f>(
        &self,
        part: &Node,
        frame: &'f mut Frame,
        open: &Selection,
    ) -> Option<(&'f Column, &'f mut Column)> {
        part.evaluate(frame, open)?;
        let (inputs, out, _) = frame.split(self.column);
        Some((&inputs[part.column], out))
    }

    fn junction(
        &self,
        decisive: bool,
        parts: &[Node],
        frame: &mut Frame,
        selection: &Selection,
    ) -> Option<()> {
        let (mut open, out) = (selection.clone(), &mut frame.columns[self.column]);
        for &row in selection.rows() {
            out[usize::from(row)] = Cell::bool(!decisive);
        }
        for part in parts {
            let (truths, out) = self.part(part, frame, &open)?;
            open.retain(|row| {
                let (truth, out) = (truths[usize::from(row)], &mut out[usize::from(row)]);
                let decides = !truth.is_null & (truth.is_true() == decisive);
                // A NULL stays until a later part decides.
                out.is_null = !decides & (out.is_null | truth.is_null);
                out.word = i64::from(!out.is_null & truth.is_true());
                !decides
            });
        }
        Some(())
    }

    fn case(&self, branches: &[(Vec<Node>, Node)], frame: &mut Frame, selection: &Selection) -> Option<()> {
        let mut open = selection.clone();
        for (conditions, result) in branches {
            let mut chosen = open.clone();
            for condition in conditions {
                condition.select(frame, &mut chosen)?;
            }
            let (results, out) = self.part(result, frame, &chosen)?;
            for &row in chosen.rows() {
                out[usize::from(row)] = results[usize::from(row)];
            }
            open.remove(&chosen);
        }
        Some(())
    }

    fn coalesce(&self, parts: &[Node], frame: &mut Frame, selection: &Selection) -> Option<()> {
        let mut open = selection.clone();
        for part in parts {
            let (values, out) = self.part(part, frame, &open)?;
            open.retain(|row| {
                out[usize::from(row)] = values[usize::from(row)];
                values[usize::from(row)].is_null
            });
        }
        Some(())
    }

    fn call(
        &self,
        callee: &Callee,
        args: &[Argument],
        kind: Kind,
        frame: &mut Frame,
        selection: &Selection,
    ) -> Option<()> {
        let mut values = Vec::with_capacity(args.len());
        for arg in args {
            values.push(match arg {
                Argument::Constant(value) => value.clone(),
                Argument::Computed(node) => node.evaluate(frame, selection).map(|()| Datum::Null)?,
            });
        }
        let (inputs, out, rows) = frame.split(self.column);
        let ctx = EvalContext::none();
        for &row in selection.rows() {
            for (at, arg) in args.iter().enumerate() {
                if let Argument::Computed(node) = arg {
                    let cell = inputs[node.column][usize::from(row)];
                    values[at].set(match node.kind {
                        Kind::Jsonb => decoded(cell, rows)?,
                        other => other.datum(cell, rows),
                    });
                }
            }
            let result = match callee {
                Callee::Function(function, types) => function.call(&values, types, &ctx),
                Callee::Cast { from, to, explicit } => {
                    cast_value(values.first()?.clone(), *from, *to, *explicit, &ctx)
                }
            };
            datum::interrupt::check().ok()?;
            out[usize::from(row)] = kind.cell(&result.ok()?, rows)?;
        }
        Some(())
    }
}
