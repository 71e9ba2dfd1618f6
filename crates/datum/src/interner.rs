//! [`Interner`]: keeps one copy of each definition of a type, or of a part of it, for as long as the process lives.
//!
//! A [`crate::Type`] is `Copy`, and may lie in any plan, cursor or value. So nothing knows when a definition is no longer
//! used, and none is ever freed. Instead each long list in it is interned too, and a repeated one costs only a pointer.

use std::cmp::Ordering;
use std::sync::{Mutex, PoisonError};

/// Sorted. An entry is only a pointer, and most new ones go near the end, because OIDs ascend.
pub(crate) struct Interner<T: ?Sized + 'static>(Mutex<Vec<&'static T>>);

impl<T: ?Sized + 'static> Interner<T> {
    pub(crate) const fn new() -> Interner<T> {
        Interner(Mutex::new(Vec::new()))
    }

    /// The kept item that `order` finds equal to `new`. If there is none, `keep` makes it. All calls must use the same
    /// order, and neither function may use this interner.
    pub(crate) fn intern<N>(
        &self,
        new: N,
        order: impl Fn(&T, &N) -> Ordering,
        keep: impl FnOnce(N) -> Box<T>,
    ) -> &'static T {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match all.binary_search_by(|kept| order(kept, &new)) {
            Ok(at) => all[at],
            Err(at) => {
                let kept: &'static T = Box::leak(keep(new));
                all.insert(at, kept);
                kept
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_items_are_kept_once() {
        static NAMES: Interner<str> = Interner::new();
        let intern = |name: &str| {
            NAMES.intern(name.to_owned(), |kept, new| kept.cmp(new.as_str()), String::into_boxed_str)
        };
        let names = ["b", "c", "a"];
        let first = names.map(intern);
        assert_eq!(first, names);
        assert_eq!(names.map(intern).map(str::as_ptr), first.map(str::as_ptr));
    }
}
