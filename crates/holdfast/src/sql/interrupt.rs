//! [`Interrupt`]: Ctrl-C cancels the statement that runs, or gives up an attempt to connect. Otherwise, or at the second
//! time, it ends the process.
//!
//! At the prompt, the line editor gets the key, and there is no signal.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::Notify;
use tokio_postgres::CancelToken;
use tokio_postgres_rustls::MakeRustlsConnect;

use super::{INTERRUPTED, output};

/// Handles Ctrl-C: cancels the running statement, or ends the process.
pub struct Interrupt {
    state: Arc<Mutex<State>>,
    /// How the statements of the present connection are cancelled.
    canceller: Arc<Mutex<(CancelToken, MakeRustlsConnect)>>,
    /// Ends an attempt to connect.
    give_up: Arc<Notify>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Idle,
    Running,
    Connecting,
    Cancelled,
}

impl Interrupt {
    /// Handles SIGINT from now on. Needs a runtime.
    pub fn listen(token: CancelToken, tls: MakeRustlsConnect) -> std::io::Result<Interrupt> {
        let state = Arc::new(Mutex::new(State::Idle));
        let (mut signals, shared) = (signal(SignalKind::interrupt())?, state.clone());
        let canceller = Arc::new(Mutex::new((token, tls)));
        let give_up = Arc::new(Notify::new());
        let (present, attempt) = (canceller.clone(), give_up.clone());
        tokio::spawn(async move {
            while signals.recv().await.is_some() {
                let before = std::mem::replace(&mut *shared.lock(), State::Cancelled);
                match before {
                    State::Running => {}
                    State::Connecting => {
                        attempt.notify_waiters();
                        continue;
                    }
                    State::Idle | State::Cancelled => std::process::exit(INTERRUPTED.into()),
                }
                // A task of its own, so that a second Ctrl-C works while the server does not answer.
                let (token, tls) = present.lock().clone();
                tokio::spawn(async move {
                    if let Err(error) = token.cancel_query(tls).await {
                        output::complain(&format!("WARNING: cannot cancel the statement: {error}"));
                    }
                });
            }
        });
        Ok(Interrupt { state, canceller, give_up })
    }

    /// Runs an attempt to connect. `None` if Ctrl-C was pressed, which sends nothing to the present connection.
    pub async fn connecting<T>(&self, attempt: impl Future<Output = T>) -> Option<T> {
        // It exists before the state changes, so that it misses no signal.
        let given_up = self.give_up.notified();
        *self.state.lock() = State::Connecting;
        let outcome = tokio::select! {
            outcome = attempt => Some(outcome),
            () = given_up => None,
        };
        if self.end() { None } else { outcome }
    }

    /// The shell has a new connection.
    pub fn follow(&self, token: CancelToken, tls: MakeRustlsConnect) {
        *self.canceller.lock() = (token, tls);
    }

    /// A statement begins.
    pub fn begin(&self) {
        *self.state.lock() = State::Running;
    }

    /// Whether Ctrl-C was pressed since [`Interrupt::begin`].
    pub fn is_cancelled(&self) -> bool {
        *self.state.lock() == State::Cancelled
    }

    /// The statement has ended, or waits for input. Returns whether Ctrl-C was pressed.
    pub fn end(&self) -> bool {
        std::mem::replace(&mut *self.state.lock(), State::Idle) == State::Cancelled
    }
}
