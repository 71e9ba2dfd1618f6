//! CREATE and REFRESH MATERIALIZED VIEW.

use std::sync::Arc;

use catalog::{Materialized, SESSION_SCHEMA};
use datum::error::sqlstate;
use datum::{Error, Result};

use crate::bind::from::without_position;
use crate::bind::{Binder, Bound};
use crate::parse::ast::{self, Name};
use crate::statement::{Refresh, Statement};

impl Binder<'_> {
    /// A materialized view is created like a table with AS. It also keeps the text of its query, as a view does.
    pub(crate) fn create_materialized_view(&mut self, create: &ast::CreateTableAs) -> Result<Bound> {
        let table = self.create_table_as(create)?;
        let refuse = |what| {
            Error::new(sqlstate::FEATURE_NOT_SUPPORTED, format!("materialized views must not use {what}"))
        };
        let mut ctes = create.query.with.iter().flat_map(|with| &with.ctes);
        if ctes.any(|cte| !matches!(cte.body, ast::CteBody::Query(_))) {
            return Err(refuse("data-modifying statements in WITH"));
        }
        let as_view = ast::CreateView {
            name: create.name.clone(),
            or_replace: false,
            temporary: false,
            recursive: false,
            columns: create.columns.clone(),
            options: Vec::new(),
            query: create.query.clone(),
        };
        let mut binder = Binder::new(self.catalog, self.ctx, self.source.clone());
        binder.is_before_version_9 = self.is_before_version_9;
        let Statement::CreateView(view) = binder.create_view(&as_view)? else {
            return Err(Error::internal("CREATE VIEW was bound as another statement"));
        };
        if view.name.schema == SESSION_SCHEMA {
            return Err(refuse("temporary tables or views"));
        }
        let (query, search_path) = (view.query, view.search_path);
        let materialized = Some(Materialized { query, search_path, is_populated: create.with_data });
        Ok(table.within(|mut statement| {
            if let Statement::CreateTableAs(create) = &mut statement {
                create.materialized = materialized;
            }
            statement
        }))
    }

    pub(crate) fn refresh(&mut self, name: &[Name], concurrently: bool, with_data: bool) -> Result<Bound> {
        let view = self.table(name).map_err(without_position)?;
        let Some(Materialized { query, search_path, .. }) = &view.materialized else {
            let message = format!("\"{}\" is not a materialized view", view.name);
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
        };
        let mut shown = (*view).clone();
        shown.columns.retain(|column| !column.hidden);
        let (rel, _) = self.view(&Arc::new(shown), query, search_path)?;
        Ok(Bound::query(self.finish(rel)?, move |query| {
            Statement::Refresh(Box::new(Refresh { view, query, concurrently, with_data }))
        }))
    }
}
