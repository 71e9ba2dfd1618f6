//! The encoding of rows in temporary files.

use datum::{Datum, Numeric, Type};
use exec_operators::spill::{put_row, take_row};

#[test]
fn rows_survive_encoding() {
    let row = vec![
        Datum::Null,
        Datum::Bool(true),
        Datum::Int2(-3),
        Datum::Int8(i64::MIN),
        Datum::Float8(1.5),
        Datum::Numeric(Numeric::Small { mantissa: -150, scale: 2 }),
        Datum::Numeric(Numeric::NaN),
        Datum::text("ünï"),
        Datum::bytea(vec![0, 1, 255]),
        Datum::TimeTz(5, -3600),
        Datum::Uuid([7; 16]),
        Datum::array(Type::Int4, vec![Datum::Int4(1), Datum::Null]),
        Datum::record(vec![Datum::Int4(1), Datum::text("a")], vec![Type::Int4, Type::Unknown]),
    ];
    let mut bytes = Vec::new();
    put_row(&row, &mut bytes).expect("fits");
    assert_eq!(take_row(&bytes[4..]).expect("reads"), row);
    for cut in 5..bytes.len() {
        assert!(take_row(&bytes[4..cut]).map_or(true, |short| short.len() < row.len()));
    }
}
