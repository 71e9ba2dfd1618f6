//! Gives the bytes of an input a structure that survives the fuzzer's changes.
#![allow(dead_code)] // The test of one target may use only a part.

/// Unlike a length, it stays right when bytes are inserted.
const SEPARATOR: &[u8] = b"\n--\n";

/// The parts between the separators. There is at least one.
pub fn parts(mut data: &[u8]) -> Vec<&[u8]> {
    let mut parts = Vec::new();
    while let Some(at) = data.windows(SEPARATOR.len()).position(|window| window == SEPARATOR) {
        parts.push(&data[..at]);
        data = &data[at + SEPARATOR.len()..];
    }
    parts.push(data);
    parts
}

/// Changes valid bytes. An edit has a position (2 bytes), the number of bytes to remove, and the bytes to insert.
pub fn apply_edit(bytes: &mut Vec<u8>, edit: &[u8]) {
    let [high, low, removed, inserted @ ..] = edit else { return };
    let start = usize::from(u16::from_be_bytes([*high, *low])) % (bytes.len() + 1);
    let end = bytes.len().min(start + usize::from(*removed));
    bytes.splice(start..end, inserted.iter().copied());
}
