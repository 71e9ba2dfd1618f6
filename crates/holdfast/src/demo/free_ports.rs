//! [`FreePorts`]: the ports of a demo with `--sql-port 0`. The nodes need each other's ports before they start.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};

use tokio::net::TcpSocket;

/// Sockets that are bound and do not listen. While they exist, the kernel gives their ports to nobody who asks for any
/// port, so a node also finds its ports free after a restart.
#[derive(Default)]
pub struct FreePorts(Vec<TcpSocket>);

impl FreePorts {
    /// A port of the loopback address that differs from all earlier ones.
    pub fn reserve(&mut self) -> io::Result<u16> {
        let socket = TcpSocket::new_v4()?;
        socket.set_reuseaddr(true)?;
        socket.bind(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)))?;
        let port = socket.local_addr()?.port();
        self.0.push(socket);
        Ok(port)
    }

    /// Call it before the nodes start. Only Linux lets them listen on a port that stays reserved.
    pub fn allow_listeners(&mut self) {
        if !cfg!(target_os = "linux") {
            self.0.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// Each port was freed before the next was chosen, so two nodes could get the same one.
    #[test]
    fn ports_differ_and_can_be_listened_on() {
        let mut free_ports = FreePorts::default();
        let ports: BTreeSet<u16> = (0..200).map(|_| free_ports.reserve().unwrap()).collect();
        assert_eq!(ports.len(), 200);
        free_ports.allow_listeners();
        for port in ports {
            std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, port)).unwrap();
        }
    }
}
