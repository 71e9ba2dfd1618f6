//! [`Wire`]: the writing half of a connection. The sink and the notices of a running statement take turns at it.
//!
//! Such a notice goes before the answers that the sink has buffered. The protocol allows a notice between any two
//! messages, and those answers must not be written early.

use std::sync::Arc;

use bytes::BytesMut;
use datum::charset::Encoding;
use exec::SessionShared;
use exec::api::{ClientGone, Severity};
use pgwire::messages::PgWireBackendMessage;
use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::sync::Mutex;

use crate::error::notice_response;
use crate::out::Out;

/// The writing half of a connection. Clones share it.
#[derive(Debug)]
pub struct Wire<W>(Arc<Mutex<Writer<W>>>);

#[derive(Debug)]
struct Writer<W> {
    stream: W,
    /// What is not written yet of notices. The statement can end in the middle of one.
    notices: BytesMut,
}

impl<W> Clone for Wire<W> {
    fn clone(&self) -> Wire<W> {
        Wire(self.0.clone())
    }
}

impl<W: AsyncWrite + Unpin + Send> Wire<W> {
    /// Writes to this stream.
    pub fn new(stream: W) -> Wire<W> {
        Wire(Arc::new(Mutex::new(Writer { stream, notices: BytesMut::new() })))
    }

    /// Writes whole messages.
    pub async fn write(&self, messages: &[u8]) -> Result<(), ClientGone> {
        let mut writer = self.0.lock().await;
        writer.write(messages).await.map_err(|_| ClientGone)
    }

    /// Writes the notices of [`SessionShared::tell`] as they come. Resolves when the client has disconnected. The
    /// future can be dropped at any time.
    pub async fn pass_notices(&self, session: &SessionShared, encoding: Option<&'static Encoding>) {
        loop {
            session.progress_noticed().await;
            // A busy statement has used up the task's cooperative budget whenever this is polled.
            let written = Box::pin(tokio::task::coop::unconstrained(self.write_notices(session, encoding)));
            if written.await.is_err() {
                return;
            }
        }
    }

    async fn write_notices(
        &self,
        session: &SessionShared,
        encoding: Option<&'static Encoding>,
    ) -> std::io::Result<()> {
        let mut writer = self.0.lock().await;
        let mut out = Out { buf: BytesMut::new(), encoding };
        for notice in session.take_progress_notices() {
            out.message(PgWireBackendMessage::NoticeResponse(notice_response(Severity::Notice, &notice)));
        }
        writer.notices.extend_from_slice(&out.buf);
        writer.write(&[]).await
    }

    /// Closes the stream.
    pub async fn shutdown(&self) {
        let mut writer = self.0.lock().await;
        let _ = writer.stream.shutdown().await;
    }
}

impl<W: AsyncWrite + Unpin + Send> Writer<W> {
    async fn write(&mut self, messages: &[u8]) -> std::io::Result<()> {
        self.stream.write_all_buf(&mut self.notices).await?;
        self.stream.write_all(messages).await?;
        self.stream.flush().await
    }
}
