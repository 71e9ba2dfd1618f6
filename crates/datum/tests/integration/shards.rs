//! The hash of shards is a stored format.

use datum::row::KeyColumn;
use datum::wire::Wire as _;
use datum::{Buckets, Datum, FormatSettings, RowLayout, Shards, Type};

/// Values with their shards among 4,096. No line may ever change.
fn misplaced() -> Vec<&'static str> {
    let recorded: &[(Type, &'static str, u16)] = &[
        (Type::Int2, "1", 2841),
        (Type::Int4, "1", 2841),
        (Type::Int8, "1", 2841),
        (Type::Numeric, "1.00", 2841),
        (Type::Int4, "-70000", 2013),
        (Type::Numeric, "-7e4", 2013),
        (Type::Numeric, "1.5", 3694),
        (Type::Numeric, "1.50", 3694),
        (Type::Float4, "1.5", 816),
        (Type::Float8, "1.5", 816),
        (Type::Float8, "0", 1569),
        (Type::Float8, "-0", 1569),
        (Type::Text, "acme", 2236),
        (Type::Bpchar, "acme  ", 2236),
        (Type::Bool, "t", 1378),
        (Type::Date, "2000-01-02", 1129),
        (Type::Uuid, "00010203-0405-0607-0809-0a0b0c0d0e0f", 1772),
        (Type::Array(&Type::Int4), "{1,2}", 3753),
    ];
    let shard = |ty: Type, text: &str| {
        let value = datum::text::from_text(text, ty.into(), &FormatSettings::default()).unwrap();
        Shards { count: 4096, column: 0, regions: None }.of(&value, &KeyColumn::plain(0, ty)).unwrap()
    };
    recorded.iter().filter(|(ty, text, expected)| shard(*ty, text) != *expected).map(|it| it.1).collect()
}

#[test]
fn values_keep_their_shards() {
    assert_eq!(misplaced(), Vec::<&str>::new());
}

#[cfg(debug_assertions)]
#[test]
fn a_hash_that_depends_on_the_type_is_found() {
    let _planted = datum::planted::plant(datum::planted::Bug::HashDependsOnType);
    assert!(misplaced().contains(&"1"));
}

#[test]
fn one_of_the_prefixes_has_each_key() {
    for buckets in [None, Some(Buckets { count: 3, columns: 3 })] {
        let sent = RowLayout {
            prefix: [&[4_u8; 9][..], &[0_u8; 2][..], &[7_u8; 8][..]].concat().into(),
            shards: Some(Shards { count: 300, column: 1, regions: None }),
            buckets,
            key: (0..3).map(|at| KeyColumn::plain(at, Type::Int4)).collect(),
            unique_prefix: None,
            value: Vec::new(),
            width: 3,
        };
        let layout = RowLayout::from_bytes(&sent.to_bytes()).unwrap();
        assert_eq!((layout.shards, layout.buckets, layout.width), (sent.shards, buckets, 3));
        for tenant in 0..20 {
            let row = [5, tenant, 6].map(Datum::Int4);
            let key = layout.encode_key(&row).unwrap();
            assert!(layout.contains(&key));
            assert_eq!(layout.spans().iter().filter(|span| span.contains(&key)).count(), 1);
            assert!(layout.encode_key_prefix(&row[..1]).is_err());
            for known in [&row[..0], &row[..1], &row[..2], &row[..]] {
                let prefixes = layout.key_prefixes(known).unwrap();
                assert!(prefixes.is_sorted());
                assert_eq!(prefixes.iter().filter(|prefix| key.starts_with(prefix)).count(), 1);
            }
        }
    }
}
