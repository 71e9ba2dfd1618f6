//! Messages to the client, collected in one buffer. All answers to a pipeline are written together.

use std::borrow::Cow;

use bytes::{BufMut, BytesMut};
use datum::charset::Encoding;
use datum::{ColumnType, Datum, Error, FormatSettings};
use exec::api::{Completion, Field, Format, TxnStatus};
use pgwire::messages::copy::{CopyInResponse, CopyOutResponse};
use pgwire::messages::data::{FieldDescription, NoData, ParameterDescription, RowDescription};
use pgwire::messages::extendedquery::{BindComplete, CloseComplete, ParseComplete, PortalSuspended};
use pgwire::messages::response::{CommandComplete, EmptyQueryResponse, ReadyForQuery, TransactionStatus};
use pgwire::messages::{Message, PgWireBackendMessage};

use crate::error::{ErrorSeverity, error_response};
use crate::text;

/// Messages that have not been written to the client yet.
#[derive(Debug, Default)]
pub struct Out {
    /// Encoded messages.
    pub buf: BytesMut,
    /// The client's encoding; `None` for UTF8.
    pub encoding: Option<&'static Encoding>,
}

impl Out {
    /// Appends a message. Its text cannot be refused any more, so characters that the client's encoding lacks become
    /// `?`.
    pub fn message(&mut self, message: PgWireBackendMessage) {
        let start = self.buf.len();
        self.append(message);
        let encode = |encoding: &Encoding, text: &str| Ok(encoding.encode_lossy(text));
        // `encode` never fails.
        let _ = self.convert(start, encode);
    }

    /// Converts the text of the message that begins at `start`. If that fails, removes the message.
    fn convert(
        &mut self,
        start: usize,
        encode: impl Fn(&Encoding, &str) -> Result<Vec<u8>, Error>,
    ) -> Result<(), Error> {
        let Some(encoding) = self.encoding else { return Ok(()) };
        if self.buf[start..].is_ascii() {
            return Ok(());
        }
        let message = self.buf.split_off(start);
        let converted = text::to_client(&message, |text| encode(encoding, text))?;
        self.buf.extend_from_slice(&converted);
        Ok(())
    }

    fn append(&mut self, message: PgWireBackendMessage) {
        let before = self.buf.len();
        if message.encode(&mut self.buf).is_err() {
            // Fails only if a length exceeds the protocol's limits. An incomplete message must not be sent.
            self.buf.truncate(before);
            let error = Error::new(datum::error::sqlstate::PROGRAM_LIMIT_EXCEEDED, "message is too long");
            let _ = error_response(ErrorSeverity::Error, &error).encode(&mut self.buf);
        }
    }

    /// ErrorResponse.
    pub fn error(&mut self, severity: ErrorSeverity, error: &Error) {
        let start = self.buf.len();
        self.append(PgWireBackendMessage::ErrorResponse(error_response(severity, error)));
        // As in PostgreSQL, an error that cannot be converted is replaced by the conversion error.
        if let Err(error) = self.convert(start, strictly) {
            self.append(PgWireBackendMessage::ErrorResponse(error_response(severity, &error)));
        }
    }

    /// ReadyForQuery.
    pub fn ready(&mut self, status: TxnStatus) {
        let status = match status {
            TxnStatus::Idle => TransactionStatus::Idle,
            TxnStatus::InTransaction => TransactionStatus::Transaction,
            TxnStatus::Failed => TransactionStatus::Error,
        };
        self.message(PgWireBackendMessage::ReadyForQuery(ReadyForQuery::new(status)));
    }

    /// ParseComplete.
    pub fn parse_complete(&mut self) {
        self.message(PgWireBackendMessage::ParseComplete(ParseComplete::new()));
    }

    /// BindComplete.
    pub fn bind_complete(&mut self) {
        self.message(PgWireBackendMessage::BindComplete(BindComplete::new()));
    }

    /// CloseComplete.
    pub fn close_complete(&mut self) {
        self.message(PgWireBackendMessage::CloseComplete(CloseComplete::new()));
    }

    /// ParameterDescription.
    pub fn parameters(&mut self, oids: Vec<u32>) {
        self.message(PgWireBackendMessage::ParameterDescription(ParameterDescription::new(oids)));
    }

    /// RowDescription, or NoData. Empty `formats` mean text.
    ///
    /// # Errors
    /// If the client's encoding lacks a character of a name.
    pub fn fields(&mut self, fields: Option<&[Field]>, formats: &[Format]) -> Result<(), Error> {
        let start = self.buf.len();
        let Some(fields) = fields else {
            self.append(PgWireBackendMessage::NoData(NoData::new()));
            return Ok(());
        };
        let describe = |(i, field): (usize, &Field)| {
            FieldDescription::new(
                field.name.clone(),
                field.table_oid as i32,
                field.column_id as i16,
                field.ty.ty.oid(),
                field.ty.ty.len(),
                field.shown_typmod,
                match format_of(formats, i) {
                    Format::Text => 0,
                    Format::Binary => 1,
                },
            )
        };
        let fields = fields.iter().enumerate().map(describe).collect();
        self.append(PgWireBackendMessage::RowDescription(RowDescription::new(fields)));
        self.convert(start, strictly)
    }

    /// DataRows, until the buffer has `bytes_max` bytes.
    ///
    /// # Errors
    /// If a value has no text or binary form.
    pub fn rows<'r>(
        &mut self,
        rows: &mut impl Iterator<Item = &'r [Datum]>,
        bytes_max: usize,
        types: &[ColumnType],
        formats: &[Format],
        settings: &FormatSettings,
    ) -> Result<(), Error> {
        let mut value = Vec::new();
        while self.buf.len() < bytes_max
            && let Some(row) = rows.next()
        {
            let start = self.buf.len();
            self.buf.put_u8(b'D');
            self.buf.put_u32(0);
            self.buf.put_u16(row.len() as u16);
            for (i, (datum, ty)) in row.iter().zip(types).enumerate() {
                if datum.is_null() {
                    self.buf.put_i32(-1);
                    continue;
                }
                value.clear();
                let written = match format_of(formats, i) {
                    Format::Text => datum::value_limit::check_quoting(datum)
                        .map(|()| datum::text::to_text(datum, ty.ty, settings, &mut value)),
                    Format::Binary => datum::builtin::tid::for_binary(datum, settings)
                        .and_then(|sent| datum::binary::to_binary(&sent, ty.ty, &mut value)),
                };
                if let Err(error) = written {
                    self.buf.truncate(start);
                    return Err(error);
                }
                if let Some(encoding) = self.encoding {
                    match text::value_to_client(&value, ty.ty, format_of(formats, i), encoding) {
                        Ok(converted) => value = converted,
                        Err(error) => {
                            self.buf.truncate(start);
                            return Err(error);
                        }
                    }
                }
                self.buf.put_u32(value.len() as u32);
                self.buf.put_slice(&value);
            }
            let length = self.buf.len() - start - 1;
            let Some(length) = u32::try_from(length).ok().filter(|n| *n < 1 << 30) else {
                self.buf.truncate(start);
                return Err(Error::new(datum::error::sqlstate::PROGRAM_LIMIT_EXCEEDED, "row is too long"));
            };
            self.buf[start + 1..start + 5].copy_from_slice(&length.to_be_bytes());
        }
        Ok(())
    }

    /// CommandComplete, PortalSuspended or EmptyQueryResponse.
    pub fn complete(&mut self, completion: &Completion) {
        match completion {
            Completion::Done(tag) => {
                self.message(PgWireBackendMessage::CommandComplete(CommandComplete::new(tag.clone())));
            }
            Completion::Suspended => {
                self.message(PgWireBackendMessage::PortalSuspended(PortalSuspended::new()))
            }
            Completion::Empty => {
                self.message(PgWireBackendMessage::EmptyQueryResponse(EmptyQueryResponse::new()))
            }
            Completion::CopyIn => {}
        }
    }

    /// CopyInResponse or CopyOutResponse.
    pub fn copy_response(&mut self, into: bool, binary: bool, columns: usize) {
        let (format, column) = if binary { (1, 1) } else { (0, 0) };
        let (count, formats) = (columns as i16, vec![column; columns]);
        self.message(if into {
            PgWireBackendMessage::CopyInResponse(CopyInResponse::new(format, count, formats))
        } else {
            PgWireBackendMessage::CopyOutResponse(CopyOutResponse::new(format, count, formats))
        });
    }

    /// CopyBothResponse, in the text format and without columns.
    pub fn copy_both_response(&mut self) {
        self.buf.put_slice(b"W\0\0\0\x07\0\0\0");
    }

    /// CopyData.
    pub fn copy_data(&mut self, data: &[u8]) {
        self.buf.put_u8(b'd');
        self.buf.put_u32(data.len() as u32 + 4);
        self.buf.put_slice(data);
    }
}

fn strictly(encoding: &Encoding, text: &str) -> Result<Vec<u8>, Error> {
    encoding.encode(text).map(Cow::into_owned)
}

/// The format of a column. No formats mean text, and a single one applies to all columns.
pub fn format_of(formats: &[Format], column: usize) -> Format {
    match formats {
        [] => Format::Text,
        [all] => *all,
        each => each.get(column).copied().unwrap_or(Format::Text),
    }
}

#[cfg(test)]
mod tests {
    use pgwire::messages::response::NotificationResponse;
    use pgwire::messages::startup::{BackendKeyData, SecretKey};

    use super::*;

    #[test]
    fn numbers_in_a_message_do_not_depend_on_the_encoding() {
        // As text, these bytes are `ä`, a zero and an invalid byte.
        let number = i32::from_be_bytes([0xc3, 0xa4, 0, 0xff]);
        let written = |encoding| {
            let mut out = Out { buf: BytesMut::new(), encoding };
            let key = BackendKeyData::new(number, SecretKey::I32(number));
            out.message(PgWireBackendMessage::BackendKeyData(key));
            out.parameters(vec![number as u32, 1184, 2950, 23]);
            out.copy_response(true, false, 200);
            out.copy_response(false, true, 200);
            let notification = NotificationResponse::new(number, "a".into(), "b".into());
            out.message(PgWireBackendMessage::NotificationResponse(notification));
            out.buf
        };
        assert_eq!(written(Some(Encoding::named("LATIN1").expect("known"))), written(None));
    }
}
