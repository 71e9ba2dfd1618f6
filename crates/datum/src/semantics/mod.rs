//! [`Semantics`]: whether an expression has today's meaning, or the one that it had up to version 0.2.0.
//!
//! Rows and index entries depend on the checks, index expressions, generated columns and partition keys that the
//! catalog stores as text. So such a text keeps its meaning when a function is corrected.
//!
//! ```text
//!   /* 6 */ "substring"(a, 'x|xy')  ── bind ──►  Call { substring }
//!           "substring"(a, 'x|xy')  ── bind ──►  Call { its twin }  ── eval ──►  Legacy.scope(substring)
//! ```
//! A text that is written at cluster version 6 begins with a mark if its meaning may depend on that. All others have
//! the legacy meaning. `sql_eval::semantics` has the table of corrected functions, and their twins.

use std::cell::Cell;

/// The meaning of corrected functions and of COLLATE.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Semantics {
    /// As in PostgreSQL.
    #[default]
    Current,
    /// As up to version 0.2.0.
    Legacy,
}

/// A comment with the cluster version, so that a marked text is still an expression.
const MARK: &str = "/* 6 */ ";

thread_local! {
    static ACTIVE: Cell<Semantics> = const { Cell::new(Semantics::Current) };
}

impl Semantics {
    /// The meaning of a stored text.
    pub fn of_text(text: &str) -> Semantics {
        if text.starts_with(MARK) { Semantics::Current } else { Semantics::Legacy }
    }

    /// The text of an expression as it is stored with this meaning.
    pub fn mark(self, text: &str) -> String {
        match self {
            Semantics::Current => format!("{MARK}{}", unmarked(text)),
            Semantics::Legacy => unmarked(text).to_owned(),
        }
    }

    /// Runs code with this meaning. Evaluation is synchronous, so the meaning needs no parameter in the parsers and
    /// functions on the way to a corrected place.
    pub fn scope<T>(self, run: impl FnOnce() -> T) -> T {
        struct Restore(Semantics);
        impl Drop for Restore {
            fn drop(&mut self) {
                ACTIVE.set(self.0);
            }
        }
        let _restore = Restore(ACTIVE.replace(self));
        run()
    }
}

/// Whether the code of a corrected function must give its old result now.
pub fn is_legacy() -> bool {
    ACTIVE.get() == Semantics::Legacy
}

/// A stored text without its mark: to show it, or to compare two definitions.
pub fn unmarked(text: &str) -> &str {
    text.strip_prefix(MARK).unwrap_or(text)
}
