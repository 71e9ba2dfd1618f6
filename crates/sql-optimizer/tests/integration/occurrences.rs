//! The uses of one table in a statement are told apart.

use catalog::DescriptorId;
use datum::Type;
use sql_optimizer::logical::ColMeta;
use sql_optimizer::optimize::Occurrences;

/// To count anew for each of these columns would take 40 billion steps.
#[test]
fn the_uses_of_tables_are_numbered_in_linear_time() {
    let (mut occurrences, mut cols) = (Occurrences::default(), Vec::new());
    for id in 0..200_000_u32 {
        let origin = Some((DescriptorId(id % 3), 1));
        cols.push(ColMeta { name: String::new(), ty: Type::Int4.into(), origin, fields: None });
        assert_eq!(occurrences.before(&cols, id), id / 3);
    }
    assert!((0..200_000_u32).rev().all(|id| occurrences.before(&cols, id) == id / 3));
}
