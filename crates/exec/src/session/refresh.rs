//! REFRESH MATERIALIZED VIEW runs as the owner of the view. Otherwise the functions in its query, which the owner has
//! chosen, would get the privileges of a superuser who refreshes it.

use std::sync::Arc;

use datum::{Datum, Error, Result};
use sql::Statement;
use sql::statement::Refresh;

use super::{Session, SessionShared};
use crate::settings::Identity;

/// Gives the session its identity back, also if the statement is cancelled.
struct Restore(Arc<SessionShared>, Arc<Identity>);

impl Drop for Restore {
    fn drop(&mut self) {
        if !Arc::ptr_eq(&self.1, &self.0.identity()) {
            self.0.change_settings(|settings| settings.set_identity((*self.1).clone()));
        }
    }
}

impl Session {
    /// Runs REFRESH MATERIALIZED VIEW, which is `statement`.
    pub(super) async fn refresh_as_owner(
        &mut self,
        statement: &Statement,
        refresh: &Refresh,
        params: Arc<[Datum]>,
    ) -> Result<()> {
        let ddl = self.ddl_context(statement, params.clone()).await?;
        ddl.rights().require_owner(refresh.view.id)?;
        let owner = ddl.catalog().role(&refresh.view.owner).cloned();
        drop(ddl);
        let owner =
            owner.ok_or_else(|| Error::internal("the owner of a materialized view does not exist"))?;
        let caller = Restore(self.shared.clone(), self.shared.identity());
        if owner.id != caller.1.current().id {
            let identity = Identity { session: caller.1.session.clone(), role: Some((&*owner).into()) };
            self.shared.change_settings(|settings| settings.set_identity(identity));
        }
        let mut ddl = self.ddl_context(statement, params).await?;
        ddl.state.calls.in_definer = true;
        ddl.refresh_view(refresh).await
    }
}
