//! `sparsevec`: a vector with up to a billion dimensions, of which at most 16,000 are not zero.
//!
//! ```text
//!   text:    {1:2.5,3:-1}/5     indexes count from 1
//!   binary:  dimensions, count, 0, the indexes from 0, the elements; 4 bytes each, big endian
//!   stored:  for each element its index (4 bytes, big endian) and the stored element; then the dimensions (4 bytes)
//! ```
//! The index of a positive element is stored inverted. So the bytes sort as the dense vectors would: an earlier
//! negative element makes a vector smaller, and an earlier positive one makes it larger.

use super::element::{self, Element, Single};
use super::{ELEMENTS_MAX, bad_data, check_dimensions, check_unused};
use crate::builtin::{Builtin, at_end, damaged, is_space, take};
use crate::error::{Error, Result, sqlstate};
use crate::settings::FormatSettings;
use crate::text::invalid_syntax;
use crate::{Datum, get};

const TYPE: Builtin = Builtin::Sparsevec;

/// A sparse vector.
pub struct Sparse {
    /// The number of its dimensions.
    pub dimensions: usize,
    /// Ascending indexes from 0, with their elements.
    pub entries: Vec<(u32, f32)>,
}

impl Sparse {
    /// Reads a value.
    pub fn of(value: &Datum) -> Result<Sparse> {
        Sparse::unpack(get::packed(value)?)
    }

    /// Checks it, and makes a value without the entries that are zero.
    pub fn value(&self) -> Result<Datum> {
        self.pack().map(|bytes| TYPE.value(bytes))
    }

    /// All its elements, if the dense type can have so many.
    pub(super) fn to_dense(&self, target: Builtin) -> Result<Vec<f32>> {
        check_dimensions(target, self.dimensions)?;
        let mut elements = vec![0.0; self.dimensions];
        for (index, number) in &self.entries {
            *elements.get_mut(*index as usize).ok_or_else(damaged)? = *number;
        }
        Ok(elements)
    }

    pub(super) fn unpack(bytes: &[u8]) -> Result<Sparse> {
        let (entries, rest) = bytes.as_chunks::<8>();
        let dimensions = <[u8; 4]>::try_from(rest).map_err(|_| damaged())?;
        let entry = |stored: &[u8; 8]| {
            let index = Single::read_bits(stored);
            (index.min(!index), Single::load(&stored[4..]))
        };
        let entries = entries.iter().map(entry).collect();
        Ok(Sparse { dimensions: u32::from_be_bytes(dimensions) as usize, entries })
    }

    fn pack(&self) -> Result<Vec<u8>> {
        check_dimensions(TYPE, self.dimensions)?;
        let mut out: Vec<u8> = Vec::new();
        let mut previous = None;
        for &(index, number) in self.entries.iter().filter(|(_, number)| *number != 0.0) {
            if index as usize >= self.dimensions {
                return Err(bad_data("sparsevec index out of bounds"));
            }
            if previous == Some(index) {
                return Err(bad_data("sparsevec indices must not contain duplicates"));
            }
            if previous > Some(index) {
                return Err(bad_data("sparsevec indices must be in ascending order"));
            }
            previous = Some(index);
            let stored_index = if number > 0.0 { !index } else { index };
            out.extend(stored_index.to_be_bytes());
            Single::store(element::checked(TYPE, number)?, &mut out);
        }
        check_count(out.len() / 8)?;
        out.extend((self.dimensions as u32).to_be_bytes());
        Ok(out)
    }
}

fn check_count(count: usize) -> Result<()> {
    if count <= ELEMENTS_MAX {
        return Ok(());
    }
    let message = format!("sparsevec cannot have more than {ELEMENTS_MAX} non-zero elements");
    Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, message))
}

pub(super) fn input(text: &str, _: &FormatSettings) -> Result<Vec<u8>> {
    let malformed = || invalid_syntax("sparsevec", text);
    // A number beyond these bounds fails the later checks, as the bound does.
    let integer = |written: &str| match written.trim_matches(is_space).parse::<i128>() {
        Ok(number) => Ok(number.clamp(0, i128::from(u32::MAX)) as u32),
        Err(_) => Err(malformed()),
    };
    let rest = text.trim_matches(is_space).strip_prefix('{');
    let rest = rest.ok_or_else(|| malformed().detail("Vector contents must start with \"{\"."))?;
    let (list, behind) = rest.split_once('}').ok_or_else(malformed)?;
    let mut entries: Vec<(u32, f32)> = Vec::new();
    if !list.chars().all(is_space) {
        for entry in list.split(',') {
            let (index, number) = entry.split_once(':').ok_or_else(malformed)?;
            entries.push((integer(index)?.wrapping_sub(1), element::parse(TYPE, number, text)?));
            check_count(entries.len())?;
        }
    }
    let dimensions = behind.trim_start_matches(is_space).strip_prefix('/');
    let dimensions = dimensions.ok_or_else(|| malformed().detail("Unexpected end of input."))?;
    entries.sort_by_key(|(index, _)| *index);
    Sparse { dimensions: integer(dimensions)? as usize, entries }.pack()
}

pub(super) fn output(bytes: &[u8], _: &FormatSettings, out: &mut Vec<u8>) -> Result<()> {
    let vector = Sparse::unpack(bytes)?;
    out.push(b'{');
    for (position, (index, number)) in vector.entries.iter().enumerate() {
        let separator = if position > 0 { "," } else { "" };
        out.extend(format!("{separator}{}:", index + 1).bytes());
        element::write(*number, out);
    }
    out.extend(format!("}}/{}", vector.dimensions).bytes());
    Ok(())
}

pub(super) fn receive(mut input: &[u8]) -> Result<Vec<u8>> {
    let dimensions = usize::try_from(i32::from_be_bytes(take(&mut input)?)).unwrap_or(0);
    let count = usize::try_from(i32::from_be_bytes(take(&mut input)?))
        .map_err(|_| bad_data("sparsevec cannot have negative number of elements"))?;
    check_count(count)?;
    check_unused(i32::from_be_bytes(take(&mut input)?))?;
    let mut entries = vec![(0u32, 0f32); count];
    for (index, _) in &mut entries {
        *index = u32::from_be_bytes(take(&mut input)?);
    }
    for (_, number) in &mut entries {
        *number = f32::from_be_bytes(take(&mut input)?);
        if *number == 0.0 {
            return Err(bad_data("binary representation of sparsevec cannot contain zero values"));
        }
    }
    at_end(input)?;
    Sparse { dimensions, entries }.pack()
}

pub(super) fn send(bytes: &[u8], out: &mut Vec<u8>) -> Result<()> {
    let Sparse { dimensions, entries } = Sparse::unpack(bytes)?;
    out.extend([dimensions as u32, entries.len() as u32, 0].into_iter().flat_map(u32::to_be_bytes));
    out.extend(entries.iter().flat_map(|(index, _)| index.to_be_bytes()));
    out.extend(entries.iter().flat_map(|(_, number)| number.to_be_bytes()));
    Ok(())
}
