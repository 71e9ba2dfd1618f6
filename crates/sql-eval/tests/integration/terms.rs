//! Indexes store these terms, so their bytes never change.

use datum::Datum;
use sql_eval::inverted::TermClass;

#[test]
fn the_terms_of_a_hash_index_keep_their_bytes() {
    let mut term = vec![b'h'];
    term.extend(0xed63_5e1b_3bd4_6ca6_u64.to_be_bytes());
    assert_eq!(TermClass::Hash.terms(&Datum::text("tea")).unwrap(), [term]);
}

#[test]
fn the_terms_of_a_path_keep_their_bytes() {
    let path = datum::builtin::Builtin::Ltree.value(datum::extensions::ltree::parse("Tea.b").unwrap());
    let expected = [b"PTea\x01b\x01".to_vec(), b"lb".to_vec(), b"ltea".to_vec()];
    assert_eq!(TermClass::Paths.terms(&path).unwrap(), expected);
}
