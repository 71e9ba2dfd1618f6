//! Reads of table files that do not keep a worker of the runtime waiting for the disk.
//!
//! ```text
//!   block cache ──miss──► page cache, without waiting ──miss──► another thread takes over the worker's tasks ──► disk
//! ```
//!
//! The read itself stays on its thread, so no caller has to repeat anything. Only a read that needs the disk pays for
//! the change of threads. Some file systems cannot read without waiting. On these, one slow read makes the next ones
//! leave their workers.

use std::cell::Cell;
use std::ffi::c_int;
use std::io;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering::Relaxed};
use std::sync::{LazyLock, OnceLock};
use std::time::Duration;

use base::env::PhysicalClock as _;
use base::env::os::OsClock;
use tokio::runtime::{Handle, RuntimeFlavor};

/// A read from the page cache takes a few microseconds.
const SLOW: Duration = Duration::from_micros(200);
/// After a slow read, this many are expected to need the disk too.
const SUSPECT_READS: u32 = 64;

static CLOCK: LazyLock<OsClock> = LazyLock::new(OsClock::new);
static SUSPECT: AtomicU32 = AtomicU32::new(0);
/// The threads of the runtime that wait for the disk, and their limit.
static WAITING: AtomicUsize = AtomicUsize::new(0);
static WAITING_MAX: AtomicUsize = AtomicUsize::new(64);

static WATCHER: OnceLock<fn(&[u8], u32)> = OnceLock::new();

thread_local! {
    /// The reads of this thread. The number wraps around.
    static READS: Cell<u32> = const { Cell::new(0) };
}

/// Returns the number of bytes that were read, or the negated number of an error.
type Read = unsafe extern "C" fn(c_int, u64, *mut u8, usize) -> isize;

unsafe extern "C" {
    fn holdfast_reading_env(read: Read) -> *mut librocksdb_sys::rocksdb_env_t;
}

/// Sets how many reads of this process may wait for the disk on threads of their own. Further ones block their workers.
pub fn limit_disk_reads(threads: usize) {
    WAITING_MAX.store(threads, Relaxed);
}

/// Names the function that is told a user key and a number of blocks, whenever a cursor of this process has read blocks
/// from files. Cursors that bypass the cache do not count. A second call changes nothing.
pub fn watch_block_reads(watcher: fn(&[u8], u32)) {
    WATCHER.get_or_init(|| watcher);
}

/// Grows by one with each block that this thread reads from a file.
#[inline(always)]
pub(crate) fn count() -> u32 {
    READS.get()
}

/// Tells the watcher of blocks that were read for a key of the Mvcc space.
#[cold]
pub(crate) fn report(mut key: &[u8], blocks: u32) {
    let mut user_key = Vec::new();
    if let Some(watcher) = WATCHER.get()
        && storage::keys::take_user_key(&mut key, &mut user_key).is_ok()
    {
        watcher(&user_key, blocks);
    }
}

/// An environment that reads table files in this way.
pub(crate) fn env() -> rocksdb::Env {
    // SAFETY: nothing else owns the environment.
    unsafe { rocksdb::Env::from_raw(raw_env()) }
}

/// The same for C++, which must destroy it.
pub(crate) fn raw_env() -> *mut librocksdb_sys::rocksdb_env_t {
    // SAFETY: the function only stores the pointer, and `read` may be called from any thread.
    unsafe { holdfast_reading_env(read) }
}

/// # Safety
/// `buffer` has room for `len` bytes, and nothing else uses it during the call.
unsafe extern "C" fn read(fd: c_int, offset: u64, buffer: *mut u8, len: usize) -> isize {
    READS.set(count().wrapping_add(1));
    let mut request = Request { fd, offset, buffer, left: len };
    match request.run() {
        Ok(()) => (len - request.left) as isize,
        Err(error) => -(error.raw_os_error().unwrap_or(libc::EIO) as isize),
    }
}

/// The part of a read that is not done yet. `buffer` has room for `left` bytes.
struct Request {
    fd: c_int,
    offset: u64,
    buffer: *mut u8,
    left: usize,
}

impl Request {
    fn run(&mut self) -> io::Result<()> {
        // The threads of RocksDB have no runtime, and serve nobody else.
        if !Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread)
        {
            return self.finish();
        }
        match self.read_cached() {
            Ok(_) if self.left == 0 => Ok(()),
            Err(error) if error.kind() != io::ErrorKind::WouldBlock => {
                if SUSPECT.load(Relaxed) > 0 {
                    off_worker(|| self.finish_timed())
                } else {
                    self.finish_timed()
                }
            }
            _ => off_worker(|| self.finish()),
        }
    }

    /// Reads what the page cache has.
    #[cfg(target_os = "linux")]
    fn read_cached(&mut self) -> io::Result<usize> {
        let vector = libc::iovec { iov_base: self.buffer.cast(), iov_len: self.left };
        // SAFETY: the call writes at most `left` bytes to `buffer`.
        let count =
            unsafe { libc::preadv2(self.fd, &vector, 1, self.offset as libc::off_t, libc::RWF_NOWAIT) };
        self.advance(count)
    }

    #[cfg(not(target_os = "linux"))]
    fn read_cached(&mut self) -> io::Result<usize> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Reads the rest, or up to the end of the file.
    fn finish(&mut self) -> io::Result<()> {
        while self.left > 0 {
            // SAFETY: the call writes at most `left` bytes to `buffer`.
            let count =
                unsafe { libc::pread(self.fd, self.buffer.cast(), self.left, self.offset as libc::off_t) };
            match self.advance(count) {
                Ok(0) => break,
                Err(error) if error.kind() != io::ErrorKind::Interrupted => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }

    fn finish_timed(&mut self) -> io::Result<()> {
        let began = CLOCK.monotonic();
        self.finish()?;
        let is_slow = CLOCK.monotonic() - began >= SLOW;
        // Threads may overwrite each other here: the count is only a guess.
        SUSPECT.store(if is_slow { SUSPECT_READS } else { SUSPECT.load(Relaxed).saturating_sub(1) }, Relaxed);
        Ok(())
    }

    /// Takes the result of a system call.
    fn advance(&mut self, count: isize) -> io::Result<usize> {
        let count = usize::try_from(count).map_err(|_| io::Error::last_os_error())?;
        self.offset += count as u64;
        self.buffer = self.buffer.wrapping_add(count);
        self.left -= count;
        Ok(count)
    }
}

/// Runs `wait` while another thread does the work of this one.
fn off_worker(wait: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    let has_room = WAITING.fetch_add(1, Relaxed) < WAITING_MAX.load(Relaxed);
    let result = if has_room { base::long_polls::offer_worker(wait) } else { wait() };
    WAITING.fetch_sub(1, Relaxed);
    result
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::os::fd::AsRawFd as _;

    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn the_only_worker_serves_others_while_a_read_waits() {
        let reading = tokio::spawn(async {
            let (done, is_done) = std::sync::mpsc::channel();
            tokio::spawn(async move { done.send(()) });
            off_worker(|| is_done.recv_timeout(Duration::from_secs(30)).map_err(io::Error::other))
        });
        reading.await.unwrap().unwrap();
    }

    /// Polls of users leave their workers by the same function.
    #[cfg(target_os = "linux")]
    #[test]
    fn quick_reads_on_a_busy_core_do_not_pile_up_threads() {
        static STARTED: AtomicUsize = AtomicUsize::new(0);
        // SAFETY: zeros are an empty set, which outlives the calls.
        unsafe {
            let mut cores = std::mem::zeroed();
            libc::CPU_SET(libc::sched_getcpu() as usize, &mut cores);
            // New threads inherit it.
            assert_eq!(libc::sched_setaffinity(0, size_of_val(&cores), &raw const cores), 0);
        }
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .thread_name_fn(|| STARTED.fetch_add(1, Relaxed).to_string())
            .build()
            .unwrap();
        let reading = runtime.spawn(async {
            for _ in 0..2_000 {
                off_worker(|| Ok(())).unwrap();
                tokio::task::yield_now().await;
            }
        });
        runtime.block_on(reading).unwrap();
        assert!(STARTED.load(Relaxed) < 50, "{STARTED:?}");
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn a_read_ends_with_its_file_and_reports_errors() {
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(b"abcdef").unwrap();
        let mut buffer = [0_u8; 8];
        // SAFETY: the buffer has eight bytes.
        let counts = [file.as_raw_fd(), -1].map(|fd| unsafe { read(fd, 2, buffer.as_mut_ptr(), 8) });
        assert_eq!(counts, [4, -(libc::EBADF as isize)]);
        assert_eq!(&buffer[..4], b"cdef");
    }
}
