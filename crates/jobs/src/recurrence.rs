//! [`Recurrence`]: when a schedule is due.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use base::Timestamp;
use base::duration::Syntax;
use croner::Cron;
use datum::error::sqlstate;
use datum::{Error, Result};
use serde::{Deserialize, Serialize};

use crate::calendar::{has_a_day, next_match};

const TEXT_BYTES_MAX: usize = 256;
const SECONDS_MAX: u64 = 366 * 86_400;

/// A cron expression in UTC, or `@every` with a duration. It is stored as its text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recurrence(String);

enum Rule {
    Every(Duration),
    Cron(Box<Cron>),
}

impl Recurrence {
    /// Checks a text.
    ///
    /// # Errors
    /// 22023 if it is no recurrence, or if no time matches it.
    pub fn parse(text: &str) -> Result<Recurrence> {
        if text.len() > TEXT_BYTES_MAX {
            let message = format!("a recurrence has at most {TEXT_BYTES_MAX} bytes");
            return Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message));
        }
        let recurrence = Recurrence(text.trim().to_owned());
        let is_possible = |cron: &Cron| has_a_day(cron) && next_match(cron, 0).is_some();
        let why = match recurrence.rule() {
            Ok(Rule::Every(_)) => return Ok(recurrence),
            Ok(Rule::Cron(cron)) if is_possible(&cron) => return Ok(recurrence),
            Ok(Rule::Cron(_)) => "No date matches it.".to_owned(),
            Err(why) => why,
        };
        Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, format!("invalid recurrence \"{text}\""))
            .detail(why)
            .hint("Write the five fields of cron, @hourly, @daily, @weekly, @monthly, or '@every 10s'."))
    }

    /// The first time after `after`. [`Timestamp::MAX`] if there is none.
    pub fn next(&self, after: Timestamp) -> Timestamp {
        let by_cron = |cron: &Cron| {
            let found = next_match(cron, i64::try_from(after.wall / 1_000_000_000).ok()?)?;
            Some(Timestamp::new(u64::try_from(found).ok()?.checked_mul(1_000_000_000)?, 0))
        };
        match self.rule() {
            Ok(Rule::Every(interval)) => after.add(interval),
            Ok(Rule::Cron(cron)) => by_cron(&cron).unwrap_or(Timestamp::MAX),
            Err(_) => Timestamp::MAX,
        }
    }

    /// The time between its next two runs.
    pub fn interval(&self, now: Timestamp) -> Duration {
        let first = self.next(now);
        Duration::from_nanos(self.next(first).wall.saturating_sub(first.wall))
    }

    fn rule(&self) -> std::result::Result<Rule, String> {
        let text = self.0.to_ascii_lowercase();
        if let Some(duration) = text.strip_prefix("@every") {
            let seconds = seconds(duration).filter(|seconds| (1..=SECONDS_MAX).contains(seconds));
            let why = "@every takes a duration from 1s to 366d, in the units s, m, h and d.";
            return seconds
                .map(|seconds| Rule::Every(Duration::from_secs(seconds)))
                .ok_or_else(|| why.into());
        }
        // With a sixth field, implementations of cron disagree about which one is new.
        if !text.is_ascii() || !text.starts_with('@') && text.split_whitespace().count() != 5 {
            return Err(
                "A cron expression has five fields: minute, hour, day, month, day of the week.".into()
            );
        }
        Cron::from_str(&text).map(|cron| Rule::Cron(Box::new(cron))).map_err(|error| error.to_string())
    }
}

/// The seconds of a text such as `1h30m` or `10 seconds`.
fn seconds(text: &str) -> Option<u64> {
    Syntax::SCHEDULE.parse(text).map(|duration| duration.as_secs())
}

impl fmt::Display for Recurrence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_run() {
        // Thursday, 1970-01-01 01:00:30.5 UTC.
        let now = Timestamp::new(3_630_500_000_000, 0);
        for (text, seconds) in [
            ("@every 10s", 3_640),
            (" @EVERY 1h30m ", 9_030),
            ("@every 2 minutes", 3_750),
            ("@hourly", 7_200),
            ("@daily", 86_400),
            ("@weekly", 3 * 86_400),
            ("*/5 * * * *", 3_900),
            ("0 3 * * fri", 86_400 + 3 * 3_600),
            ("0 0 29 2 *", (2 * 365 + 59) * 86_400),
            ("0 0 L 2 *", 58 * 86_400),
            ("0 0 * * fri#2", 8 * 86_400),
            ("0 0 3W * *", 86_400),
        ] {
            assert_eq!(Recurrence::parse(text).unwrap().next(now).wall / 1_000_000_000, seconds, "{text}");
        }
    }

    #[test]
    fn other_texts_are_refused() {
        let huge = "@every 99999999999999999999d";
        for text in ["", "daily", "@every", "@every 0s", "@every 10", "@every 5ms", "@every -1s", huge]
            .into_iter()
            .chain(["* * * * * *", "61 * * * *", "0 0 30 2 *", "é * * * *", "@sometimes", "*/0 * * * *"])
        {
            assert_eq!(Recurrence::parse(text).unwrap_err().code(), "22023", "{text}");
        }
    }
}
