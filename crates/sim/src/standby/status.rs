//! What the workload reads of a cluster: its [`Status`] as a standby, and its [`State`].

use crate::session::{Failure, Rows, Session};
use crate::workload::ask;

/// The row of `holdfast_standby`. NULL is an empty text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    pub state: String,
    pub cluster: String,
    pub source: String,
    pub position: String,
    pub job: String,
}

impl Status {
    /// Also fails if the standby's own check has found a difference.
    pub async fn read(session: &Session) -> Result<Status, Failure> {
        let sql = "SELECT state, cluster_id, source_cluster_id, source_time, job_id, difference FROM holdfast_standby";
        let row = ask(session, sql, &[]).await?.concat();
        let [state, cluster, source, position, job, difference] = <[String; 6]>::try_from(row)
            .map_err(|row| Failure::Wrong(format!("expected one status, not {row:?}")))?;
        if !difference.is_empty() {
            return Err(Failure::Wrong(format!("the sums of the standby differ: {difference}")));
        }
        Ok(Status { state, cluster, source, position, job })
    }
}

/// The relations and their rows, from one snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct State(Vec<Rows>);

impl State {
    /// Reads the present, or this time. After an error the transaction may still be open.
    pub async fn read(session: &Session, at: Option<&str>) -> Result<State, Failure> {
        let begin = at.map_or("BEGIN READ ONLY".to_owned(), |at| format!("BEGIN AS OF SYSTEM TIME '{at}'"));
        // The clock of this node may not have reached that time.
        ask(session, &begin, &["22023"]).await?;
        let names = "SELECT relname FROM pg_class WHERE relnamespace = 'public'::regnamespace ORDER BY 1";
        let names = ask(session, names, &[]).await?;
        let has_copies = names.iter().flatten().any(|name| name == "copies");
        let accounts = ask(session, "SELECT id, balance FROM accounts ORDER BY id", &[]).await?;
        let balances = accounts.iter().map(|row| row.last()?.parse::<i64>().ok());
        if balances.sum::<Option<i64>>() != Some(0) {
            return Err(Failure::Wrong(format!("a snapshot has a part of a transfer: {accounts:?}")));
        }
        let mut found = vec![names, accounts];
        let queries = [
            "SELECT count(*), sum(id), sum(ticket) FROM transfers",
            "SELECT * FROM items ORDER BY id",
            // It reads the index, while there is one.
            "SELECT n FROM items WHERE n BETWEEN 10 AND 12 ORDER BY n",
        ];
        for sql in queries {
            found.push(ask(session, sql, &[]).await?);
        }
        if has_copies {
            found.push(ask(session, "SELECT * FROM copies ORDER BY id", &["42P01"]).await?);
        }
        session.ask("COMMIT").await?;
        Ok(State(found))
    }
}
