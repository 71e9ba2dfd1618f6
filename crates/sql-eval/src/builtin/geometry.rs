//! The common operators and functions of the geometric types. Most of them serve several types.

use datum::builtin::Builtin;
use datum::builtin::geometry::measures::{ORIGIN, convert, less, line_through, near, regular_polygon};
use datum::builtin::geometry::{EPSILON, Point, Shape, box_of};
use datum::error::{Error, Result, division_by_zero, sqlstate};
use datum::{Datum, Type};

use crate::functions::scalars;

/// `value[index]`, counted from 0: a coordinate of a point, a coefficient of a line, or a corner of a box or an lseg.
pub(crate) fn subscript(value: &Datum, index: &Datum) -> Result<Datum> {
    let point = |at: Point| Builtin::Point.value([at.x.to_be_bytes(), at.y.to_be_bytes()].concat());
    Ok(match (datum::builtin::geometry::shape(value)?, index.as_i64()) {
        (Shape::Point(at), Some(0)) => Datum::Float8(at.x),
        (Shape::Point(at), Some(1)) => Datum::Float8(at.y),
        (Shape::Line(coefficients), Some(at @ 0..=2)) => Datum::Float8(coefficients[at as usize]),
        (Shape::Segment(first, _) | Shape::Box(first, _), Some(0)) => point(first),
        (Shape::Segment(_, second) | Shape::Box(_, second), Some(1)) => point(second),
        _ => Datum::Null,
    })
}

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
        // As in PostgreSQL, where such a point crosses each edge.
        _ if p.y.is_nan() && !datum::semantics::is_legacy() => true,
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
