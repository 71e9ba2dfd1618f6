//! The columns of a batch, and the [`Selection`] of its rows.
//!
//! A row's number is a byte and a column has 256 cells, so no access needs a check of bounds. Only the cells of selected
//! rows have a meaning.

use std::cmp::Ordering;

use datum::numeric::{Decimal, Numeric};
use datum::types::Type;
use datum::value::{Datum, compare_f64};

use super::rows::StoredRows;

/// The most rows of a batch.
pub(crate) const BATCH_ROWS: usize = 256;

/// The type of a column: which variant of [`Datum`] its values are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Bool,
    Int2,
    Int4,
    Int8,
    Date,
    Time,
    Timestamp,
    TimestampTz,
    Float4,
    Float8,
    /// Only finite numbers with a mantissa of 64 bits.
    Numeric,
    Text,
    Uuid,
    /// The [stored bytes](super::documents). Such cells neither compare nor hash, so no type has this kind.
    Jsonb,
}

/// How cells hold the values of a kind, and so how they compare.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    /// The word is the number.
    Word,
    /// The word has the bits of an `f64`.
    Float,
    /// The word is the mantissa, with the scale as the extra.
    Decimal,
    /// The word is a position in [`StoredRows`], with the length as the extra.
    Bytes,
}

/// One value of a column. The extra of a number is 0, unless it is a scale.
#[derive(Clone, Copy, Debug)]
pub(super) struct Cell {
    pub word: i64,
    pub extra: u32,
    pub is_null: bool,
}

pub(super) type Column = [Cell; BATCH_ROWS];

/// A batch: its stored rows, and the columns that are decoded or computed from them.
#[derive(Debug)]
pub(super) struct Frame {
    pub rows: StoredRows,
    pub columns: Vec<Column>,
}

/// Some rows of a batch, in their order.
#[derive(Clone, Debug)]
pub(crate) struct Selection {
    rows: [u8; BATCH_ROWS],
    len: usize,
}

impl Kind {
    /// `None` if no column can hold the type.
    pub fn of(ty: Type) -> Option<Kind> {
        Some(match ty {
            Type::Bool => Kind::Bool,
            Type::Int2 => Kind::Int2,
            Type::Int4 => Kind::Int4,
            Type::Int8 | Type::Enum(_) => Kind::Int8,
            Type::Date => Kind::Date,
            Type::Time => Kind::Time,
            Type::Timestamp => Kind::Timestamp,
            Type::TimestampTz => Kind::TimestampTz,
            Type::Float4 => Kind::Float4,
            Type::Float8 => Kind::Float8,
            Type::Numeric => Kind::Numeric,
            Type::Uuid => Kind::Uuid,
            text if text.is_textual() => Kind::Text,
            _ => return None,
        })
    }

    #[inline(always)]
    pub(super) fn form(self) -> Form {
        match self {
            Kind::Float4 | Kind::Float8 => Form::Float,
            Kind::Numeric => Form::Decimal,
            Kind::Text | Kind::Uuid | Kind::Jsonb => Form::Bytes,
            _ => Form::Word,
        }
    }

    /// The least and the greatest value of an integer type.
    pub(super) fn int_range(self) -> Option<(i64, i64)> {
        match self {
            Kind::Int2 => Some((i16::MIN.into(), i16::MAX.into())),
            Kind::Int4 => Some((i32::MIN.into(), i32::MAX.into())),
            Kind::Int8 => Some((i64::MIN, i64::MAX)),
            _ => None,
        }
    }

    /// Whether the cells of both kinds compare as their values do.
    pub(super) fn compares_with(self, other: Kind) -> bool {
        let both = |test: fn(Kind) -> bool| test(self) && test(other);
        self == other || both(|kind| kind.int_range().is_some()) || both(|kind| kind.form() == Form::Float)
    }

    /// The cell of a value. `None` if the value is of another kind, or does not fit.
    #[inline(always)]
    pub(super) fn cell(self, value: &Datum, rows: &mut StoredRows) -> Option<Cell> {
        if value.is_null() {
            return Some(Cell::NULL);
        }
        let (kind, cell) = Cell::of(value, rows)?;
        (kind == self).then_some(cell)
    }

    /// The value of a cell.
    #[inline]
    pub(super) fn datum(self, cell: Cell, rows: &StoredRows) -> Datum {
        match self {
            _ if cell.is_null => Datum::Null,
            Kind::Bool => Datum::Bool(cell.word != 0),
            Kind::Int2 => Datum::Int2(cell.word as i16),
            Kind::Int4 => Datum::Int4(cell.word as i32),
            Kind::Int8 => Datum::Int8(cell.word),
            Kind::Date => Datum::Date(cell.word as i32),
            Kind::Time => Datum::Time(cell.word),
            Kind::Timestamp => Datum::Timestamp(cell.word),
            Kind::TimestampTz => Datum::TimestampTz(cell.word),
            Kind::Float4 => Datum::Float4(cell.as_float() as f32),
            Kind::Float8 => Datum::Float8(cell.as_float()),
            Kind::Numeric => Datum::Numeric(Numeric::Small { mantissa: cell.word, scale: cell.extra as u16 }),
            // A text was checked when its cell was made, and a uuid has sixteen bytes.
            Kind::Text => Datum::text(std::str::from_utf8(rows.text(cell)).unwrap_or_default()),
            Kind::Uuid => Datum::Uuid(rows.text(cell).try_into().unwrap_or_default()),
            // Only calls get documents, and they decode them in a way that can give up.
            Kind::Jsonb => Datum::Null,
        }
    }
}

impl Form {
    /// The order of two values that are not NULL. `None` if decimals differ too much in scale.
    #[inline(always)]
    pub fn order(self, a: Cell, b: Cell, rows: &StoredRows) -> Option<Ordering> {
        match self {
            Form::Word => Some(a.word.cmp(&b.word)),
            Form::Float => Some(compare_f64(a.as_float(), b.as_float())),
            Form::Decimal if a.extra == b.extra => Some(a.word.cmp(&b.word)),
            Form::Decimal => a.as_decimal().checked_cmp(b.as_decimal()),
            Form::Bytes => Some(rows.text(a).cmp(rows.text(b))),
        }
    }

    /// Whether that order is "equal". Texts of different lengths are not read.
    #[inline(always)]
    pub fn equals(self, a: Cell, b: Cell, rows: &StoredRows) -> Option<bool> {
        match self {
            Form::Bytes => Some(a.extra == b.extra && is_same_text(rows.text(a), rows.text(b))),
            _ => Some(self.order(a, b, rows)?.is_eq()),
        }
    }
}

/// `a == b`. Most different texts differ in their first byte, and flags have only one: these need no call.
#[inline(always)]
pub(super) fn is_same_text(a: &[u8], b: &[u8]) -> bool {
    a.len() == b.len() && (a.is_empty() || (a[0] == b[0] && (a.len() == 1 || a == b)))
}

impl Cell {
    pub const NULL: Cell = Cell { word: 0, extra: 0, is_null: true };

    #[inline(always)]
    pub fn int(word: i64) -> Cell {
        Cell { word, extra: 0, is_null: false }
    }

    #[inline(always)]
    pub fn bool(value: bool) -> Cell {
        Cell::int(i64::from(value))
    }

    /// `None` is NULL.
    #[inline(always)]
    pub fn truth(value: Option<bool>) -> Cell {
        value.map_or(Cell::NULL, Cell::bool)
    }

    #[inline(always)]
    pub fn float(value: f64) -> Cell {
        Cell::int(value.to_bits() as i64)
    }

    #[inline(always)]
    pub fn decimal(value: Decimal) -> Option<Cell> {
        Some(Cell {
            word: i64::try_from(value.mantissa).ok()?,
            extra: u32::from(value.scale),
            is_null: false,
        })
    }

    #[inline(always)]
    pub fn text(at: usize, len: usize) -> Cell {
        Cell { word: at as i64, extra: len as u32, is_null: false }
    }

    /// The kind and the cell of a value. `None` for NULL, and if it does not fit.
    #[inline(always)]
    pub fn of(value: &Datum, rows: &mut StoredRows) -> Option<(Kind, Cell)> {
        Some(match value {
            Datum::Bool(value) => (Kind::Bool, Cell::bool(*value)),
            Datum::Int2(int) => (Kind::Int2, Cell::int(i64::from(*int))),
            Datum::Int4(int) => (Kind::Int4, Cell::int(i64::from(*int))),
            Datum::Int8(int) => (Kind::Int8, Cell::int(*int)),
            Datum::Date(date) => (Kind::Date, Cell::int(i64::from(*date))),
            Datum::Time(time) => (Kind::Time, Cell::int(*time)),
            Datum::Timestamp(time) => (Kind::Timestamp, Cell::int(*time)),
            Datum::TimestampTz(time) => (Kind::TimestampTz, Cell::int(*time)),
            Datum::Float4(float) => (Kind::Float4, Cell::float(f64::from(*float))),
            Datum::Float8(float) => (Kind::Float8, Cell::float(*float)),
            Datum::Numeric(number) => (Kind::Numeric, Cell::decimal(Decimal::of(number)?)?),
            Datum::Text(text) => (Kind::Text, rows.add_text(text.as_bytes())?),
            Datum::Uuid(bytes) => (Kind::Uuid, rows.add_text(bytes)?),
            _ => return None,
        })
    }

    /// Of a boolean: neither false nor NULL. The word of NULL is 0.
    #[inline(always)]
    pub fn is_true(self) -> bool {
        self.word != 0
    }

    #[inline(always)]
    pub(crate) fn as_float(self) -> f64 {
        f64::from_bits(self.word as u64)
    }

    #[inline(always)]
    pub(crate) fn as_decimal(self) -> Decimal {
        Decimal::new(self.word, self.extra as u16)
    }
}

impl Frame {
    /// The columns before `target`, which are all that its node reads; the column `target`; and the rows.
    #[inline(always)]
    pub fn split(&mut self, target: usize) -> (&[Column], &mut Column, &mut StoredRows) {
        let (inputs, rest) = self.columns.split_at_mut(target);
        (inputs, &mut rest[0], &mut self.rows)
    }
}

impl Selection {
    /// The first rows of a batch.
    pub fn first(count: usize) -> Selection {
        const ALL: [u8; BATCH_ROWS] = {
            let (mut rows, mut row) = ([0; BATCH_ROWS], 0);
            while row < BATCH_ROWS {
                rows[row] = row as u8;
                row += 1;
            }
            rows
        };
        Selection { rows: ALL, len: count }
    }

    /// These rows, which are in ascending order and may repeat.
    pub(super) fn of(rows: &[u8]) -> Selection {
        let mut selection = Selection::first(0);
        for same in rows.chunk_by(|a, b| a == b) {
            selection.rows[selection.len] = same[0];
            selection.len += 1;
        }
        selection
    }

    #[inline(always)]
    pub fn rows(&self) -> &[u8] {
        &self.rows[..self.len]
    }

    #[inline(always)]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub fn truncate(&mut self, len: usize) {
        self.len = self.len.min(len);
    }

    /// Keeps the rows that pass the test. No branch depends on its result.
    #[inline(always)]
    pub fn retain(&mut self, mut keeps: impl FnMut(u8) -> bool) {
        self.try_retain(|row| Some(keeps(row)));
    }

    /// The same with a test that may give up. Then the selection is of no use.
    #[inline(always)]
    pub(crate) fn try_retain(&mut self, mut keeps: impl FnMut(u8) -> Option<bool>) -> Option<()> {
        let mut kept = 0;
        for at in 0..self.len.min(BATCH_ROWS) {
            let row = self.rows[at];
            self.rows[kept % BATCH_ROWS] = row;
            kept += usize::from(keeps(row)?);
        }
        self.len = kept;
        Some(())
    }

    /// Drops the rows of another selection.
    pub fn remove(&mut self, other: &Selection) {
        let mut is_dropped = [false; BATCH_ROWS];
        for &row in other.rows() {
            is_dropped[usize::from(row)] = true;
        }
        self.retain(|row| !is_dropped[usize::from(row)]);
    }
}
