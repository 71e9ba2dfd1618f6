//! [`Timetable`]: when a job of the extension pg_cron is due. Times are microseconds since 2000-01-01 UTC.

use croner::Cron;
use croner::parser::CronParser;
use datum::datetime::TimeZone;

use crate::calendar::{has_a_day, next_match};

const SECOND: i64 = 1_000_000;
/// From 1970-01-01 to 2000-01-01.
const EPOCH_SECONDS: i64 = 946_684_800;
/// No change of daylight saving time moves a clock further.
const SHIFT_MAX: i64 = 3 * 3_600 * SECOND;
const TEXT_BYTES_MAX: usize = 256;
const SYNTAX: &str = "Write five fields (minute, hour, day, month, day of the week), a name such as @daily, \
                      or '[1-59] seconds'.";

/// A schedule in the syntax of pg_cron.
pub enum Timetable {
    /// At each multiple of so many seconds.
    Seconds(i64),
    /// At the local times that match.
    Calendar {
        /// `None` if no day matches.
        cron: Option<Box<Cron>>,
        /// The field of the hour begins with `*`. Then it follows the clock when that is set forward or back.
        is_hourly: bool,
    },
}

impl Timetable {
    /// Reads a schedule.
    ///
    /// # Errors
    /// A sentence that says what is wrong.
    pub fn parse(text: &str) -> Result<Timetable, String> {
        if text.len() > TEXT_BYTES_MAX || !text.is_ascii() {
            return Err(SYNTAX.to_owned());
        }
        let text = text.trim().to_ascii_lowercase();
        if let Some(number) = text.strip_suffix("seconds").or_else(|| text.strip_suffix("second")) {
            let seconds = number.trim().parse().ok().filter(|seconds| (1..60).contains(seconds));
            return seconds.map(Timetable::Seconds).ok_or_else(|| SYNTAX.to_owned());
        }
        let fields = match text.as_str() {
            "@yearly" | "@annually" => "0 0 1 1 *",
            "@monthly" => "0 0 1 * *",
            "@weekly" => "0 0 * * 0",
            "@daily" | "@midnight" => "0 0 * * *",
            "@hourly" => "0 * * * *",
            "@reboot" | "@restart" => {
                return Err("A cluster has no start at which a job could run.".to_owned());
            }
            fields => fields,
        };
        let fields: Vec<&str> = fields.split_whitespace().collect();
        let &[minute, hour, day, month, weekday] = &fields[..] else { return Err(SYNTAX.to_owned()) };
        // In cron either kind of day is enough, unless one of the two fields begins with a star.
        let parser =
            CronParser::builder().dom_and_dow(day.starts_with('*') || weekday.starts_with('*')).build();
        let pattern = format!("{minute} {hour} {} {month} {weekday}", day.replace('$', "L"));
        let cron = parser.parse(&pattern).map_err(|error| error.to_string())?;
        Ok(Timetable::Calendar {
            cron: has_a_day(&cron).then(|| Box::new(cron)),
            is_hourly: hour.starts_with('*'),
        })
    }

    /// The first time after `after`. `None` if there is none, as for the 30th of February.
    ///
    /// A job with fixed hours runs once if its time is skipped or repeated in `zone`.
    pub fn next(&self, after: i64, zone: &TimeZone) -> Option<i64> {
        let (cron, is_hourly) = match self {
            Timetable::Seconds(seconds) => {
                return Some((after.div_euclid(seconds * SECOND) + 1) * seconds * SECOND);
            }
            Timetable::Calendar { cron, is_hourly } => (cron.as_deref()?, *is_hourly),
        };
        let offset = |utc: i64| i64::from(zone.offset_at(utc)) * SECOND;
        if is_hourly {
            // With the offset of now, or else with the one that follows it.
            let mut assumed = offset(after);
            for _ in 0..2 {
                let found = next_local(cron, after + assumed)? - assumed;
                if offset(found) == assumed {
                    return Some(found);
                }
                assumed = offset(found);
            }
        }
        // Near a change of the offset, a local time that seems to have passed may still lie ahead.
        let mut local = after + offset(after - SHIFT_MAX).min(offset(after + SHIFT_MAX));
        loop {
            local = next_local(cron, local)?;
            let found = zone.to_utc(local).ok()?;
            if found > after {
                return Some(found);
            }
        }
    }
}

/// The first local time after `after` that matches.
fn next_local(cron: &Cron, after: i64) -> Option<i64> {
    Some((next_match(cron, after.div_euclid(SECOND) + EPOCH_SECONDS)? - EPOCH_SECONDS) * SECOND)
}

#[cfg(test)]
mod tests {
    use datum::{Datum, Type};

    use super::*;

    fn at(text: &str) -> i64 {
        match datum::text::from_text(text, Type::TimestampTz.into(), datum::settings::default_settings()) {
            Ok(Datum::TimestampTz(micros)) => micros,
            other => panic!("{text}: {other:?}"),
        }
    }

    #[test]
    fn the_next_time() {
        // A Thursday.
        let now = at("2026-01-01 01:00:30.5Z");
        for (text, expected) in [
            ("1 second", "2026-01-01 01:00:31Z"),
            (" 20 SECONDS ", "2026-01-01 01:00:40Z"),
            ("*/5 * * * *", "2026-01-01 01:05Z"),
            ("0 12 $ * *", "2026-01-31 12:00Z"),
            ("0 12 $ feb *", "2026-02-28 12:00Z"),
            ("0 3 * * 7", "2026-01-04 03:00Z"),
            ("0 3 20 * mon", "2026-01-05 03:00Z"),
            ("0 3 */2 * sun", "2026-01-11 03:00Z"),
            ("@midnight", "2026-01-02 00:00Z"),
            ("@annually", "2027-01-01 00:00Z"),
        ] {
            assert_eq!(
                Timetable::parse(text).unwrap().next(now, &TimeZone::utc()),
                Some(at(expected)),
                "{text}"
            );
        }
        assert_eq!(Timetable::parse("0 0 30 2 *").unwrap().next(now, &TimeZone::utc()), None);
    }

    #[test]
    fn a_change_of_the_clock_neither_skips_nor_repeats_a_run() {
        // At 01:00 UTC on these days, 02:00 becomes 03:00, and 03:00 becomes 02:00.
        let zone = TimeZone::named("Europe/Berlin").unwrap();
        for (text, after, expected) in [
            ("30 2 * * *", "2026-03-28 12:00Z", "2026-03-29 01:30Z"),
            ("30 2 * * *", "2026-03-29 01:25Z", "2026-03-29 01:30Z"),
            ("30 2 * * *", "2026-03-29 01:30Z", "2026-03-30 00:30Z"),
            ("30 2 * * *", "2026-10-24 12:00Z", "2026-10-25 01:30Z"),
            ("30 2 * * *", "2026-10-25 00:45Z", "2026-10-25 01:30Z"),
            ("30 2 * * *", "2026-10-25 01:30Z", "2026-10-26 01:30Z"),
            ("* * * * *", "2026-03-29 00:59Z", "2026-03-29 01:00Z"),
            ("* * * * *", "2026-10-25 00:10Z", "2026-10-25 00:11Z"),
            ("* * * * *", "2026-10-25 00:59Z", "2026-10-25 01:00Z"),
        ] {
            assert_eq!(
                Timetable::parse(text).unwrap().next(at(after), &zone),
                Some(at(expected)),
                "{text} {after}"
            );
        }
    }

    #[test]
    fn a_day_that_never_comes_is_known_without_a_search() {
        for (text, expected) in
            [("0 0 30 2 *", false), ("0 0 31 4,6 *", false), ("0 0 29 2 *", true), ("0 0 30 2 mon", true)]
        {
            let Ok(Timetable::Calendar { cron, .. }) = Timetable::parse(text) else { panic!("{text}") };
            assert_eq!(cron.is_some(), expected, "{text}");
        }
    }

    #[test]
    fn other_texts_are_refused() {
        for text in
            ["", "0 seconds", "60 seconds", "-1 seconds", "seconds", "5 minutes", "@reboot", "@every 1s"]
                .into_iter()
                .chain(["* * * * * *", "* * * *", "61 * * * *", "é * * * *", "*/0 * * * *", "$ * * * *"])
        {
            assert!(Timetable::parse(text).is_err(), "{text}");
        }
    }
}
