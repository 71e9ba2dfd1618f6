//! Random numbers from the seed for libraries that ask the system for them, for example for hash tables and `select!`.
//!
//! These functions replace those of the C library, in this program only.

use std::sync::atomic::{AtomicU64, Ordering};

static STATE: AtomicU64 = AtomicU64::new(0);

/// For [`syscall`]. It is apart, so that encryption does not change the order of hash tables.
#[cfg(target_os = "linux")]
static SYSCALL_STATE: AtomicU64 = AtomicU64::new(0);

/// Sets the seed.
pub fn seed(seed: u64) {
    STATE.store(seed, Ordering::Relaxed);
}

/// SplitMix64.
fn next(state: &AtomicU64) -> u64 {
    let state = state.fetch_add(0x9E37_79B9_7F4A_7C15, Ordering::Relaxed).wrapping_add(0x9E37_79B9_7F4A_7C15);
    let mixed = (state ^ (state >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    mixed ^ (mixed >> 31)
}

/// # Safety
/// As for the C library's function: `len` bytes at `buf` must be writable.
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buf: *mut u8, len: usize, _flags: u32) -> isize {
    for i in 0..len {
        // SAFETY: the caller guarantees it.
        unsafe { buf.add(i).write(next(&STATE) as u8) };
    }
    len as isize
}

/// # Safety
/// As for the C library's function: `len` bytes at `buf` must be writable.
#[unsafe(no_mangle)]
unsafe extern "C" fn getentropy(buf: *mut u8, len: usize) -> i32 {
    // SAFETY: the caller guarantees it.
    unsafe { getrandom(buf, len, 0) };
    0
}

/// `ring` asks for salts and keys by the number of the system call. They change the sizes of backup files, and by that
/// the pieces of jobs. All other calls go on to the C library.
///
/// # Safety
/// As for the C library's function. That is variadic, and Linux passes such integers like fixed arguments.
#[cfg(target_os = "linux")]
#[unsafe(no_mangle)]
unsafe extern "C" fn syscall(
    number: libc::c_long,
    a: usize,
    b: usize,
    c: usize,
    d: usize,
    e: usize,
    f: usize,
) -> libc::c_long {
    use std::sync::atomic::AtomicPtr;

    type Syscall = unsafe extern "C" fn(libc::c_long, ...) -> libc::c_long;
    // No lock, because locks make this call.
    static ORIGINAL: AtomicPtr<libc::c_void> = AtomicPtr::new(std::ptr::null_mut());
    if number == libc::SYS_getrandom {
        for i in 0..b {
            // SAFETY: the caller guarantees that `b` bytes at `a` are writable.
            unsafe { (a as *mut u8).add(i).write(next(&SYSCALL_STATE) as u8) };
        }
        return b as libc::c_long;
    }
    let mut original = ORIGINAL.load(Ordering::Relaxed);
    if original.is_null() {
        // SAFETY: the name ends with a zero.
        original = unsafe { libc::dlsym(libc::RTLD_NEXT, c"syscall".as_ptr()) };
        ORIGINAL.store(original, Ordering::Relaxed);
    }
    // SAFETY: the C library has this function, and it gets the caller's arguments.
    unsafe { std::mem::transmute::<*mut libc::c_void, Syscall>(original)(number, a, b, c, d, e, f) }
}
