//! The functions and operators of cube. The values are defined in [`datum::extensions::cube`].

mod earth;
pub(crate) mod registry;

use datum::error::{Error, Result, sqlstate};
use datum::extensions::cube::{Cube, DIMENSIONS_MAX, Metric, Side, TOO_MANY_DIMENSIONS, greatest, least};
use datum::{Datum, get};

use crate::function::Function;
use crate::functions::scalars;

scalars! {
    of_number(x: f8) => Cube::point([x]);
    of_numbers(a: f8, b: f8) => Cube::new([Side(a, b)]);
    of_array(coordinates: any) => Cube::point(corner(coordinates, "array is too long")?);
    of_arrays(first: any, second: any) => of_corners(first, second);
    with_number(cube: any, x: f8) => extended(&Cube::of(cube)?, Side(x, x), true);
    with_numbers(cube: any, a: f8, b: f8) => extended(&Cube::of(cube)?, Side(a, b), a == b);
    subset(cube: any, indexes: any) => chosen(&Cube::of(cube)?, indexes);
    enlarge(cube: any, radius: f8, dimensions: i4) => enlarged(&Cube::of(cube)?, radius, dimensions);
    union(a: any, b: any) => combined(&Cube::of(a)?, &Cube::of(b)?, least, greatest);
    intersection(a: any, b: any) => combined(&Cube::of(a)?, &Cube::of(b)?, greatest, least);
}

scalars! {
    dimensions(cube: any) => Cube::of(cube)?.dimensions() as i32;
    is_point(cube: any) => Cube::of(cube)?.is_point();
    size(cube: any) => volume(&Cube::of(cube)?);
    lower(cube: any, dimension: i4) => numbered_side(&Cube::of(cube)?, dimension).low();
    upper(cube: any, dimension: i4) => numbered_side(&Cube::of(cube)?, dimension).high();
    coordinate(cube: any, index: i4) => given_coordinate(&Cube::of(cube)?, index);
    end(cube: any, index: i4) => end_of_side(&Cube::of(cube)?, index);
    order(a: any, b: any) => a.compare(b) as i32;
    contains(a: any, b: any) => encloses(&Cube::of(a)?, &Cube::of(b)?);
    is_contained(a: any, b: any) => encloses(&Cube::of(b)?, &Cube::of(a)?);
    overlaps(a: any, b: any) => meets(&Cube::of(a)?, &Cube::of(b)?);
    euclidean(a: any, b: any) => Metric::Euclidean.between(&Cube::of(a)?, &Cube::of(b)?);
    taxicab(a: any, b: any) => Metric::Taxicab.between(&Cube::of(a)?, &Cube::of(b)?);
    chebyshev(a: any, b: any) => Metric::Chebyshev.between(&Cube::of(a)?, &Cube::of(b)?);
}

/// The metric in whose order a function of two cubes puts them.
pub fn metric_of(function: &Function) -> Option<Metric> {
    datum::extensions::of_member(function.oid)?;
    match function.name {
        "cube_distance" | "earth_distance" => Some(Metric::Euclidean),
        "distance_taxicab" => Some(Metric::Taxicab),
        "distance_chebyshev" => Some(Metric::Chebyshev),
        _ => None,
    }
}

fn bad_element(message: impl Into<String>) -> Error {
    Error::new(sqlstate::ARRAY_SUBSCRIPT_ERROR, message)
}

fn too_many(message: &str) -> Error {
    Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, message).detail(TOO_MANY_DIMENSIONS)
}

fn elements(array: &Datum) -> Result<&[Datum]> {
    let items: &[Datum] = &get::arr(array)?.items;
    if items.iter().any(Datum::is_null) {
        return Err(bad_element("cannot work with arrays containing NULLs"));
    }
    Ok(items)
}

fn corner(array: &Datum, if_too_long: &str) -> Result<Vec<f64>> {
    match elements(array)? {
        items if items.len() > DIMENSIONS_MAX => Err(too_many(if_too_long)),
        items => items.iter().map(get::f8).collect(),
    }
}

fn of_corners(first: &Datum, second: &Datum) -> Result<Cube> {
    let second = elements(second)?;
    let first = corner(first, "can't extend cube")?;
    if first.len() != second.len() {
        return Err(bad_element("UR and LL arrays must be of same length"));
    }
    let sides = first.into_iter().zip(second).map(|(a, b)| get::f8(b).map(|b| Side(a, b)));
    sides.collect::<Result<Vec<_>>>().map(Cube::new)
}

/// A point stays one, even if a coordinate is NaN.
fn of_sides(sides: impl Iterator<Item = Side>, is_point: bool) -> Cube {
    if is_point { Cube::point(sides.map(|side| side.0)) } else { Cube::new(sides) }
}

fn extended(cube: &Cube, side: Side, is_flat: bool) -> Result<Cube> {
    if cube.dimensions() >= DIMENSIONS_MAX {
        return Err(too_many("can't extend cube"));
    }
    Ok(of_sides(cube.sides().iter().copied().chain([side]), cube.is_point() && is_flat))
}

fn chosen(cube: &Cube, indexes: &Datum) -> Result<Cube> {
    let indexes = elements(indexes)?;
    if indexes.len() > DIMENSIONS_MAX {
        return Err(too_many("array is too long"));
    }
    let mut sides = Vec::with_capacity(indexes.len());
    for index in indexes {
        let side = position(get::i4(index)?).and_then(|at| cube.sides().get(at));
        sides.push(*side.ok_or_else(|| bad_element("Index out of bounds"))?);
    }
    Ok(of_sides(sides.into_iter(), cube.is_point()))
}

/// A side that would become shorter than 0 shrinks to its middle. Only a positive radius adds dimensions.
fn enlarged(cube: &Cube, radius: f64, dimensions: i32) -> Cube {
    let wanted = if radius > 0.0 { usize::try_from(dimensions).unwrap_or(0).min(DIMENSIONS_MAX) } else { 0 };
    Cube::new((0..wanted.max(cube.dimensions())).map(|at| {
        let Side(a, b) = cube.side(at);
        let (low, high) = if a >= b { (b - radius, a + radius) } else { (a - radius, b + radius) };
        let middle = (low + high) / 2.0;
        if low > high { Side(middle, middle) } else { Side(low, high) }
    }))
}

fn combined(a: &Cube, b: &Cube, of_lower: fn(f64, f64) -> f64, of_upper: fn(f64, f64) -> f64) -> Cube {
    let (a, b) = a.by_dimensions(b);
    Cube::new(a.sides().iter().enumerate().map(|(at, own)| {
        // The order decides between 0 and -0, and whether NaN stays.
        let (first, second) = b.sides().get(at).map_or((Side::default(), *own), |other| (*own, *other));
        Side(of_lower(first.low(), second.low()), of_upper(first.high(), second.high()))
    }))
}

fn volume(cube: &Cube) -> f64 {
    if cube.is_point() { 0.0 } else { cube.sides().iter().map(|side| (side.1 - side.0).abs()).product() }
}

/// SQL counts from 1.
fn position(number: i32) -> Option<usize> {
    usize::try_from(number).ok()?.checked_sub(1)
}

fn numbered_side(cube: &Cube, dimension: i32) -> Side {
    position(dimension).map(|at| cube.side(at)).unwrap_or_default()
}

/// `->`: the coordinates of the first corner, and then those of the second.
fn given_coordinate(cube: &Cube, index: i32) -> Result<f64> {
    let sides = cube.sides().iter();
    let mut all = sides.clone().map(|side| side.0).chain(sides.map(|side| side.1));
    let found = position(index).and_then(|at| all.nth(at));
    found.ok_or_else(|| bad_element(format!("cube index {index} is out of bounds")))
}

/// `~>`: the lower and the upper end of each side in turn. A negative index negates the result.
fn end_of_side(cube: &Cube, index: i32) -> Result<f64> {
    let Some(at) = (index.unsigned_abs() as usize).checked_sub(1) else {
        return Err(bad_element("zero cube index is not defined"));
    };
    let side = cube.side(at / 2);
    let found = if at.is_multiple_of(2) { side.low() } else { side.high() };
    Ok(if index < 0 { -found } else { found })
}

/// The dimensions that only the outer cube has do not count.
fn encloses(outer: &Cube, inner: &Cube) -> bool {
    !inner.sides().iter().enumerate().any(|(at, side)| match outer.sides().get(at) {
        Some(around) => around.low() > side.low() || around.high() < side.high(),
        None => side.0 != 0.0 || side.1 != 0.0,
    })
}

fn meets(a: &Cube, b: &Cube) -> bool {
    let is_apart = |at: usize| a.side(at).low() > b.side(at).high() || a.side(at).high() < b.side(at).low();
    !(0..a.dimensions().max(b.dimensions())).any(is_apart)
}
