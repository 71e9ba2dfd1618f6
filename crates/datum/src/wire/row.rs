//! Row layouts.

use base::encoding::DecodeError;

use super::{Decoded, Wire, put_list};
use crate::Shards;
use crate::collation::Rules;
use crate::regions::{REGIONS_MAX, RegionSet};
use crate::row::{Buckets, KeyCollation, KeyColumn, RowLayout, ValueColumn};

/// Stands before the direction of a column that has a collation. Earlier versions refuse it: it is no Boolean.
const COLLATED: u8 = 2;

impl Wire for KeyColumn {
    fn put(&self, out: &mut Vec<u8>) {
        (self.ordinal, self.ty).put(out);
        if let Some(order) = self.order {
            out.push(COLLATED);
            (order.rules.tag().to_owned(), order.is_current).put(out);
        }
        (self.desc, self.nulls_first).put(out);
    }

    fn take(input: &mut &[u8]) -> Decoded<KeyColumn> {
        let (ordinal, ty) = Wire::take(input)?;
        let mut order = None;
        if let Some(rest) = input.strip_prefix(&[COLLATED]) {
            *input = rest;
            let (tag, is_current): (String, bool) = Wire::take(input)?;
            let rules = Rules::from_tag(&tag).ok_or(DecodeError("unknown collation"))?;
            order = Some(KeyCollation { rules, is_current });
        }
        let (desc, nulls_first) = Wire::take(input)?;
        Ok(KeyColumn { ordinal, ty, desc, nulls_first, order })
    }
}

impl Wire for ValueColumn {
    fn put(&self, out: &mut Vec<u8>) {
        (self.ordinal, self.id, self.ty).put(out);
        self.missing.put(out);
    }

    fn take(input: &mut &[u8]) -> Decoded<ValueColumn> {
        let (ordinal, id, ty) = Wire::take(input)?;
        Ok(ValueColumn { ordinal, id, ty, missing: Wire::take(input)? })
    }
}

impl Wire for RowLayout {
    fn put(&self, out: &mut Vec<u8>) {
        self.prefix.put(out);
        put_list(&self.key, out);
        self.unique_prefix.put(out);
        put_list(&self.value, out);
        if let Some(shards) = self.shards {
            match shards.regions {
                Some(regions) => (IN_REGIONS, regions.0, shards.column).put(out),
                None => (SHARDED, u32::from(shards.count), shards.column).put(out),
            }
        }
        (self.width | buckets_to_bits(self.buckets)).put(out);
    }

    fn take(input: &mut &[u8]) -> Decoded<RowLayout> {
        let mut layout = RowLayout {
            prefix: Wire::take(input)?,
            shards: None,
            buckets: None,
            key: Wire::take(input)?,
            unique_prefix: Wire::take(input)?,
            value: Wire::take(input)?,
            width: Wire::take(input)?,
        };
        if [SHARDED, IN_REGIONS].contains(&layout.width) {
            let (count, column, width): (u32, u32, u32) = Wire::take(input)?;
            let regions = (layout.width == IN_REGIONS).then_some(RegionSet(count));
            let count = if regions.is_some() { u32::from(REGIONS_MAX) } else { count };
            if !(1..=u32::from(Shards::MAX)).contains(&count)
                || column as usize >= layout.key.len()
                || layout.prefix.len() < Shards::KEY_BYTES.end
            {
                return Err(DecodeError("invalid shards"));
            }
            layout.shards = Some(Shards { count: count as u16, column, regions });
            layout.width = width;
        }
        layout.buckets = buckets_from_bits(layout.width);
        layout.width &= WIDTH_BITS;
        // All code that uses a layout relies on these conditions.
        let ordinals = layout.key.iter().map(|c| c.ordinal).chain(layout.value.iter().map(|c| c.ordinal));
        let unique = layout.unique_prefix.is_none_or(|n| n as usize <= layout.key.len());
        let buckets = layout.buckets.is_none_or(|b| {
            (1..=Buckets::MAX).contains(&b.count) && (1..=layout.key.len()).contains(&(b.columns as usize))
        });
        if !unique
            || !buckets
            || layout.width > WIDTH_MAX
            || ordinals.max().is_some_and(|last| last >= layout.width)
        {
            return Err(DecodeError("invalid row layout"));
        }
        Ok(layout)
    }
}

/// Stands for the width if the shards and the real width follow. Earlier versions refuse a table that is so wide.
const SHARDED: u32 = u32::MAX;
/// The same with a set of regions in place of the number of shards.
const IN_REGIONS: u32 = u32::MAX - 1;

/// More columns than any table or index has.
const WIDTH_MAX: u32 = 1 << 16;

/// The buckets are sent in the upper bits of the width: 9 bits with their number, then the number of their columns.
/// Nodes of earlier versions refuse such a layout, because the table seems too wide.
const WIDTH_BITS: u32 = (1 << 17) - 1;

fn buckets_to_bits(buckets: Option<Buckets>) -> u32 {
    buckets.map_or(0, |buckets| (u32::from(buckets.count) << 17) | (buckets.columns << 26))
}

fn buckets_from_bits(width: u32) -> Option<Buckets> {
    let bits = width & !WIDTH_BITS;
    (bits != 0).then_some(Buckets { count: (bits >> 17 & 0x1ff) as u16, columns: bits >> 26 })
}
