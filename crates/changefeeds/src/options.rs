//! [`Options`]: what stands behind WITH, with CockroachDB's names.

mod sink_config;

use std::time::Duration;

use datum::error::sqlstate;
use datum::{Error, Result};

pub(crate) use self::sink_config::{BATCH_BYTES_MAX, Pace};
use crate::sink::ClientOptions;
use crate::spec::SinkKind;
use crate::{invalid, units};

/// `resolved` without a value.
const RESOLVED_EVERY: Duration = Duration::from_secs(1);
/// The default of `gc_protect_expires_after`.
const EXPIRES_AFTER: Duration = Duration::from_secs(4 * 86_400);
/// No protection outlasts so long a time without progress (J6), so no option can promise that.
const EXPIRES_AFTER_MAX: Duration = Duration::from_secs(86_400);

const UNKNOWN: &str = "not recognized";

/// The other options of CockroachDB.
const UNSUPPORTED: [&str; 19] = [
    "avro_schema_prefix",
    "compression",
    "confluent_schema_registry",
    "encode_json_value_null_as_object",
    "enriched_properties",
    "execution_locality",
    "extra_headers",
    "headers_json_column_name",
    "ignore_disable_changefeed_replication",
    "key_column",
    "lagging_ranges_polling_interval",
    "lagging_ranges_threshold",
    "metrics_label",
    "partition_alg",
    "pubsub_sink_config",
    "range_distribution_strategy",
    "split_column_families",
    "unordered",
    "virtual_columns",
];

/// The options of a feed, with the defaults of its sink.
#[derive(Clone, Default)]
pub(crate) struct Options {
    pub envelope: Envelope,
    pub diff: bool,
    pub updated: bool,
    pub mvcc_timestamp: bool,
    pub key_in_value: bool,
    pub topic_in_value: bool,
    pub full_table_name: bool,
    pub transaction_markers: bool,
    pub resolved: Option<Duration>,
    /// `min_checkpoint_frequency`
    pub checkpoint_every: Option<Duration>,
    pub initial_scan: Option<InitialScan>,
    /// `on_error`, if it is given.
    pub pauses_on_error: Option<bool>,
    /// `gc_protect_expires_after`
    pub expires_after: Duration,
    pub policy: Policy,
    /// `schema_change_events = column_changes`
    pub counts_each_new_column: bool,
    pub pace: Pace,
    pub client: ClientOptions,
}

/// The form of a message's value.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Envelope {
    #[default]
    Wrapped,
    Bare,
    Row,
    KeyOnly,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum InitialScan {
    Yes,
    No,
    Only,
}

/// `schema_change_policy`
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Policy {
    #[default]
    Backfill,
    NoBackfill,
    Stop,
}

/// One option as it was written.
#[derive(Clone, Copy)]
struct Written<'a> {
    name: &'a str,
    value: Option<&'a str>,
}

impl Options {
    /// No error shows the value of a secret.
    pub fn parse(written: &[(String, Option<String>)], kind: SinkKind) -> Result<Options> {
        let mut options =
            Options { expires_after: EXPIRES_AFTER, pace: Pace::of(kind), ..Options::default() };
        for (name, value) in written {
            let option = Written { name, value: value.as_deref() };
            option.check_fits(kind)?;
            options.set(option)?;
        }
        // These sinks have no other place for them.
        let has_values_only = matches!(kind, SinkKind::Files | SinkKind::Webhook);
        let has_metadata = matches!(options.envelope, Envelope::Wrapped | Envelope::Bare);
        if has_values_only && !has_metadata {
            return Err(invalid(format!(
                "a changefeed to {} needs the envelope wrapped or bare",
                kind.name()
            )));
        }
        options.key_in_value |= has_values_only;
        options.topic_in_value |= kind == SinkKind::Webhook;
        let has_value = options.envelope != Envelope::KeyOnly;
        for (name, is_on, has_place) in [
            ("diff", options.diff, options.envelope == Envelope::Wrapped),
            ("key_in_value", options.key_in_value, has_metadata),
            ("topic_in_value", options.topic_in_value, has_metadata),
            ("transaction_markers", options.transaction_markers, has_metadata),
            ("updated", options.updated, has_value),
            ("mvcc_timestamp", options.mvcc_timestamp, has_value),
        ] {
            if is_on && !has_place {
                return Err(invalid(format!("option \"{name}\" cannot be used with this envelope")));
            }
        }
        Ok(options)
    }

    /// Checks that there is an option of this name.
    pub fn check_name(name: &str) -> Result<()> {
        let option = Written { name, value: None };
        match Options::default().set(option) {
            Err(error) if error.fields().message.ends_with(UNKNOWN) => Err(error),
            _ => Ok(()),
        }
    }

    fn set(&mut self, option: Written<'_>) -> Result<()> {
        match (option.name, option.value) {
            ("diff", _) => self.diff = option.flag()?,
            ("updated", _) => self.updated = option.flag()?,
            ("mvcc_timestamp", _) => self.mvcc_timestamp = option.flag()?,
            ("key_in_value", _) => self.key_in_value = option.flag()?,
            ("topic_in_value", _) => self.topic_in_value = option.flag()?,
            ("full_table_name", _) => self.full_table_name = option.flag()?,
            ("transaction_markers", _) => self.transaction_markers = option.flag()?,
            // A paused feed always keeps its protection.
            ("protect_data_from_gc_on_pause", None) => {}
            ("resolved", None | Some("")) => self.resolved = Some(RESOLVED_EVERY),
            ("resolved", _) => self.resolved = Some(option.duration()?),
            ("min_checkpoint_frequency", _) => self.checkpoint_every = Some(option.duration()?),
            ("initial_scan", None | Some("")) => self.set_scan(InitialScan::Yes)?,
            ("no_initial_scan", None) => self.set_scan(InitialScan::No)?,
            ("initial_scan_only", None) => self.set_scan(InitialScan::Only)?,
            ("initial_scan", _) => {
                let all = [("yes", InitialScan::Yes), ("no", InitialScan::No), ("only", InitialScan::Only)];
                self.set_scan(option.one_of(&all, &[])?)?;
            }
            ("protect_data_from_gc_on_pause" | "no_initial_scan" | "initial_scan_only", Some(_)) => {
                return Err(option.malformed("takes no value"));
            }
            ("format", _) => option
                .one_of(&[("json", ())], &["avro", "experimental_avro", "csv", "parquet", "protobuf"])?,
            ("envelope", _) => {
                use Envelope::{Bare, KeyOnly, Row, Wrapped};
                let all = [("wrapped", Wrapped), ("bare", Bare), ("row", Row), ("key_only", KeyOnly)];
                self.envelope = option.one_of(&all, &["enriched"])?;
            }
            ("on_error", _) => {
                self.pauses_on_error = Some(option.one_of(&[("fail", false), ("pause", true)], &[])?)
            }
            ("schema_change_policy", _) => {
                let all = [
                    ("backfill", Policy::Backfill),
                    ("nobackfill", Policy::NoBackfill),
                    ("stop", Policy::Stop),
                ];
                self.policy = option.one_of(&all, &[])?;
            }
            ("schema_change_events", _) => {
                self.counts_each_new_column =
                    option.one_of(&[("default", false), ("column_changes", true)], &[])?;
            }
            ("gc_protect_expires_after", _) => {
                self.expires_after = option.positive_duration()?;
                if self.expires_after > EXPIRES_AFTER_MAX {
                    return Err(Error::unsupported("gc_protect_expires_after above 24h"));
                }
            }
            ("webhook_client_timeout", _) => self.client.timeout = option.positive_duration()?,
            ("webhook_auth_header", _) => {
                let header = option.text()?;
                if !header.bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic()) {
                    return Err(invalid("webhook_auth_header must be printable ASCII"));
                }
                self.client.authorization = Some(header.to_owned());
            }
            ("webhook_sink_config" | "kafka_sink_config", _) => {
                sink_config::apply(option.name, option.text()?, &mut self.pace, &mut self.client)?;
            }
            // With a value they do not come here.
            ("cursor" | "end_time", _) => return Err(option.malformed("requires a value")),
            (name, _) if UNSUPPORTED.contains(&name) => {
                return Err(Error::unsupported(format!("option \"{name}\" of a changefeed")));
            }
            _ => return Err(option.malformed(UNKNOWN)),
        }
        Ok(())
    }

    fn set_scan(&mut self, scan: InitialScan) -> Result<()> {
        match self.initial_scan.replace(scan) {
            None => Ok(()),
            Some(_) => {
                Err(invalid("only one of initial_scan, no_initial_scan and initial_scan_only can be given"))
            }
        }
    }
}

impl<'a> Written<'a> {
    fn check_fits(self, kind: SinkKind) -> Result<()> {
        let fits = match self.name {
            "webhook_auth_header" | "webhook_client_timeout" | "webhook_sink_config" => {
                kind == SinkKind::Webhook
            }
            "kafka_sink_config" => kind == SinkKind::Kafka,
            "on_error" | "gc_protect_expires_after" | "protect_data_from_gc_on_pause" => {
                kind != SinkKind::Client
            }
            _ => true,
        };
        match fits {
            true => Ok(()),
            false => {
                Err(invalid(format!("option \"{}\" is not for a changefeed to {}", self.name, kind.name())))
            }
        }
    }

    fn malformed(self, what: &str) -> Error {
        Error::new(sqlstate::SYNTAX_ERROR, format!("option \"{}\" {what}", self.name))
    }

    fn text(self) -> Result<&'a str> {
        self.value.ok_or_else(|| self.malformed("requires a value"))
    }

    fn flag(self) -> Result<bool> {
        let flag = self.value.map_or(Some(true), catalog::option_flag);
        flag.ok_or_else(|| self.malformed("requires a Boolean value"))
    }

    fn duration(self) -> Result<Duration> {
        let wrong = || invalid(format!("{} must be a duration such as '500ms', '10s' or '1h30m'", self.name));
        units::duration(self.text()?).ok_or_else(wrong)
    }

    fn positive_duration(self) -> Result<Duration> {
        let duration = self.duration()?;
        if duration.is_zero() {
            Err(invalid(format!("{} must be positive", self.name)))
        } else {
            Ok(duration)
        }
    }

    fn one_of<T: Copy>(self, known: &[(&str, T)], unsupported: &[&str]) -> Result<T> {
        let text = self.text()?.to_ascii_lowercase();
        if let Some((_, value)) = known.iter().find(|(name, _)| *name == text) {
            return Ok(*value);
        }
        if unsupported.contains(&text.as_str()) {
            return Err(Error::unsupported(format!("{} = {text}", self.name)));
        }
        let names: Vec<&str> = known.iter().map(|(name, _)| *name).collect();
        Err(invalid(format!("{} must be one of: {}", self.name, names.join(", "))))
    }
}
