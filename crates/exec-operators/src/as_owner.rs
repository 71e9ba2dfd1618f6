//! [`AsOwner`]: a part of a statement that runs as the owner of a table.
//!
//! Routines take their role from the session, and built-in functions from the statement. So both change.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use catalog::TableDescriptor;
use exec_state::session::FixedRole;
use exec_state::transaction::StatementSession;

use super::Cx;

/// The context of a statement with the role of a table's owner. Dropping it gives the statement its own role back.
pub struct AsOwner<'c, 'e> {
    cx: &'c mut Cx<'e>,
    /// The statement's own view of the session, if it was replaced.
    outer: Option<Arc<StatementSession>>,
    _role: Option<FixedRole>,
}

impl<'c, 'e> AsOwner<'c, 'e> {
    /// For maintenance of the table: a security-restricted operation.
    pub fn restricted(table: &TableDescriptor, cx: &'c mut Cx<'e>) -> AsOwner<'c, 'e> {
        let role =
            FixedRole::owner_of(table, &cx.session().shared, &cx.session().catalog.snapshot).restricted();
        AsOwner::with(Some(role), table, cx)
    }

    /// For the action of a foreign key, which has no restrictions in PostgreSQL. A change of the role makes the plans
    /// of the session stale, so it happens only if the action `runs_code`.
    pub(crate) fn for_action(
        table: &TableDescriptor,
        runs_code: bool,
        cx: &'c mut Cx<'e>,
    ) -> AsOwner<'c, 'e> {
        let role = runs_code
            .then(|| FixedRole::owner_of(table, &cx.session().shared, &cx.session().catalog.snapshot));
        AsOwner::with(role, table, cx)
    }

    /// [`AsOwner::restricted`] in the session of a subscription, unless the owner could take the role of that session
    /// anyway. It changes nothing in other sessions.
    pub(crate) fn in_subscription(table: &TableDescriptor, cx: &'c mut Cx<'e>) -> AsOwner<'c, 'e> {
        let StatementSession { shared, rights, catalog, .. } = &**cx.session();
        let is_needed = shared.is_subscription.load(Ordering::Relaxed)
            && !shared.is_restricted()
            && catalog
                .snapshot
                .role(&table.owner)
                .is_some_and(|owner| !rights.may_become(&rights.of(owner.id), rights.user.role.id));
        if is_needed { AsOwner::restricted(table, cx) } else { AsOwner::with(None, table, cx) }
    }

    pub fn cx(&mut self) -> &mut Cx<'e> {
        self.cx
    }

    fn with(role: Option<FixedRole>, table: &TableDescriptor, cx: &'c mut Cx<'e>) -> AsOwner<'c, 'e> {
        let inner = if role.is_some() { cx.session().of_owner(table) } else { None };
        let outer = inner.map(|inner| replace_session(cx, Arc::new(inner)));
        AsOwner { cx, outer, _role: role }
    }
}

impl Drop for AsOwner<'_, '_> {
    fn drop(&mut self) {
        if let Some(mut outer) = self.outer.take() {
            // A late lock may have brought a newer catalog (K16).
            let snapshot = self.cx.session().catalog.snapshot.clone();
            if !Arc::ptr_eq(&snapshot, &outer.catalog.snapshot) {
                outer = Arc::new(outer.with_catalog(snapshot));
            }
            replace_session(self.cx, outer);
        }
    }
}

/// Returns the old one. The notifications of the statement keep their order.
fn replace_session(cx: &mut Cx<'_>, new: Arc<StatementSession>) -> Arc<StatementSession> {
    new.notifications.lock().append(&mut cx.state.session.notifications.lock());
    std::mem::replace(&mut cx.state.session, new)
}
