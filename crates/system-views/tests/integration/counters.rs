//! The counters of several nodes are combined.

use catalog::DescriptorId;
use datum::Datum;
use system_views::Counter::{LastAnalyze, RowsKnownAt, RowsOffset, Scans, Since};
use system_views::{CounterReport, Counts};

fn counts(values: [i64; 5]) -> Counts {
    let mut counts = Counts::default();
    for (counter, value) in [Scans, LastAnalyze, RowsKnownAt, RowsOffset, Since].into_iter().zip(values) {
        counts[counter] = value;
    }
    counts
}

#[test]
fn the_counts_of_nodes_add_up_in_any_order() {
    let nodes = [counts([1, 50, 50, 900, 7]), counts([2, 0, 60, -4, 5]), counts([4, 40, 0, 0, 0])];
    for order in [[0, 1, 2], [2, 1, 0], [1, 2, 0]] {
        let mut sum = Counts::default();
        order.into_iter().for_each(|node| sum.add(&nodes[node]));
        assert_eq!(sum, counts([7, 50, 60, -4, 5]));
    }
}

#[test]
fn an_index_does_not_look_unused_while_a_node_is_missing() {
    let mut report = CounterReport::default();
    assert_eq!(report.index_scans(DescriptorId(1)), Datum::Int8(0));
    report.is_partial = true;
    assert!(report.index_scans(DescriptorId(1)).is_null());
}
