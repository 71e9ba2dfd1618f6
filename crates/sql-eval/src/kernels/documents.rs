//! The loops over `jsonb`. A cell has the stored bytes from the start of a value on, so a field is a part of its
//! document, and needs no tree and no copy.

use datum::json::StoredJsonb;
use datum::types::Type;
use datum::value::Datum;
use smol_str::SmolStr;

use super::column::Cell;
use super::rows::StoredRows;
use crate::expr::Expr;
use crate::function::{ArgType, Function};
use crate::functions::json::text_of;

/// `->`, `->>`, `#>` or `#>>` with constant keys.
#[derive(Debug)]
pub(super) struct Path {
    keys: Vec<SmolStr>,
    /// A key may also be an index of an array.
    enters_arrays: bool,
    /// Whether the result is a text.
    pub is_text: bool,
}

impl Path {
    /// The path of such a call, and its document.
    pub fn of<'e>(function: &Function, args: &'e [Expr]) -> Option<(Path, &'e Expr)> {
        let ([ArgType::Exact(Type::Jsonb), _], [document, Expr::Const(keys, _)]) = (function.args, args)
        else {
            return None;
        };
        let symbol = function.operator.filter(|_| function.typed.is_none())?;
        let (keys, enters_arrays) = match (symbol, keys) {
            ("->" | "->>", Datum::Text(key)) => (vec![key.clone()], false),
            ("#>" | "#>>", Datum::Array(keys)) => {
                let keys = keys.items.iter().map(|key| key.as_str().map(SmolStr::new));
                (keys.collect::<Option<Vec<SmolStr>>>()?, true)
            }
            _ => return None,
        };
        Some((Path { keys, enters_arrays, is_text: symbol.ends_with(">>") }, document))
    }

    /// The result for a document that is not NULL. `None` if it gives up.
    #[inline]
    pub fn follow(&self, document: Cell, rows: &mut StoredRows) -> Option<Cell> {
        let mut value = StoredJsonb(rows.text(document));
        for key in &self.keys {
            if self.enters_arrays && value.is_array() {
                return None;
            }
            let Some(field) = value.get(key).ok()? else { return Some(Cell::NULL) };
            value = field;
        }
        let start = document.word as usize + document.extra as usize - value.0.len();
        if !self.is_text {
            return Some(Cell::text(start, value.0.len()));
        }
        if let Some((offset, text)) = value.string() {
            return Some(Cell::text(start + offset, text.len()));
        }
        match text_of(&value.decode().ok()?) {
            Some(text) => rows.add_text(text.as_bytes()),
            None => Some(Cell::NULL),
        }
    }
}

/// The value of a cell. `None` if it is damaged.
pub(super) fn decoded(document: Cell, rows: &StoredRows) -> Option<Datum> {
    if document.is_null {
        return Some(Datum::Null);
    }
    StoredJsonb(rows.text(document)).decode().ok().map(Datum::jsonb)
}
