//! [`Failure`]: why a request has failed, and what that means for the caller.

use std::error::Error as _;

use external_storage::{CloudCredentials, Credentials, Error, Location, join};
use http::StatusCode;
use object_store::RetryError;
use object_store::client::{HttpError, HttpErrorKind};

/// So much of a server's text is shown.
const TEXT_CHARS_MAX: usize = 300;

pub(crate) enum Failure {
    /// The server has answered with an error. The rest of its answer is dropped, because it may quote the request.
    Answer { status: StatusCode, code: String, message: String },
    /// No answer has arrived.
    Transport(HttpErrorKind, String),
    /// The answer is not what such a store sends.
    Unreadable(String),
}

impl From<object_store::Error> for Failure {
    fn from(error: object_store::Error) -> Failure {
        Failure::of(&error)
    }
}

impl Failure {
    pub fn of(error: &object_store::Error) -> Failure {
        let top: &(dyn std::error::Error + 'static) = error;
        for cause in std::iter::successors(Some(top), |&cause| cause.source()) {
            if let Some(answer) = cause.downcast_ref::<RetryError>()
                && let Some(status) = answer.status()
            {
                return Failure::of_answer(status, answer.body().unwrap_or_default());
            }
            if let Some(error) = cause.downcast_ref::<HttpError>() {
                return Failure::of_transport(error);
            }
        }
        match error {
            // Azure answers a deletion inside of the body.
            object_store::Error::NotFound { .. } => {
                Failure::Answer { status: StatusCode::NOT_FOUND, code: String::new(), message: String::new() }
            }
            _ => Failure::Unreadable(error.to_string()),
        }
    }

    pub fn of_answer(status: StatusCode, body: &str) -> Failure {
        Failure::Answer { status, code: element(body, "Code"), message: element(body, "Message") }
    }

    pub fn of_transport(error: &HttpError) -> Failure {
        Failure::Transport(error.kind(), error.source().map(ToString::to_string).unwrap_or_default())
    }

    /// Whether a write may have failed for having a checksum, or for lacking one. A server that refuses the headers
    /// may close the connection before the body has been sent.
    pub fn may_concern_checksum(&self) -> bool {
        match self {
            Failure::Answer { status, .. } => {
                matches!(status.as_u16(), 400 | 501)
                    && matches!(self.class()(String::new()), Error::Invalid(_))
            }
            _ => matches!(self, Failure::Transport(HttpErrorKind::Interrupted, _)),
        }
    }

    /// Whether another attempt at once may succeed. One that has timed out has used up the caller's patience.
    pub fn may_pass_soon(&self) -> bool {
        match self {
            Failure::Transport(HttpErrorKind::Timeout, _) | Failure::Unreadable(_) => false,
            _ => matches!(self.class()(String::new()), Error::Failed(_)),
        }
    }

    pub fn is_missing_file(&self) -> bool {
        matches!(self, Failure::Answer { status, code, .. } if *status == StatusCode::NOT_FOUND && !is_missing_bucket(code))
    }

    /// Whether a write that must not replace a file has met one. Each kind of store says so with another status.
    pub fn is_existing_file(&self) -> bool {
        matches!(self, Failure::Answer { status, code, .. } if matches!(status.as_u16(), 304 | 409 | 412) && !is_passing(code))
    }

    pub fn is_beyond_end(&self) -> bool {
        matches!(self, Failure::Answer { status, .. } if *status == StatusCode::RANGE_NOT_SATISFIABLE)
    }

    pub fn into_error(self, verb: &str, location: &Location, name: &str) -> Error {
        let class = self.class();
        let mut why = match self {
            Failure::Answer { code, .. } if is_missing_bucket(&code) => {
                "the bucket does not exist".to_owned()
            }
            Failure::Answer { status, code, message } => {
                let hint = match code.as_str() {
                    "PermanentRedirect" | "AuthorizationHeaderMalformed" => {
                        "check AWS_REGION and AWS_ENDPOINT"
                    }
                    _ => "",
                };
                let status = format!("the server has answered {status}");
                let parts = [status.as_str(), code.as_str(), message.as_str(), hint];
                parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(": ")
            }
            Failure::Transport(_, why) => why,
            Failure::Unreadable(why) if matches!(location, Location::S3(_)) => {
                format!("the answer is not one of S3: {why}")
            }
            Failure::Unreadable(why) => why,
        };
        // Shorter ones would match common words.
        for secret in secrets(location).into_iter().filter(|secret| secret.len() >= 8) {
            why = why.replace(secret.as_str(), "redacted");
        }
        let why: String =
            why.chars().map(|c| if c.is_control() { ' ' } else { c }).take(TEXT_CHARS_MAX).collect();
        let url = location.to_string();
        let folder = url.split('?').next().unwrap_or_default().trim_end_matches('/');
        class(format!("cannot {verb} {}: {why}", join(folder, name)))
    }

    fn class(&self) -> fn(String) -> Error {
        let (status, code) = match self {
            Failure::Answer { status, code, .. } => (status.as_u16(), code.as_str()),
            Failure::Transport(HttpErrorKind::InvalidRequest, _) => return Error::Invalid,
            Failure::Transport(..) | Failure::Unreadable(_) => return Error::Failed,
        };
        // S3 itself is never full, so each server has a code of its own, with any status.
        let is_full = ["Quota", "StorageFull", "InsufficientCapacity"].iter().any(|word| code.contains(word));
        match (status, code) {
            // A quota of requests is no lack of space.
            _ if status == 429 || is_passing(code) => Error::Failed,
            _ if is_full || status == 507 => Error::Full,
            (401 | 403, _) | (_, "ExpiredToken" | "InvalidToken" | "InvalidAccessKeyId") => Error::Denied,
            (408 | 500 | 502.., _) => Error::Failed,
            _ => Error::Invalid,
        }
    }
}

/// Whether the code names a cause that passes by itself. Servers send these with any status, also with 400 and 403.
fn is_passing(code: &str) -> bool {
    /// Parts of codes in lower case. Servers add prefixes and suffixes, as in `RequestThrottledException`.
    const PARTS: &[&str] = &[
        // Too many requests.
        "throttl",
        "slowdown",
        "toomanyrequests",
        "ratelimit",
        "requestlimit",
        "bandwidthlimit",
        "qpslimit",
        "throughputexceeded",
        "serverbusy",
        // A fault of the server.
        "internalerror",
        "backenderror",
        "serviceunavailable",
        // A request that was cut off or damaged on its way.
        "requesttimeout",
        "operationtimedout",
        "incompletebody",
        "baddigest",
        "sha256mismatch",
        "md5mismatch",
        "crc64mismatch",
        // Another request for the same file.
        "operationaborted",
        "conditionalrequestconflict",
        "priorrequestnotcomplete",
    ];
    let code = code.to_ascii_lowercase();
    PARTS.iter().any(|part| code.contains(part))
}

fn is_missing_bucket(code: &str) -> bool {
    matches!(code, "NoSuchBucket" | "ContainerNotFound")
}

fn secrets(location: &Location) -> Vec<&String> {
    match location {
        Location::S3(s3) => match &s3.credentials {
            Credentials::Specified { secret, token, .. } => token.iter().chain([secret]).collect(),
            Credentials::Implicit | Credentials::Named(_) => Vec::new(),
        },
        Location::Cloud(cloud) => match &cloud.credentials {
            CloudCredentials::Key(secret) | CloudCredentials::Token(secret) => vec![secret],
            CloudCredentials::Implicit | CloudCredentials::Named(_) => Vec::new(),
        },
        Location::NodeLocal { .. } => Vec::new(),
    }
}

/// The text of the first XML element of this name.
fn element(xml: &str, name: &str) -> String {
    let text = xml.split_once(&format!("<{name}>")).and_then(|(_, rest)| rest.split_once('<'));
    text.map(|(text, _)| text.trim().to_owned()).unwrap_or_default()
}
