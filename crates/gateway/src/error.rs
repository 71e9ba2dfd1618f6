//! Converts errors and notices to protocol messages.

use datum::Error;
use datum::error::sqlstate;
use exec::api::Severity;
use pgwire::messages::response::{ErrorResponse, NoticeResponse};

use crate::routine;

/// What an error means for the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorSeverity {
    /// The statement failed.
    Error,
    /// The connection ends.
    Fatal,
}

/// Adds a HINT to an error of a session if the cluster could not serve its statement. Not for errors of the gateway
/// itself: there, the same code means that the node is stopping.
pub fn with_hint(error: &Error) -> Error {
    if error.code() != sqlstate::CANNOT_CONNECT_NOW
        || error.fields().hint.is_some()
        || error.fields().is_raised
    {
        return error.clone();
    }
    error.clone().hint(
        "Start the missing nodes, or retry later. \"holdfast node ls\" lists the nodes, and SHOW RANGES shows how each \
         range is served.",
    )
}

/// ErrorResponse.
pub fn error_response(severity: ErrorSeverity, error: &Error) -> ErrorResponse {
    let severity = match severity {
        ErrorSeverity::Error => "ERROR",
        ErrorSeverity::Fatal => "FATAL",
    };
    ErrorResponse::new(fields(severity, error))
}

/// NoticeResponse.
pub fn notice_response(severity: Severity, notice: &Error) -> NoticeResponse {
    let severity = match severity {
        Severity::Notice => "NOTICE",
        Severity::Warning => "WARNING",
        Severity::Info => "INFO",
        Severity::Log => "LOG",
        Severity::Debug => "DEBUG",
    };
    NoticeResponse::new(fields(severity, notice))
}

fn fields(severity: &str, error: &Error) -> Vec<(u8, String)> {
    let f = error.fields();
    let mut out = vec![
        (b'S', severity.to_owned()),
        (b'V', severity.to_owned()),
        (b'C', f.code.to_owned()),
        (b'M', without_nul(&f.message)),
    ];
    let optional = [
        (b'D', &f.detail),
        (b'H', &f.hint),
        (b'W', &f.context),
        (b's', &f.schema),
        (b't', &f.table),
        (b'c', &f.column),
        (b'd', &f.data_type),
        (b'n', &f.constraint),
    ];
    out.extend(optional.into_iter().filter_map(|(code, text)| Some((code, without_nul(text.as_deref()?)))));
    if let Some(position) = f.position {
        out.push((b'P', position.to_string()));
    }
    if let Some((query, position)) = &f.internal_query {
        out.extend([(b'p', position.to_string()), (b'q', without_nul(query))]);
    }
    if let Some(origin) = f.origin.0 {
        out.extend([(b'F', origin.file().to_owned()), (b'L', origin.line().to_string())]);
    }
    out.extend(routine::of(error).map(|name| (b'R', name.to_owned())));
    out
}

/// Fields end at a zero byte, so they must not contain one.
fn without_nul(text: &str) -> String {
    text.replace('\0', " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unavailability_gets_the_hint() {
        let hint = |error: &Error| with_hint(error).fields().hint.clone();
        let unavailable = Error::new(sqlstate::CANNOT_CONNECT_NOW, "range 1: no quorum");
        assert!(hint(&unavailable).is_some_and(|hint| hint.contains("holdfast node ls")));
        assert_eq!(hint(&unavailable.hint("Wait.")).as_deref(), Some("Wait."));
        assert_eq!(hint(&Error::new(sqlstate::DISK_FULL, "disk full")), None);
    }
}
