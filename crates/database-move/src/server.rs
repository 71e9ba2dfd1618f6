//! [`Server`]: a session in PostgreSQL or in Holdfast. Both write each value as the same text.

use std::fmt;
use std::future::poll_fn;
use std::pin::pin;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use futures::{SinkExt as _, StreamExt as _};
use tokio_postgres::error::ErrorPosition;
use tokio_postgres::{AsyncMessage, Client, SimpleQueryMessage};

use crate::address::Address;
use crate::report::{say, warn};

/// The pause between two questions to a server.
pub(crate) const POLL_EVERY: Duration = Duration::from_millis(100);

/// These replace the settings of the database and the role.
const SETTINGS: &str = "SET statement_timeout = 0; SET lock_timeout = 0; SET idle_in_transaction_session_timeout = 0; \
    SET default_transaction_read_only = off; SET default_transaction_isolation = 'read committed'; \
    SET synchronous_commit = on; SET client_min_messages = warning";
/// With `row_security = off`, a policy causes an error and hides no rows.
const NEUTRAL_VALUES: &str = "SET search_path = pg_catalog; SET TimeZone = 'UTC'; SET DateStyle = 'ISO, MDY'; \
    SET IntervalStyle = postgres; SET extra_float_digits = 3; SET bytea_output = hex; SET row_security = off";
/// Not each version has these.
const NEWER_TIMEOUTS: &str = "SELECT pg_catalog.set_config(name, '0', false) FROM pg_catalog.pg_settings \
    WHERE name IN ('idle_session_timeout', 'transaction_timeout')";

/// Keeps a session out of pg_stat_statements, where `check` would take its statements for those of the application.
const UNTRACKED: &str = "pg_catalog.set_config(name, 'none', false) IS NOT NULL FROM pg_catalog.pg_settings \
    WHERE name = 'pg_stat_statements.track' AND pg_catalog.current_setting('is_superuser')::bool";

pub(crate) struct Server {
    pub address: Address,
    pub is_holdfast: bool,
    /// The major version of PostgreSQL.
    pub version: u32,
    /// See [`UNTRACKED`]. It needs a superuser.
    pub is_untracked: bool,
    client: Client,
}

/// An error that a server has sent. It lacks the statement, which may have a password.
#[derive(Clone, Debug)]
pub(crate) struct Refusal {
    pub code: String,
    pub message: String,
    pub hint: Option<String>,
    /// The character of the statement that it is about, from 1.
    pub position: Option<usize>,
}

impl Refusal {
    pub fn of(error: &anyhow::Error) -> Option<Refusal> {
        error.downcast_ref::<Refusal>().cloned()
    }

    /// Whether it says nothing about the statement, as a conflict or a node that stops.
    pub fn is_passing(&self) -> bool {
        ["08", "40", "53", "55P03", "57", "58", "72"].iter().any(|class| self.code.starts_with(class))
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hint = self.hint.as_ref().map(|hint| format!(". {hint}")).unwrap_or_default();
        write!(f, "{}{hint} ({})", self.message, self.code)
    }
}

impl std::error::Error for Refusal {}

impl Server {
    pub async fn connect(address: &Address) -> Result<Server> {
        let server = Server::connect_as_application(address).await?;
        server.run(&format!("{SETTINGS}; {NEUTRAL_VALUES}")).await?;
        Ok(server)
    }

    /// A session that keeps the search path, the time zone and the formats of its database.
    pub async fn connect_as_application(address: &Address) -> Result<Server> {
        let side = address.side;
        let connected = address.config.connect(address.tls.clone()).await.map_err(without_statement);
        let (client, mut connection) = connected.with_context(|| format!("cannot connect to the {side}"))?;
        // The task ends with its client, which also gets its errors.
        tokio::spawn(async move {
            while let Some(Ok(message)) = poll_fn(|cx| connection.poll_message(cx)).await {
                if let AsyncMessage::Notice(notice) = message
                    && notice.severity() == "WARNING"
                {
                    warn(&format!("the {side} says: {}", notice.message()));
                }
            }
        });
        let mut server =
            Server { address: address.clone(), is_holdfast: false, version: 0, is_untracked: false, client };
        server.is_untracked = side != "target" && server.holds(UNTRACKED).await?;
        server.run(NEWER_TIMEOUTS).await?;
        server.is_holdfast = server.value("SELECT pg_catalog.version()").await?.contains("(Holdfast ");
        server.version = server.value("SHOW server_version_num").await?.parse::<u32>()? / 10_000;
        let (needs_holdfast, product) =
            if side == "target" { (true, "Holdfast") } else { (false, "PostgreSQL") };
        ensure!(server.is_holdfast == needs_holdfast, "--{side} must be a database of {product}");
        Ok(server)
    }

    pub async fn run(&self, statements: &str) -> Result<()> {
        self.client.batch_execute(statements).await.map_err(|error| self.failure(error))
    }

    /// Has the server parse and bind one statement, which does not run.
    pub async fn prepare(&self, statement: &str) -> Result<()> {
        self.client.prepare(statement).await.map(drop).map_err(|error| self.failure(error))
    }

    /// The rows of queries with `N` columns. NULL is an empty text.
    pub async fn rows<const N: usize>(&self, queries: &str) -> Result<Vec<[String; N]>> {
        let messages = self.client.simple_query(queries).await.map_err(|error| self.failure(error))?;
        let mut rows: Vec<[String; N]> = Vec::new();
        for message in messages {
            if let SimpleQueryMessage::Row(row) = message {
                ensure!(
                    row.len() == N,
                    "the {} has sent a row with {} columns",
                    self.address.side,
                    row.len()
                );
                rows.push(std::array::from_fn(|at: usize| row.get(at).unwrap_or_default().to_owned()));
            }
        }
        Ok(rows)
    }

    pub async fn column(&self, query: &str) -> Result<Vec<String>> {
        Ok(self.rows::<1>(query).await?.into_iter().flatten().collect())
    }

    /// The only value of a query; an empty text if it has no row.
    pub async fn value(&self, query: &str) -> Result<String> {
        Ok(self.column(query).await?.pop().unwrap_or_default())
    }

    /// Whether `SELECT condition` is true.
    pub async fn holds(&self, condition: &str) -> Result<bool> {
        Ok(self.value(&format!("SELECT {condition}")).await? == "t")
    }

    /// MV2: waits until no other command has a session with this lock. That of a killed command ends with its statement.
    pub async fn exclude_others(&self, name: &str) -> Result<()> {
        const CLASS: i32 = i32::from_be_bytes(*b"move");
        let lock = format!("pg_try_advisory_lock({CLASS}, {})", crc32c::crc32c(name.as_bytes()) >> 1);
        if !self.holds(&lock).await? {
            say(&format!("waiting for another `holdfast move` in the {}", self.address.side));
            while !self.holds(&lock).await? {
                tokio::time::sleep(POLL_EVERY).await;
            }
        }
        Ok(())
    }

    /// Passes the rows of `table (columns)` to the same table of another server.
    pub async fn copy_to(&self, other: &Server, table: &str) -> Result<()> {
        let (read, write) = (format!("COPY {table} TO STDOUT"), format!("COPY {table} FROM STDIN"));
        let lines = self.client.copy_out(read.as_str()).await.map_err(|error| self.failure(error))?;
        let sink =
            other.client.copy_in::<str, Bytes>(write.as_str()).await.map_err(|error| other.failure(error))?;
        let mut lines = pin!(lines);
        let mut sink = pin!(sink);
        while let Some(line) = lines.next().await {
            let line = line.map_err(|error| self.failure(error))?;
            sink.feed(line).await.map_err(|error| other.failure(error))?;
        }
        sink.finish().await.map(drop).map_err(|error| other.failure(error))
    }

    fn failure(&self, error: tokio_postgres::Error) -> anyhow::Error {
        without_statement(error).context(format!("in the {}", self.address.side))
    }
}

/// The SQLSTATE of an error; an empty text if no server has sent it.
pub(crate) fn sqlstate(error: &anyhow::Error) -> &str {
    error.downcast_ref::<Refusal>().map_or("", |refusal| refusal.code.as_str())
}

/// A string constant, whatever `standard_conforming_strings` is.
pub(crate) fn literal(text: &str) -> String {
    format!("E'{}'", text.replace('\\', "\\\\").replace('\'', "''"))
}

pub(crate) fn identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

fn without_statement(error: tokio_postgres::Error) -> anyhow::Error {
    let Some(sent) = error.as_db_error() else { return error.into() };
    let position = match sent.position() {
        Some(ErrorPosition::Original(position)) => usize::try_from(*position).ok(),
        _ => None,
    };
    let hint = sent.hint().map(str::to_owned);
    Refusal { code: sent.code().code().to_owned(), message: sent.message().to_owned(), hint, position }.into()
}
