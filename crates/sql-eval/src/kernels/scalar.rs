//! The loops over one and two columns. A loop returns `None` to give up.

use std::cmp::Ordering;
use std::sync::Arc;

use datum::datetime::{
    DATE_INFINITY, DATE_NEG_INFINITY, DayField, TimeZone, Truncation, is_infinite, timestamp_to_date,
    utc_to_local,
};
use datum::numeric::Decimal;
use datum::value::Datum;

use super::column::{Cell, Column, Form, Kind, Selection};
use super::documents::Path;
use super::like::Pattern;
use super::rows::StoredRows;
use crate::expr::InList;
use crate::function::Comparison;
use crate::functions::arithmetic::{add8, div8, mul8};
use crate::functions::compare::moment;

/// An operation on one column. All but `IsNull` give NULL for NULL.
#[derive(Debug)]
pub(super) enum Unary {
    Not,
    IsNull,
    /// Drops the padding of character(n).
    Trim,
    IntToFloat,
    /// The timestamp as which a date is compared.
    Moment,
    /// `extract` from a date.
    Extract(DayField),
    /// `date_trunc`, with a zone for a `timestamptz`.
    Truncate(Truncation, Option<TimeZone>),
    /// The local time of a `timestamptz`.
    ToLocal(TimeZone),
    /// The date of a timestamp.
    Date,
    /// A field of a `jsonb`.
    Field(Path),
    Like {
        pattern: Pattern,
        negated: bool,
    },
    /// Compares with each of some constants, as ANY or ALL do. There is at least one.
    Quantified {
        form: Form,
        comparison: Comparison,
        all: bool,
        items: Vec<Cell>,
        has_null: bool,
    },
    /// IN with a long list of constants.
    InSet {
        kind: Kind,
        list: Arc<InList>,
        is_padded: bool,
    },
}

/// An operation on two columns. All but `IsDistinct` give NULL for NULL.
#[derive(Clone, Copy, Debug)]
pub(super) enum Binary {
    Compare(Form, Comparison),
    IsDistinct {
        form: Form,
        negated: bool,
    },
    /// With the range of the result's type.
    Int(Operator, (i64, i64)),
    Float(Operator),
    Decimal(Operator),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operator {
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
}

/// The orders for which a comparison holds, one bit for each. So no branch depends on the values.
#[derive(Clone, Copy)]
struct Orders(u8);

impl Orders {
    fn of(comparison: Comparison) -> Orders {
        let bit = |order: Ordering| u8::from(comparison.holds(order)) << (order as i8 + 1);
        Orders(bit(Ordering::Less) | bit(Ordering::Equal) | bit(Ordering::Greater))
    }

    #[inline(always)]
    fn contains(self, order: Ordering) -> bool {
        (self.0 >> (order as i8 + 1)) & 1 != 0
    }
}

/// The selected cells of a column, and the column for the results.
pub(super) struct Loop<'a> {
    pub input: &'a Column,
    pub out: &'a mut Column,
    pub selection: &'a Selection,
}

impl Loop<'_> {
    #[inline(always)]
    fn each(self, mut compute: impl FnMut(Cell, usize) -> Option<Cell>) -> Option<()> {
        for &row in self.selection.rows() {
            let row = usize::from(row);
            self.out[row] = compute(self.input[row], row)?;
        }
        Some(())
    }

    #[inline(always)]
    fn map(self, compute: impl Fn(Cell) -> Option<Cell>) -> Option<()> {
        self.each(|a, _| if a.is_null { Some(Cell::NULL) } else { compute(a) })
    }

    #[inline(always)]
    fn zip(self, other: &Column, compute: impl Fn(Cell, Cell) -> Option<Cell>) -> Option<()> {
        self.each(
            |a, row| if a.is_null | other[row].is_null { Some(Cell::NULL) } else { compute(a, other[row]) },
        )
    }
}

impl Unary {
    #[inline(never)]
    pub fn run(&self, cells: Loop<'_>, rows: &mut StoredRows) -> Option<()> {
        match self {
            Unary::Not => cells.map(|a| Some(Cell::bool(!a.is_true()))),
            Unary::IsNull => cells.each(|a, _| Some(Cell::bool(a.is_null))),
            Unary::Trim => cells.map(|a| Some(trimmed(a, rows))),
            Unary::IntToFloat => cells.map(|a| Some(Cell::float(a.word as f64))),
            Unary::Moment => cells.map(|a| moment(&Datum::Date(a.word as i32), None).map(Cell::int)),
            Unary::Extract(field) => cells.map(|a| match a.word as i32 {
                DATE_INFINITY | DATE_NEG_INFINITY => None,
                date => Cell::decimal(Decimal::of(&field.of(date)?)?),
            }),
            Unary::Truncate(unit, zone) => cells.map(|a| match zone {
                _ if is_infinite(a.word) => Some(a),
                Some(zone) => unit.in_zone(a.word, zone).ok().map(Cell::int),
                None => unit.of(a.word).map(Cell::int),
            }),
            Unary::ToLocal(zone) => cells.map(|a| utc_to_local(a.word, zone).ok().map(Cell::int)),
            Unary::Date => cells.map(|a| Some(Cell::int(timestamp_to_date(a.word).ok()?.into()))),
            Unary::Field(path) => cells.each(|a, _| if a.is_null { Some(a) } else { path.follow(a, rows) }),
            Unary::Like { pattern, negated } => {
                cells.map(|a| Some(Cell::bool(pattern.matches(rows.text(a))? != *negated)))
            }
            Unary::Quantified { form, comparison, all, items, has_null } => {
                let (form, all, orders) = (*form, *all, Orders::of(*comparison));
                let undecided = if *has_null { Cell::NULL } else { Cell::bool(all) };
                let needs_order = !matches!(comparison, Comparison::Eq | Comparison::Ne);
                cells.map(|a| {
                    for item in items {
                        let holds = match needs_order {
                            true => orders.contains(form.order(a, *item, rows)?),
                            false => form.equals(a, *item, rows)? == orders.contains(Ordering::Equal),
                        };
                        if holds != all {
                            return Some(Cell::bool(holds));
                        }
                    }
                    Some(undecided)
                })
            }
            Unary::InSet { kind, list, is_padded } => {
                let set = list.set.as_ref()?;
                cells.map(|a| {
                    Some(Cell::truth(match kind {
                        Kind::Text => set.contains_text(std::str::from_utf8(rows.text(a)).ok()?, *is_padded),
                        _ => set.contains(&kind.datum(a, rows), *is_padded),
                    }))
                })
            }
        }
    }
}

/// A text without the blanks at its end.
#[inline(always)]
pub(super) fn trimmed(cell: Cell, rows: &StoredRows) -> Cell {
    let mut text = rows.text(cell);
    while let [rest @ .., b' '] = text {
        text = rest;
    }
    Cell { extra: text.len() as u32, ..cell }
}

/// Narrows a selection to the rows in which a comparison of words or of decimals is true. It fills no column.
#[inline(never)]
pub(super) fn select_numbers(
    form: Form,
    comparison: Comparison,
    (left, right): (&Column, &Column),
    rows: &StoredRows,
    selection: &mut Selection,
) -> Option<()> {
    let orders = Orders::of(comparison);
    let holds = |form: Form, row: u8| {
        let (a, b) = (left[usize::from(row)], right[usize::from(row)]);
        Some(!(a.is_null | b.is_null) && orders.contains(form.order(a, b, rows)?))
    };
    match form {
        Form::Word => selection.try_retain(|row| holds(Form::Word, row)),
        _ => selection.try_retain(|row| holds(Form::Decimal, row)),
    }
}

impl Binary {
    #[inline(never)]
    pub fn run(self, cells: Loop<'_>, right: &Column, rows: &StoredRows) -> Option<()> {
        use Operator::{Add, Divide, Multiply, Remainder, Subtract};
        match self {
            Binary::Compare(Form::Bytes, comparison @ (Comparison::Eq | Comparison::Ne)) => {
                let wanted = comparison == Comparison::Eq;
                cells.zip(right, |a, b| Some(Cell::bool(Form::Bytes.equals(a, b, rows)? == wanted)))
            }
            Binary::Compare(form, comparison) => {
                let orders = Orders::of(comparison);
                let truth = |order: Option<Ordering>| Some(Cell::bool(orders.contains(order?)));
                match form {
                    Form::Word => cells.zip(right, |a, b| truth(Form::Word.order(a, b, rows))),
                    Form::Decimal => cells.zip(right, |a, b| truth(Form::Decimal.order(a, b, rows))),
                    _ => cells.zip(right, |a, b| truth(form.order(a, b, rows))),
                }
            }
            Binary::IsDistinct { form, negated } => cells.each(|a, row| {
                let b = right[row];
                let is_same =
                    if a.is_null || b.is_null { a.is_null == b.is_null } else { form.equals(a, b, rows)? };
                Some(Cell::bool(is_same == negated))
            }),
            Binary::Int(operator, (least, greatest)) => cells.zip(right, |a, b| {
                let result = match operator {
                    Add => a.word.checked_add(b.word),
                    Subtract => a.word.checked_sub(b.word),
                    Multiply => a.word.checked_mul(b.word),
                    Divide => a.word.checked_div(b.word),
                    Remainder => a.word.checked_rem(b.word),
                }?;
                (least <= result && result <= greatest).then_some(Cell::int(result))
            }),
            Binary::Float(operator) => cells.zip(right, |a, b| {
                let (a, b) = (a.as_float(), b.as_float());
                let result = match operator {
                    Add => add8(a, b),
                    Subtract => add8(a, -b),
                    Multiply => mul8(a, b),
                    Divide => div8(a, b),
                    Remainder => return None,
                };
                result.ok().map(Cell::float)
            }),
            Binary::Decimal(Add) => {
                cells.zip(right, |a, b| Cell::decimal(a.as_decimal().checked_add(b.as_decimal())?))
            }
            Binary::Decimal(Subtract) => {
                cells.zip(right, |a, b| Cell::decimal(a.as_decimal().checked_sub(b.as_decimal())?))
            }
            Binary::Decimal(Multiply) => {
                cells.zip(right, |a, b| Cell::decimal(a.as_decimal().checked_mul(b.as_decimal())?))
            }
            Binary::Decimal(Divide | Remainder) => None,
        }
    }
}
