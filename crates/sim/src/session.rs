//! [`Session`]: a client's connection to a node. Adds all statements and results to the journal.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use base::env::Rng;
use tokio::task::AbortHandle;
use tokio::time::timeout;
use tokio_postgres::{AsyncMessage, Client, Config, Error, NoTls, SimpleQueryMessage};

use crate::cluster::NODES;
use crate::journal::Journal;
use crate::net::{Host, Network};
use crate::time;

/// How long a client waits for an answer. Its node may have lost power.
pub const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// Most clients never take their notices.
const NOTICES_MAX: usize = 8;

/// The host of the clients.
pub const CLIENTS: Host = NODES.len();

/// The outcome of a transaction, as its client knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The commit was acknowledged.
    Done,
    /// It failed, so none of its writes may ever be visible.
    Refused,
    /// It either committed or failed.
    Unknown,
}

impl Outcome {
    /// The outcome of a COMMIT, or of a statement outside of a transaction block.
    pub fn of<T>(end: &Result<T, Failure>) -> Outcome {
        match end {
            Ok(_) => Outcome::Done,
            Err(Failure::Code(code)) if code != "40003" => Outcome::Refused,
            Err(_) => Outcome::Unknown,
        }
    }
}

/// Why a statement has no result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// The server's SQLSTATE.
    Code(String),
    /// The connection has broken, or there is no answer.
    Silence,
    /// The result is wrong; the text says why.
    Wrong(String),
}

/// Rows as text. NULL is an empty string.
pub type Rows = Vec<Vec<String>>;

/// A client's connection, which records its statements and results in the journal.
pub struct Session {
    /// The name of the client.
    pub client: &'static str,
    /// The client's random number generator.
    pub rng: Rng,
    connection: Client,
    /// The task that has the socket.
    driver: AbortHandle,
    answer_timeout: Duration,
    network: Network,
    node: Host,
    journal: Rc<Journal>,
    /// The DETAIL of the last error from the server.
    detail: RefCell<String>,
    /// The payloads of the notifications that have arrived.
    notifications: Rc<RefCell<Vec<String>>>,
    /// The last notices and warnings.
    notices: Rc<RefCell<VecDeque<String>>>,
}

impl Session {
    /// Connects to a node; `None` if it does not answer.
    pub async fn open(
        client: &'static str,
        network: &Network,
        node: Host,
        rng: Rng,
        journal: Rc<Journal>,
    ) -> Option<Session> {
        Session::connect(client, network, node, "holdfast", rng, journal).await
    }

    /// Opens another session at the same node.
    pub async fn open_database(&self, database: &str) -> Option<Session> {
        Session::connect(
            self.client,
            &self.network,
            self.node,
            database,
            self.rng.child(),
            self.journal.clone(),
        )
        .await
    }

    /// Opens a session of another role at the same node.
    pub async fn open_as(&self, user: &str) -> Option<Session> {
        let (rng, journal) = (self.rng.child(), self.journal.clone());
        Session::log_in(self.client, &self.network, self.node, (user, "holdfast"), rng, journal).await
    }

    /// Connects to a database of a node.
    pub async fn connect(
        client: &'static str,
        network: &Network,
        node: Host,
        database: &str,
        rng: Rng,
        journal: Rc<Journal>,
    ) -> Option<Session> {
        Session::log_in(client, network, node, ("root", database), rng, journal).await
    }

    async fn log_in(
        client: &'static str,
        network: &Network,
        node: Host,
        (user, database): (&str, &str),
        rng: Rng,
        journal: Rc<Journal>,
    ) -> Option<Session> {
        let connecting = async {
            let stream = network.connect(CLIENTS, &format!("{}:5432", NODES[node])).await.ok()?;
            let mut config = Config::new();
            config.user(user).dbname(database);
            let (connection, mut socket) = config.connect_raw(stream, NoTls).await.ok()?;
            let notifications: Rc<RefCell<Vec<String>>> = Rc::default();
            let notices: Rc<RefCell<VecDeque<String>>> = Rc::default();
            let (arrived, told) = (notifications.clone(), notices.clone());
            let driving = async move {
                while let Some(Ok(message)) = std::future::poll_fn(|cx| socket.poll_message(cx)).await {
                    if let AsyncMessage::Notification(notification) = message {
                        arrived.borrow_mut().push(notification.payload().to_owned());
                    } else if let AsyncMessage::Notice(notice) = message {
                        let mut told = told.borrow_mut();
                        told.push_front(format!(
                            "{}\n{}",
                            notice.message(),
                            notice.detail().unwrap_or_default()
                        ));
                        told.truncate(NOTICES_MAX);
                    }
                }
            };
            let (driver, network) = (tokio::task::spawn_local(driving).abort_handle(), network.clone());
            Some(Session {
                client,
                rng,
                connection,
                driver,
                answer_timeout: ANSWER_TIMEOUT,
                network,
                node,
                journal,
                detail: RefCell::default(),
                notifications,
                notices,
            })
        };
        timeout(ANSWER_TIMEOUT, connecting).await.ok()?
    }

    /// The same session, which waits so long for each answer.
    pub fn patient(self, answer_timeout: Duration) -> Session {
        Session { answer_timeout, ..self }
    }

    /// Closes the connection, also in the middle of a statement.
    pub fn hang_up(&self) {
        self.driver.abort();
    }

    /// The node that it is connected to.
    pub fn node(&self) -> Host {
        self.node
    }

    /// Whether its node cannot send to several other nodes.
    pub fn is_cut_off(&self) -> bool {
        (0..NODES.len()).filter(|other| self.network.is_blocked(self.node, *other)).count() > 1
    }

    /// The DETAIL of the last error from the server.
    pub fn last_detail(&self) -> String {
        self.detail.borrow().clone()
    }

    /// The payloads of the notifications since the last call.
    pub fn take_notifications(&self) -> Vec<String> {
        self.notifications.take()
    }

    /// The last notices and warnings since the last call. Each has its message, and its DETAIL in the next line.
    pub fn take_notices(&self) -> VecDeque<String> {
        self.notices.take()
    }

    /// Runs a statement.
    ///
    /// # Errors
    /// If it fails or there is no answer.
    pub async fn ask(&self, sql: &str) -> Result<Rows, Failure> {
        let asked = time::now();
        let answer = match timeout(self.answer_timeout, self.connection.simple_query(sql)).await {
            Ok(Ok(answer)) => Ok(rows(answer)),
            Ok(Err(error)) => {
                let detail = error.as_db_error().and_then(|error| error.detail());
                self.detail.replace(detail.unwrap_or_default().to_owned());
                Err(failure(&error))
            }
            Err(_) => Err((Failure::Silence, "no answer".to_owned())),
        };
        let text = match &answer {
            Ok(rows) => rows.iter().map(|row| row.join("|")).collect::<Vec<_>>().join(" "),
            Err((Failure::Code(code), why)) => format!("{code}: {why}"),
            Err((_, why)) => why.clone(),
        };
        let (took, text) = ((time::now() - asked).as_millis(), shortened(&text));
        self.journal.note(self.client, format_args!("{}: {sql} ─► {text} ({took} ms)", NODES[self.node]));
        answer.map_err(|(failure, _)| failure)
    }

    /// Runs a transaction block. Sometimes rolls it back instead of committing.
    pub async fn transact<T>(
        &self,
        work: impl AsyncFnOnce() -> Result<T, Failure>,
    ) -> (Outcome, Result<T, Failure>) {
        let done = async {
            self.ask("BEGIN").await?;
            work().await
        };
        match done.await {
            Ok(done) if self.rng.below(20) == 0 => {
                (Outcome::Refused, self.ask("ROLLBACK").await.map(|_| done))
            }
            Ok(done) => {
                let end = self.ask("COMMIT").await;
                (Outcome::of(&end), end.map(|_| done))
            }
            Err(failure) => (Outcome::Refused, Err(failure)),
        }
    }
}

fn rows(answer: Vec<SimpleQueryMessage>) -> Rows {
    let row = |message| match message {
        SimpleQueryMessage::Row(row) => {
            Some((0..row.len()).map(|i| row.get(i).unwrap_or_default().to_owned()).collect())
        }
        _ => None,
    };
    answer.into_iter().filter_map(row).collect()
}

fn failure(error: &Error) -> (Failure, String) {
    match error.as_db_error() {
        Some(error) => (Failure::Code(error.code().code().to_owned()), error.message().to_owned()),
        None => (Failure::Silence, error.to_string()),
    }
}

/// Keeps the end of a long text, because the end of a list is more interesting than its beginning.
fn shortened(text: &str) -> String {
    const SHOWN: usize = 60;
    match text.char_indices().rev().nth(SHOWN) {
        Some((at, _)) => format!("…{}", &text[at..]),
        None => text.to_owned(),
    }
}
