//! [`SessionFunction`]: an entry of the table of built-in functions, and the [`Call`] that its body gets.

use catalog::DescriptorId;
use datum::{Datum, Error, Result};

use crate::transaction::statement::StatementSession;

/// A built-in function that needs the session or its node.
pub(super) struct SessionFunction {
    pub name: &'static str,
    pub body: Body,
    /// See [`SessionFunction::once_in_row`].
    pub is_once_in_row: bool,
}

pub(super) type Body = fn(&Call<'_>) -> Result<Datum>;

pub(super) const fn function(name: &'static str, body: Body) -> SessionFunction {
    SessionFunction { name, body, is_once_in_row: false }
}

impl SessionFunction {
    /// Marks a function that reads or changes the session. If a row is evaluated again, the call is not repeated, and
    /// gives its first result.
    pub const fn once_in_row(self) -> SessionFunction {
        SessionFunction { is_once_in_row: true, ..self }
    }
}

/// One call of a [`SessionFunction`].
pub(super) struct Call<'a> {
    pub session: &'a StatementSession,
    pub name: &'a str,
    pub args: &'a [Datum],
}

impl<'a> Call<'a> {
    /// The first `N` arguments.
    pub fn args<const N: usize>(&self) -> Result<&'a [Datum; N]> {
        self.args.first_chunk().ok_or_else(|| unsupported(self.name))
    }

    /// An argument as an OID; 0 if it is none.
    pub fn oid(&self, at: usize) -> DescriptorId {
        DescriptorId(self.args.get(at).and_then(|arg| u32::try_from(arg.as_i64()?).ok()).unwrap_or(0))
    }

    /// An argument as a text; empty if it is none.
    pub fn text(&self, at: usize) -> &'a str {
        self.args.get(at).and_then(Datum::as_str).unwrap_or_default()
    }
}

pub(super) fn unsupported(name: &str) -> Error {
    Error::unsupported(format!("function {name}()"))
}
