//! Admin calls between binaries of different versions: `version · question`, answered by `version · answer`.
//!
//! A question carries the oldest version that knows it, and at least the oldest one at which its sender runs. So release
//! 0.5.0 sends versions from 4 on. The answer carries the same version. A node that does not know the version refuses with
//! its own newest one, from which the caller learns that the node is too old.

use std::time::Duration;

use base::env::Env;
use base::topology::ROUND_TRIP_MAX;
use base::version::Version;
use proto::wire::message::{decode, decode_start, encode};

use super::join_service::{Answer, Question};

/// The timeout of a question that needs so many round trips, to an address whose distance is not known. It may be far
/// even if the nodes have no regions.
pub(super) fn within_round_trips(count: u32) -> Duration {
    Duration::from_secs(1) + ROUND_TRIP_MAX * count
}

/// Why an admin call has no answer.
#[derive(Debug, thiserror::Error)]
pub enum AdminError {
    /// The node cannot be reached.
    #[error(transparent)]
    Silent(#[from] rpc::AskError),
    /// The binary of the node does not know the question.
    #[error("{addr}: the node runs an older version of Holdfast ({newest}), and this needs version {needed}")]
    TooOld {
        /// The address of the node.
        addr: String,
        /// The newest version that it knows.
        newest: Version,
        /// The version that brings the question.
        needed: Version,
    },
    /// The bytes are not an answer.
    #[error("{addr}: {why}")]
    Malformed {
        /// The address of the node.
        addr: String,
        /// The reason.
        why: String,
    },
}

/// Asks the node at this address.
///
/// # Errors
/// See [`AdminError`].
pub async fn ask(env: &Env, addr: &str, question: Question, within: Duration) -> Result<Answer, AdminError> {
    // That version knows all questions.
    let needed = Version::OLDEST;
    let answer = rpc::ask(env, addr, encode(&(needed, question)), within).await?;
    match decode::<(Version, Answer)>(&answer) {
        Ok((newest, _)) if newest < needed => {
            Err(AdminError::TooOld { addr: addr.to_owned(), newest, needed })
        }
        Ok((_, answer)) => Ok(answer),
        Err(error) => Err(AdminError::Malformed { addr: addr.to_owned(), why: error.to_string() }),
    }
}

/// Decodes a question, and encodes what `answer` says to it.
pub(super) async fn serve<F: Future<Output = Answer>>(
    question: &[u8],
    answer: impl FnOnce(Question) -> F,
) -> Vec<u8> {
    let (version, question) = decode_question(question);
    let answer = match question {
        Ok(question) => answer(question).await,
        Err(why) => Answer::Refused(why),
    };
    encode(&(version, answer))
}

/// The version for the answer, and the question or the reason for a refusal.
fn decode_question(bytes: &[u8]) -> (Version, Result<Question, String>) {
    let (oldest, newest) = (Version::INITIAL, Version::NEWEST);
    match decode_start::<Version>(bytes) {
        Ok((version, rest)) if (oldest..=newest).contains(&version) => {
            (version, decode(rest).map_err(|error| error.to_string()))
        }
        Ok((version, _)) => {
            let why = format!(
                "the node knows versions {oldest} to {newest}, and the request has version {version}"
            );
            (version.min(newest), Err(why))
        }
        Err(error) => (oldest, Err(error.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn answer(question: &[u8]) -> (u32, String) {
        let answer = serve(question, |_| async { Answer::Draining }).await;
        let (version, answer): (u32, Answer) = decode(&answer).expect("an answer");
        (version, format!("{answer:?}"))
    }

    #[tokio::test]
    async fn a_caller_of_any_version_can_read_the_answer() {
        for known in [4, 5, 6, 7, 8, 9] {
            assert_eq!(answer(&encode(&(known, Question::Drain))).await, (known, "Draining".to_owned()));
        }
        let refused = |version| {
            format!("Refused(\"the node knows versions 4 to 9, and the request has version {version}\")")
        };
        assert_eq!(answer(&[3, 4]).await, (3, refused(3)));
        assert_eq!(answer(&[10, 99, 1]).await, (9, refused(10)));
        for malformed in [&[][..], &[4], &[4, 99], &[4, 4, 0]] {
            assert!(answer(malformed).await.1.contains("malformed"), "{malformed:?}");
        }
    }
}
