//! [`StoredJsonb`]: finds a field in the [stored form](crate::codec) of a document, without building its tree.

use base::encoding::{DecodeError, take_u8};

use super::{DEPTH_MAX, Jsonb};
use crate::codec::{skip_body, take_jsonb, take_slice, take_varint};
use crate::wire::Decoded;

/// The bytes of a stored document, from the start of one of its values on.
#[derive(Clone, Copy, Debug)]
pub struct StoredJsonb<'a>(pub &'a [u8]);

impl<'a> StoredJsonb<'a> {
    /// [`Jsonb::get`]. It reads only the fields before that key.
    pub fn get(self, key: &str) -> Decoded<Option<StoredJsonb<'a>>> {
        let mut input = self.0;
        if take_u8(&mut input)? != Jsonb::CLASS_OBJECT {
            return Ok(None);
        }
        for _ in 0..take_varint(&mut input)? {
            let own = take_slice(&mut input)?;
            // Shorter keys come first.
            if own.len() > key.len() {
                break;
            }
            if own == key.as_bytes() {
                return Ok(Some(StoredJsonb(input)));
            }
            skip(&mut input, 0)?;
        }
        Ok(None)
    }

    /// Whether it is an array.
    pub fn is_array(self) -> bool {
        self.0.first() == Some(&Jsonb::CLASS_ARRAY)
    }

    /// If it is a string: its position in these bytes, and its text.
    pub fn string(self) -> Option<(usize, &'a str)> {
        let mut input = self.0.strip_prefix(&[Jsonb::CLASS_STRING])?;
        let text = std::str::from_utf8(take_slice(&mut input).ok()?).ok()?;
        Some((self.0.len() - input.len() - text.len(), text))
    }

    /// Its tree.
    pub fn decode(self) -> Decoded<Jsonb> {
        let mut input = self.0;
        take_jsonb(&mut input, 0)
    }
}

fn skip(input: &mut &[u8], depth: usize) -> Decoded<()> {
    if depth > DEPTH_MAX {
        return Err(DecodeError("jsonb is nested too deep"));
    }
    match take_u8(input)? {
        Jsonb::CLASS_NULL | Jsonb::CLASS_FALSE | Jsonb::CLASS_TRUE => Ok(()),
        Jsonb::CLASS_NUMBER => {
            let header = take_varint(input)?;
            skip_body(input, header & 7)
        }
        Jsonb::CLASS_STRING => take_slice(input).map(|_| ()),
        Jsonb::CLASS_ARRAY => (0..take_varint(input)?).try_for_each(|_| skip(input, depth + 1)),
        Jsonb::CLASS_OBJECT => (0..take_varint(input)?).try_for_each(|_| {
            take_slice(input)?;
            skip(input, depth + 1)
        }),
        _ => Err(DecodeError("unknown class of jsonb")),
    }
}
