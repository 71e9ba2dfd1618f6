//! The digest by which a replay compares its results with those that the client has seen.

use datum::{Datum, Numeric};
use exec::testing::digest_of_rows;
use exec_state::node::DigestKey;

fn of<const N: usize>(rows: [&[Datum]; N]) -> u128 {
    digest_of_rows(DigestKey(7), &rows)
}

#[test]
fn results_with_different_text_have_different_digests() {
    let numeric = |text: &str| [Datum::Numeric(Numeric::parse(text).unwrap())];
    let (one, two, both) = ([Datum::Int4(1)], [Datum::Int4(2)], [Datum::Int4(1), Datum::Int4(2)]);
    // Equal values with different text.
    assert_ne!(of([&numeric("1.0")]), of([&numeric("1.00")]));
    // The order and boundaries of rows, NULL and the empty text.
    assert_ne!(of([&one, &two]), of([&two, &one]));
    assert_ne!(of([&both]), of([&one, &two]));
    assert_ne!(of([&[Datum::Null]]), of([&[Datum::text("")]]));
    assert_eq!(of([&one]), of([&one]));
}
