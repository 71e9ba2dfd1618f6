//! The bytes of values on disk: in rows, and in keys.

use datum::types::TYPES;
use datum::{Datum, FormatSettings, Type, codec, key, text};

/// Types with values of each form that is stored.
const VALUES: &[(Type, &[&str])] = &[
    (Type::Bool, &["true", "false"]),
    (Type::Int2, &["-32768", "1"]),
    (Type::Int4, &["0", "-1", "300"]),
    (Type::Int8, &["9223372036854775807"]),
    (Type::Oid, &["4294967295"]),
    (Type::Float4, &["1.5", "-0", "NaN"]),
    (Type::Float8, &["-2.25", "Infinity"]),
    (Type::Numeric, &["0", "-12.50", "123456789012345678901234567890.123", "1e-30", "NaN", "-Infinity"]),
    (Type::Text, &["", "Grüße", "a b"]),
    (Type::Bytea, &["\\x", "\\x00ff0001"]),
    (Type::Date, &["2024-02-29", "-infinity"]),
    (Type::Time, &["23:59:59.999999"]),
    (Type::TimeTz, &["12:00:00+05:30"]),
    (Type::Timestamp, &["1999-12-31 23:59:59.5"]),
    (Type::TimestampTz, &["2024-06-01 12:00:00+02", "infinity"]),
    (Type::Interval, &["1 year 2 days 03:04:05.6", "-1 day"]),
    (Type::Uuid, &["00112233-4455-6677-8899-aabbccddeeff"]),
    (Type::Jsonb, &["{\"a\": [1, 2.50, null, true], \"b\": {\"c\": \"d\"}}"]),
    (Type::Json, &["{\"b\":1, \"a\":2}"]),
    (Type::Array(&Type::Text), &["{a,NULL,\"b c\"}", "{}"]),
    (Type::Array(&Type::Int4), &["[0:2]={1,2,3}"]),
    (Type::Array(&Type::Int2), &["{{1,2},{3,NULL}}", "[0:0][2:3]={{1,2}}"]),
];

/// The same for the types that came after the first release, by OID.
const LATER: &[(u32, &[&str])] = &[
    (869, &["192.168.0.1/24", "::1"]),
    (650, &["10.0.0.0/8"]),
    (829, &["08:00:2b:01:02:03"]),
    (774, &["08:00:2b:01:02:03:04:05"]),
    (1562, &["", "101000001"]),
    (790, &["-12.34"]),
    (3220, &["16/B374D848"]),
    (142, &["<a>b</a>"]),
    (3904, &["empty", "[1,5)", "(,3)"]),
    (3906, &["(1.50,2]"]),
    (3910, &["[2024-01-01 00:00+00,infinity)"]),
    (4451, &["{[1,2),[4,6)}"]),
    (600, &["(1.5,-2)"]),
    (604, &["((0,0),(1,0),(0,1))"]),
    (4072, &["strict $.a[*] ? (@ > 1)"]),
    (3614, &["a:1,3B cat"]),
    (3615, &["a & !(b:* <2> c:A)"]),
    (14_598, &["a=>1, b=>NULL"]),
    (15_194, &["[1,-0,-2]"]),
    (15_196, &["[1,-0,-2]"]),
    (15_198, &["{1:1,3:-2}/5"]),
    (15_494, &["a.bc"]),
    (15_496, &["!a*@|b.*{1,1}"]),
    (15_498, &["a & !(b* | c)"]),
    (15_598, &["(0, -1),(2, 0)", "(3),(-0)"]),
    (15_698, &["(0, 6378168)"]),
    (16_098, &["1 & !(-2 | 3)"]),
    (1033, &["=r*/a"]),
];

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Later versions must be able to read these bytes. To change the format, add a new row version (`row.rs`), keep the
/// decoder of the old one, and add lines here.
#[test]
fn the_bytes_on_disk_stay_as_they_are() {
    let mut now = String::new();
    let settings = FormatSettings::default();
    let later = LATER.iter().map(|(oid, values)| (Type::from_oid(*oid).expect("a type"), *values));
    for (ty, values) in &VALUES.iter().copied().chain(later).collect::<Vec<_>>() {
        let name = TYPES
            .iter()
            .find(|found| found.ty == *ty)
            .map_or_else(|| format!("{ty:?}"), |found| found.name.to_owned());
        let parsed =
            values.iter().map(|value| text::from_text(value, (*ty).into(), &settings).expect("a value"));
        for (shown, value) in values.iter().copied().zip(parsed).chain([("NULL", Datum::Null)]) {
            let mut stored = Vec::new();
            codec::put_datum(&mut stored, &value);
            assert_eq!(codec::take_datum(&mut &stored[..], *ty).expect("as it was"), value);
            now += &format!("{name} {shown}: {}", hex(&stored));
            if key::is_indexable(*ty) {
                for desc in [false, true] {
                    let mut stored = Vec::new();
                    key::encode(&value, desc, false, &mut stored).expect("it can be a key");
                    now += &format!(" {}", hex(&stored));
                }
            }
            now.push('\n');
        }
    }
    assert_eq!(now, include_str!("../../testdata/stored_bytes.txt"), "now:\n{now}");
}
