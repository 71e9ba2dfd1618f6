//! cube: a point or a box with up to 100 dimensions.
//!
//! A value is [`Order::Keyed`], with the key that `key` describes. The rest is the binary format. It is left out if the
//! key says all, which it does unless a corner is reversed, or a coordinate is -0 or NaN.
//!
//! ```text
//!   binary format   dimensions (4 bytes; the highest bit marks a point) · first corner · second corner, unless a point
//! ```

pub mod earth;
mod key;
mod metric;
mod text;

pub use metric::Metric;

use crate::answer::Answer;
use crate::builtin::{Builtin, Definition, Order, at_end, damaged, facts, keyed, split_keyed, take};
use crate::error::{Error, Result, sqlstate};
use crate::get;
use crate::types::{Type, TypeFacts};
use crate::value::Datum;

/// The type cube.
pub const TYPE: Type = Type::Builtin(Builtin::Cube);
/// The most dimensions of a value.
pub const DIMENSIONS_MAX: usize = 100;
/// The detail of an error for more.
pub const TOO_MANY_DIMENSIONS: &str = "A cube cannot have more than 100 dimensions.";

const POINT_BIT: u32 = 1 << 31;
const FUNCTIONS: [&str; 4] = ["cube_in", "cube_out", "cube_recv", "cube_send"];

pub(crate) static CUBE: Definition = Definition {
    order: Order::Keyed,
    operator_class: Some((15_597, 15_596, "cube_ops", "cube_ops")),
    ..Definition::new(
        TypeFacts {
            align: 'd',
            storage: 'p',
            ..facts(Builtin::Cube, "cube", 15_598, 15_599, 'U', FUNCTIONS)
        },
        |text, _| Ok(text::parse(text)?.bytes()),
        text::write,
        |bytes| Ok(Cube::received(bytes)?.bytes()),
        send,
    )
};

/// The coordinates of the two corners in one dimension, in the order in which they were given.
#[derive(Clone, Copy, Debug, Default)]
pub struct Side(pub f64, pub f64);

/// The smaller number. If one is NaN, it is the second, as in PostgreSQL's cube.
pub fn least(a: f64, b: f64) -> f64 {
    if a < b { a } else { b }
}

/// The greater number. If one is NaN, it is the second.
pub fn greatest(a: f64, b: f64) -> f64 {
    if a > b { a } else { b }
}

impl Side {
    /// The lower end.
    pub fn low(self) -> f64 {
        least(self.0, self.1)
    }

    /// The upper end.
    pub fn high(self) -> f64 {
        greatest(self.0, self.1)
    }
}

/// A value of cube or earth.
#[derive(Clone, Debug)]
pub struct Cube {
    sides: Vec<Side>,
    /// A point may have NaN as a coordinate, so the sides do not tell.
    is_point: bool,
}

impl Cube {
    /// A point. The caller checks the number of dimensions.
    pub fn point(coordinates: impl IntoIterator<Item = f64>) -> Cube {
        Cube { sides: coordinates.into_iter().map(|x| Side(x, x)).collect(), is_point: true }
    }

    /// A box, or a point if its corners are equal. The caller checks the number of dimensions.
    pub fn new(sides: impl IntoIterator<Item = Side>) -> Cube {
        let sides: Vec<Side> = sides.into_iter().collect();
        match sides.iter().all(|side| side.0 == side.1) {
            true => Cube::point(sides.iter().map(|side| side.0)),
            false => Cube { sides, is_point: false },
        }
    }

    /// The cube in a value that is not NULL.
    pub fn of(value: &Datum) -> Result<Cube> {
        Cube::read(get::packed(value)?)
    }

    /// One for each dimension.
    pub fn sides(&self) -> &[Side] {
        &self.sides
    }

    /// A side, counted from 0. Beyond its dimensions a cube lies at 0.
    pub fn side(&self, at: usize) -> Side {
        self.sides.get(at).copied().unwrap_or_default()
    }

    /// The number of its dimensions.
    pub fn dimensions(&self) -> usize {
        self.sides.len()
    }

    /// Whether it has one corner.
    pub fn is_point(&self) -> bool {
        self.is_point
    }

    /// Both cubes, that with more dimensions first.
    pub fn by_dimensions<'a>(&'a self, other: &'a Cube) -> (&'a Cube, &'a Cube) {
        if self.dimensions() < other.dimensions() { (other, self) } else { (self, other) }
    }

    fn read(bytes: &[u8]) -> Result<Cube> {
        match split_keyed(bytes)? {
            (key, []) => key::decode(key).ok_or_else(damaged),
            (_, rest) => Cube::received(rest).map_err(|_| damaged()),
        }
    }

    fn bytes(&self) -> Vec<u8> {
        let is_plain = |x: f64| x.to_bits() != (-0.0f64).to_bits();
        let mut rest = Vec::new();
        if !self.sides.iter().all(|side| side.0 <= side.1 && is_plain(side.0) && is_plain(side.1)) {
            self.put_binary(&mut rest);
        }
        keyed(&key::encode(self), &rest)
    }

    fn received(mut input: &[u8]) -> Result<Cube> {
        let header = u32::from_be_bytes(take(&mut input)?);
        let dimensions = (header & !POINT_BIT) as usize;
        if dimensions > DIMENSIONS_MAX {
            let error = Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, "cube dimension is too large");
            return Err(error.detail(TOO_MANY_DIMENSIONS));
        }
        let mut corner = || -> Result<Vec<f64>> {
            (0..dimensions).map(|_| take(&mut input).map(f64::from_be_bytes)).collect()
        };
        let first = corner()?;
        let cube = match header & POINT_BIT {
            0 => Cube::new(first.into_iter().zip(corner()?).map(|(a, b)| Side(a, b))),
            _ => Cube::point(first),
        };
        at_end(input)?;
        Ok(cube)
    }

    fn put_binary(&self, out: &mut Vec<u8>) {
        let mark = if self.is_point { POINT_BIT } else { 0 };
        out.extend((self.dimensions() as u32 | mark).to_be_bytes());
        out.extend(self.sides.iter().flat_map(|side| side.0.to_be_bytes()));
        if !self.is_point {
            out.extend(self.sides.iter().flat_map(|side| side.1.to_be_bytes()));
        }
    }
}

impl Answer for Cube {
    fn answer(self) -> Result<Datum> {
        Ok(Builtin::Cube.value(self.bytes()))
    }
}

fn send(bytes: &[u8], out: &mut Vec<u8>) -> Result<()> {
    Cube::read(bytes)?.put_binary(out);
    Ok(())
}
