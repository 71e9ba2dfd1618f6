//! The scans of a colocated join.

use base::{Key, Span};
use datum::wire::{Decoded, Wire, put_list};

use crate::program::ColocatedScan;

/// Its stages are not a part of it. They follow the list of all scans, under a tag of their own.
impl Wire for ColocatedScan {
    fn put(&self, out: &mut Vec<u8>) {
        let ends = |span: &Span| (span.start.bytes().clone(), span.end.bytes().clone());
        put_list(&self.spans.iter().map(ends).collect::<Vec<_>>(), out);
        self.layout.put(out);
        self.filter.put(out);
        self.joins.put(out);
    }

    fn take(input: &mut &[u8]) -> Decoded<ColocatedScan> {
        let ends: Vec<(bytes::Bytes, bytes::Bytes)> = Wire::take(input)?;
        let spans = ends.into_iter().map(|(start, end)| Span::new(Key::from(start), Key::from(end)));
        let (layout, filter, joins) = Wire::take(input)?;
        Ok(ColocatedScan { spans: spans.collect(), layout, filter, joins, stages: Default::default() })
    }
}
