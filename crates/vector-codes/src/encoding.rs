//! The stored bytes of a [`Codebook`].
//!
//! ```text
//!   01 · metric (1) · dimensions (2) · groups (2) · length (4) · origin (4 each)
//!      · the number of cells in each group (2 each) · the centres of the groups · those of the cells
//!   centre   scale (4) · values (1 each)
//! ```
//! All numbers are little endian.

use crate::codebook::{Codebook, LAST_CELL, Metric};
use crate::points::Points;

const FORMAT: u8 = 1;

impl Codebook {
    pub fn encode(&self) -> Vec<u8> {
        let metric = match self.metric {
            Metric::L2 => 0,
            Metric::InnerProduct => 1,
            Metric::Cosine => 2,
            Metric::Hamming => 3,
        };
        let mut out = vec![FORMAT, metric];
        out.extend((self.dimensions as u16).to_le_bytes());
        out.extend((self.groups.count() as u16).to_le_bytes());
        out.extend(self.length.to_le_bytes());
        out.extend(self.origin.iter().flat_map(|value| value.to_le_bytes()));
        for pair in self.group_starts.windows(2) {
            out.extend(((pair[1] - pair[0]) as u16).to_le_bytes());
        }
        for point in self.groups.all().chain(self.centres.all()) {
            out.extend(point.scale.to_le_bytes());
            out.extend(point.values.iter().map(|value| value.cast_unsigned()));
        }
        out
    }

    /// `None` if the bytes are damaged, or have an unknown format.
    pub fn decode(mut bytes: &[u8]) -> Option<Codebook> {
        let rest = &mut bytes;
        let metric = match take::<2>(rest)? {
            [FORMAT, 0] => Metric::L2,
            [FORMAT, 1] => Metric::InnerProduct,
            [FORMAT, 2] => Metric::Cosine,
            [FORMAT, 3] => Metric::Hamming,
            _ => return None,
        };
        let mut codebook = Codebook::untrained(metric, take_count(rest)?)?;
        let groups = take_count(rest)?;
        codebook.length = take_float(rest)?;
        for value in &mut codebook.origin {
            *value = take_float(rest)?;
        }
        let mut cells = 0;
        codebook.group_starts = vec![0];
        for _ in 0..groups {
            cells += take_count(rest)?;
            codebook.group_starts.push(cells);
        }
        let width = codebook.point_bytes();
        if cells > usize::from(LAST_CELL) || rest.len() != (groups + cells) * (4 + width) {
            return None;
        }
        codebook.groups = take_points(rest, width, groups)?;
        codebook.centres = take_points(rest, width, cells)?;
        Some(codebook)
    }
}

pub(crate) fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    rest.split_off(..N)?.try_into().ok()
}

pub(crate) fn take_float(rest: &mut &[u8]) -> Option<f32> {
    Some(f32::from_le_bytes(take(rest)?)).filter(|value| value.is_finite())
}

/// A number that is not zero.
fn take_count(rest: &mut &[u8]) -> Option<usize> {
    Some(usize::from(u16::from_le_bytes(take(rest)?))).filter(|count| *count > 0)
}

fn take_points(rest: &mut &[u8], width: usize, count: usize) -> Option<Points> {
    let mut points = Points::with_capacity(width, count);
    for _ in 0..count {
        let scale = take_float(rest)?;
        points.push_rounded(rest.split_off(..width)?.iter().map(|byte| byte.cast_signed()), scale);
    }
    Some(points)
}
