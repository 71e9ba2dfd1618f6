//! Keys that one definition declares more than once, as in `id int PRIMARY KEY UNIQUE`. They become one key.
//!
//! A second one would cost each write, and would still refuse rows after a migration has dropped the first.

use crate::bind::Binder;
use crate::statement::{ConstraintKind, ConstraintSpec};

impl Binder<'_> {
    /// Keeps the primary key, or else the first of equal keys. It takes the name of another one if it has none.
    pub(super) fn merge_equal_keys(&self, constraints: &mut Vec<ConstraintSpec>) {
        // Without the switch all stay: programs may use their names, also the generated ones.
        if !self.compatibility().is_18() {
            return;
        }
        let mut at = 0;
        while let Some(key) = constraints.get(at) {
            let may_go = !is_primary(key);
            let kept = constraints
                .iter()
                .enumerate()
                .filter(|(i, other)| may_go && (*i < at || is_primary(other)) && are_equal(key, other))
                .min_by_key(|(_, other)| !is_primary(other))
                .map(|(i, _)| i);
            let Some(kept) = kept else {
                at += 1;
                continue;
            };
            let name = key.name.clone();
            if let Some(kept) = constraints.get_mut(kept).filter(|kept| kept.name.is_none()) {
                kept.name = name;
            }
            constraints.remove(at);
        }
    }
}

fn is_primary(key: &ConstraintSpec) -> bool {
    matches!(key.kind, ConstraintKind::PrimaryKey { .. })
}

/// Whether the first is a unique constraint, and the other needs the same index.
fn are_equal(key: &ConstraintSpec, other: &ConstraintSpec) -> bool {
    let ConstraintKind::Unique { columns, include, buckets } = &key.kind else { return false };
    let wanted = (columns, include, buckets);
    match &other.kind {
        ConstraintKind::PrimaryKey { columns, include, buckets }
        | ConstraintKind::Unique { columns, include, buckets } => {
            (columns, include, buckets) == wanted && key.key_rules() == other.key_rules()
        }
        _ => false,
    }
}
