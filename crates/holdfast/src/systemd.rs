//! Tells systemd the state of a node that runs in a unit with `Type=notify`; see sd_notify(3).

use std::ffi::OsStr;
use std::io;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

const SOCKET_VARIABLE: &str = "NOTIFY_SOCKET";
const SEND_MAX: Duration = Duration::from_secs(1);

/// Whether systemd waits for the messages of this process.
pub fn is_listening() -> bool {
    std::env::var_os(SOCKET_VARIABLE).is_some()
}

/// Sends lines such as `READY=1`, if systemd waits for them.
pub fn notify(state: &str) {
    if let Some(name) = std::env::var_os(SOCKET_VARIABLE)
        && let Err(error) = send(&name, state)
    {
        tracing::warn!(%error, "cannot tell systemd the state of the node");
    }
}

fn send(name: &OsStr, state: &str) -> io::Result<()> {
    let socket = UnixDatagram::unbound()?;
    socket.set_write_timeout(Some(SEND_MAX))?;
    socket.send_to_addr(state.as_bytes(), &address(name)?).map(drop)
}

fn address(name: &OsStr) -> io::Result<SocketAddr> {
    #[cfg(target_os = "linux")]
    if let Some(name) = name.as_encoded_bytes().strip_prefix(b"@") {
        return <SocketAddr as std::os::linux::net::SocketAddrExt>::from_abstract_name(name);
    }
    SocketAddr::from_pathname(name)
}
