//! The Rust half of the encrypting file system: the functions that `file_system.cc` calls.
//!
//! RocksDB calls them from any thread. A keyring and a cipher are `Sync`, and only their last owner drops them.

use std::sync::Arc;

use rocksdb::{Env, InfoLogger, LogLevel};

use super::header::HEADER_BYTES;
use super::keyring::{FileCipher, Keyring};

/// `Callbacks` in `file_system.cc`. References and boxes have the layout of pointers, and `None` is null.
#[repr(C)]
struct Callbacks {
    /// From [`Arc::into_raw`]. It is valid until `drop_keyring`.
    keyring: *const Keyring,
    header_bytes: usize,
    create: extern "C" fn(&Keyring, &mut [u8; HEADER_BYTES]) -> Box<FileCipher>,
    open: extern "C" fn(&Keyring, &[u8; HEADER_BYTES]) -> Option<Box<FileCipher>>,
    apply: unsafe extern "C" fn(&FileCipher, u64, *mut u8, usize),
    drop_cipher: extern "C" fn(Box<FileCipher>),
    drop_keyring: unsafe extern "C" fn(*const Keyring),
}

unsafe extern "C" {
    #[allow(improper_ctypes)] // C++ only passes the keyring and the ciphers back.
    fn holdfast_encrypted_env(
        callbacks: *const Callbacks,
        plain: *mut librocksdb_sys::rocksdb_env_t,
    ) -> *mut librocksdb_sys::rocksdb_env_t;
}

/// Makes RocksDB encrypt each file that it writes with these options.
///
/// # Safety
/// `inner` is an environment that nothing else owns.
pub(crate) unsafe fn encrypt(
    options: &mut rocksdb::Options,
    keyring: &Arc<Keyring>,
    inner: *mut librocksdb_sys::rocksdb_env_t,
) {
    let callbacks = Callbacks {
        keyring: Arc::into_raw(keyring.clone()),
        header_bytes: HEADER_BYTES,
        create,
        open,
        apply,
        drop_cipher,
        drop_keyring,
    };
    // SAFETY: the function copies the callbacks, and returns a new environment that nothing else owns.
    options.set_env(&unsafe { Env::from_raw(holdfast_encrypted_env(&callbacks, inner)) });
    // In place of the file LOG, which RocksDB writes past the file system, and whose messages may quote keys.
    options.set_info_logger(InfoLogger::new_callback_logger(LogLevel::Warn, |level, text| match level {
        LogLevel::Error | LogLevel::Fatal => tracing::warn!("RocksDB: {text}"),
        LogLevel::Warn => tracing::debug!("RocksDB: {text}"),
        LogLevel::Debug | LogLevel::Info | LogLevel::Header => {}
    }));
}

extern "C" fn create(keyring: &Keyring, header: &mut [u8; HEADER_BYTES]) -> Box<FileCipher> {
    let (new, cipher) = keyring.create();
    *header = new.encode();
    Box::new(cipher)
}

extern "C" fn open(keyring: &Keyring, header: &[u8; HEADER_BYTES]) -> Option<Box<FileCipher>> {
    keyring.open(header).map(Box::new)
}

/// # Safety
/// `data` points to `len` initialised bytes that nothing else uses during the call.
unsafe extern "C" fn apply(cipher: &FileCipher, offset: u64, data: *mut u8, len: usize) {
    // SAFETY: the caller promises it.
    cipher.stream.apply(offset, unsafe { std::slice::from_raw_parts_mut(data, len) });
}

extern "C" fn drop_cipher(cipher: Box<FileCipher>) {
    drop(cipher);
}

/// # Safety
/// The pointer is that of [`Callbacks`], and is not used again.
unsafe extern "C" fn drop_keyring(keyring: *const Keyring) {
    // SAFETY: the caller promises it.
    drop(unsafe { Arc::from_raw(keyring) });
}
