//! The hash of a key, for tables in memory. Nothing stores it, but nodes send the key filters of joins, made of
//! hashes to each other, so it must not change within a cluster. Values therefore write only numbers and bytes: the `Hash`
//! of `str`, of slices and of other crates' types may write something else in their next version.

use std::hash::Hasher;

use crate::codec::word_at;
use crate::value::Datum;

/// The hash of these values. Equal keys have equal hashes, also where their integers differ in width. All bits are
/// equally good.
#[inline]
pub fn hash_key(key: &[Datum]) -> u64 {
    let mut hasher = KeyHasher::default();
    for value in key {
        match value {
            Datum::Int8(int) => hasher.write_i64(*int),
            Datum::Int4(int) | Datum::Date(int) => hasher.write_i32(*int),
            Datum::Text(text) => hasher.write_text(text.as_bytes()),
            other => other.hash_into(&mut hasher),
        }
    }
    hasher.finish()
}

#[inline(always)]
pub(crate) fn hash_text(text: &[u8], state: &mut impl Hasher) {
    state.write(text);
    state.write_u8(0xff);
}

#[inline]
pub(crate) fn hash_bytes(bytes: &[u8], state: &mut impl Hasher) {
    state.write_usize(bytes.len());
    state.write(bytes);
}

/// Needs one multiplication for each eight bytes. A number has one hash, whichever method writes it.
#[derive(Default)]
pub struct KeyHasher(u64);

impl KeyHasher {
    /// What [`Datum::hash_into`] writes for a text.
    #[inline(always)]
    pub fn write_text(&mut self, text: &[u8]) {
        hash_text(text, self);
    }
}

/// Each half of a product depends on some bits of the word, and both together on all.
#[inline(always)]
fn mix(word: u64) -> u64 {
    let product = u128::from(word ^ 0x243f_6a88_85a3_08d3) * 0x9e37_79b9_7f4a_7c15;
    product as u64 ^ (product >> 64) as u64
}

impl Hasher for KeyHasher {
    #[inline(always)]
    fn finish(&self) -> u64 {
        mix(self.0)
    }

    #[inline]
    fn write(&mut self, bytes: &[u8]) {
        let mut at = 0;
        while at + 8 < bytes.len() {
            self.write_u64(word_at(bytes, at));
            at += 8;
        }
        // The last word may overlap the one before it.
        self.write_u64(word_at(bytes, bytes.len().saturating_sub(8)));
        self.0 = self.0.wrapping_add(bytes.len() as u64);
    }

    #[inline(always)]
    fn write_u64(&mut self, word: u64) {
        self.0 = mix(self.0 ^ word);
    }

    #[inline(always)]
    fn write_i64(&mut self, int: i64) {
        self.write_u64(int as u64);
    }

    #[inline(always)]
    fn write_i32(&mut self, int: i32) {
        self.write_i64(i64::from(int));
    }

    #[inline(always)]
    fn write_u16(&mut self, int: u16) {
        self.write_u64(u64::from(int));
    }

    #[inline(always)]
    fn write_u8(&mut self, int: u8) {
        self.write_u64(u64::from(int));
    }
}
