//! The functions, operators and aggregates of the types in [`datum::builtin`], with one module for each family.
//!
//! The generated table in `registry` lists most of them.

mod aclitem;
pub(crate) mod aggregate;
pub(crate) mod bit;
pub(crate) mod geometry;
pub(crate) mod inet;
pub(crate) mod jsonpath;
pub(crate) mod lsn;
pub(crate) mod macaddr;
pub(crate) mod money;
pub mod range;
pub mod registry;
mod snapshot;
pub mod tid;
pub mod xid8;
pub(crate) mod xml;

use crate::aggregate::AggregateFunction;
use crate::function::{Function, SetFunction};
use crate::functions::registry::OperatorRow;

/// The tables that [`crate::function`] merges into the registry.
pub(crate) static PARTS: &[&Part] = &[
    &registry::PART,
    &aclitem::PART,
    &tid::PART,
    &xid8::PART,
    &snapshot::PART,
    &range::user::PART,
    &crate::aggregate::HYPOTHETICAL,
    &crate::functions::internal::PART,
    &crate::functions::record_image::PART,
    &crate::functions::postgres18::PART,
    &crate::sql_json::PART,
    &crate::functions::type_io::PART,
    &crate::functions::event_triggers::PART,
    &crate::functions::introspection::PART,
    &crate::functions::large_objects::PART,
    &crate::extensions::vector::registry::PART,
    &crate::search::registry::PART,
    &crate::extensions::cron::PART,
    &crate::extensions::fuzzy::PART,
    &crate::extensions::intarray::PART,
    &crate::extensions::tablefunc::PART,
    &crate::extensions::registry::PART,
    &crate::extensions::ltree::registry::PART,
    &crate::extensions::cube::registry::PART,
];

/// A table of functions, in any order.
pub(crate) struct Part {
    pub(crate) functions: &'static [Function],
    pub(crate) operators: &'static [OperatorRow],
    pub(crate) sets: &'static [SetFunction],
    pub(crate) aggregates: &'static [AggregateFunction],
}
