//! Decodes the percent escapes of URLs, such as `%2F`. A `+` stays as it is, because secret keys contain it.

use percent_encoding::percent_decode;

/// Decodes a part of a URL. Returns `None` if a `%` lacks its two hexadecimal digits, or if the result is not UTF-8.
pub fn decode(text: &str) -> Option<String> {
    let decoded: Vec<u8> = percent_decode(text.as_bytes()).collect();
    // The library leaves an invalid escape in place. Each valid one makes the text two bytes shorter.
    if decoded.len() + 2 * text.matches('%').count() != text.len() {
        return None;
    }
    String::from_utf8(decoded).ok()
}

/// Decodes as browsers do: an invalid escape stays as it is, and what is not UTF-8 becomes U+FFFD.
pub fn decode_lossy(bytes: &[u8]) -> String {
    percent_decode(bytes).decode_utf8_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_lossy_decoder_accepts_invalid_escapes() {
        assert_eq!(decode("a+%2f%C3%A9%2541é").as_deref(), Some("a+/é%41é"));
        for (text, lossy) in [("%", "%"), ("%4", "%4"), ("%zz", "%zz"), ("%%41", "%A"), ("%ff", "\u{fffd}")] {
            assert_eq!(decode(text), None, "{text}");
            assert_eq!(decode_lossy(text.as_bytes()), lossy);
        }
    }
}
