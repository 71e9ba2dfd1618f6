//! armor and dearmor: the text form of an OpenPGP message, which is base64 with a checksum.

use datum::error::{Error, Result, invalid, sqlstate};
use datum::value::Array;
use datum::value_limit::{too_large, value_bytes_max};

use crate::extensions::crypto::failed;
use crate::functions::encoding::{base64, unbase64};
use crate::functions::scalars;

scalars! {
    armor(data: bin) => text_of(data, "");
    armor_with_headers(data: bin, keys: arr, values: arr) => headers(keys, values).and_then(|lines| text_of(data, &lines));
    dearmor(text: txt) => data_of(text).ok_or_else(|| failed("Corrupt ascii-armor"));
}

/// CRC-24.
fn checksum(data: &[u8]) -> [u8; 3] {
    let shift = |crc: u32, _| if crc & 0x80_0000 == 0 { crc << 1 } else { (crc << 1) ^ 0x186_4cfb };
    let crc = data.iter().fold(0xb7_04ce, |crc, byte| (0..8).fold(crc ^ (u32::from(*byte) << 16), shift));
    let [_, bytes @ ..] = crc.to_be_bytes();
    bytes
}

fn text_of(data: &[u8], headers: &str) -> Result<String> {
    if data.len() / 2 * 3 + headers.len() > value_bytes_max() {
        return Err(too_large());
    }
    let (lines, checksum) = (base64(data), base64(&checksum(data)));
    let end = if lines.is_empty() || lines.ends_with('\n') { "" } else { "\n" };
    Ok(format!(
        "-----BEGIN PGP MESSAGE-----\n{headers}\n{lines}{end}={checksum}\n-----END PGP MESSAGE-----\n"
    ))
}

fn headers(keys: &Array, values: &Array) -> Result<String> {
    if !keys.inner.is_empty() || !values.inner.is_empty() || keys.items.is_empty() != values.items.is_empty()
    {
        return Err(Error::new(sqlstate::ARRAY_SUBSCRIPT_ERROR, "wrong number of array subscripts"));
    }
    if keys.items.len() != values.items.len() {
        return Err(Error::new(sqlstate::ARRAY_SUBSCRIPT_ERROR, "mismatched array dimensions"));
    }
    let mut lines = String::new();
    for (key, value) in keys.items.iter().zip(&values.items) {
        for (part, text, end) in [("key", key, ": "), ("value", value, "\n")] {
            let Some(text) = text.as_str() else {
                let message = format!("null value not allowed for header {part}");
                return Err(Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, message));
            };
            let forbidden = match text {
                _ if !text.is_ascii() => "non-ASCII characters",
                _ if part == "key" && text.contains(": ") => "\": \"",
                _ if text.contains('\n') => "newlines",
                _ => {
                    lines.extend([text, end]);
                    continue;
                }
            };
            return Err(invalid(format!("header {part} must not contain {forbidden}")));
        }
    }
    Ok(lines)
}

/// Text before and after the armor is ignored, and so are its headers.
fn data_of(text: &str) -> Option<Vec<u8>> {
    let mut lines = text.lines().skip_while(|line| !line.starts_with("-----BEGIN"));
    lines.find(|line| line.is_empty())?;
    let body: Vec<&str> = lines.collect();
    let end = body.iter().position(|line| line.starts_with("-----END"))?;
    let sum = body[..end].iter().rposition(|line| line.starts_with('='))?;
    let data = unbase64(&body[..sum].concat()).ok()?;
    (unbase64(&body[sum][1..]).ok()? == checksum(&data)).then_some(data)
}
