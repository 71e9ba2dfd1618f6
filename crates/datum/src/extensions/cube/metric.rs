//! [`Metric`]: the three distances between cubes.

use super::{Cube, Side};

/// How the gaps in all dimensions add up to a distance. No distance is shorter than the gap in one dimension.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Metric {
    /// `<->`
    Euclidean,
    /// `<#>`
    Taxicab,
    /// `<=>`
    Chebyshev,
}

impl Metric {
    /// The distance between the nearest points of two cubes.
    pub fn between(self, a: &Cube, b: &Cube) -> f64 {
        let (a, b) = a.by_dimensions(b);
        let gaps = a.sides().iter().enumerate().map(|(at, side)| gap(*side, b.side(at)).abs());
        match self {
            Metric::Euclidean => gaps.fold(0.0, |sum: f64, gap| sum + gap * gap).sqrt(),
            Metric::Taxicab => gaps.fold(0.0, |sum, gap| sum + gap),
            Metric::Chebyshev => gaps.fold(0.0, f64::max),
        }
    }
}

/// It is 0 if the sides overlap, or if an end is NaN.
fn gap(a: Side, b: Side) -> f64 {
    let pairs = [(a.0, b.0), (a.0, b.1), (a.1, b.0), (a.1, b.1)];
    if pairs.iter().all(|(x, y)| x <= y) {
        b.low() - a.high()
    } else if pairs.iter().all(|(x, y)| x > y) {
        a.low() - b.high()
    } else {
        0.0
    }
}
