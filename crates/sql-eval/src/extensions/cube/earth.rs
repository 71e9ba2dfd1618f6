//! The functions of earthdistance. They take the Earth for a sphere.
//!
//! The z axis goes through the North Pole, and the x axis through latitude 0 and longitude 0. A secant is the straight
//! line between two places, and an arc the way along the surface.

use std::f64::consts::{PI, TAU};

use datum::builtin::geometry::{Point, Shape, shape};
use datum::extensions::cube::earth::{self, RADIUS};
use datum::extensions::cube::{Cube, Metric};
use datum::{Datum, Error, Result};

use crate::functions::math::finite;
use crate::functions::scalars;

/// The radius for `point <@> point`, in statute miles.
const RADIUS_MILES: f64 = 3_958.747_716;
const RADIANS_PER_DEGREE: f64 = PI / 180.0;

scalars! {
    radius() => RADIUS;
    secant_to_arc(secant: f8) => arc_over(secant);
    arc_to_secant(arc: f8) => secant_under(arc);
    place(latitude: f8, longitude: f8) => located(finite(latitude)?, finite(longitude)?);
    latitude(place: any) => latitude_of(&Cube::of(place)?);
    longitude(place: any) => longitude_of(&Cube::of(place)?);
    distance(a: any, b: any) => arc_over(Metric::Euclidean.between(&Cube::of(a)?, &Cube::of(b)?));
    box_around(place: any, arc: f8) => super::enlarged(&Cube::of(place)?, secant_under(arc), 3);
    miles(a: any, b: any) => miles_between(point(a)?, point(b)?);
}

/// As everywhere in SQL, NaN is greater than all numbers.
fn exceeds(value: f64, limit: f64) -> bool {
    value > limit || value.is_nan()
}

fn arc_over(secant: f64) -> f64 {
    match secant / (2.0 * RADIUS) {
        _ if secant < 0.0 => 0.0,
        sine if exceeds(sine, 1.0) => PI * RADIUS,
        sine => 2.0 * RADIUS * sine.asin(),
    }
}

fn secant_under(arc: f64) -> f64 {
    match arc {
        _ if arc < 0.0 => 0.0,
        _ if exceeds(arc / RADIUS, PI) => 2.0 * RADIUS,
        _ => 2.0 * RADIUS * (arc / (2.0 * RADIUS)).sin(),
    }
}

fn located(latitude: f64, longitude: f64) -> Result<Datum> {
    let north = latitude * RADIANS_PER_DEGREE;
    let east = longitude * RADIANS_PER_DEGREE;
    let from_axis = RADIUS * north.cos();
    earth::value(&Cube::point([from_axis * east.cos(), from_axis * east.sin(), RADIUS * north.sin()]))
}

fn latitude_of(place: &Cube) -> f64 {
    match place.side(2).low() / RADIUS {
        sine if sine < -1.0 => -90.0,
        sine if exceeds(sine, 1.0) => 90.0,
        sine => sine.asin() / RADIANS_PER_DEGREE,
    }
}

fn longitude_of(place: &Cube) -> f64 {
    place.side(1).low().atan2(place.side(0).low()) / RADIANS_PER_DEGREE
}

fn point(value: &Datum) -> Result<Point> {
    match shape(value)? {
        Shape::Point(point) => Ok(point),
        _ => Err(Error::internal("an argument is not a point")),
    }
}

/// The haversine formula. A point has its longitude first.
fn miles_between(a: Point, b: Point) -> f64 {
    let angle = |degrees: f64| degrees / 360.0 * TAU;
    let apart = (angle(a.x) - angle(b.x)).abs();
    let shorter = if apart > PI { TAU - apart } else { apart };
    let east = (shorter / 2.0).sin();
    let north = ((angle(a.y) - angle(b.y)).abs() / 2.0).sin();
    let sine = (north * north + angle(a.y).cos() * angle(b.y).cos() * east * east).sqrt();
    2.0 * RADIUS_MILES * sine.clamp(0.0, 1.0).asin()
}
