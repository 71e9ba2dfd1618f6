//! Kafka's error codes, and which of them are permanent.

use changefeeds::Refusal;
use datum::Error;

use crate::dialer::failure;

macro_rules! codes {
    ($($name:ident = $code:literal,)*) => {
        $(pub(super) const $name: i16 = $code;)*

        /// The name under which Kafka's documentation lists an error.
        pub(super) fn error_name(code: i16) -> String {
            match code {
                $($name => stringify!($name).to_owned(),)*
                _ => format!("error {code}"),
            }
        }
    };
}

codes! {
    NONE = 0,
    CORRUPT_MESSAGE = 2,
    UNKNOWN_TOPIC_OR_PARTITION = 3,
    LEADER_NOT_AVAILABLE = 5,
    NOT_LEADER_OR_FOLLOWER = 6,
    REQUEST_TIMED_OUT = 7,
    MESSAGE_TOO_LARGE = 10,
    COORDINATOR_LOAD_IN_PROGRESS = 14,
    INVALID_TOPIC_EXCEPTION = 17,
    RECORD_LIST_TOO_LARGE = 18,
    NOT_ENOUGH_REPLICAS = 19,
    NOT_ENOUGH_REPLICAS_AFTER_APPEND = 20,
    TOPIC_AUTHORIZATION_FAILED = 29,
    CLUSTER_AUTHORIZATION_FAILED = 31,
    INVALID_TIMESTAMP = 32,
    UNSUPPORTED_SASL_MECHANISM = 33,
    ILLEGAL_SASL_STATE = 34,
    UNSUPPORTED_VERSION = 35,
    UNSUPPORTED_FOR_MESSAGE_FORMAT = 43,
    POLICY_VIOLATION = 44,
    OUT_OF_ORDER_SEQUENCE_NUMBER = 45,
    DUPLICATE_SEQUENCE_NUMBER = 46,
    INVALID_PRODUCER_EPOCH = 47,
    KAFKA_STORAGE_ERROR = 56,
    SASL_AUTHENTICATION_FAILED = 58,
    UNKNOWN_PRODUCER_ID = 59,
    UNSUPPORTED_COMPRESSION_TYPE = 76,
    INVALID_RECORD = 87,
}

pub(super) fn refusal(code: i16) -> Option<Refusal> {
    match code {
        MESSAGE_TOO_LARGE | RECORD_LIST_TOO_LARGE => Some(Refusal::TooLarge),
        INVALID_RECORD
        | CORRUPT_MESSAGE
        | POLICY_VIOLATION
        | UNSUPPORTED_COMPRESSION_TYPE
        | UNSUPPORTED_FOR_MESSAGE_FORMAT => Some(Refusal::Content),
        INVALID_TOPIC_EXCEPTION
        | TOPIC_AUTHORIZATION_FAILED
        | CLUSTER_AUTHORIZATION_FAILED
        | UNSUPPORTED_VERSION => Some(Refusal::Access),
        _ => None,
    }
}

/// The error for a code. `what` says what has failed.
pub(super) fn error(code: i16, what: &str) -> Error {
    let message = format!("{what}: {}", error_name(code));
    match refusal(code) {
        Some(refusal) => refusal.error(message),
        None => failure(message),
    }
}
