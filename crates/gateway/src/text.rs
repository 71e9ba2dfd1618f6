//! Converts text in messages from and to the client's encoding. Not used for clients whose encoding is UTF8.

use bytes::{BufMut, BytesMut};
use datum::charset::Encoding;
use datum::{Result, Type};
use exec::api::Format;

/// The length of the type byte and the length field.
const HEADER: usize = 5;

/// Converts the strings of a client message to UTF8. Parameter values are not changed: their conversion depends on
/// their types.
///
/// # Errors
/// If a string has bytes that are invalid in the encoding.
pub fn from_client(frame: BytesMut, encoding: &'static Encoding) -> Result<BytesMut> {
    if frame.is_ascii() {
        return Ok(frame);
    }
    let (skipped, strings) = match frame.first() {
        Some(b'Q' | b'E' | b'f') => (0, 1),
        Some(b'P' | b'B') => (0, 2),
        Some(b'D' | b'C') => (1, 1),
        _ => return Ok(frame),
    };
    let mut out = BytesMut::with_capacity(frame.len() * 2);
    let mut at = (HEADER + skipped).min(frame.len());
    out.extend_from_slice(&frame[..at]);
    for _ in 0..strings {
        // A string without an end is reported later, when the message is checked.
        let Some(length) = frame[at..].iter().position(|byte| *byte == 0) else { break };
        out.extend_from_slice(encoding.decode(&frame[at..at + length])?.as_bytes());
        out.put_u8(0);
        at += length + 1;
    }
    out.extend_from_slice(&frame[at..]);
    set_length(&mut out);
    Ok(out)
}

/// Converts the strings of a server message with `encode`. A message without text is not changed.
///
/// # Errors
/// Those of `encode`.
pub fn to_client(message: &[u8], encode: impl Fn(&str) -> Result<Vec<u8>>) -> Result<BytesMut> {
    // The number of bytes before the first string, and after each string, that are not text.
    let (head, after) = match message.first() {
        Some(b'T') => (2, 18),
        Some(b'A') => (4, 0),
        Some(b'E' | b'N' | b'S' | b'C') => (0, 0),
        _ => return Ok(BytesMut::from(message)),
    };
    let mut out = BytesMut::with_capacity(message.len());
    let mut at = (HEADER + head).min(message.len());
    out.extend_from_slice(&message[..at]);
    while let Some(length) = message[at..].iter().position(|byte| *byte == 0) {
        let text = String::from_utf8_lossy(&message[at..at + length]);
        out.extend_from_slice(&encode(&text)?);
        let next = (at + length + 1 + after).min(message.len());
        out.extend_from_slice(&message[at + length..next]);
        at = next;
    }
    out.extend_from_slice(&message[at..]);
    set_length(&mut out);
    Ok(out)
}

/// Converts a value of a row to the client's encoding.
///
/// # Errors
/// If the encoding lacks a character.
pub fn value_to_client(
    value: &[u8],
    ty: Type,
    format: Format,
    encoding: &'static Encoding,
) -> Result<Vec<u8>> {
    Ok(match format {
        Format::Text => encoding.encode(&String::from_utf8_lossy(value))?.into_owned(),
        Format::Binary => encoding.encode_binary(ty, value)?.into_owned(),
    })
}

fn set_length(frame: &mut BytesMut) {
    let length = u32::try_from(frame.len() - 1).unwrap_or(u32::MAX);
    if let Some(field) = frame.get_mut(1..HEADER) {
        field.copy_from_slice(&length.to_be_bytes());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_strings_of_a_message_are_converted() {
        let latin1 = Encoding::named("LATIN1").expect("known");
        let message = |kind: u8, body: &[u8]| {
            let mut out = BytesMut::from(&[kind, 0, 0, 0, 0][..]);
            out.extend_from_slice(body);
            set_length(&mut out);
            out
        };
        let cases: [(u8, &[u8], &[u8]); 5] = [
            (b'Q', b"\xe4\0", "ä\0".as_bytes()),
            (b'P', b"\xe4\0\xe4\xf6\0\0\x01\0\0\0\xe4", b"\xc3\xa4\0\xc3\xa4\xc3\xb6\0\0\x01\0\0\0\xe4"),
            (b'D', b"S\xe4\0", b"S\xc3\xa4\0"),
            (b'Q', b"\xe4", b"\xe4"),
            (b'D', b"", b""),
        ];
        for (kind, client, server) in cases {
            assert_eq!(from_client(message(kind, client), latin1), Ok(message(kind, server)));
        }
        let column = [&b"\0\x01\xc3\xa4\0"[..], &[0xe4; 18]].concat();
        let converted = [&b"\0\x01\xe4\0"[..], &[0xe4; 18]].concat();
        let encode = |text: &str| latin1.encode(text).map(|bytes| bytes.into_owned());
        assert_eq!(to_client(&message(b'T', &column), encode), Ok(message(b'T', &converted)));
        let refused = to_client(&message(b'C', "€\0".as_bytes()), encode);
        assert_eq!(refused.map_err(|error| error.code()), Err("22P05"));
    }
}
