//! The functions that are newer than version 0.3.0.
//!
//! A user may have had a routine with the name of such a function before, so the binder prefers that routine. The list
//! names what is old: whatever has another OID counts as recent without a change here.

use std::sync::LazyLock;

use crate::function;
use crate::released::OidLists;

/// The OIDs of what version 0.3.0 can evaluate, with all its extensions.
static RELEASED: LazyLock<OidLists> =
    LazyLock::new(|| OidLists::parse(include_str!("released_oids_0_3.txt")));

/// Whether version 0.3.0 lacks this function, aggregate or window function. Those without an OID count as old.
pub fn is_function(oid: u32) -> bool {
    oid != 0 && !RELEASED.contains("functions", oid)
}

/// Whether a user's routine of the same name comes before this function. A member of an extension has its place in
/// the search path instead.
pub fn yields_to_routines(oid: u32) -> bool {
    is_function(oid) && datum::extensions::of_member(oid).is_none()
}

/// The OIDs of all functions and aggregates with this name.
pub fn overloads(name: &str) -> impl Iterator<Item = u32> + use<> {
    let scalars = function::functions(name).iter().map(|f| f.oid);
    let sets = function::set_functions(name).iter().map(|f| f.oid);
    scalars.chain(sets).chain(function::aggregates(name).iter().map(|f| f.oid))
}
