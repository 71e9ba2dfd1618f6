//! [`TableSpans`]: all keys of a table or of an index. [`KeyOwner`]: the table and index of a key.
//!
//! ```text
//!   03                                          <storage> <index> <key …>      outside of shards
//!   04 <database> <group> <shard count> <shard> <storage> <index> <key …>      in a shard
//!   └──────────────── place ──────────────────┘
//! ```
//! Ids have four bytes, and the other numbers two, big endian. An index lies either outside of shards, or in each shard
//! of its table's group. A storage belongs to one table, so its id identifies the table in each place.

use base::{Key, Span};
use datum::Shards;

use crate::layout::{SHARD_PREFIX, TABLE_PREFIX};
use crate::{DescriptorId, IndexId, ShardGroup, TableDescriptor};

/// The spans of a table or of an index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TableSpans {
    /// The storage of the table.
    pub storage: u32,
    /// `None`: all indexes.
    pub index: Option<IndexId>,
    /// There is a span outside of shards.
    pub unsharded: bool,
    /// There is a span in each shard of this group.
    pub group: Option<ShardGroup>,
}

impl TableDescriptor {
    /// All keys of the table, with all indexes that it has or had.
    pub fn spans(&self) -> TableSpans {
        TableSpans {
            storage: self.storage_id,
            index: None,
            unsharded: self.locality.is_none(),
            group: self.shard_group(),
        }
    }

    /// All keys of an index. If the descriptor lacks it, these are all spans that it can have. Large values lie
    /// where the rows lie.
    pub fn index_spans(&self, index: IndexId) -> TableSpans {
        let all = TableSpans { index: Some(index), ..self.spans() };
        let has_values = datum::apart::column_of(index).is_some();
        let placed = if has_values { self.indexes.first() } else { self.index(index) };
        match placed.map(|index| self.is_in_group(index)) {
            Some(true) => TableSpans { unsharded: false, ..all },
            Some(false) => TableSpans { group: None, ..all },
            None => all,
        }
    }

    /// All keys of the primary index, which has the rows.
    pub fn row_spans(&self) -> TableSpans {
        self.index_spans(self.indexes.first().map_or(0, |index| index.id))
    }
}

impl TableSpans {
    /// The spans, in the order of their keys.
    pub fn iter(self) -> impl DoubleEndedIterator<Item = Span> + Clone + Send {
        self.to_vec().into_iter()
    }

    /// The same as a list.
    pub fn to_vec(self) -> Vec<Span> {
        let shards = self.group.into_iter().flat_map(ShardGroup::places);
        let places = self.unsharded.then_some(Place::Unsharded).into_iter().chain(shards);
        places.map(|place| Span::prefix(place.prefix(self.storage, self.index))).collect()
    }

    /// The smallest key of the first span.
    pub fn start(self) -> Key {
        let group = self.group.filter(|_| !self.unsharded);
        group.map_or(Place::Unsharded, |group| Place::Shard(group, 0)).prefix(self.storage, self.index)
    }

    /// The span from the first key to the last. With shards it has keys of other tables too.
    pub fn hull(self) -> Span {
        let last = self.group.and_then(|group| Some(Place::Shard(group, group.shard_count.checked_sub(1)?)));
        let last = last.unwrap_or(Place::Unsharded).prefix(self.storage, self.index);
        Span::new(self.start(), last.prefix_end())
    }

    /// For a key in a shard: the spans of its index in all shards, or of its storage if it has no index.
    pub fn around(key: &Key) -> Option<TableSpans> {
        let KeyOwner { place: Place::Shard(group, _), storage, index, .. } = KeyOwner::of(key.as_bytes())?
        else {
            return None;
        };
        Some(TableSpans { storage, index, unsharded: false, group: Some(group) })
    }

    /// The inverse of [`TableSpans::hull`] for an index. It also takes a part of the hull that begins at a key of the
    /// index.
    pub fn within(hull: &Span) -> Vec<Span> {
        match TableSpans::around(&hull.start) {
            Some(spans) => spans.iter().filter_map(|span| span.intersect(hull)).collect(),
            None => vec![hull.clone()],
        }
    }

    /// Whether one of the spans contains the key.
    pub fn contains(self, key: &[u8]) -> bool {
        KeyOwner::of(key).is_some_and(|owner| {
            let has_place = match owner.place {
                Place::Unsharded => self.unsharded,
                Place::Shard(group, _) => self.group == Some(group),
            };
            has_place && owner.storage == self.storage && (self.index.is_none() || owner.index == self.index)
        })
    }
}

/// The part of a key before the storage. Each place is one span.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Place {
    /// Outside of shards.
    Unsharded,
    /// The shard with this number.
    Shard(ShardGroup, u16),
}

impl Place {
    /// The place of a key, and the rest of the key. `None` for a key of the system, or one that ends before.
    pub fn of(key: &[u8]) -> Option<(Place, &[u8])> {
        if let Some(rest) = key.strip_prefix(&[TABLE_PREFIX]) {
            return Some((Place::Unsharded, rest));
        }
        let (database, rest) = key.strip_prefix(&[SHARD_PREFIX])?.split_first_chunk::<4>()?;
        let (number, rest) = rest.split_first_chunk::<2>()?;
        let (count, rest) = rest.split_first_chunk::<2>()?;
        let (shard, rest) = rest.split_first_chunk::<2>()?;
        let group = ShardGroup {
            database: DescriptorId(u32::from_be_bytes(*database)),
            number: u16::from_be_bytes(*number),
            shard_count: u16::from_be_bytes(*count),
        };
        Some((Place::Shard(group, u16::from_be_bytes(*shard)), rest))
    }

    /// The span of the shard in which a key lies. The place of a region does not count: it is split like any table.
    pub fn shard_around(key: &Key) -> Option<Span> {
        Place::of(key.as_bytes())
            .filter(|(place, _)| matches!(place, Place::Shard(group, _) if !group.is_regional()))
            .map(|(place, _)| place.span())
    }

    /// All its keys. A shard ends exactly where the next one begins.
    pub fn span(self) -> Span {
        let start = Key::from(self.bytes());
        match self {
            Place::Shard(group, shard) if shard < u16::MAX => {
                Span::new(start, Key::from(Place::Shard(group, shard + 1).bytes()))
            }
            _ => Span::prefix(start),
        }
    }

    /// The prefix of the keys that a storage, or one of its indexes, has here.
    pub fn prefix(self, storage: u32, index: Option<IndexId>) -> Key {
        let mut key = self.bytes();
        key.extend(storage.to_be_bytes());
        key.extend(index.into_iter().flat_map(u32::to_be_bytes));
        Key::from(key)
    }

    fn bytes(self) -> Vec<u8> {
        let mut key = Vec::with_capacity(Shards::KEY_BYTES.end + 8);
        match self {
            Place::Unsharded => key.push(TABLE_PREFIX),
            Place::Shard(group, shard) => {
                key.push(SHARD_PREFIX);
                key.extend(group.database.0.to_be_bytes());
                key.extend([group.number, group.shard_count, shard].into_iter().flat_map(u16::to_be_bytes));
            }
        }
        key
    }
}

impl ShardGroup {
    /// The group in whose shards a key lies.
    pub fn of_key(key: &Key) -> Option<ShardGroup> {
        match Place::of(key.as_bytes())?.0 {
            Place::Shard(group, _) => Some(group),
            Place::Unsharded => None,
        }
    }

    /// Its shards, in the order of their keys.
    pub fn places(self) -> impl Iterator<Item = Place> {
        (0..self.shard_count).map(move |shard| Place::Shard(self, shard))
    }

    /// All keys of all its shards.
    pub fn span(self) -> Span {
        let start_of = |shard: u16| Key::from(Place::Shard(self, shard).bytes());
        Span::new(start_of(0), start_of(self.shard_count))
    }
}

/// What the first bytes of a table's key say.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyOwner<'k> {
    /// Its place.
    pub place: Place,
    /// The storage of its table.
    pub storage: u32,
    /// `None` if the key ends before.
    pub index: Option<IndexId>,
    /// The bytes of these three.
    pub prefix: &'k [u8],
    /// The bytes after these: the bucket, if any, and the key columns.
    pub rest: &'k [u8],
}

impl<'k> KeyOwner<'k> {
    /// `None` for a key of the system, or one that ends before its storage.
    pub fn of(key: &'k [u8]) -> Option<KeyOwner<'k>> {
        let (place, rest) = Place::of(key)?;
        let (storage, rest) = rest.split_first_chunk::<4>()?;
        let (index, rest) = match rest.split_first_chunk::<4>() {
            Some((index, rest)) => (Some(u32::from_be_bytes(*index)), rest),
            None => (None, rest),
        };
        let prefix = &key[..key.len() - rest.len()];
        Some(KeyOwner { place, storage: u32::from_be_bytes(*storage), index, prefix, rest })
    }
}
