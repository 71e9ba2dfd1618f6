//! Connections to the servers under test, and what their errors mean for a transaction.

use std::pin::pin;
use std::time::Duration;

use anyhow::{Context as _, Result};
use base::map::HashMap;
use bytes::Bytes;
use futures::SinkExt as _;
use futures::future::join_all;
use tokio::task::JoinHandle;
use tokio_postgres::types::ToSql;
use tokio_postgres::{Config, Row, Statement};
use tokio_postgres_rustls::MakeRustlsConnect;

use crate::options::Target;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);

/// The servers that `--url` names. There is at least one.
pub struct Servers(Vec<(Config, MakeRustlsConnect)>);

impl Servers {
    pub fn new(target: &Target) -> Result<Servers> {
        let mut servers = Vec::new();
        for url in &target.url {
            let (mut config, tls) = import::Url::parse(url)?.finish()?;
            if config.get_application_name().is_none() {
                config.application_name("holdfast workload");
            }
            servers.push((config, tls));
        }
        Ok(Servers(servers))
    }

    /// Connects to the server with this number, modulo the number of servers.
    pub async fn connect(&self, number: usize) -> Result<Client> {
        let at = number % self.0.len();
        let (config, tls) = &self.0[at];
        // The URL itself may contain a password.
        let failed = || match self.0.len() {
            1 => "cannot connect to the server of --url".to_owned(),
            _ => format!("cannot connect to the server of --url number {}", at + 1),
        };
        let connected = tokio::time::timeout(CONNECT_TIMEOUT, config.connect(tls.clone())).await;
        let (inner, connection) = connected.with_context(failed)?.with_context(failed)?;
        Ok(Client { inner, prepared: HashMap::default(), connection: tokio::spawn(connection) })
    }
}

/// One connection. It prepares each statement at its first use.
pub struct Client {
    inner: tokio_postgres::Client,
    prepared: HashMap<String, Statement>,
    connection: JoinHandle<Result<(), tokio_postgres::Error>>,
}

impl Client {
    /// Runs statements that have no parameters, without preparing them.
    pub async fn script(&self, sql: &str) -> Result<()> {
        Ok(self.inner.batch_execute(sql).await?)
    }

    pub async fn begin(&self) -> Result<()> {
        self.script("BEGIN ISOLATION LEVEL SERIALIZABLE").await
    }

    pub async fn query(&mut self, sql: &str, parameters: &[&(dyn ToSql + Sync)]) -> Result<Vec<Row>> {
        let statement = self.prepare(sql).await?;
        Ok(self.inner.query(&statement, parameters).await?)
    }

    /// Runs a statement that must return a row.
    pub async fn row(&mut self, sql: &str, parameters: &[&(dyn ToSql + Sync)]) -> Result<Row> {
        expect_row(self.query(sql, parameters).await?, sql)
    }

    /// Runs a statement that must return a row once for each list of parameters, all in one round trip.
    pub async fn row_for_each(&mut self, sql: &str, lists: &[Vec<i32>]) -> Result<Vec<Row>> {
        let statement = self.prepare(sql).await?;
        let mut queries = Vec::new();
        for list in lists {
            queries.push(self.query_integers(&statement, list));
        }
        let mut rows = Vec::new();
        // The first error is the cause. The later ones only say that the transaction is aborted.
        for answer in join_all(queries).await {
            rows.push(expect_row(answer?, sql)?);
        }
        Ok(rows)
    }

    /// Loads rows in the text format of COPY.
    pub async fn copy(&self, table: &str, rows: &str) -> Result<()> {
        let sql = format!("COPY {table} FROM STDIN");
        let sink = self.inner.copy_in::<str, Bytes>(sql.as_str()).await?;
        let mut sink = pin!(sink);
        for chunk in rows.as_bytes().chunks(64 << 10) {
            sink.send(Bytes::copy_from_slice(chunk)).await?;
        }
        sink.as_mut().finish().await?;
        Ok(())
    }

    async fn query_integers(&self, statement: &Statement, values: &[i32]) -> Result<Vec<Row>> {
        let mut parameters: Vec<&(dyn ToSql + Sync)> = Vec::new();
        for value in values {
            parameters.push(value);
        }
        Ok(self.inner.query(statement, &parameters).await?)
    }

    async fn prepare(&mut self, sql: &str) -> Result<Statement> {
        if let Some(statement) = self.prepared.get(sql) {
            return Ok(statement.clone());
        }
        let statement = self.inner.prepare(sql).await?;
        self.prepared.insert(sql.to_owned(), statement.clone());
        Ok(statement)
    }
}

impl Drop for Client {
    /// Closes the socket even if the server still owes an answer.
    fn drop(&mut self) {
        self.connection.abort();
    }
}

fn expect_row(mut rows: Vec<Row>, sql: &str) -> Result<Row> {
    rows.pop().with_context(|| format!("a row of the workload is missing: `{sql}` has found none"))
}

/// The SQLSTATE of an error, if a server has sent it.
pub fn sqlstate(error: &anyhow::Error) -> Option<&str> {
    Some(error.downcast_ref::<tokio_postgres::Error>()?.code()?.code())
}

/// Whether the transaction has had no effect, and may succeed if it runs again.
pub fn is_conflict(error: &anyhow::Error) -> bool {
    matches!(sqlstate(error), Some("40001" | "40P01"))
}

/// Whether the server has gone, or cannot serve now. The transaction may have committed.
pub fn is_outage(error: &anyhow::Error) -> bool {
    match sqlstate(error) {
        // A node with a full disk answers 53100 until the other nodes have taken over its ranges.
        Some(code) => {
            code.starts_with("08") || matches!(code, "40003" | "53100" | "57P01" | "57P02" | "57P03")
        }
        None => {
            error.downcast_ref::<tokio_postgres::Error>().is_some_and(tokio_postgres::Error::is_closed)
                || error.is::<tokio::time::error::Elapsed>()
                || error.chain().any(|cause| cause.is::<std::io::Error>())
        }
    }
}
