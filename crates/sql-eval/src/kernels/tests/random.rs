//! Random rows, expressions and programs, from a seed.

use std::sync::Arc;

use base::env::Rng;
use datum::row::{KeyColumn, ValueColumn};
use datum::types::Type::*;
use datum::{ColumnType, Datum, Numeric, RowLayout, Type};

use crate::aggregate::AggregateCall;
use crate::expr::InList;
use crate::functions::zoned;
use crate::program::Output;
use crate::{Expr, Program, function};

/// The columns of the table. The first three are its key. No kernel knows `bytea`, and few know the last one.
const TYPES: [Type; 22] = [
    Int8,
    Text,
    Numeric,
    Bool,
    Int2,
    Int4,
    Int4,
    Int8,
    Numeric,
    Numeric,
    Float4,
    Float8,
    Text,
    Varchar,
    Bpchar,
    Date,
    Timestamp,
    Time,
    Uuid,
    Bytea,
    TimestampTz,
    Jsonb,
];
const NUMBERS: [Type; 6] = [Int2, Int4, Int8, Numeric, Float4, Float8];
/// Old rows lack these columns.
const ADDED: [u32; 4] = [6, 9, 13, 18];
const TEXTS: [&str; 12] = [
    "",
    "a",
    "a ",
    "ab",
    "b",
    "aab",
    "é",
    "aéb ",
    "%",
    "12",
    "abababab ",
    "a text that is too long to be inline b",
];
const PATTERNS: [&str; 14] =
    ["", "%", "a", "a%", "%b", "%a%", "a%b", "%a%a%b%", "ab%ab", "%%é%", "_", "a_%", "\\%", "a\\"];

const DOCUMENTS: [&str; 8] = [
    r#"{"a": "ab", "b": 12, "long": {"a": "é", "b": [1, {"a": 2}]}}"#,
    r#"{"": 1e30, "a": [true, "a", null, {"b": 1.50}], "b": {"a": null, "long": "12"}, "long": -3}"#,
    r#"{"a": 2.50, "b": false, "ab": {}, "long": "a "}"#,
    r#"{"a": {"a": {"b": "b"}, "b": 7}, "b": ""}"#,
    r#"{"b": null}"#,
    "{}",
    r#""a""#,
    "null",
];
const ZONES: [&str; 4] = ["UTC", "Europe/Berlin", "Australia/Lord_Howe", "America/St_Johns"];
const UNITS: [&str; 9] = ["millisecond", "minute", "hour", "HOUR", "day", "week", "month", "year", "century"];

/// A row, and its key and value.
pub struct Row {
    pub values: Vec<Datum>,
    pub key: Vec<u8>,
    pub value: Vec<u8>,
}

pub struct Generator {
    pub rng: Rng,
    /// One value in so many is at a limit of its type.
    pub extremes: u64,
    pub layout: Arc<RowLayout>,
    /// The same without the added columns, and with one that was dropped.
    old_layout: RowLayout,
    /// The columns of joined tables that expressions may read.
    pub joined: Vec<(u32, Type)>,
}

impl Generator {
    pub fn new(seed: u64) -> Generator {
        let rng = Rng::new(seed);
        let key = |ordinal: u32| KeyColumn {
            desc: rng.below(3) == 0,
            ..KeyColumn::plain(ordinal, TYPES[ordinal as usize])
        };
        let column = |ordinal: u32| {
            let missing = match ordinal {
                6 => Datum::Int4(2),
                9 => Datum::Numeric(Numeric::Small { mantissa: 15, scale: 1 }),
                13 => Datum::text("ab"),
                _ => Datum::Null,
            };
            // Some distances of ids need a header of two bytes.
            let id = 2 * ordinal + if ordinal > 11 { 40 } else { 0 };
            ValueColumn { ordinal, id, ty: TYPES[ordinal as usize], missing }
        };
        let layout = RowLayout {
            prefix: bytes::Bytes::from_static(b"t"),
            shards: None,
            buckets: None,
            key: (0..3).map(key).collect(),
            unique_prefix: (rng.below(3) == 0).then_some(1),
            value: (3..TYPES.len() as u32).map(column).collect(),
            width: TYPES.len() as u32,
        };
        let mut old_layout = layout.clone();
        old_layout.value.retain(|column| !ADDED.contains(&column.ordinal));
        old_layout.value.push(ValueColumn { id: 15, ..column(12) });
        Generator { rng, extremes: 200, layout: Arc::new(layout), old_layout, joined: Vec::new() }
    }

    pub fn pick<T: Clone>(&self, among: &[T]) -> T {
        among[self.rng.below(among.len() as u64) as usize].clone()
    }

    pub fn one_in(&self, count: u64) -> bool {
        self.rng.below(count) == 0
    }

    pub fn some<T>(&self, most: u64, make: impl Fn() -> T) -> Vec<T> {
        (0..self.rng.below(most + 1)).map(|_| make()).collect()
    }

    pub fn row(&self) -> Row {
        let mut values: Vec<Datum> = TYPES.iter().map(|ty| self.value(*ty)).collect();
        let is_old = self.one_in(4);
        for column in self.layout.value.iter().filter(|column| is_old && ADDED.contains(&column.ordinal)) {
            values[column.ordinal as usize] = column.missing.clone();
        }
        let layout = if is_old { &self.old_layout } else { &*self.layout };
        Row { key: layout.encode_key(&values).unwrap(), value: layout.encode_value(&values).unwrap(), values }
    }

    pub fn value(&self, ty: Type) -> Datum {
        let (small, is_extreme) = (self.rng.below(9) as i64 - 3, self.one_in(self.extremes));
        let int = |least: i64, greatest: i64| match is_extreme {
            true => self.pick(&[least, greatest, greatest - 1, greatest / 3]),
            false => small,
        };
        let float = |greatest: f64| match is_extreme {
            true => self.pick(&[f64::NAN, f64::INFINITY, f64::NEG_INFINITY, -0.0, greatest, 1.0 / greatest]),
            false => small as f64 / 10.0,
        };
        match ty {
            _ if self.one_in(7) => Datum::Null,
            Bool => Datum::Bool(small > 0),
            Int2 => Datum::Int2(int(i16::MIN.into(), i16::MAX.into()) as i16),
            Int4 => Datum::Int4(int(i32::MIN.into(), i32::MAX.into()) as i32),
            Int8 => Datum::Int8(int(i64::MIN, i64::MAX)),
            Float4 => Datum::Float4(float(f32::MAX.into()) as f32),
            Float8 => Datum::Float8(float(f64::MAX)),
            Numeric if is_extreme => {
                let texts =
                    ["NaN", "Infinity", "1e30", "9223372036854775807", "-92233720368547758.08", "1e-45"];
                Datum::Numeric(Numeric::parse(self.pick(&texts)).unwrap())
            }
            Numeric => {
                let mantissa = small * self.pick(&[1, 10, 100, 12_345]);
                Datum::Numeric(Numeric::Small { mantissa, scale: self.pick(&[0, 1, 2, 2, 5]) })
            }
            Date if is_extreme => Datum::Date(self.pick(&[i32::MIN, i32::MAX, -2_451_545, 2_000_000_000])),
            Date => Datum::Date(small as i32 * 200),
            Timestamp if is_extreme => Datum::Timestamp(self.pick(&[i64::MIN, i64::MAX, 1 << 62])),
            Timestamp => Datum::Timestamp(small * 100 * datum::datetime::MICROS_PER_DAY + self.pick(&[0, 1])),
            TimestampTz if is_extreme => {
                let (first, end) = (datum::datetime::TIMESTAMP_MIN, datum::datetime::TIMESTAMP_END);
                Datum::TimestampTz(self.pick(&[i64::MIN, i64::MAX, first, end - 1]))
            }
            // Around 2000-03-26 and 2000-10-29, when clocks were changed.
            TimestampTz => {
                let day = self.pick(&[-40_000, 85, 302]) * datum::datetime::MICROS_PER_DAY;
                Datum::TimestampTz(day + small * 1_700_000_007)
            }
            Jsonb => Datum::jsonb(datum::Jsonb::parse(self.pick(&DOCUMENTS)).unwrap()),
            Time => Datum::Time(small.abs() * 1_000_000_007),
            Uuid => Datum::Uuid([small as u8; 16]),
            // Too large for a batch.
            Bytea if is_extreme => Datum::bytea(vec![7; 3_000]),
            Bytea => Datum::bytea([small as u8]),
            _ if is_extreme => Datum::text("ab".repeat(100)),
            _ => Datum::text(self.pick(&TEXTS)),
        }
    }

    fn constant(&self, ty: Type) -> Expr {
        Expr::Const(self.value(ty), ty)
    }

    pub fn column(&self, ty: Type) -> Expr {
        let all = (0..).zip(TYPES).chain(self.joined.iter().copied());
        let ordinals: Vec<u32> = all.filter(|(_, own)| *own == ty).map(|(at, _)| at).collect();
        Expr::Column(self.pick(&ordinals), ty)
    }

    pub fn ty(&self) -> Type {
        self.pick(&TYPES[..TYPES.len() - 1])
    }

    pub fn expr(&self, ty: Type, depth: u32) -> Expr {
        if depth == 0 || self.one_in(8) {
            return if self.one_in(4) { self.constant(ty) } else { self.column(ty) };
        }
        let part = |ty: Type| self.expr(ty, depth - 1);
        let made = match self.rng.below(8) {
            0 => Some(Expr::Case {
                whens: (0..=self.rng.below(2)).map(|_| (part(Bool), part(ty))).collect(),
                otherwise: self.one_in(2).then(|| Box::new(part(ty))),
                ty,
            }),
            1 => Some(Expr::Coalesce(vec![part(ty), part(ty)], ty)),
            2 if let Some(expr) = self.of_time_or_document(ty, &part) => Some(expr),
            _ if ty == Bool => self.condition(&part),
            _ => self.computed(ty, &part),
        };
        made.filter(|expr| expr.ty() == ty).unwrap_or_else(|| self.expr(ty, depth))
    }

    /// The column of the type `jsonb`, or a field of it.
    fn document(&self) -> Option<Expr> {
        if self.one_in(2) { Some(self.column(Jsonb)) } else { self.field(["->", "#>"]) }
    }

    fn field(&self, [by_key, by_path]: [&str; 2]) -> Option<Expr> {
        let key = || Datum::text(self.pick(&["a", "a", "b", "long", "", "1"]));
        match self.one_in(4) {
            true => {
                let path = Expr::Const(Datum::array(Text, self.some(3, key)), Text.array_of()?);
                operator(by_path, self.document()?, path)
            }
            false => operator(by_key, self.document()?, Expr::Const(key(), Text)),
        }
    }

    fn of_time_or_document(&self, ty: Type, part: &dyn Fn(Type) -> Expr) -> Option<Expr> {
        let text = |text: &str| Expr::Const(Datum::text(text), Text);
        let cast = |from: Expr| Expr::Cast { expr: Box::new(from), to: ty.into(), explicit: true };
        let zone = self.pick(&ZONES);
        let stable = match (ty, self.rng.below(3)) {
            (Text, _) => return self.field(["->>", "#>>"]),
            (Bool, 0) => return operator("?", self.document()?, text("a")),
            (Bool, 1) => return Some(Expr::IsNull(Box::new(self.document()?))),
            (Bool, _) => operator("<=", part(TimestampTz), Expr::Const(Datum::Date(85), Date))?,
            (Numeric, 0) => return Some(cast(self.field(["->", "#>"])?)),
            (Numeric, _) => call("extract", vec![text("hour"), part(TimestampTz)])?,
            (Timestamp, 0) => return call("timezone", vec![text(zone), part(TimestampTz)]),
            (Timestamp, 1) => return call("date_trunc", vec![text(self.pick(&UNITS)), part(Timestamp)]),
            (Date, 0) => cast(part(Timestamp)),
            (Date | Time | Timestamp, _) => cast(part(TimestampTz)),
            (TimestampTz, 0) => cast(part(self.pick(&[Date, Timestamp]))),
            (TimestampTz, _) => call("date_trunc", vec![text(self.pick(&UNITS)), part(TimestampTz)])?,
            _ => return None,
        };
        Some(zoned::in_zone(&stable, &datum::TimeZone::named(zone)?))
    }

    fn computed(&self, ty: Type, part: &dyn Fn(Type) -> Expr) -> Option<Expr> {
        let cast = |from: Type, typmod: i32| {
            let to = ColumnType::with_typmod(ty, typmod);
            Some(Expr::Cast { expr: Box::new(part(from)), to, explicit: true })
        };
        let text = |text: &str| Expr::Const(Datum::text(text), Text);
        match (ty, self.rng.below(8)) {
            (Numeric, 0) => {
                let field = self.pick(&["year", "MONTH", "week", "doy", "epoch", "hour"]);
                call("extract", vec![text(field), part(self.pick(&[Date, Timestamp]))])
            }
            // numeric(5, 1)
            (Numeric, 1) => cast(Numeric, (5 << 16 | 1) + 4),
            (Int4, 0) => call("length", vec![part(Text)]),
            (Int4, 1) => operator("-", part(Date), part(Date)),
            (_, 2) if NUMBERS.contains(&ty) => cast(self.pick(&NUMBERS), -1),
            (_, 3) if NUMBERS.contains(&ty) => call("abs", vec![part(ty)]),
            _ if NUMBERS.contains(&ty) => {
                let symbol = self.pick(&["+", "+", "-", "-", "*", "*", "/", "%"]);
                operator(symbol, part(ty), part(self.pick(&[ty, ty, Int2, Int4, Float4])))
            }
            (Text, 0) => call("substring", vec![part(Text), part(Int4), Expr::Const(Datum::Int4(2), Int4)]),
            (Text, 1) => operator("||", part(Text), part(Text)),
            (Varchar | Bpchar, 0) => cast(Text, 4 + 2),
            (Text | Varchar | Bpchar, _) => cast(self.pick(&[Text, Varchar, Bpchar]), -1),
            (Date, _) => operator("+", part(Date), part(Int4)),
            (Timestamp, 0..4) => cast(Date, -1),
            (Timestamp, _) => call("date_trunc", vec![text("month"), part(Timestamp)]),
            (TimestampTz, 0..6) => self.of_time_or_document(ty, part),
            _ => Some(self.column(ty)),
        }
    }

    fn condition(&self, part: &dyn Fn(Type) -> Expr) -> Option<Expr> {
        let (ty, symbol) = (self.ty(), self.pick(&["=", "<>", "<", "<=", ">", ">="]));
        let left = || Box::new(part(ty));
        Some(match self.rng.below(14) {
            0 => Expr::And(self.some(3, || part(Bool))),
            1 | 2 => Expr::Or(self.some(3, || part(Bool))),
            3 => Expr::Not(Box::new(part(Bool))),
            4 => Expr::IsNull(left()),
            5 => Expr::IsDistinct { left: left(), right: left(), negated: self.one_in(2) },
            6 | 7 => {
                let items = self.some(self.pick(&[3, 60]), || self.constant(ty));
                Expr::In { left: left(), list: Arc::new(InList::new(items)) }
            }
            8 => {
                let array = Expr::Const(Datum::array(ty, self.some(3, || self.value(ty))), ty.array_of()?);
                let function = function::operator(symbol, Some(ty), ty)?.function;
                Expr::AnyAll { left: left(), function, array: Box::new(array), all: self.one_in(2) }
            }
            9 => {
                let pattern = Expr::Const(Datum::text(self.pick(&PATTERNS)), Text);
                operator(self.pick(&["~~", "~~", "!~~", "~~*"]), part(self.pick(&[Text, Bpchar])), pattern)?
            }
            10 => {
                let (a, b) =
                    self.pick(&[(Date, Timestamp), (Timestamp, Date), (Int2, Int8), (Float4, Float8)]);
                operator(symbol, part(a), part(b))?
            }
            _ => operator(symbol, part(ty), part(ty))?,
        })
    }

    pub fn aggregate(&self) -> AggregateCall {
        let name = self.pick(&["count", "count", "sum", "sum", "avg", "min", "max", "stddev", "bool_or"]);
        let ty = if self.one_in(3) { Numeric } else { self.ty() };
        let args = if self.one_in(4) { vec![] } else { vec![self.expr(ty, self.pick(&[0, 0, 1, 2]))] };
        let types: Vec<Type> = args.iter().map(Expr::ty).collect();
        let Some(function) = function::aggregate(name, &types).filter(|function| function.partial) else {
            return self.aggregate();
        };
        let ty = function::return_type(function.ret, function.args, &types).unwrap();
        let filter = self.one_in(4).then(|| self.expr(Bool, 1));
        AggregateCall { function, args, distinct: false, filter, order_by: Vec::new(), ty }
    }

    pub fn program(&self) -> Program {
        let filter =
            (!self.one_in(5)).then(|| Expr::And(self.some(3, || self.expr(Bool, self.pick(&[1, 2])))));
        let output = match self.rng.below(5) {
            0 => Output::Rows(self.some(4, || self.column(self.ty()))),
            1 => Output::Rows(self.some(3, || self.expr(self.ty(), 1))),
            _ => Output::Partial {
                group_by: self.some(3, || self.expr(self.ty(), self.pick(&[0, 0, 1]))),
                aggregates: self.some(3, || self.aggregate()),
            },
        };
        Program { layout: self.layout.clone(), filter, output }
    }
}

pub fn operator(symbol: &str, left: Expr, right: Expr) -> Option<Expr> {
    let found = function::operator(symbol, Some(left.ty()), right.ty())?;
    Some(Expr::call(found.function, vec![left, right]))
}

fn call(name: &str, args: Vec<Expr>) -> Option<Expr> {
    let types: Vec<Type> = args.iter().map(Expr::ty).collect();
    Some(Expr::call(function::function(name, &types)?, args))
}
