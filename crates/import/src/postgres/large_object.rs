//! [`LargeObjects`]: the content of large objects in a dump.
//!
//! pg_dump writes it with `lo_open`, `lowrite` and `lo_close` in one transaction, because a descriptor ends with it. An import
//! commits whenever it likes. So each piece becomes a call of `lo_put`, which needs no descriptor.

use anyhow::{Result, bail};

use super::split::tokens;

/// Follows the calls that write large objects.
#[derive(Default)]
pub struct LargeObjects {
    /// The oid of the open object as a literal, and the number of its bytes so far.
    open: Option<(String, usize)>,
}

impl LargeObjects {
    /// Takes a call of `lo_open`, `lowrite` or `lo_close`. Returns the statement that replaces it.
    ///
    /// # Errors
    /// If pg_dump would not write it so.
    pub fn call(&mut self, sql: &str) -> Result<Option<String>> {
        let call = tokens(sql).skip_while(|token| !token.is_one_of(&["lo_open", "lowrite", "lo_close"]));
        let call: Vec<&str> = call.map(|token| token.text).collect();
        match (&call[..], &mut self.open) {
            (["lo_open", "(", oid, ",", ..], None) if oid.starts_with('\'') => {
                self.open = Some(((*oid).to_owned(), 0));
                return Ok(None);
            }
            (["lowrite", "(", "0", ",", bytes, ")"], Some((oid, offset))) => {
                if let Some(digits) = bytes.strip_prefix("'\\x").or_else(|| bytes.strip_prefix("E'\\\\x")) {
                    let put = format!("SELECT pg_catalog.lo_put({oid}, {offset}, {bytes})");
                    // The closing quote is the odd one.
                    *offset += digits.len() / 2;
                    return Ok(Some(put));
                }
            }
            (["lo_close", "(", "0", ")"], Some(_)) => {
                self.open = None;
                return Ok(None);
            }
            _ => {}
        }
        bail!("this large object is not written as pg_dump does it. Run the script with psql")
    }
}
