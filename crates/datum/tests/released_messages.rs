//! Values, expressions and programs as version 4 sends them to other nodes: this version reads and writes the same bytes.

use std::fmt::Debug;

use datum::wire::Wire;
use datum::{Batch, Datum, Error, Expr, Program, RowUpdate, Type};
use golden::messages::Recorded;

fn check<T: Wire + Debug>(recorded: &mut Recorded, kind: &str) {
    for line in recorded.take(kind) {
        let value = T::from_bytes(&line.bytes).unwrap_or_else(|e| panic!("{kind} {:02x?}: {e}", line.bytes));
        line.expect(&format!("{value:?}"), &value.to_bytes());
    }
}

#[test]
fn values_and_programs_of_version_4_keep_their_bytes() {
    let recorded = &mut Recorded::read("testdata/messages-4.txt");
    check::<Type>(recorded, "type");
    check::<Datum>(recorded, "value");
    check::<Batch>(recorded, "batch");
    check::<Error>(recorded, "error");
    check::<Expr>(recorded, "expression");
    check::<Program>(recorded, "program");
    check::<RowUpdate>(recorded, "update");
}
