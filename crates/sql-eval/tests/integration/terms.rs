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

#[test]
fn the_terms_of_a_cube_keep_their_bytes() {
    let term = |text: &str| {
        let cube = datum::text::from_text(text, datum::extensions::cube::TYPE.into(), &Default::default());
        TermClass::Cubes.terms(&cube.unwrap()).unwrap().concat()
    };
    assert_eq!(term("(1, -1)"), b"c\x02\x00\x41\0\0\0\0\xb0\0\0\0\0\0\0\0");
    assert_eq!(term("(-4),(-3.75)"), b"c\x01\x0a\x43\0\0\0\0\0\0\0\0\x40\0\0\0");
    assert_eq!(term("(1, NaN)"), b"c\0");
}
