//! Removes a torn record at the end of a log after power loss, and refuses a log that has lost acknowledged records.
//!
//! RocksDB's write-ahead log and its manifest have the same format: blocks of 32 KiB, which contain fragments
//!
//! ```text
//!   crc(4)  length(2)  kind(1)  payload      kind: 1 whole record · 2 first, 3 middle, 4 last fragment of a record
//! ```
//!
//! After power loss, everything after the last successful sync is undefined: missing, zero, or partly written.
//! RocksDB accepts only a file that is too short. It treats any other torn record as corruption, and it silently
//! skips records if a header became zero. So each start checks the logs first:
//!
//! - *A damaged record with nothing after it*: this write was in progress and was never acknowledged. The record is
//!   cut off, whatever the damage looks like.
//! - *A damaged record with another record, or the beginning of one, after it*: the damaged record had been synced,
//!   because [`RocksEngine`](crate::RocksEngine) syncs each record of the write-ahead log before it writes the next
//!   one. The start is refused.
//!
//! Blocks of deleted files may appear after the end of the log. Their records have lower sequence numbers and are
//! ignored.
//!
//! An encrypted log is decrypted first. But a sector that was never written has zeros *on the disk*, and decrypts to
//! noise. So each search for zeros looks at the stored bytes.
//!
//! *Limits*: some damage to acknowledged records looks like a torn write, and is cut off: damage to the very last
//! record, and the loss of the whole end of a log. The manifest names the data files, so its rule is stricter: a
//! record counts as torn only if a sector of it is missing (it reads as zeroes), and a flipped bit is refused. Some
//! torn writes look like damage, and are refused: commit 0773b84 did not sync when it purged a Raft log, so power
//! loss may have torn such a record and kept the next one. The same holds for a manifest if power loss kept only the
//! later records of one flush, because these are synced together. Recycled log files use other fragments; this crate
//! does not use them.

use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::encryption::header::HEADER_BYTES as ENCRYPTION_HEADER_BYTES;
use crate::encryption::keyring::Keyring;

const BLOCK_BYTES: usize = 32 << 10;
const HEADER_BYTES: usize = 7;
/// The disk writes a sector completely or not at all.
const SECTOR_BYTES: usize = 512;

const FIRST: u8 = 2;
const MIDDLE: u8 = 3;
const LAST: u8 = 4;

/// The kind of records in a file.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Records {
    /// Write batches. Each begins with its sequence number.
    Batches,
    /// Changes of the set of data files.
    Edits,
}

/// The state of the end of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Tail {
    /// The last record is complete.
    Whole,
    /// There is a torn record at this offset, and nothing after it.
    Torn(usize),
    /// There is a damaged record at this offset, and later records follow.
    Damaged(usize),
}

/// The content of a log file. Its offsets do not count the header of an encrypted file.
struct Log {
    /// As on the disk.
    stored: Vec<u8>,
    decrypted: Option<Vec<u8>>,
}

impl Log {
    /// `None` if the file is encrypted, and its header names no key of the ring.
    fn of(mut stored: Vec<u8>, keyring: Option<&Keyring>) -> Option<Log> {
        let Some(keyring) = keyring else { return Some(Log { stored, decrypted: None }) };
        let cipher = keyring.open(&stored)?;
        stored.drain(..ENCRYPTION_HEADER_BYTES);
        let mut decrypted = stored.clone();
        cipher.stream.apply(ENCRYPTION_HEADER_BYTES as u64, &mut decrypted);
        // A search for records in noise would compute a checksum at every few bytes.
        for (sector, as_stored) in
            decrypted.chunks_mut(SECTOR_BYTES).zip(stored.as_chunks::<SECTOR_BYTES>().0)
        {
            if is_zero(as_stored) {
                sector.fill(0);
            }
        }
        Some(Log { stored, decrypted: Some(decrypted) })
    }

    /// As RocksDB has written it.
    fn bytes(&self) -> &[u8] {
        self.decrypted.as_deref().unwrap_or(&self.stored)
    }

    /// Whether what seems a header at this offset is only the decryption of bytes that were never written.
    fn is_noise(&self, at: usize, header: Header) -> bool {
        let is_unwritten = |at| is_zero(rest_of_sector(&self.stored, at));
        self.decrypted.is_some()
            && (header.kind > LAST || is_unwritten(at) || is_unwritten(at + HEADER_BYTES - 1))
    }
}

/// Checks the logs of the closed instance in `dir`, and cuts off a torn record.
///
/// # Errors
/// If acknowledged records are damaged (with a text for the operator), or if a file cannot be read or truncated.
pub(crate) fn repair(dir: &Path, keyring: Option<&Keyring>) -> io::Result<()> {
    // If CURRENT is missing or wrong, RocksDB reports it better.
    if let Ok(name) = fs::read_to_string(dir.join("CURRENT"))
        && let Ok(bytes) = fs::read(dir.join(name.trim_end()))
        && let Some(log) = Log::of(bytes, keyring)
    {
        let path = dir.join(name.trim_end());
        match tail(&log, Records::Edits) {
            Tail::Torn(at) if lacks_sector(&log.stored, at) => cut(&path, log.stored.len() - at)?,
            Tail::Damaged(at) => return Err(damaged(&path, at)),
            Tail::Whole | Tail::Torn(_) => {}
        }
    }
    let mut newest = true;
    for path in write_ahead_logs(dir)?.iter().rev() {
        let bytes = fs::read(path)?;
        let len = bytes.len();
        let Some(log) = Log::of(bytes, keyring) else {
            // The header is synced before the first record is written (E5).
            match len {
                0 => {}
                1..=ENCRYPTION_HEADER_BYTES => cut(path, len)?,
                _ => return Err(unreadable(path)),
            }
            continue;
        };
        match tail(&log, Records::Batches) {
            Tail::Torn(at) if newest => cut(path, log.stored.len() - at)?,
            Tail::Damaged(at) => return Err(damaged(path, at)),
            // A newer file with records follows. RocksDB knows whether this file is still needed, and how long it
            // was.
            Tail::Whole | Tail::Torn(_) => {}
        }
        newest &= log.stored.is_empty();
    }
    Ok(())
}

/// The files of the write-ahead log in `dir`, oldest first.
pub(crate) fn write_ahead_logs(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut out = Vec::new();
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        let number =
            path.file_stem().and_then(|stem| stem.to_str()).and_then(|stem| stem.parse::<u64>().ok());
        if let Some(number) = number.filter(|_| path.extension().is_some_and(|extension| extension == "log"))
        {
            out.push((number, path));
        }
    }
    out.sort();
    Ok(out.into_iter().map(|(_, path)| path).collect())
}

fn damaged(path: &Path, at: usize) -> io::Error {
    refusal(path, &format!("is damaged at byte {at}, and acknowledged records follow"))
}

fn unreadable(path: &Path) -> io::Error {
    refusal(path, "has a damaged header, or KEYS lacks its key")
}

fn refusal(path: &Path, why: &str) -> io::Error {
    let text = format!(
        "{} {why}: restore the directory from a backup, or give a node of a larger cluster an empty one and let it \
         join again",
        path.display()
    );
    io::Error::new(io::ErrorKind::InvalidData, text)
}

/// Removes this many bytes from the end of a file.
fn cut(path: &Path, bytes: usize) -> io::Result<()> {
    let file = fs::OpenOptions::new().write(true).open(path)?;
    file.set_len(file.metadata()?.len().saturating_sub(bytes as u64))?;
    file.sync_all()?;
    tracing::warn!(path = %path.display(), bytes, "removed an incomplete write, which was never acknowledged, from the end of a log");
    Ok(())
}

/// The header of a fragment.
#[derive(Clone, Copy)]
struct Header {
    crc: u32,
    kind: u8,
    /// The offset of the end of the fragment.
    end: usize,
}

impl Header {
    fn begins_record(self) -> bool {
        !matches!(self.kind, MIDDLE | LAST)
    }

    fn ends_record(self) -> bool {
        !matches!(self.kind, FIRST | MIDDLE)
    }
}

/// The offset of the next header. No header begins in the last bytes of a block.
fn skip_trailer(at: usize) -> usize {
    let left = BLOCK_BYTES - at % BLOCK_BYTES;
    if left < HEADER_BYTES { at + left } else { at }
}

/// The header at this offset, if the bytes can be one.
fn header(file: &[u8], at: usize) -> Option<Header> {
    let [crc @ .., length_0, length_1, kind] = *file.get(at..)?.first_chunk::<HEADER_BYTES>()?;
    let end = at + HEADER_BYTES + usize::from(u16::from_le_bytes([length_0, length_1]));
    (kind != 0 && end <= (at / BLOCK_BYTES + 1) * BLOCK_BYTES).then(|| Header {
        crc: u32::from_le_bytes(crc),
        kind,
        end,
    })
}

/// The header and the payload at this offset, if the checksum is right.
fn fragment(file: &[u8], at: usize) -> Option<(Header, &[u8])> {
    let header = header(file, at)?;
    // The checksum covers the kind and the payload. It is stored in a masked form, because payloads may contain
    // checksums.
    let covered = file.get(at + HEADER_BYTES - 1..header.end)?;
    let expected = crc32c::crc32c(covered).rotate_right(15).wrapping_add(0xa282_ead8);
    (header.crc == expected).then(|| (header, &covered[1..]))
}

/// The sequence number of the batch that begins with this payload. A short first fragment may not contain it.
fn sequence_of(payload: &[u8], records: Records) -> Option<u64> {
    payload.first_chunk().filter(|_| records == Records::Batches).map(|bytes| u64::from_le_bytes(*bytes))
}

fn tail(log: &Log, records: Records) -> Tail {
    let file = log.bytes();
    let (mut at, mut whole, mut within, mut sequence) = (0, 0, false, 0);
    while at < file.len() {
        let Some((header, payload)) = fragment(file, at) else { break };
        if header.begins_record() == within {
            break;
        }
        if header.begins_record() {
            match sequence_of(payload, records) {
                Some(found) if found < sequence => break,
                found => sequence = found.unwrap_or(sequence),
            }
        }
        within = !header.ends_record();
        if !within {
            whole = header.end;
        }
        at = skip_trailer(header.end);
    }
    if whole == file.len() {
        return Tail::Whole;
    }
    if is_followed(log, at) || holds_later_record(file, at, records, sequence) {
        return Tail::Damaged(whole);
    }
    Tail::Torn(whole)
}

/// Whether data follows the record with the damaged fragment at `at`, according to the headers.
fn is_followed(log: &Log, mut at: usize) -> bool {
    let file = log.bytes();
    if fragment(file, at).is_some() {
        return false;
    }
    while let Some(header) = header(file, at).filter(|header| !log.is_noise(at, *header)) {
        at = skip_trailer(header.end);
        if header.ends_record() {
            return log.stored.get(at..).is_some_and(|rest| !is_zero(rest));
        }
    }
    false
}

/// Whether a record begins after `at`. Headers may be damaged too, so every offset is tried.
fn holds_later_record(file: &[u8], mut at: usize, records: Records, sequence: u64) -> bool {
    while at < file.len() {
        match fragment(file, at) {
            Some((header, payload)) => {
                if header.begins_record()
                    && sequence_of(payload, records).is_none_or(|found| found > sequence)
                {
                    return true;
                }
                at = header.end;
            }
            None => at += 1,
        }
    }
    false
}

/// Whether a sector after `from`, or the part of one, was never written.
fn lacks_sector(file: &[u8], from: usize) -> bool {
    let head = rest_of_sector(file, from);
    [head].into_iter().chain(file[from + head.len()..].chunks(SECTOR_BYTES)).any(is_zero)
}

fn rest_of_sector(file: &[u8], from: usize) -> &[u8] {
    &file[from..(from + 1).next_multiple_of(SECTOR_BYTES).min(file.len())]
}

fn is_zero(bytes: &[u8]) -> bool {
    bytes.iter().all(|byte| *byte == 0)
}

#[cfg(test)]
mod tests {
    use security::sealing::Secret;
    use storage::{Engine as _, Space, WriteBatch};
    use tempfile::TempDir;

    use super::*;
    use crate::encryption::keyring::Unlocked;
    use crate::{Options, StoreKeys, open};

    const SIZES: [usize; 6] = [1, 100, 5_000, BLOCK_BYTES, 70_000, 200];

    /// A log that RocksDB has written, with a record for a value of each size. Also returns where each record begins
    /// and ends.
    fn written(sizes: &[usize]) -> (Vec<u8>, Vec<(usize, usize)>) {
        let dir = TempDir::new().unwrap();
        let engines = open(dir.path(), &Options::default()).unwrap();
        let logs = write_ahead_logs(&dir.path().join("log")).unwrap();
        let len = || fs::metadata(&logs[0]).unwrap().len() as usize;
        let mut places = Vec::new();
        for size in sizes {
            let begin = len();
            let mut batch = WriteBatch::new();
            batch.put(Space::Log, &size.to_be_bytes(), &vec![0xab; *size]);
            engines.log.write(&batch).unwrap();
            places.push((begin, len()));
        }
        (fs::read(&logs[0]).unwrap(), places)
    }

    fn tail(file: &[u8], records: Records) -> Tail {
        super::tail(&Log::of(file.to_vec(), None).unwrap(), records)
    }

    /// All aligned blocks of this size in `[begin, end)`.
    fn blocks(begin: usize, end: usize, size: usize) -> impl Iterator<Item = (usize, usize)> {
        (begin / size..end.div_ceil(size)).map(move |n| ((n * size).max(begin), ((n + 1) * size).min(end)))
    }

    #[test]
    fn a_torn_last_record_is_cut_off_in_all_forms() {
        for last in SIZES {
            let (whole, places) = written(&[&SIZES[..], &[last]].concat());
            assert_eq!(tail(&whole, Records::Batches), Tail::Whole);
            let (begin, end) = places[SIZES.len()];
            let mut torn = Vec::new();
            for size in [SECTOR_BYTES, 4096, BLOCK_BYTES] {
                for (from, to) in blocks(begin, end, size) {
                    for with in [0, 0xff] {
                        let mut file = whole.clone();
                        file[from..to].fill(with);
                        if file != whole {
                            torn.push(file);
                        }
                    }
                    torn.push(whole[..from + 1].to_vec());
                }
            }
            // Add preallocated space, and a block of a deleted log, which has old records.
            for i in (0..torn.len()).step_by(7) {
                torn.push([&torn[i][..], &[0; 20_000]].concat());
            }
            torn.push([&whole[..begin], &[0; 20_000]].concat());
            torn.push([&whole[..begin], &whole[..places[1].1]].concat());
            for file in torn {
                assert_eq!(tail(&file, Records::Batches), Tail::Torn(begin), "{last} bytes");
            }
        }
    }

    #[test]
    fn damage_to_acknowledged_records_is_detected() {
        let (whole, places) = written(&[&SIZES[..], &[100; 100], &[7]].concat());
        for (begin, end) in &places[..places.len() - 1] {
            for size in [1, SECTOR_BYTES, 4096, BLOCK_BYTES] {
                // For the size of one byte, damage one byte of each record.
                for (from, to) in blocks(*begin, *end, size).take(if size == 1 { 1 } else { usize::MAX }) {
                    let mut file = whole.clone();
                    file[from..to].iter_mut().for_each(|byte| *byte = if size == 1 { !*byte } else { 0 });
                    if file != whole {
                        assert_eq!(tail(&file, Records::Batches), Tail::Damaged(*begin), "{from}..{to}");
                    }
                }
            }
        }
    }

    #[test]
    fn an_encrypted_log_is_judged_by_the_zeros_on_the_disk() {
        let dir = TempDir::new().unwrap();
        let store_keys = StoreKeys { key: Secret::random(), old: None };
        let keyring = Unlocked::empty(dir.path(), &store_keys).into_keyring().unwrap();
        let (whole, places) = written(&[100, 5_000, 70_000, 200, 40_000]);
        for (record, (begin, end)) in places.iter().copied().enumerate().skip(1) {
            // Each time with other noise.
            for (from, to) in (0..5).flat_map(|_| blocks(begin, end, SECTOR_BYTES).take(3)) {
                let (header, cipher) = keyring.create();
                let mut stored = whole.clone();
                cipher.stream.apply(ENCRYPTION_HEADER_BYTES as u64, &mut stored);
                let tail = |parts: &[&[u8]]| {
                    let file = [&header.encode()[..], &parts.concat()].concat();
                    super::tail(&Log::of(file, Some(&keyring)).unwrap(), Records::Batches)
                };
                assert_eq!(tail(&[&stored]), Tail::Whole);
                assert_eq!(tail(&[&stored[..begin], &[0; 40_000]]), Tail::Torn(begin));
                if is_zero(&stored[from..to]) {
                    continue;
                }
                stored[from..to].fill(0);
                assert_eq!(tail(&[&stored[..end]]), Tail::Torn(begin));
                assert_eq!(tail(&[&stored[..end], &[0; 40_000]]), Tail::Torn(begin));
                if record + 1 < places.len() {
                    assert_eq!(tail(&[&stored]), Tail::Damaged(begin));
                }
            }
        }
    }

    #[test]
    fn a_sector_that_was_never_written_is_detected() {
        let file = [vec![1; 700], vec![0; 324], vec![1; 76]].concat();
        assert!(!lacks_sector(&file, 0));
        assert!(lacks_sector(&file, 700));
        assert!(lacks_sector(&[vec![1; 512], vec![0; 512], vec![1; 9]].concat(), 3));
        assert!(!lacks_sector(&[1, 0, 1], 0));
    }
}
