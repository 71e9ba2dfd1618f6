//! Nodes send each other the key filters of joins, which are made of these hashes, also while their releases differ.

use datum::hash::hash_key;
use datum::{FormatSettings, Type};

#[test]
fn values_keep_their_hashes() {
    let recorded: &[(&str, &str, u64)] = &[
        ("bool", "t", 0x4b0a_781c_21a8_78a8),
        ("int2", "-7", 0x3e45_dd74_bb7b_c2a7),
        ("int8", "5000000000", 0x5cad_9983_f105_e2f9),
        ("float8", "1.5", 0x7c89_8865_95e8_9b3e),
        ("numeric", "1.50", 0x9300_2efd_70c8_9809),
        ("numeric", "NaN", 0x49f7_d82a_0988_d8f3),
        ("numeric", "123456789012345678901234.5", 0xfeb0_9ce7_4c9e_8dc6),
        ("numeric", "1234567890123456789012345678901234567890123456789.5", 0x49e9_7852_2765_7649),
        ("numeric", "-1e60", 0x1554_535f_9695_14de),
        ("text", "a text of more than eight bytes", 0xf216_81e8_6cd9_896d),
        ("bytea", r"\x0102", 0xb350_02b6_de3e_2d19),
        ("inet", "10.0.0.1/8", 0x646b_46d0_eb69_0182),
        ("date", "2001-02-03", 0x8800_66c1_e42b_462d),
        ("timetz", "04:05:06+07", 0x9b69_b43d_eb60_450e),
        ("timestamp", "2001-02-03 04:05:06", 0xd42b_38ae_8289_7286),
        ("interval", "1 year 2 days 3 s", 0xf9b2_9641_d58e_1536),
        ("uuid", "00010203-0405-0607-0809-0a0b0c0d0e0f", 0x800a_2f09_8cb4_e849),
        ("jsonb", r#"{"a": [1.5, "b", true, null]}"#, 0x1b38_510a_1bb4_83e3),
        ("_int4", "{1,NULL}", 0x6b7d_bded_88d8_5c64),
    ];
    for (ty, text, expected) in recorded {
        let ty = Type::from_name(ty).unwrap();
        let value = datum::text::from_text(text, ty.into(), &FormatSettings::default()).unwrap();
        assert_eq!(hash_key(&[value]), *expected, "{text}");
    }
}
