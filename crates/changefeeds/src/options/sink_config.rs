//! [`Pace`], and the JSON of the options `webhook_sink_config` and `kafka_sink_config`.

use std::time::Duration;

use datum::{Error, Result};
use serde_json::Value;

use crate::sink::ClientOptions;
use crate::spec::SinkKind;
use crate::{invalid, units};

/// No option makes a batch larger.
pub(crate) const BATCH_BYTES_MAX: usize = 64 << 20;
const QUIET_FAILURES_MAX: usize = 10;

/// When a job sends its messages, saves its checkpoint, and tries again.
#[derive(Clone, Copy, Default)]
pub(crate) struct Pace {
    pub messages_max: usize,
    /// One message alone may be larger.
    pub bytes_max: usize,
    /// How long a message waits for others. A checkpoint ends the wait.
    pub linger: Duration,
    /// Unless `min_checkpoint_frequency` is given.
    pub checkpoint_every: Duration,
    /// So many failures in a row are not shown.
    pub quiet_failures: u32,
    /// The pause after the first one.
    pub backoff: Duration,
    /// Not even a refusal stops the feed.
    pub retries_forever: bool,
}

impl Pace {
    pub fn of(kind: SinkKind) -> Pace {
        let usual = Pace {
            messages_max: 1_000,
            // A broker of Kafka takes a megabyte at once, unless it is told otherwise.
            bytes_max: 900_000,
            linger: Duration::ZERO,
            checkpoint_every: Duration::from_secs(1),
            quiet_failures: 1,
            backoff: Duration::from_millis(250),
            retries_forever: false,
        };
        match kind {
            SinkKind::Files => {
                let seldom = Duration::from_secs(30);
                Pace { messages_max: usize::MAX, linger: seldom, checkpoint_every: seldom, ..usual }
            }
            _ => usual,
        }
    }
}

/// Applies the JSON of one of the two options. The case of its keys does not matter.
pub(super) fn apply(option: &str, json: &str, pace: &mut Pace, client: &mut ClientOptions) -> Result<()> {
    let Ok(Value::Object(top)) = serde_json::from_str::<Value>(json) else {
        return Err(invalid(format!("{option} must be a JSON object")));
    };
    let mut fields = Vec::new();
    for (name, value) in top {
        match value {
            Value::Object(inner) => {
                fields.extend(inner.into_iter().map(|(key, it)| (format!("{name}.{key}"), it)))
            }
            value => fields.push((name, value)),
        }
    }
    let (is_kafka, mut messages_max) = (option == "kafka_sink_config", None::<usize>);
    for (name, value) in fields {
        let wrong = || invalid(format!("the value of {name} in {option} is invalid"));
        let unsupported = || Error::unsupported(format!("{name} = {value} in {option}"));
        let count = || value.as_u64().and_then(|count| usize::try_from(count).ok()).ok_or_else(wrong);
        let duration = || value.as_str().and_then(units::duration).ok_or_else(wrong);
        let word = value.as_str().unwrap_or_default().to_ascii_lowercase();
        match (name.to_ascii_lowercase().as_str(), is_kafka) {
            // 0 leaves a limit as it is.
            ("flush.messages", _) | ("flush.maxmessages", true) => {
                messages_max =
                    messages_max.into_iter().chain(Some(count()?).filter(|count| *count > 0)).min();
            }
            ("flush.bytes", _) if count()? == 0 => {}
            ("flush.bytes", _) => pace.bytes_max = count()?.min(BATCH_BYTES_MAX),
            ("flush.frequency", _) => pace.linger = duration()?,
            ("retry.max", false) if word == "inf" => pace.retries_forever = true,
            ("retry.max", false) => pace.quiet_failures = count()?.min(QUIET_FAILURES_MAX) as u32,
            ("retry.backoff", false) => pace.backoff = duration()?.max(Duration::from_millis(1)),
            ("requiredacks", true) => match word.as_str() {
                "all" | "-1" => client.waits_for_replicas = true,
                "one" | "1" => client.waits_for_replicas = false,
                _ => return Err(unsupported()),
            },
            ("compression", true) => match word.as_str() {
                "none" => client.compresses = false,
                "gzip" => client.compresses = true,
                _ => return Err(unsupported()),
            },
            ("clientid", true) => {
                let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
                let id = value.as_str().filter(|id| id.len() <= 255 && id.chars().all(is_plain));
                client.client_id = id.ok_or_else(wrong)?.to_owned();
            }
            // The client sends only the requests of Kafka 1.0.
            ("version", true) if word.starts_with(|c: char| matches!(c, '1'..='9')) => {}
            ("version" | "compressionlevel", true) => return Err(unsupported()),
            _ => return Err(invalid(format!("{option} has no field {name}"))),
        }
    }
    pace.messages_max = messages_max.unwrap_or(pace.messages_max);
    Ok(())
}
