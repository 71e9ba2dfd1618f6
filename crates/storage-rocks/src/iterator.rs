//! [`RawIterator`]: an iterator of RocksDB whose bounds can change.
//!
//! To make and drop an iterator costs about as much as its seek. RocksDB reads the bounds through pointers into the
//! options, and allows new ones before a seek. The crate's own iterator hides its options, so this one replaces it.

use std::ffi::{CStr, c_char};

use librocksdb_sys as ffi;
use rocksdb::{AsColumnFamilyRef as _, ColumnFamily, DB, DBAccess as _, ReadOptions};

pub(crate) struct RawIterator {
    raw: *mut ffi::rocksdb_iterator_t,
    /// `raw` points to the bounds in it.
    options: ReadOptions,
    /// Only a forward seek makes RocksDB compare the block that it is on with a new upper bound.
    has_unseen_bound: bool,
}

// SAFETY: an iterator belongs to no thread, and only one at a time can use this value.
unsafe impl Send for RawIterator {}

impl RawIterator {
    /// # Safety
    /// It must be dropped before `db`, and before the snapshot in `options`.
    pub unsafe fn new(db: &DB, family: &ColumnFamily, options: ReadOptions) -> RawIterator {
        // SAFETY: the options live as long as the iterator, and the caller keeps the rest alive.
        let raw = unsafe { db.create_iterator_cf(family.inner(), &options) };
        RawIterator { raw, options, has_unseen_bound: false }
    }

    /// Replaces the bounds of an iterator that was made with both. Its next move must be a seek.
    pub fn set_bounds(&mut self, lower: Vec<u8>, upper: Vec<u8>) {
        self.options.set_iterate_lower_bound(lower);
        self.options.set_iterate_upper_bound(upper);
        self.has_unseen_bound = true;
    }

    pub fn seek(&mut self, key: &[u8]) {
        self.has_unseen_bound = false;
        // SAFETY: here and below, `raw` is valid until `self` is dropped. RocksDB copies the key.
        unsafe { ffi::rocksdb_iter_seek(self.raw, key.as_ptr().cast(), key.len()) }
    }

    pub fn seek_for_prev(&mut self, key: &[u8]) {
        // SAFETY: see `seek`.
        unsafe { ffi::rocksdb_iter_seek_for_prev(self.raw, key.as_ptr().cast(), key.len()) }
    }

    pub fn seek_to_first(&mut self) {
        self.has_unseen_bound = false;
        // SAFETY: see `seek`.
        unsafe { ffi::rocksdb_iter_seek_to_first(self.raw) }
    }

    pub fn seek_to_last(&mut self) {
        // SAFETY: see `seek`.
        unsafe { ffi::rocksdb_iter_seek_to_last(self.raw) }
    }

    #[inline]
    pub fn next(&mut self) {
        if self.has_unseen_bound {
            self.seek_again();
        }
        if self.is_valid() {
            // SAFETY: it is on an entry.
            unsafe { ffi::rocksdb_iter_next(self.raw) }
        }
    }

    #[inline]
    pub fn prev(&mut self) {
        if self.is_valid() {
            // SAFETY: it is on an entry.
            unsafe { ffi::rocksdb_iter_prev(self.raw) }
        }
    }

    /// The key and the value of the entry that it is on.
    #[inline]
    pub fn item(&self) -> Option<(&[u8], &[u8])> {
        if !self.is_valid() {
            return None;
        }
        let (mut key_len, mut value_len) = (0, 0);
        // SAFETY: it is on an entry. RocksDB keeps both slices until the next move, which needs `&mut self`.
        unsafe {
            let key = ffi::rocksdb_iter_key(self.raw, &raw mut key_len).cast::<u8>();
            let value = ffi::rocksdb_iter_value(self.raw, &raw mut value_len).cast::<u8>();
            Some((std::slice::from_raw_parts(key, key_len), std::slice::from_raw_parts(value, value_len)))
        }
    }

    /// The text of the error that has ended its last move.
    pub fn error(&self) -> Option<String> {
        let mut error: *mut c_char = std::ptr::null_mut();
        // SAFETY: RocksDB leaves the pointer null, or sets it to a C string that the caller must free.
        unsafe {
            ffi::rocksdb_iter_get_error(self.raw, &raw mut error);
            if error.is_null() {
                return None;
            }
            let text = CStr::from_ptr(error).to_string_lossy().into_owned();
            ffi::rocksdb_free(error.cast());
            Some(text)
        }
    }

    #[inline]
    fn is_valid(&self) -> bool {
        // SAFETY: see `seek`.
        unsafe { ffi::rocksdb_iter_valid(self.raw) != 0 }
    }

    #[cold]
    fn seek_again(&mut self) {
        if let Some(key) = self.item().map(|(key, _)| key.to_vec()) {
            self.seek(&key);
        }
    }
}

impl Drop for RawIterator {
    fn drop(&mut self) {
        // SAFETY: it is destroyed once, here, before its options.
        unsafe { ffi::rocksdb_iter_destroy(self.raw) }
    }
}
