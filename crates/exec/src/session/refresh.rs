//! REFRESH MATERIALIZED VIEW runs as the owner of the view. Otherwise the functions in its query, which the owner has
//! chosen, would get the privileges of a superuser who refreshes it.

use std::sync::Arc;

use datum::{Datum, Result};
use sql::Statement;
use sql::statement::Refresh;

use super::Session;
use crate::state::FixedRole;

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
        let _owner = FixedRole::owner_of(&refresh.view, &ddl.state.session);
        drop(ddl);
        let mut ddl = self.ddl_context(statement, params).await?;
        ddl.refresh_view(refresh).await
    }
}
