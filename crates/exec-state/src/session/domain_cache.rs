//! [`DomainCache`]: the bound constraints of the domains that a session has used.

use std::sync::Arc;

use base::map::HashMap;
use catalog::{Snapshot, TypeDescriptor};
use datum::ColumnType;
use parking_lot::Mutex;
use sql_eval::Expr;

/// The bound constraints of the domains that a session has used, for one version of the catalog.
#[derive(Default)]
pub(crate) struct DomainCache(pub(crate) Mutex<CacheState>);

#[derive(Default)]
pub(crate) struct CacheState {
    pub(crate) catalog: Option<Arc<Snapshot>>,
    pub(crate) rules: HashMap<u32, Arc<Rules>>,
    /// The checks that are running inside each other.
    pub(crate) nesting: usize,
}

/// The constraints of a domain and of the domains below it.
pub(crate) struct Rules {
    pub(crate) ty: Arc<TypeDescriptor>,
    /// The type below all domains.
    pub(crate) base: ColumnType,
    pub(crate) not_null: bool,
    /// Names and conditions. Those of the lowest domain come first.
    pub(crate) checks: Vec<(String, Expr)>,
}
