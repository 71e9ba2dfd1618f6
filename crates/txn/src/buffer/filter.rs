//! A Bloom filter in which all bits of a key lie in one *line* of 64 bytes. A line ends with its checksum, so a lookup in
//! a filter that is not in memory reads only that line.

/// The size of a line with its checksum.
pub(super) const LINE_BYTES: usize = 64;
const BIT_BYTES: usize = LINE_BYTES - 4;
/// Fifteen bits for each key.
const LINE_KEYS: usize = 32;
const PROBES: usize = 7;

/// Appends the filter for the keys with these hashes. Returns the number of its lines.
pub(super) fn append(hashes: &[u64], out: &mut Vec<u8>) -> usize {
    let line_count = hashes.len().div_ceil(LINE_KEYS);
    let start = out.len();
    out.resize(start + line_count * LINE_BYTES, 0);
    for &hash in hashes {
        let line = &mut out[start + line_offset(hash, line_count)..];
        bits(hash).for_each(|bit| line[bit / 8] |= 1 << (bit % 8));
    }
    for line in out[start..].chunks_mut(LINE_BYTES) {
        let (body, sum) = line.split_at_mut(BIT_BYTES);
        sum.copy_from_slice(&crc32c::crc32c(body).to_le_bytes());
    }
    line_count
}

/// Where the line of a key begins in its filter.
pub(super) fn line_offset(hash: u64, line_count: usize) -> usize {
    ((u128::from(hash) * line_count as u128) >> 64) as usize * LINE_BYTES
}

/// Whether a line may contain a key.
pub(super) fn may_contain(line: &[u8], hash: u64) -> bool {
    bits(hash).all(|bit| line[bit / 8] & (1 << (bit % 8)) != 0)
}

fn bits(mut hash: u64) -> impl Iterator<Item = usize> {
    (0..PROBES).map(move |_| {
        hash = hash.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        (((hash >> 32) * (BIT_BYTES as u64 * 8)) >> 32) as usize
    })
}

/// A 64-bit hash of bytes: eight bytes at a time, mixed by multiplication.
pub(super) fn hash(bytes: &[u8]) -> u64 {
    let mut state = 0x9e37_79b9_7f4a_7c15_u64 ^ bytes.len() as u64;
    for chunk in bytes.chunks(8) {
        let mut word = [0; 8];
        word[..chunk.len()].copy_from_slice(chunk);
        state = (state ^ u64::from_le_bytes(word)).wrapping_mul(0xff51_afd7_ed55_8ccd);
        state ^= state >> 32;
    }
    state
}
