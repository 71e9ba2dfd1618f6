//! The framing of OpenPGP: a packet has a tag, a length and a body.

use datum::error::Result;

use super::corrupt;

/// A long body is written in parts of 2 to this power bytes. PostgreSQL does not read parts above 16 MiB.
const PART_BITS: u8 = 16;

/// Appends a packet.
pub(super) fn put(tag: u8, mut body: &[u8], out: &mut Vec<u8>) {
    out.push(0xc0 | tag);
    while let Some((part, rest @ [_, ..])) = body.split_at_checked(1 << PART_BITS) {
        out.push(0xe0 | PART_BITS);
        out.extend_from_slice(part);
        body = rest;
    }
    match body.len() {
        short @ ..192 => out.push(short as u8),
        medium @ 192..8384 => out.extend((medium as u16 - 192 + (192 << 8)).to_be_bytes()),
        long => out.extend([0xff].into_iter().chain((long as u32).to_be_bytes())),
    }
    out.extend_from_slice(body);
}

fn take_bytes<'b>(input: &mut &'b [u8], count: usize) -> Result<&'b [u8]> {
    input.split_off(..count).ok_or_else(corrupt)
}

fn take_number(input: &mut &[u8], bytes: usize) -> Result<usize> {
    Ok(take_bytes(input, bytes)?.iter().fold(0, |number, byte| number << 8 | usize::from(*byte)))
}

/// Reads a packet in the old or the new format. Returns its tag and its body.
pub(super) fn take(input: &mut &[u8]) -> Result<(u8, Vec<u8>)> {
    let header = take_number(input, 1)? as u8;
    if header & 0x80 == 0 {
        return Err(corrupt());
    }
    if header & 0x40 == 0 {
        let length = if header & 3 == 3 { input.len() } else { take_number(input, 1 << (header & 3))? };
        return Ok((header >> 2 & 15, take_bytes(input, length)?.to_vec()));
    }
    let mut body = Vec::new();
    loop {
        let (length, is_last) = match take_number(input, 1)? {
            short @ ..192 => (short, true),
            high @ 192..224 => (((high - 192) << 8) + take_number(input, 1)? + 192, true),
            255 => (take_number(input, 4)?, true),
            part => (1 << (part & 31), false),
        };
        body.extend_from_slice(take_bytes(input, length)?);
        if is_last {
            return Ok((header & 63, body));
        }
    }
}

/// Reads bytes that are exactly one packet.
pub(super) fn only(mut input: &[u8]) -> Result<(u8, Vec<u8>)> {
    let packet = take(&mut input)?;
    if input.is_empty() { Ok(packet) } else { Err(corrupt()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bodies_at_the_limits_of_each_length_format_are_read_again() {
        for length in [0, 191, 192, 8383, 8384, 65_536, 65_537, 131_072] {
            let (body, mut bytes): (Vec<u8>, _) = ((0..length).map(|i: u32| i as u8).collect(), Vec::new());
            put(11, &body, &mut bytes);
            assert_eq!(only(&bytes).unwrap(), (11, body));
            assert!(only(&bytes[..bytes.len() - 1]).is_err());
        }
    }
}
