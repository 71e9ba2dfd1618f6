//! Distances between two vectors of the same type.
//!
//! Each distance is made of sums over the pairs of elements. A dense vector is read from its stored bytes into
//! [`LANES`] separate sums, which the compiler turns into vector instructions. The code fixes the order of all additions,
//! so each processor gives the same bits. That is needed because leaseholders and gateways both compute distances.

use datum::Datum;
use datum::builtin::Builtin;
use datum::error::Result;
use datum::extensions::vector::element::{Element, Half, Single};
use datum::extensions::vector::sparse::Sparse;
use datum::extensions::vector::{check_same_dimensions, dense};

use crate::functions::scalars;

/// Another number would change the last digits of distances, which indexes on expressions may store.
const LANES: usize = 16;

scalars! {
    l1(a: any, b: any) => sums(a, b, |x, y| [(x - y).abs()]).map(|[sum]| sum);
    l2(a: any, b: any) => squared_difference(a, b).map(f64::sqrt);
    l2_squared(a: any, b: any) => squared_difference(a, b);
    inner_product(a: any, b: any) => product(a, b);
    negative_inner_product(a: any, b: any) => product(a, b).map(|sum| -sum);
    spherical(a: any, b: any) => product(a, b).map(|sum| sum.clamp(-1.0, 1.0).acos() / std::f64::consts::PI);
    cosine(a: any, b: any) => cosine_similarity(a, b).map(|similarity| 1.0 - similarity);
}

fn squared_difference(a: &Datum, b: &Datum) -> Result<f64> {
    sums(a, b, |x, y| [(x - y) * (x - y)]).map(|[sum]| sum)
}

fn product(a: &Datum, b: &Datum) -> Result<f64> {
    sums(a, b, |x, y| [x * y]).map(|[sum]| sum)
}

/// NaN if one of the vectors is zero.
fn cosine_similarity(a: &Datum, b: &Datum) -> Result<f64> {
    let [both, left, right] = sums(a, b, |x, y| [x * y, x * x, y * y])?;
    Ok((both / (left * right).sqrt()).clamp(-1.0, 1.0))
}

/// Adds up the terms of all pairs of elements, in single precision as pgvector does. Two zeros must have the terms 0.
fn sums<const N: usize>(a: &Datum, b: &Datum, terms: impl Fn(f32, f32) -> [f32; N]) -> Result<[f64; N]> {
    let totals = match a {
        Datum::Packed(Builtin::Sparsevec, _) => sparse_sums(&Sparse::of(a)?, &Sparse::of(b)?, terms)?,
        Datum::Packed(Builtin::Halfvec, _) => dense_sums::<Half, N>(a, b, terms)?,
        _ => dense_sums::<Single, N>(a, b, terms)?,
    };
    Ok(totals.map(f64::from))
}

fn dense_sums<E: Element, const N: usize>(
    a: &Datum,
    b: &Datum,
    terms: impl Fn(f32, f32) -> [f32; N],
) -> Result<[f32; N]> {
    let (a, b) = (dense::stored_elements(a)?, dense::stored_elements(b)?);
    check_same_dimensions(E::TYPE, a.len() / E::BYTES, b.len() / E::BYTES)?;
    let mut totals = lane_sums::<E, N>(a, b, &terms).map(|lanes| lanes.iter().sum::<f32>());
    let done = a.len() - a.len() % (LANES * E::BYTES);
    for (x, y) in a[done..].chunks_exact(E::BYTES).zip(b[done..].chunks_exact(E::BYTES)) {
        add(&mut totals, terms(E::load(x), E::load(y)));
    }
    Ok(totals)
}

/// The sums of each lane, over all whole blocks of [`LANES`] elements. If it were inlined, the additions that follow it
/// could keep the compiler from using vector instructions.
#[inline(never)]
fn lane_sums<E: Element, const N: usize>(
    a: &[u8],
    b: &[u8],
    terms: &impl Fn(f32, f32) -> [f32; N],
) -> [[f32; LANES]; N] {
    #[cfg(target_arch = "x86_64")]
    if std::arch::is_x86_feature_detected!("avx2") {
        // SAFETY: the processor has the instructions for which the function is compiled.
        return unsafe { add_blocks_avx2::<E, N>(a, b, terms) };
    }
    add_blocks::<E, N>(a, b, terms)
}

#[cfg(target_arch = "x86_64")]
#[target_feature(enable = "avx2")]
fn add_blocks_avx2<E: Element, const N: usize>(
    a: &[u8],
    b: &[u8],
    terms: &impl Fn(f32, f32) -> [f32; N],
) -> [[f32; LANES]; N] {
    add_blocks::<E, N>(a, b, terms)
}

#[inline(always)]
#[allow(clippy::needless_range_loop)]
fn add_blocks<E: Element, const N: usize>(
    a: &[u8],
    b: &[u8],
    terms: &impl Fn(f32, f32) -> [f32; N],
) -> [[f32; LANES]; N] {
    let block_bytes = LANES * E::BYTES;
    let mut lanes = [[0f32; LANES]; N];
    for block in 0..a.len() / block_bytes {
        let left = &a[block * block_bytes..][..block_bytes];
        let right = &b[block * block_bytes..][..block_bytes];
        for lane in 0..LANES {
            let found = terms(E::load(&left[lane * E::BYTES..]), E::load(&right[lane * E::BYTES..]));
            for sum in 0..N {
                lanes[sum][lane] += found[sum];
            }
        }
    }
    lanes
}

fn sparse_sums<const N: usize>(
    a: &Sparse,
    b: &Sparse,
    terms: impl Fn(f32, f32) -> [f32; N],
) -> Result<[f32; N]> {
    check_same_dimensions(Builtin::Sparsevec, a.dimensions, b.dimensions)?;
    let mut totals = [0f32; N];
    let mut right = b.entries.iter().copied().peekable();
    for &(index, x) in &a.entries {
        while let Some((_, y)) = right.next_if(|entry| entry.0 < index) {
            add(&mut totals, terms(0.0, y));
        }
        let y = right.next_if(|entry| entry.0 == index).map_or(0.0, |entry| entry.1);
        add(&mut totals, terms(x, y));
    }
    right.for_each(|(_, y)| add(&mut totals, terms(0.0, y)));
    Ok(totals)
}

fn add<const N: usize>(totals: &mut [f32; N], terms: [f32; N]) {
    for (total, term) in totals.iter_mut().zip(terms) {
        *total += term;
    }
}
