//! Functions that measure one vector, or make a new one.

use datum::Datum;
use datum::builtin::Builtin;
use datum::error::Result;
use datum::extensions::vector::sparse::Sparse;
use datum::extensions::vector::{check_same_dimensions, dense, element};

use crate::functions::arithmetic::{overflow, underflow};
use crate::functions::scalars;

scalars! {
    add(a: any, b: any) => sum(a, b);
    subtract(a: any, b: any) => pairwise(a, b, |x, y| Ok(x - y));
    multiply(a: any, b: any) => pairwise(a, b, |x, y| product(dense::type_of(a), x, y));
    concat(a: any, b: any) => dense::value(dense::type_of(a), &[dense::elements(a)?, dense::elements(b)?].concat());
    order(a: any, b: any) => a.compare(b) as i32;
    dimensions(a: any) => dense::elements(a)?.len() as i32;
    norm(a: any) => length(dense::elements(a)?.into_iter());
    sparse_norm(a: any) => length(Sparse::of(a)?.entries.into_iter().map(|entry| entry.1));
    normalize(a: any) => normalized(a);
    sparse_normalize(a: any) => sparse_normalized(Sparse::of(a)?);
    quantize(a: any) => dense::elements(a)?.into_iter().map(|x| x > 0.0).collect::<Vec<bool>>();
    subvector(a: any, start: int, count: int) => slice(a, start, count);
}

/// `a + b`, which is also the step of the aggregate `sum`.
pub(crate) fn sum(a: &Datum, b: &Datum) -> Result<Datum> {
    pairwise(a, b, |x, y| Ok(x + y))
}

fn pairwise(a: &Datum, b: &Datum, operation: impl Fn(f32, f32) -> Result<f32>) -> Result<Datum> {
    let ty = dense::type_of(a);
    let mut left = dense::elements(a)?;
    let right = dense::elements(b)?;
    check_same_dimensions(ty, left.len(), right.len())?;
    for (x, y) in left.iter_mut().zip(right) {
        *x = element::round(ty, operation(*x, y)?);
        if x.is_infinite() {
            return Err(overflow());
        }
    }
    dense::value(ty, &left)
}

fn product(ty: Builtin, x: f32, y: f32) -> Result<f32> {
    if x != 0.0 && y != 0.0 && element::round(ty, x * y) == 0.0 { Err(underflow()) } else { Ok(x * y) }
}

/// The Euclidean norm.
fn length(elements: impl Iterator<Item = f32>) -> f64 {
    elements.map(f64::from).fold(0f64, |total, x| total + x * x).sqrt()
}

/// A vector of zeros stays as it is.
fn normalized(vector: &Datum) -> Result<Datum> {
    let mut elements = dense::elements(vector)?;
    let divisor = length(elements.iter().copied());
    for x in &mut elements {
        *x = if divisor > 0.0 { (f64::from(*x) / divisor) as f32 } else { 0.0 };
    }
    dense::value(dense::type_of(vector), &elements)
}

fn sparse_normalized(mut vector: Sparse) -> Result<Datum> {
    let divisor = length(vector.entries.iter().map(|entry| entry.1));
    for (_, x) in &mut vector.entries {
        *x = (f64::from(*x) / divisor) as f32;
    }
    vector.value()
}

/// Like `substring`, it counts from 1 and leaves out the positions that the vector lacks.
fn slice(vector: &Datum, start: i64, count: i64) -> Result<Datum> {
    let elements = dense::elements(vector)?;
    let offset = |position: i64| (position - 1).clamp(0, elements.len() as i64) as usize;
    let part = elements.get(offset(start)..offset(start + count)).unwrap_or_default();
    dense::value(dense::type_of(vector), part)
}
