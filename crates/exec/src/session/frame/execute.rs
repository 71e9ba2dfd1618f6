//! EXECUTE of a prepared statement in a routine.

use std::sync::Arc;

use datum::{Datum, Error, Result, Type};
use sql::{Statement, StatementKind};

use super::{Frame, PlannedStatement};

impl Frame<'_> {
    /// The statement that an EXECUTE names, and the values of its arguments. It is bound for the role and the settings of
    /// this moment, whoever has prepared it.
    pub(super) async fn target_of_execute(
        &mut self,
        planned: &PlannedStatement,
        params: &Arc<[Datum]>,
    ) -> Result<(PlannedStatement, Arc<[Datum]>)> {
        let target = self.bind_target(planned, params).await;
        if let Err(error) = &target {
            self.session.audit_in_routine(&planned.prepared, Some(error));
        }
        self.followed(target).await
    }

    async fn bind_target(
        &mut self,
        planned: &PlannedStatement,
        params: &Arc<[Datum]>,
    ) -> Result<(PlannedStatement, Arc<[Datum]>)> {
        use StatementKind::{Delete, Insert, Merge, Select, Update};
        let Some(Statement::Execute { name, args }) = &planned.bound.statement else {
            return Err(Error::internal("EXECUTE is bound as another statement"));
        };
        self.check_allowed(planned)?;
        // The arguments are bound without the types of the routine's parameters, so they cannot have their values.
        planned.prepared.parsed.as_ref().map_or(Ok(()), sql::Parsed::refuse_params)?;
        // The arguments may call functions that read.
        if self.checks_before_snapshot(|_| !args.is_empty()) {
            self.session.parts()?.0.settle_checks().await?;
        }
        self.begin_statement()?;
        let (prepared, values) = self.session.execute_target(name, args, params).await?;
        let create = args.table_from(prepared.parsed.as_ref())?;
        // The protocol can prepare any statement.
        let Some(parsed) = prepared.parsed.as_ref().filter(|parsed| parsed.kind() != StatementKind::Execute)
        else {
            return Err(Error::unsupported(
                "EXECUTE of an empty statement or of another EXECUTE in a function",
            ));
        };
        self.follow_catalog().await?;
        let bound = self.session.bind_prepared(&prepared).await?;
        if let Some(listed) = prepared.listed.get() {
            listed.count_run();
        }
        let kind = parsed.kind();
        if create.is_some() || !matches!(kind, Select | Insert | Update | Delete | Merge) {
            // DDL takes its locks and fires its event triggers while it is bound.
            let types: Vec<Option<Type>> = bound.params.iter().copied().map(Some).collect();
            return Ok((self.prepare(create.as_ref().unwrap_or(parsed), &types, None).await?, values));
        }
        Ok((PlannedStatement { prepared, bound, kind, txn: planned.txn, is_pinned: false }, values))
    }
}
