//! Functions on large objects. They need the transaction, so their expressions wait for `large_objects::call`.

use datum::{Datum, Error, Result};

use super::definition::{Call, SessionFunction, function};

/// The functions of this file.
pub(super) static FUNCTIONS: &[SessionFunction] = &[
    function("lo_close", wait),
    function("lo_creat", wait),
    function("lo_create", wait),
    function("lo_export", file_of_server),
    function("lo_from_bytea", wait),
    function("lo_get", wait),
    function("lo_import", file_of_server),
    function("lo_lseek", wait),
    function("lo_lseek64", wait),
    function("lo_open", wait),
    function("lo_put", wait),
    function("lo_tell", wait),
    function("lo_tell64", wait),
    function("lo_truncate", wait),
    function("lo_truncate64", wait),
    function("lo_unlink", wait),
    function("loread", wait),
    function("lowrite", wait),
];

/// Whether a call asks for the comment on a large object, which is not in the catalog.
pub(super) fn is_description(name: &str, args: &[Datum]) -> bool {
    name == "obj_description" && args.get(1).and_then(Datum::as_str) == Some("pg_largeobject")
}

fn wait(call: &Call<'_>) -> Result<Datum> {
    call.session.large_object(call.name, call.args)
}

fn file_of_server(call: &Call<'_>) -> Result<Datum> {
    Err(Error::unsupported(format!("{}() with a file of the server", call.name))
        .hint(format!("Use psql's \\{0}, or {0}() of your driver.", call.name)))
}
