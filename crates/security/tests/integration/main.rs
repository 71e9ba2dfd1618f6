//! Tests with real certificates and sockets.

mod tls;
