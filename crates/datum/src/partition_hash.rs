//! The hash of a partition key. It has the value that PostgreSQL computes on a little-endian machine, because a dump
//! loads each row directly into its partition. The function is Bob Jenkins's lookup3, with a seed.

use crate::builtin::Builtin;
use crate::extensions::ltree::Path;
use crate::{Datum, Type};

const SEED: u64 = 0x7a5b_2236_7996_dcfd;

/// Whether a table can be partitioned by the hash of this type.
pub fn supports(ty: Type) -> bool {
    use Type::*;
    matches!(
        ty,
        Bool | Int2
            | Int4
            | Int8
            | Oid
            | Float4
            | Float8
            | Text
            | Varchar
            | Name
            | Bytea
            | Uuid
            | Date
            | Time
            | Timestamp
            | TimestampTz
            | Enum(_)
    ) || ty == crate::extensions::ltree::TYPE
}

/// The hash of a key whose types are supported. NULLs do not count.
pub fn of_key(key: &[Datum]) -> u64 {
    key.iter().filter_map(|value| of_value(value, SEED)).fold(0, |all: u64, hash| {
        all ^ hash.wrapping_add(0x49a0_f4dd_15e5_a8e3).wrapping_add(all << 54).wrapping_add(all >> 7)
    })
}

/// The hash of a value of a supported type. With the seed 0, its lower half is PostgreSQL's hash of 32 bits.
pub fn of_value(value: &Datum, seed: u64) -> Option<u64> {
    let of_bytes = |bytes: &[u8]| lookup3(bytes, seed);
    // Equal integers of different widths have the same hash.
    let integer = |value: i64| {
        let high = (value >> 32) as u32;
        of_bytes(&(value as u32 ^ if value < 0 { !high } else { high }).to_le_bytes())
    };
    let float = |value: f64| match value {
        _ if value == 0.0 => seed,
        _ if value.is_nan() => of_bytes(&f64::NAN.to_le_bytes()),
        _ => of_bytes(&value.to_le_bytes()),
    };
    Some(match value {
        Datum::Bool(value) => integer(i64::from(*value)),
        Datum::Int2(value) => integer(i64::from(*value)),
        Datum::Int4(value) | Datum::Date(value) => integer(i64::from(*value)),
        Datum::Oid(value) => integer(i64::from(*value)),
        Datum::Int8(value) | Datum::Time(value) | Datum::Timestamp(value) | Datum::TimestampTz(value) => {
            integer(*value)
        }
        Datum::Float4(value) => float(f64::from(*value)),
        Datum::Float8(value) => float(*value),
        Datum::Text(text) => of_bytes(text.as_bytes()),
        Datum::Bytea(bytes) => of_bytes(bytes),
        Datum::Uuid(bytes) => of_bytes(bytes),
        Datum::Packed(Builtin::Ltree, _) => Path::of(value).ok()?.partition_hash(seed),
        other => of_bytes(crate::collation::key::compared_bytes(other)?),
    })
}

pub(crate) fn lookup3(bytes: &[u8], seed: u64) -> u64 {
    let add = |state: &mut [u32; 3], words: [u32; 3]| {
        state.iter_mut().zip(words).for_each(|(own, word)| *own = own.wrapping_add(word));
    };
    let words = |block: &[u8]| {
        let word = |at: usize| {
            block.iter().skip(at).take(4).rev().fold(0, |word, byte| word << 8 | u32::from(*byte))
        };
        [word(0), word(4), word(8)]
    };
    let mut state = [0x9e37_79b9_u32.wrapping_add(bytes.len() as u32).wrapping_add(3_923_095); 3];
    if seed != 0 {
        add(&mut state, [(seed >> 32) as u32, seed as u32, 0]);
        mix(&mut state);
    }
    let (blocks, rest) = bytes.as_chunks::<12>();
    for block in blocks {
        add(&mut state, words(block));
        mix(&mut state);
    }
    let [a, b, c] = words(rest);
    add(&mut state, [a, b, c << 8]);
    for (round, bits) in [14, 11, 25, 16, 4, 14, 24].into_iter().enumerate() {
        let (to, from) = ((round + 2) % 3, (round + 1) % 3);
        state[to] = (state[to] ^ state[from]).wrapping_sub(state[from].rotate_left(bits));
    }
    u64::from(state[1]) << 32 | u64::from(state[2])
}

fn mix(state: &mut [u32; 3]) {
    for (round, bits) in [4, 6, 8, 16, 19, 4].into_iter().enumerate() {
        let (a, b, c) = (round % 3, (round + 1) % 3, (round + 2) % 3);
        state[a] = state[a].wrapping_sub(state[c]) ^ state[c].rotate_left(bits);
        state[c] = state[c].wrapping_add(state[b]);
    }
}
