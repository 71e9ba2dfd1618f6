//! Values, expressions and programs as version 4 sends them to other nodes: this version reads and writes the same bytes.

use std::fmt::Debug;

use datum::wire::Wire;
use datum::{Batch, Datum, Error, Type};
use golden::messages::Recorded;
use sql_eval::{Expr, Program, RowUpdate};

/// Fields that were added later, with the values that released messages must give them.
const LATER_FIELDS: [&str; 7] = [
    ", shards: None",
    ", collation: None",
    ", order: None",
    ", composite: None",
    ", internal_query: None",
    ", is_raised: false",
    ", cause: Cause(None)",
];

fn check<T: Wire + Debug>(recorded: &mut Recorded, kind: &str) {
    for line in recorded.take(kind) {
        let value = T::from_bytes(&line.bytes).unwrap_or_else(|e| panic!("{kind} {:02x?}: {e}", line.bytes));
        let mut shown = format!("{value:?}");
        // An error knows the line of code that made it. That is not part of the message.
        while let Some((before, origin)) = shown.split_once(", origin: Origin(Some(") {
            shown = format!("{before}{}", origin.split_once("}))").expect("its end").1);
        }
        let meaning = LATER_FIELDS.iter().fold(shown, |shown, field| shown.replace(field, ""));
        line.expect(&meaning, &value.to_bytes());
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
