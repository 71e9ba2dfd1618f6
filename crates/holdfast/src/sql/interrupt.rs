//! [`Interrupt`]: Ctrl-C cancels the statement that runs. If none runs, or at the second time, it ends the process.
//!
//! At the prompt, the line editor gets the key, and there is no signal.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::signal::unix::{SignalKind, signal};
use tokio_postgres::CancelToken;
use tokio_postgres_rustls::MakeRustlsConnect;

use super::{INTERRUPTED, output};

/// Handles Ctrl-C: cancels the running statement, or ends the process.
pub struct Interrupt {
    state: Arc<Mutex<State>>,
    /// How the statements of the present connection are cancelled.
    canceller: Arc<Mutex<(CancelToken, MakeRustlsConnect)>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Idle,
    Running,
    Cancelled,
}

impl Interrupt {
    /// Handles SIGINT from now on. Needs a runtime.
    pub fn listen(token: CancelToken, tls: MakeRustlsConnect) -> std::io::Result<Interrupt> {
        let state = Arc::new(Mutex::new(State::Idle));
        let (mut signals, shared) = (signal(SignalKind::interrupt())?, state.clone());
        let canceller = Arc::new(Mutex::new((token, tls)));
        let present = canceller.clone();
        tokio::spawn(async move {
            while signals.recv().await.is_some() {
                if std::mem::replace(&mut *shared.lock(), State::Cancelled) != State::Running {
                    std::process::exit(INTERRUPTED.into());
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
        Ok(Interrupt { state, canceller })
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
