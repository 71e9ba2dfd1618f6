//! cstring: the text that input functions take and output functions return. The bytes are those of the text.

use super::{Builtin, Definition, facts, send_as_stored};
use crate::Type;
use crate::binary::check_text;
use crate::types::TypeFacts;

/// The type. No column can have it.
pub const TYPE: Type = Type::Builtin(Builtin::CString);

const FUNCTIONS: [&str; 4] = ["cstring_in", "cstring_out", "cstring_recv", "cstring_send"];

pub(super) static CSTRING: Definition = Definition {
    binary_text_at: Some(0),
    ..Definition::new(
        TypeFacts {
            len: -2,
            align: 'c',
            storage: 'p',
            ..facts(Builtin::CString, "cstring", 2275, 1263, 'P', FUNCTIONS)
        },
        |text, _| Ok(text.as_bytes().to_vec()),
        |bytes, _, out| send_as_stored(bytes, out),
        |bytes| check_text(bytes).map(|text| text.as_bytes().to_vec()),
        send_as_stored,
    )
};
