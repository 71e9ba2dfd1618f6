//! The common operators and functions of the geometric types. Most of them serve several types.

use std::f64::consts::{PI, SQRT_2};

use super::{EPSILON, Point, Shape, box_of};
use crate::Type;
use crate::builtin::Builtin;
use crate::error::{Error, Result, sqlstate};
use crate::functions::{division_by_zero, invalid, scalars, too_large, value_bytes_max};

scalars! {
    construct_point(x: f8, y: f8) => Shape::Point(Point { x, y });
    points_box(a: shape, b: shape) => box_of(a.center(), b.center());
    lseg_construct(a: shape, b: shape) => Shape::Segment(a.center(), b.center());
    line_construct_pp(a: shape, b: shape) => line_through(a.center(), b.center(), sqlstate::INVALID_PARAMETER_VALUE);
    cr_circle(center: shape, radius: f8) => Shape::Circle(center.center(), radius);
    circle_poly(count: i4, circle: shape) => regular_polygon(count, &circle);
    boxes_bound_box(a: shape, b: shape) => Shape::Polygon([a.points(), b.points()].concat()).bounding_box();
    shape_center(a: shape) => Shape::Point(a.center());
    box_diagonal(a: shape) => convert(a, Type::Builtin(Builtin::Lseg));
    shape_area(a: shape) => a.area();
    shape_length(a: shape) => a.edges().into_iter().map(|(a, b)| a.distance(b)).sum::<f64>();
    shape_npoints(a: shape) => a.points().len() as i32;
    box_width(a: shape) => a.high().x - a.low().x;
    box_height(a: shape) => a.high().y - a.low().y;
    circle_radius(a: shape) => a.radius();
    circle_diameter(a: shape) => 2.0 * a.radius();
    path_isclosed(a: shape) => matches!(a, Shape::Path(_, true));
    path_isopen(a: shape) => matches!(a, Shape::Path(_, false));
    path_close(a: shape) => Shape::Path(a.points(), true);
    path_open(a: shape) => Shape::Path(a.points(), false);
    shape_left(a: shape, b: shape) => less(&a, a.high().x, b.low().x);
    shape_right(a: shape, b: shape) => less(&a, b.high().x, a.low().x);
    shape_below(a: shape, b: shape) => less(&a, a.high().y, b.low().y);
    shape_above(a: shape, b: shape) => less(&a, b.high().y, a.low().y);
    shape_overleft(a: shape, b: shape) => a.high().x <= b.high().x + a.tolerance();
    shape_overright(a: shape, b: shape) => b.low().x <= a.low().x + a.tolerance();
    shape_overbelow(a: shape, b: shape) => a.high().y <= b.high().y + a.tolerance();
    shape_overabove(a: shape, b: shape) => b.low().y <= a.low().y + a.tolerance();
    point_horiz(a: shape, b: shape) => near(a.center().y, b.center().y);
    point_vert(a: shape, b: shape) => near(a.center().x, b.center().x);
    point_ne(a: shape, b: shape) => !same(&a, &b);
    shape_same(a: shape, b: shape) => same(&a, &b);
    shape_overlap(a: shape, b: shape) => overlap(&a, &b);
    shape_contain(a: shape, b: shape) => contains(&a, &b);
    shape_contained(a: shape, b: shape) => contains(&b, &a);
    shape_distance(a: shape, b: shape) => distance(&a, &b);
    box_intersect(a: shape, b: shape) => overlap(&a, &b).then(|| box_of(a.high().min(b.high()), a.low().max(b.low())));
    shape_eq(a: shape, b: shape) => near(a.size(), b.size());
    shape_ne(a: shape, b: shape) => (a.size() - b.size()).abs() > EPSILON;
    shape_lt(a: shape, b: shape) => a.size() + EPSILON < b.size();
    shape_le(a: shape, b: shape) => a.size() <= b.size() + EPSILON;
    shape_gt(a: shape, b: shape) => a.size() > b.size() + EPSILON;
    shape_ge(a: shape, b: shape) => a.size() + EPSILON >= b.size();
    shape_add(a: shape, b: shape) => moved(a, b.center(), 1.0, |p, q| Point { x: p.x + q.x, y: p.y + q.y });
    shape_sub(a: shape, b: shape) => moved(a, b.center(), 1.0, |p, q| Point { x: p.x - q.x, y: p.y - q.y });
    shape_mul(a: shape, b: shape) => moved(a, b.center(), b.center().distance(ORIGIN), Point::times);
    shape_div(a: shape, b: shape) => divided(a, b.center());
}

const ORIGIN: Point = Point { x: 0.0, y: 0.0 };

fn near(a: f64, b: f64) -> bool {
    a == b || (a - b).abs() <= EPSILON
}

fn less(shape: &Shape, a: f64, b: f64) -> bool {
    a + shape.tolerance() < b
}

impl Point {
    fn distance(self, other: Point) -> f64 {
        let (x, y) = ((self.x - other.x).abs(), (self.y - other.y).abs());
        if x.is_infinite() || y.is_infinite() {
            return f64::INFINITY;
        }
        // `hypot` of the platform may differ in the last digit between nodes.
        let (long, short) = if x < y { (y, x) } else { (x, y) };
        if short == 0.0 { long } else { long * (1.0 + (short / long) * (short / long)).sqrt() }
    }

    fn is_near(self, other: Point) -> bool {
        if [self.x, self.y, other.x, other.y].into_iter().any(f64::is_nan) {
            let equal = |a, b| crate::value::compare_f64(a, b).is_eq();
            return equal(self.x, other.x) && equal(self.y, other.y);
        }
        near(self.x, other.x) && near(self.y, other.y)
    }

    fn is_finite(self) -> bool {
        self.x.is_finite() && self.y.is_finite()
    }

    fn min(self, other: Point) -> Point {
        Point { x: self.x.min(other.x), y: self.y.min(other.y) }
    }

    fn max(self, other: Point) -> Point {
        Point { x: self.x.max(other.x), y: self.y.max(other.y) }
    }

    /// The product of complex numbers.
    fn times(self, other: Point) -> Point {
        Point { x: self.x * other.x - self.y * other.y, y: self.x * other.y + self.y * other.x }
    }
}

impl Shape {
    fn points(&self) -> Vec<Point> {
        match self {
            Shape::Point(p) | Shape::Circle(p, _) => vec![*p],
            Shape::Segment(a, b) | Shape::Box(a, b) => vec![*a, *b],
            Shape::Path(points, _) | Shape::Polygon(points) => points.clone(),
            Shape::Line(_) => Vec::new(),
        }
    }

    fn edges(&self) -> Vec<(Point, Point)> {
        let points = self.points();
        let is_closed = matches!(self, Shape::Path(_, true) | Shape::Polygon(_));
        let back = points.last().zip(points.first()).filter(|_| is_closed);
        back.into_iter().chain(points.iter().zip(points.iter().skip(1))).map(|(a, b)| (*a, *b)).collect()
    }

    fn radius(&self) -> f64 {
        if let Shape::Circle(_, radius) = self { *radius } else { 0.0 }
    }

    /// The positions of polygons are compared exactly.
    fn tolerance(&self) -> f64 {
        if matches!(self, Shape::Polygon(_)) { 0.0 } else { EPSILON }
    }

    fn center(&self) -> Point {
        let points = self.points();
        let mean = |of: fn(&Point) -> f64| points.iter().map(of).sum::<f64>() / points.len() as f64;
        Point { x: mean(|p| p.x), y: mean(|p| p.y) }
    }

    fn high(&self) -> Point {
        let p = self.points().into_iter().reduce(Point::max).unwrap_or(ORIGIN);
        Point { x: p.x + self.radius(), y: p.y + self.radius() }
    }

    fn low(&self) -> Point {
        let p = self.points().into_iter().reduce(Point::min).unwrap_or(ORIGIN);
        Point { x: p.x - self.radius(), y: p.y - self.radius() }
    }

    fn bounding_box(&self) -> Shape {
        Shape::Box(self.high(), self.low())
    }

    fn area(&self) -> Option<f64> {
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
    fn size(&self) -> f64 {
        match self {
            Shape::Segment(a, b) => a.distance(*b),
            Shape::Path(points, _) => points.len() as f64,
            _ => self.area().unwrap_or(0.0),
        }
    }
}

/// A cast between geometric types.
pub(super) fn convert(shape: Shape, to: Type) -> Result<Shape> {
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
pub(super) fn line_through(a: Point, b: Point, code: &'static str) -> Result<Shape> {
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

fn regular_polygon(count: i32, circle: &Shape) -> Result<Shape> {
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

/// `~=` of points, boxes and circles, and `=` of segments.
fn same(a: &Shape, b: &Shape) -> bool {
    let radii = near(a.radius(), b.radius()) || a.radius().is_nan() && b.radius().is_nan();
    radii && a.points().into_iter().zip(b.points()).all(|(a, b)| a.is_near(b))
}

/// Of two boxes, or two circles.
fn overlap(a: &Shape, b: &Shape) -> bool {
    let within = |low: Point, high: Point| low.x <= high.x + EPSILON && low.y <= high.y + EPSILON;
    match a {
        Shape::Circle(center, radius) => center.distance(b.center()) <= radius + b.radius() + EPSILON,
        _ => within(a.low(), b.high()) && within(b.low(), a.high()),
    }
}

/// Whether a box contains a box or point, a circle a circle or point, or a polygon a point.
fn contains(outer: &Shape, inner: &Shape) -> bool {
    let slack = if matches!(inner, Shape::Point(_)) { 0.0 } else { EPSILON };
    let within = |low: Point, high: Point| low.x <= high.x + slack && low.y <= high.y + slack;
    let p = inner.center();
    match outer {
        Shape::Circle(center, radius) => center.distance(p) <= radius - inner.radius() + slack,
        Shape::Box(high, low) => within(*low, inner.low()) && within(inner.high(), *high),
        _ => {
            // The winding number: edges that cross the ray from the point to the right, with their direction.
            let mut winding = 0i64;
            for (a, b) in outer.edges() {
                if near(p.distance(a) + p.distance(b), a.distance(b)) && near(to_segment(p, a, b), 0.0) {
                    return true;
                }
                if (a.y <= p.y) != (b.y <= p.y) && p.x < a.x + (p.y - a.y) / (b.y - a.y) * (b.x - a.x) {
                    winding += if a.y <= p.y { 1 } else { -1 };
                }
            }
            winding != 0
        }
    }
}

fn to_segment(p: Point, a: Point, b: Point) -> f64 {
    let (x, y) = (b.x - a.x, b.y - a.y);
    let share = ((p.x - a.x) * x + (p.y - a.y) * y) / (x * x + y * y);
    let share = if share.is_nan() { 0.0 } else { share.clamp(0.0, 1.0) };
    p.distance(Point { x: a.x + share * x, y: a.y + share * y })
}

/// Between points and circles, between a point and a box, or between the centers of two boxes.
fn distance(a: &Shape, b: &Shape) -> f64 {
    match (a, b) {
        (Shape::Point(p), Shape::Box(high, low)) | (Shape::Box(high, low), Shape::Point(p)) => {
            p.distance(p.max(*low).min(*high))
        }
        _ => match a.center().distance(b.center()) - (a.radius() + b.radius()) {
            ..0.0 => 0.0,
            gap => gap,
        },
    }
}

/// Applies an operation to each point, and multiplies the radius by `scale`.
fn moved(shape: Shape, by: Point, scale: f64, operation: impl Fn(Point, Point) -> Point) -> Result<Shape> {
    let each = |p: Point| match operation(p, by) {
        new if !new.is_finite() && p.is_finite() && by.is_finite() => {
            Err(Error::new(sqlstate::NUMERIC_VALUE_OUT_OF_RANGE, "value out of range: overflow"))
        }
        new => Ok(new),
    };
    Ok(match shape {
        Shape::Box(a, b) => box_of(each(a)?, each(b)?),
        Shape::Circle(center, radius) => Shape::Circle(each(center)?, radius * scale),
        Shape::Path(points, closed) => {
            Shape::Path(points.into_iter().map(each).collect::<Result<_>>()?, closed)
        }
        point => Shape::Point(each(point.center())?),
    })
}

fn divided(shape: Shape, by: Point) -> Result<Shape> {
    let norm = by.x * by.x + by.y * by.y;
    if norm == 0.0 {
        return Err(division_by_zero());
    }
    let shape = if let Shape::Circle(p, radius) = shape {
        Shape::Circle(p, radius / by.distance(ORIGIN))
    } else {
        shape
    };
    moved(shape, by, 1.0, |p, q| Point {
        x: (p.x * q.x + p.y * q.y) / norm,
        y: (p.y * q.x - p.x * q.y) / norm,
    })
}
