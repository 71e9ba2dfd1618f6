//! [`Shards`]: which shard a row belongs to. Stored keys contain the result, so the hash never changes.
//!
//! | value | the bytes that are hashed |
//! |---|---|
//! | an integer of any width, a `numeric` that equals a `bigint`, the rank of an enum | the [key](crate::key) of the `bigint` |
//! | text | its bytes, without spaces at the end |
//! | text in a nondeterministic collation | the key of its sort key |
//! | an array | those of its elements |
//! | all others | the ascending key |

use crate::error::{Error, Result, sqlstate};
use crate::planted::{self, Bug};
use crate::regions::{RegionSet, region_of_rank};
use crate::row::KeyColumn;
use crate::{Datum, Type, collation, key};

/// Spreads the rows of an index over the shards of a group, by the hash of one key column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shards {
    /// Their number, from 1 to [`Shards::MAX`].
    pub count: u16,
    /// The position of the distribution column among the key columns.
    pub column: u32,
    /// For a table that is regional by row: its regions. The column then names the shard, and is not hashed.
    pub regions: Option<RegionSet>,
}

impl Shards {
    /// The most shards of a group.
    pub const MAX: u16 = 4096;
    /// Their number if a statement does not say it.
    pub const DEFAULT: u16 = 64;
    /// The two bytes of a key that have the number of its shard, big endian.
    pub const KEY_BYTES: std::ops::Range<usize> = 9..11;
    /// The first byte of the keys in shards.
    pub const FIRST_KEY_BYTE: u8 = 0x04;

    /// The shards that can have rows, in ascending order.
    pub fn in_use(self) -> impl Iterator<Item = u16> {
        (0..self.count).filter(move |shard| self.regions.is_none_or(|regions| regions.contains(*shard)))
    }

    /// The shard of the rows that have this value in the distribution column.
    pub fn of(self, value: &Datum, column: &KeyColumn) -> Result<u16> {
        if let Some(regions) = self.regions {
            return match value {
                Datum::Int8(rank) if regions.contains(region_of_rank(*rank)) => Ok(region_of_rank(*rank)),
                Datum::Null => {
                    Err(Error::new(sqlstate::NOT_NULL_VIOLATION, "the region of a row cannot be null"))
                }
                _ => Err(Error::new(sqlstate::UNDEFINED_OBJECT, "the region of a row has been dropped")),
            };
        }
        let mut bytes = Vec::with_capacity(24);
        match column.order {
            None => put_hashed(value, &mut bytes)?,
            Some(order) if column.is_nondeterministic() => {
                put_hashed(&collation::key::of(value, column.ty, order.rules)?, &mut bytes)?;
            }
            // The bound of a scan may be a collation key already.
            Some(_) => put_hashed(&collation::key::value(value, column.ty), &mut bytes)?,
        }
        Ok((stored_hash(&bytes) % u64::from(self.count.max(1))) as u16)
    }

    /// Whether values of these types lie in the same shard whenever `=` finds them equal. Their collations must have
    /// the same equality too.
    pub fn hash_alike(left: Type, right: Type) -> bool {
        let family = |ty: Type| match ty {
            Type::Int2 | Type::Int4 | Type::Numeric => Type::Int8,
            Type::Varchar => Type::Text,
            Type::Float4 => Type::Float8,
            other => other,
        };
        family(left) == family(right)
    }
}

fn put_hashed(value: &Datum, out: &mut Vec<u8>) -> Result<()> {
    let integer = match value {
        Datum::Text(text) => {
            out.extend_from_slice(text.trim_end_matches(' ').as_bytes());
            return Ok(());
        }
        Datum::Array(array) => return array.items.iter().try_for_each(|item| put_hashed(item, out)),
        _ if planted::on(Bug::HashDependsOnType) => None,
        Datum::Int2(int) => Some(i64::from(*int)),
        Datum::Int4(int) => Some(i64::from(*int)),
        Datum::Numeric(number) if number.min_scale() == Some(0) => number.to_i64().ok(),
        _ => None,
    };
    key::encode(integer.map(Datum::Int8).as_ref().unwrap_or(value), false, false, out)
}

/// FNV-1a with the final mix of MurmurHash3: the hash of shards and buckets.
pub fn stored_hash(bytes: &[u8]) -> u64 {
    let mut hash = 0xcbf2_9ce4_8422_2325_u64;
    for byte in bytes {
        hash = (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3);
    }
    hash = (hash ^ (hash >> 33)).wrapping_mul(0xff51_afd7_ed55_8ccd);
    hash ^ (hash >> 33)
}
