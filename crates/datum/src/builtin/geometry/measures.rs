//! The measures of shapes, and the conversions between shapes that casts and input need.

use std::f64::consts::{PI, SQRT_2};

use super::{EPSILON, Point, Shape};
use crate::Type;
use crate::builtin::Builtin;
use crate::error::{Error, Result, invalid, sqlstate};
use crate::value_limit::{too_large, value_bytes_max};

pub const ORIGIN: Point = Point { x: 0.0, y: 0.0 };

pub fn near(a: f64, b: f64) -> bool {
    a == b || (a - b).abs() <= EPSILON
}

pub fn less(shape: &Shape, a: f64, b: f64) -> bool {
    a + shape.tolerance() < b
}

impl Point {
    pub fn distance(self, other: Point) -> f64 {
        let (x, y) = ((self.x - other.x).abs(), (self.y - other.y).abs());
        if x.is_infinite() || y.is_infinite() {
            return f64::INFINITY;
        }
        // `hypot` of the platform may differ in the last digit between nodes.
        let (long, short) = if x < y { (y, x) } else { (x, y) };
        if short == 0.0 { long } else { long * (1.0 + (short / long) * (short / long)).sqrt() }
    }

    pub fn is_near(self, other: Point) -> bool {
        if [self.x, self.y, other.x, other.y].into_iter().any(f64::is_nan) {
            let equal = |a, b| crate::value::compare_f64(a, b).is_eq();
            return equal(self.x, other.x) && equal(self.y, other.y);
        }
        near(self.x, other.x) && near(self.y, other.y)
    }

    pub fn is_finite(self) -> bool {
        self.x.is_finite() && self.y.is_finite()
    }

    pub fn min(self, other: Point) -> Point {
        self.preferring(other, f64::lt)
    }

    pub fn max(self, other: Point) -> Point {
        self.preferring(other, f64::gt)
    }

    /// Takes each coordinate of `other` that is better, or whose own one is NaN. With `f64::min` and `max`, the
    /// compiler would choose between 0 and -0.
    fn preferring(self, other: Point, is_better: fn(&f64, &f64) -> bool) -> Point {
        let choose = |own: f64, other: f64| if own.is_nan() || is_better(&other, &own) { other } else { own };
        Point { x: choose(self.x, other.x), y: choose(self.y, other.y) }
    }

    /// The product of complex numbers.
    pub fn times(self, other: Point) -> Point {
        Point { x: self.x * other.x - self.y * other.y, y: self.x * other.y + self.y * other.x }
    }
}

impl Shape {
    pub fn points(&self) -> Vec<Point> {
        match self {
            Shape::Point(p) | Shape::Circle(p, _) => vec![*p],
            Shape::Segment(a, b) | Shape::Box(a, b) => vec![*a, *b],
            Shape::Path(points, _) | Shape::Polygon(points) => points.clone(),
            Shape::Line(_) => Vec::new(),
        }
    }

    pub fn edges(&self) -> Vec<(Point, Point)> {
        let points = self.points();
        let is_closed = matches!(self, Shape::Path(_, true) | Shape::Polygon(_));
        let back = points.last().zip(points.first()).filter(|_| is_closed);
        back.into_iter().chain(points.iter().zip(points.iter().skip(1))).map(|(a, b)| (*a, *b)).collect()
    }

    pub fn radius(&self) -> f64 {
        if let Shape::Circle(_, radius) = self { *radius } else { 0.0 }
    }

    /// The positions of polygons are compared exactly.
    pub fn tolerance(&self) -> f64 {
        if matches!(self, Shape::Polygon(_)) { 0.0 } else { EPSILON }
    }

    pub fn center(&self) -> Point {
        let points = self.points();
        let mean = |of: fn(&Point) -> f64| points.iter().map(of).sum::<f64>() / points.len() as f64;
        Point { x: mean(|p| p.x), y: mean(|p| p.y) }
    }

    pub fn high(&self) -> Point {
        let p = self.points().into_iter().reduce(Point::max).unwrap_or(ORIGIN);
        Point { x: p.x + self.radius(), y: p.y + self.radius() }
    }

    pub fn low(&self) -> Point {
        let p = self.points().into_iter().reduce(Point::min).unwrap_or(ORIGIN);
        Point { x: p.x - self.radius(), y: p.y - self.radius() }
    }

    pub fn bounding_box(&self) -> Shape {
        Shape::Box(self.high(), self.low())
    }

    pub fn area(&self) -> Option<f64> {
        match self {
            Shape::Box(high, low) => Some((high.x - low.x) * (high.y - low.y)),
            Shape::Circle(_, radius) => Some(radius * radius * PI),
            Shape::Path(_, true) => {
                Some(self.edges().iter().map(|(a, b)| a.x * b.y - a.y * b.x).sum::<f64>().abs() / 2.0)
            }
            _ => None,
        }
    }

    /// What `<` and `=` compare.
    pub fn size(&self) -> f64 {
        match self {
            Shape::Segment(a, b) => a.distance(*b),
            Shape::Path(points, _) => points.len() as f64,
            _ => self.area().unwrap_or(0.0),
        }
    }
}

/// A cast between geometric types.
pub fn convert(shape: Shape, to: Type) -> Result<Shape> {
    let Type::Builtin(to) = to else { return Err(Error::internal("a cast to a type that is not geometric")) };
    let center = shape.center();
    Ok(match (to, &shape) {
        (Builtin::Point, _) => Shape::Point(center),
        (Builtin::Lseg, _) => Shape::Segment(shape.high(), shape.low()),
        (Builtin::Box, Shape::Circle(_, radius)) => Shape::Circle(center, radius / SQRT_2).bounding_box(),
        (Builtin::Box, _) => shape.bounding_box(),
        (Builtin::Path, _) => Shape::Path(shape.points(), true),
        (Builtin::Circle, Shape::Box(high, _)) => Shape::Circle(center, center.distance(*high)),
        (Builtin::Circle, _) => {
            let points = shape.points();
            Shape::Circle(
                center,
                points.iter().map(|p| p.distance(center)).sum::<f64>() / points.len() as f64,
            )
        }
        (_, Shape::Box(high, low)) => {
            Shape::Polygon(vec![*low, Point { x: low.x, y: high.y }, *high, Point { x: high.x, y: low.y }])
        }
        (_, Shape::Circle(..)) => regular_polygon(12, &shape)?,
        (_, Shape::Path(_, false)) => return Err(invalid("open path cannot be converted to polygon")),
        _ => Shape::Polygon(shape.points()),
    })
}

/// The line through two points. `code` is the SQLSTATE if they are the same.
pub fn line_through(a: Point, b: Point, code: &'static str) -> Result<Shape> {
    if a.is_near(b) {
        return Err(Error::new(code, "invalid line specification: must be two distinct points"));
    }
    let slope = (a.y - b.y) / (a.x - b.x);
    Ok(Shape::Line(match () {
        () if near(a.x, b.x) || slope.is_infinite() => [-1.0, 0.0, a.x],
        () if near(a.y, b.y) => [0.0, -1.0, a.y],
        () => [slope, -1.0, a.y - slope * a.x + 0.0],
    }))
}

pub fn regular_polygon(count: i32, circle: &Shape) -> Result<Shape> {
    let (center, radius) = (circle.center(), circle.radius());
    if near(radius, 0.0) {
        return Err(Error::new(
            sqlstate::FEATURE_NOT_SUPPORTED,
            "cannot convert circle with radius zero to polygon",
        ));
    }
    if count < 2 {
        return Err(invalid("must request at least 2 points"));
    }
    if count as usize > value_bytes_max() / (4 * size_of::<Point>()) {
        return Err(too_large());
    }
    let angles = (0..count).map(|i| 2.0 * PI / f64::from(count) * f64::from(i));
    Ok(Shape::Polygon(
        angles.map(|a| Point { x: center.x - radius * a.cos(), y: center.y + radius * a.sin() }).collect(),
    ))
}
