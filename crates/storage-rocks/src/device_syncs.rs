//! [`DeviceSyncs`]: counts the syncs of files and directories that the device has completed for an instance.
//!
//! A write of the log usually takes one sync. The first one in a new write-ahead log also waits for those of the
//! manifest and the directory. So the time of a write does not tell a slow disk from one that hangs (SN4).

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use librocksdb_sys::rocksdb_env_t;

unsafe extern "C" {
    fn holdfast_counting_env(
        inner: *mut rocksdb_env_t,
        count: *const AtomicU64,
        add: extern "C" fn(&AtomicU64),
        release: unsafe extern "C" fn(*const AtomicU64),
    ) -> *mut rocksdb_env_t;
}

/// The count of one instance.
#[derive(Default)]
pub(crate) struct DeviceSyncs(Arc<AtomicU64>);

impl DeviceSyncs {
    pub fn count(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    /// The environment of [`crate::disk_reads`], whose syncs are counted here. The caller must destroy it.
    pub fn raw_env(&self) -> *mut rocksdb_env_t {
        let count = Arc::into_raw(self.0.clone());
        // SAFETY: the function takes over the new environment, and calls `release` once, after the last `add`.
        unsafe { holdfast_counting_env(crate::disk_reads::raw_env(), count, add, release) }
    }
}

extern "C" fn add(count: &AtomicU64) {
    count.fetch_add(1, Ordering::Relaxed);
}

/// # Safety
/// The pointer is from [`Arc::into_raw`], and is not used again.
unsafe extern "C" fn release(count: *const AtomicU64) {
    // SAFETY: the caller promises it.
    drop(unsafe { Arc::from_raw(count) });
}
