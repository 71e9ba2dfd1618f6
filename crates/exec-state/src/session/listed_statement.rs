//! [`ListedStatement`]: a prepared statement as pg_prepared_statements shows it.

use std::sync::atomic::{AtomicI64, Ordering};

use system_views::PreparedStatement;

/// A prepared statement with a name.
pub struct ListedStatement {
    /// Without its counts.
    shown: PreparedStatement,
    runs: AtomicI64,
    custom_plans: AtomicI64,
}

impl ListedStatement {
    pub fn new(shown: PreparedStatement) -> ListedStatement {
        ListedStatement { shown, runs: AtomicI64::new(0), custom_plans: AtomicI64::new(0) }
    }

    pub fn count_run(&self) {
        self.runs.fetch_add(1, Ordering::Relaxed);
    }

    /// The run has a plan for the values of its parameters.
    pub fn count_custom_plan(&self) {
        self.custom_plans.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn shown(&self) -> PreparedStatement {
        let runs = self.runs.load(Ordering::Relaxed);
        // A run that is retried is planned again.
        let custom_plans = self.custom_plans.load(Ordering::Relaxed).min(runs);
        let statement = sql::without_secrets(&self.shown.statement).into_owned();
        PreparedStatement {
            statement,
            generic_plans: runs - custom_plans,
            custom_plans,
            ..self.shown.clone()
        }
    }
}
