//! COPY … TO STDOUT.

use std::sync::Arc;

use datum::charset::Encoding;
use datum::{Datum, FormatSettings, Result, Type};
use exec_operators::Running;
use exec_state::basics::api::{Sink as _, flush_if_full};
use exec_state::basics::error::client_gone;
use exec_state::observation::copy_progress::{CopyCounts, CopyKind, CopyProgress};
use sql::plan::Query;
use sql::statement::{Copy, CopyFormat, CopyOptions};

use super::encoding_of;
use crate::session::{Output, Session};

/// The header of the binary format: signature, flags, length of the extension.
const BINARY_HEADER: &[u8] = b"PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0";

base::threshold! {
    /// COPY TO sends its rows in pieces of about this size.
    PIECE_BYTES: usize = 64 << 10, Bytes "sql.copy_piece_bytes", drawn 1..=(1 << 10);
}

impl Session {
    /// Sends the rows of a query. Returns their number.
    pub(crate) async fn copy_to(
        &mut self,
        query: &Query,
        copy: &Copy,
        params: Arc<[Datum]>,
        output: &mut Output<'_, '_>,
    ) -> Result<u64> {
        let options = &copy.options;
        let types: Vec<Type> = query.root.columns.iter().map(|column| column.ty.ty).collect();
        let binary = options.format == CopyFormat::Binary;
        output.sink.copy_out(binary, types.len()).map_err(client_gone)?;
        let query = Arc::new(query.clone());
        let mut state = self.statement_state(params)?;
        let (tx, node) = self.parts()?;
        let progress = CopyProgress::begin(node, &state.session.shared, copy.table, CopyKind::ToClient);
        tx.add_table_reads(&query.depends_on);
        let mut running = Running::new(query.clone());
        let encoding = encoding_of(options, &state.session.shared);
        let mut out: Vec<u8> = Vec::with_capacity(PIECE_BYTES.get() + 4096);
        // The end of each message. The header of the binary format is sent with the first row.
        let mut ends = Vec::new();
        if binary {
            out.extend_from_slice(BINARY_HEADER);
        } else if options.header {
            let names: Vec<Datum> = query.root.columns.iter().map(|c| Datum::text(&c.name)).collect();
            let texts = vec![Type::Text; names.len()];
            // FORCE_QUOTE applies only to values.
            let plain = CopyOptions { force_quote: Vec::new(), ..options.clone() };
            write_line(&names, &texts, &plain, &FormatSettings::default(), &mut out);
            encode_from(0, encoding, &mut out)?;
            ends.push(out.len());
        }
        let settings = state.session.format.clone();
        let has_names = types.iter().any(|ty| datum::text::objects::may_have_names(*ty));
        let session = state.session.clone();
        let mut count = 0;
        let mut unsent_rows = 0;
        loop {
            let mut cx = self.cx(&mut state)?;
            let Some(batch) = running.next(&mut cx).await? else { break };
            for row in batch.rows() {
                if binary {
                    write_binary(row, &types, &settings, encoding, &mut out)?;
                } else {
                    let start = out.len();
                    row.iter().try_for_each(datum::value_limit::check_quoting)?;
                    let named: Option<Vec<Datum>> = has_names.then(|| {
                        let values = row.iter().zip(&types);
                        values
                            .map(|(value, ty)| system_views::named_object(&session.catalog, *ty, value))
                            .collect()
                    });
                    write_line(named.as_deref().unwrap_or(row), &types, options, &settings, &mut out);
                    encode_from(start, encoding, &mut out)?;
                }
                ends.push(out.len());
                unsent_rows += 1;
                if out.len() >= PIECE_BYTES.get() {
                    let rows = std::mem::take(&mut unsent_rows);
                    progress.add(CopyCounts { bytes: out.len() as u64, rows, excluded_rows: 0 });
                    output.sink.copy_rows(&out, &ends).map_err(client_gone)?;
                    flush_if_full(output.sink).await?;
                    out.clear();
                    ends.clear();
                }
            }
            count += batch.len() as u64;
        }
        if binary {
            out.extend_from_slice(&(-1i16).to_be_bytes());
            ends.push(out.len());
        }
        output.sink.copy_rows(&out, &ends).map_err(client_gone)?;
        flush_if_full(output.sink).await?;
        output.sink.copy_done().map_err(client_gone)?;
        Ok(count)
    }
}

/// Converts the output from position `start` on to the encoding of the copy.
fn encode_from(start: usize, encoding: Option<&'static Encoding>, out: &mut Vec<u8>) -> Result<()> {
    let Some(encoding) = encoding else { return Ok(()) };
    let line = String::from_utf8_lossy(&out[start..]).into_owned();
    out.truncate(start);
    out.extend_from_slice(&encoding.encode(&line)?);
    Ok(())
}

fn write_binary(
    row: &[Datum],
    types: &[Type],
    settings: &FormatSettings,
    encoding: Option<&'static Encoding>,
    out: &mut Vec<u8>,
) -> Result<()> {
    out.extend_from_slice(&(row.len() as i16).to_be_bytes());
    for (datum, ty) in row.iter().zip(types) {
        if datum.is_null() {
            out.extend_from_slice(&(-1i32).to_be_bytes());
            continue;
        }
        let at = out.len();
        out.extend_from_slice(&[0; 4]);
        let sent = datum::builtin::tid::for_binary(datum, settings)?;
        datum::binary::to_binary(&sent, *ty, out)?;
        if let Some(encoding) = encoding {
            let bytes = encoding.encode_binary(*ty, &out[at + 4..])?.into_owned();
            out.truncate(at + 4);
            out.extend_from_slice(&bytes);
        }
        let length = (out.len() - at - 4) as i32;
        out[at..at + 4].copy_from_slice(&length.to_be_bytes());
    }
    Ok(())
}

fn write_line(
    row: &[Datum],
    types: &[Type],
    options: &CopyOptions,
    settings: &FormatSettings,
    out: &mut Vec<u8>,
) {
    let mut value = Vec::new();
    for (i, (datum, ty)) in row.iter().zip(types).enumerate() {
        if i > 0 {
            out.push(options.delimiter);
        }
        if datum.is_null() {
            out.extend_from_slice(options.null.as_bytes());
            continue;
        }
        value.clear();
        datum::text::to_text(datum, *ty, settings, &mut value);
        match options.format {
            CopyFormat::Csv => {
                let lone = row.len() == 1 && value == b"\\.";
                let quote = options.force_quote.contains(&i)
                    || lone
                    || value == options.null.as_bytes()
                    || value.iter().any(|b| {
                        *b == options.delimiter || *b == options.quote || *b == b'\n' || *b == b'\r'
                    });
                if !quote {
                    out.extend_from_slice(&value);
                    continue;
                }
                out.push(options.quote);
                for byte in &value {
                    if *byte == options.quote || *byte == options.escape {
                        out.push(options.escape);
                    }
                    out.push(*byte);
                }
                out.push(options.quote);
            }
            _ => {
                for byte in &value {
                    let escaped = match byte {
                        b'\\' => b'\\',
                        0x08 => b'b',
                        0x0c => b'f',
                        b'\n' => b'n',
                        b'\r' => b'r',
                        b'\t' => b't',
                        0x0b => b'v',
                        byte if *byte == options.delimiter => *byte,
                        byte => {
                            out.push(*byte);
                            continue;
                        }
                    };
                    out.extend_from_slice(&[b'\\', escaped]);
                }
            }
        }
    }
    out.push(b'\n');
}
