//! The geometric types: point, lseg, box, path, polygon, circle and line. None of them has a B-tree order.
//!
//! The stored bytes are PostgreSQL's binary format. Numbers are 8-byte floats, big endian.
//!
//! ```text
//!   point    x y                    lseg, box  two points; the upper right corner of a box is first
//!   circle   x y radius             line       A B C of Ax + By + C = 0
//!   polygon  count (4 bytes) · points          path  closed (1 byte) · count · points
//! ```

pub mod measures;
mod text;

use self::measures::convert;
use super::{Builtin, Cast, Definition, at_end, bad_binary, damaged, facts, send_as_stored, take};
use crate::answer::Answer;
use crate::cast::CastContext::{self, Assignment, Explicit};
use crate::error::{Error, Result};
use crate::types::TypeFacts;
use crate::{Datum, Type};

macro_rules! shapes {
    ($($name:ident (Builtin::$ty:ident, $($facts:literal),*) $io:literal $len:literal [$($to:ident $context:ident),*];)*) => { $(
        pub(super) static $name: Definition = Definition {
            casts: &[$(cast(Builtin::$ty, Builtin::$to, $context)),*],
            ..Definition::new(
                TypeFacts {
                    len: $len,
                    align: 'd',
                    storage: if $len < 0 { 'x' } else { 'p' },
                    ..facts(Builtin::$ty, $($facts),*, 'G', [
                        concat!($io, "_in"), concat!($io, "_out"), concat!($io, "_recv"), concat!($io, "_send"),
                    ])
                },
                |input, _| Ok(text::parse(input, Builtin::$ty)?.stored().1),
                |bytes, settings, out| {
                    text::write(&Shape::read(Builtin::$ty, bytes)?, settings, out);
                    Ok(())
                },
                |bytes| receive(Builtin::$ty, bytes),
                send_as_stored,
            )
        };
    )* };
}

// The elements of `box[]` are separated by semicolons, which arrays do not support. So box has no array type.
shapes! {
    POINT (Builtin::Point, "point", 600, 1017) "point" 16 [Box Assignment];
    LSEG (Builtin::Lseg, "lseg", 601, 1018) "lseg" 32 [Point Explicit];
    PATH (Builtin::Path, "path", 602, 1019) "path" -1 [Polygon Assignment];
    BOX (Builtin::Box, "box", 603, 0) "box" 32 [Point Explicit, Lseg Explicit, Polygon Assignment, Circle Explicit];
    POLYGON (Builtin::Polygon, "polygon", 604, 1027) "poly" -1
        [Point Explicit, Path Assignment, Box Explicit, Circle Explicit];
    LINE (Builtin::Line, "line", 628, 629) "line" 24 [];
    CIRCLE (Builtin::Circle, "circle", 718, 719) "circle" 24 [Point Explicit, Box Explicit, Polygon Explicit];
}

const fn cast(from: Builtin, to: Builtin, context: CastContext) -> Cast {
    Cast {
        from: Type::Builtin(from),
        to: Type::Builtin(to),
        context,
        convert: |value, to, _| convert(shape(value)?, to.ty).answer(),
    }
}

#[derive(Clone, Copy, PartialEq)]
pub struct Point {
    pub x: f64,
    pub y: f64,
}

/// A value of any of the types.
#[derive(Clone)]
pub enum Shape {
    Point(Point),
    Segment(Point, Point),
    /// The upper right and the lower left corner.
    Box(Point, Point),
    /// The points, and whether the path is closed.
    Path(Vec<Point>, bool),
    Polygon(Vec<Point>),
    Circle(Point, f64),
    Line([f64; 3]),
}

impl Answer for Shape {
    fn answer(self) -> Result<Datum> {
        let (ty, bytes) = self.stored();
        Ok(ty.value(bytes))
    }
}

/// The value of an argument.
pub fn shape(value: &Datum) -> Result<Shape> {
    match value {
        Datum::Packed(ty, bytes) => Shape::read(*ty, bytes).map_err(|_| damaged()),
        _ => Err(Error::internal("an argument is not of a geometric type")),
    }
}

/// Numbers that differ by at most this much count as equal.
pub const EPSILON: f64 = 1e-6;

/// The box with two opposite corners. NaN is greater than all numbers.
pub fn box_of(a: Point, b: Point) -> Shape {
    let sorted = |a: f64, b: f64| if crate::value::compare_f64(a, b).is_lt() { (b, a) } else { (a, b) };
    let (x, y) = (sorted(a.x, b.x), sorted(a.y, b.y));
    Shape::Box(Point { x: x.0, y: y.0 }, Point { x: x.1, y: y.1 })
}

fn receive(ty: Builtin, bytes: &[u8]) -> Result<Vec<u8>> {
    match Shape::read(ty, bytes)? {
        // A stored circle may have one, because `circle(point, -1)` gives it, as in PostgreSQL.
        Shape::Circle(_, radius) if radius < 0.0 => {
            Err(bad_binary("invalid radius in external \"circle\" value"))
        }
        shape => Ok(shape.stored().1),
    }
}

impl Shape {
    fn stored(&self) -> (Builtin, Vec<u8>) {
        let flat = |points: &[Point]| points.iter().flat_map(|p| [p.x, p.y]).collect::<Vec<f64>>();
        let count = |points: &[Point]| (points.len() as u32).to_be_bytes().to_vec();
        let (ty, mut bytes, numbers) = match self {
            Shape::Point(p) => (Builtin::Point, Vec::new(), flat(&[*p])),
            Shape::Segment(a, b) => (Builtin::Lseg, Vec::new(), flat(&[*a, *b])),
            Shape::Box(a, b) => (Builtin::Box, Vec::new(), flat(&[*a, *b])),
            Shape::Path(all, closed) => {
                (Builtin::Path, [vec![u8::from(*closed)], count(all)].concat(), flat(all))
            }
            Shape::Polygon(all) => (Builtin::Polygon, count(all), flat(all)),
            Shape::Circle(p, radius) => (Builtin::Circle, Vec::new(), vec![p.x, p.y, *radius]),
            Shape::Line(factors) => (Builtin::Line, Vec::new(), factors.to_vec()),
        };
        bytes.extend(numbers.into_iter().flat_map(f64::to_be_bytes));
        (ty, bytes)
    }

    /// Reads and checks the binary format.
    fn read(ty: Builtin, mut bytes: &[u8]) -> Result<Shape> {
        let bad =
            |what: &str| bad_binary(format!("invalid {what} in external \"{}\" value", Type::Builtin(ty)));
        let number = |input: &mut &[u8]| take(input).map(f64::from_be_bytes);
        let point =
            |input: &mut &[u8]| -> Result<Point> { Ok(Point { x: number(input)?, y: number(input)? }) };
        let points = |input: &mut &[u8]| -> Result<Vec<Point>> {
            match i32::from_be_bytes(take(input)?) {
                ..=0 => Err(bad("number of points")),
                count => (0..count).map(|_| point(input)).collect(),
            }
        };
        let input = &mut bytes;
        let shape = match ty {
            Builtin::Point => Shape::Point(point(input)?),
            Builtin::Lseg => Shape::Segment(point(input)?, point(input)?),
            Builtin::Box => box_of(point(input)?, point(input)?),
            Builtin::Path => {
                let closed = take::<1>(input)? != [0];
                Shape::Path(points(input)?, closed)
            }
            Builtin::Polygon => Shape::Polygon(points(input)?),
            Builtin::Circle => Shape::Circle(point(input)?, number(input)?),
            _ => Shape::Line([number(input)?, number(input)?, number(input)?]),
        };
        match shape {
            Shape::Line([a, b, _]) if a.abs() <= EPSILON && b.abs() <= EPSILON => Err(bad("line")),
            _ => at_end(bytes).map(|()| shape),
        }
    }
}
