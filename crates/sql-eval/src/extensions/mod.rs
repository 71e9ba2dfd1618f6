//! The functions and operators of the extensions. [`datum::extensions`] lists the extensions, and defines their types.

pub(crate) mod citext;
pub mod cron;
mod crypto;
pub mod cube;
pub(crate) mod fuzzy;
pub(crate) mod hstore;
pub(crate) mod intarray;
pub mod ltree;
mod metaphone;
mod password;
mod pgp;
pub(crate) mod registry;
pub(crate) mod tablefunc;
pub mod trigram;
pub(crate) mod unaccent;
mod uuid;
pub(crate) mod vector;

use datum::error::{Error, Result};
use datum::value::Datum;

use crate::expr::EvalContext;

/// The name under which a session is asked for 16 bytes that cannot be predicted, as a uuid.
pub const SECRET_BYTES: &str = "secret bytes";

fn secret_bytes(ctx: &EvalContext<'_>) -> Result<[u8; 16]> {
    match ctx.session.call(SECRET_BYTES, &[])? {
        Datum::Uuid(bytes) => Ok(bytes),
        _ => Err(Error::internal("the session gave no random bytes")),
    }
}
