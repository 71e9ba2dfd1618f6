//! [`SeldomUsed`]: the state of a feature that most sessions never use, but that each statement looks at.

use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{Mutex, MutexGuard};

/// A mutex that need not be taken while its value is known to be the default.
#[derive(Default)]
pub struct SeldomUsed<T> {
    is_used: AtomicBool,
    value: Mutex<T>,
}

impl<T> SeldomUsed<T> {
    /// Locks it. It counts as used from then on.
    pub fn lock(&self) -> MutexGuard<'_, T> {
        self.is_used.store(true, Ordering::Release);
        self.value.lock()
    }

    /// Locks it, unless nobody has done that yet.
    pub fn if_used(&self) -> Option<MutexGuard<'_, T>> {
        self.is_used.load(Ordering::Acquire).then(|| self.value.lock())
    }
}
