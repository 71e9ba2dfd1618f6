//! The settings with which a session finds out that its client has vanished.

use std::time::Duration;

use base::env::{Keepalive, Socket};

use super::Settings;

const CHECK_INTERVAL: &str = "client_connection_check_interval";
const COUNT: &str = "tcp_keepalives_count";
const IDLE: &str = "tcp_keepalives_idle";
const INTERVAL: &str = "tcp_keepalives_interval";
const USER_TIMEOUT: &str = "tcp_user_timeout";

impl Settings {
    /// client_connection_check_interval, unless it is off.
    pub fn connection_check_interval(&self) -> Option<Duration> {
        self.timeout(CHECK_INTERVAL)
    }

    /// Gives the client's connection the keepalives of these settings. As in PostgreSQL, a failure is only logged.
    pub fn apply_to(&self, socket: &Socket) {
        let number = |name: &str| self.get(name).and_then(|value| value.parse::<u32>().ok()).unwrap_or(0);
        let keepalive = Keepalive {
            idle: Duration::from_secs(number(IDLE).into()),
            interval: Duration::from_secs(number(INTERVAL).into()),
            count: number(COUNT),
            user_timeout: Duration::from_millis(number(USER_TIMEOUT).into()),
        };
        if let Err(error) = socket.set_keepalive(keepalive) {
            tracing::warn!(%error, "cannot set the TCP keepalives of a client's connection");
        }
    }
}
