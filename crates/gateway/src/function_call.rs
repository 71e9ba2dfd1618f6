//! The FunctionCall message ("fast path"), by which libpq and pgjdbc use large objects.
//!
//! It runs as a SELECT of the extended protocol, so privileges, retries and the audit log apply as to any statement.

use bytes::{Buf, Bytes, BytesMut};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec::Session;
use exec::api::Format;
use tokio::io::AsyncWrite;

use crate::conn::formats;
use crate::sink::ClientSink;

/// The name of its statement and its portal. No name from a client contains a zero byte.
const NAME: &str = "\0";

/// The body of the message.
struct FunctionCall {
    oid: u32,
    formats: Vec<i16>,
    args: Vec<Option<Bytes>>,
    result_format: i16,
}

impl FunctionCall {
    fn parse(mut body: Bytes) -> Option<FunctionCall> {
        let (oid, count) = (body.try_get_u32().ok()?, body.try_get_u16().ok()?);
        let formats = (0..count).map(|_| body.try_get_i16().ok()).collect::<Option<_>>()?;
        let mut args = Vec::new();
        for _ in 0..body.try_get_u16().ok()? {
            args.push(match body.try_get_i32().ok()? {
                -1 => None,
                length => Some(body.split_to(usize::try_from(length).ok().filter(|n| *n <= body.len())?)),
            });
        }
        let result_format = body.try_get_i16().ok()?;
        body.is_empty().then_some(FunctionCall { oid, formats, args, result_format })
    }
}

/// Makes the call, and sends its result. The caller ends the transaction as for Sync.
pub async fn run<W: AsyncWrite + Unpin + Send>(
    session: &mut Session,
    body: Bytes,
    sink: &mut ClientSink<W>,
) -> Result<()> {
    let violation = |message: String| Error::new(sqlstate::PROTOCOL_VIOLATION, message);
    let call = FunctionCall::parse(body).ok_or_else(|| violation("invalid message format".to_owned()))?;
    let (sql, types) = session.statement_that_calls(call.oid)?;
    if call.args.len() != types.len() {
        let (given, needed) = (call.args.len(), types.len());
        return Err(violation(format!(
            "function call message contains {given} arguments but function requires {needed}"
        )));
    }
    let (params, result): (Vec<Format>, Vec<Format>) =
        (formats(&call.formats)?, formats(&[call.result_format])?);
    session.parse(NAME, &sql, &types).await?;
    let bound = session.bind(NAME, NAME, &call.args, &params, &result).await;
    session.close_statement(NAME);
    bound?;
    sink.is_function_call = true;
    let done = session.execute(NAME, 0, false, sink).await;
    sink.is_function_call = false;
    session.close_portal(NAME);
    done.map(drop)
}

/// Turns the DataRow at the end of the buffer, which has one column, into a FunctionCallResponse.
pub fn row_to_response(buf: &mut BytesMut, start: usize) {
    // After the type and the length comes the number of columns, which the response does not have.
    const HEADER: usize = 5;
    const COUNT: usize = 2;
    if buf.len() > start + HEADER + COUNT {
        buf.copy_within(start + HEADER + COUNT.., start + HEADER);
        buf.truncate(buf.len() - COUNT);
        let length = (buf.len() - start - 1) as u32;
        buf[start] = b'V';
        buf[start + 1..start + HEADER].copy_from_slice(&length.to_be_bytes());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_must_have_exactly_the_lengths_that_it_announces() {
        let body = b"\0\0\x03\xbb\0\x01\0\x01\0\x02\xff\xff\xff\xff\0\0\0\x02ab\0\x01";
        let call = FunctionCall::parse(Bytes::from_static(body)).unwrap();
        assert_eq!((call.oid, call.args), (955, vec![None, Some(Bytes::from_static(b"ab"))]));
        for end in 0..body.len() {
            assert!(FunctionCall::parse(Bytes::from_static(&body[..end])).is_none());
        }
        assert!(FunctionCall::parse([&body[..], b"x"].concat().into()).is_none());
    }
}
