//! Test support.

use crate::{Datum, FormatSettings, Type, binary, codec, key, text};

/// Reads a value, and checks that each format gives it back.
pub(crate) fn through_every_format(ty: Type, written: &str) -> Datum {
    let settings = FormatSettings::default();
    let value = text::from_text(written, ty.into(), &settings).expect("reads");
    assert_eq!(text::to_string(&value, ty, &settings), written);
    let mut bytes = Vec::new();
    binary::to_binary(&value, ty, &mut bytes).expect("is sent");
    assert_eq!(binary::from_binary(&bytes, ty).expect("is received"), value);
    let mut bytes = Vec::new();
    codec::put_datum(&mut bytes, &value);
    assert_eq!(codec::take_datum(&mut bytes.as_slice(), ty).expect("is read back"), value);
    let mut bytes = Vec::new();
    key::encode(&value, true, false, &mut bytes).expect("fits a key");
    let from_key = key::decode(&mut bytes.as_slice(), ty, true, false).expect("is read back");
    assert_eq!(text::to_string(&from_key, ty, &settings), written);
    value
}
