//! Functions with which tools identify objects. The session has the answers.

use datum::Type;
use datum::volatility::Volatility::Stable;

use super::declare::*;
use super::event_triggers::rows;
use crate::builtin::Part;
use crate::function::{ArgType, ReturnType, SetFunction};

/// What this file adds to the registry.
pub(crate) static PART: Part = Part { functions: &[], operators: &[], sets: SETS, aggregates: &[] };

const OID: ArgType = ArgType::Exact(Type::Oid);
const IDENTIFY: &str = "pg_identify_object";
const ADDRESS: &str = "pg_identify_object_as_address";

pub(super) const SESSION_NAMES: [&str; 2] = [IDENTIFY, ADDRESS];

static SETS: &[SetFunction] = &[
    set(IDENTIFY, 3839, &[OID, OID, INT], IDENTITY_COLUMNS, Stable, |args, ctx| rows(IDENTIFY, args, ctx)),
    set(ADDRESS, 3382, &[OID, OID, INT], ADDRESS_COLUMNS, Stable, |args, ctx| rows(ADDRESS, args, ctx)),
];

const IDENTITY_COLUMNS: &[(&str, ReturnType)] = &[
    ("type", returns(TEXT)),
    ("schema", returns(TEXT)),
    ("name", returns(TEXT)),
    ("identity", returns(TEXT)),
];
const ADDRESS_COLUMNS: &[(&str, ReturnType)] =
    &[("type", returns(TEXT)), ("object_names", returns(TEXTS)), ("object_args", returns(TEXTS))];
