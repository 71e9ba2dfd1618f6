//! The search for the times that match a cron expression. Both syntaxes of schedules use it.

use chrono::DateTime;
use croner::{Cron, Weekday};

/// Whether any day matches. Within 40 years each date falls on each day of the week.
///
/// Ask this when the expression is parsed: without such a day, [`next_match`] goes through thousands of years.
pub(crate) fn has_a_day(cron: &Cron) -> bool {
    let is_match = |year: i32, month: u32, day: u32| {
        let mut weekdays = (0..7).map(Weekday::from_days_from_sunday);
        weekdays.any(|weekday| cron.pattern.day_match(year, month, day, weekday).unwrap_or(false))
    };
    let mut months = (1..=12).filter(|month| cron.pattern.month_match(*month).unwrap_or(false));
    // A common year and a leap year.
    months.any(|month| (1..=31).any(|day| is_match(2001, month, day) || is_match(2004, month, day)))
}

/// The first time after `after` that matches. Both are seconds since 1970-01-01.
pub(crate) fn next_match(cron: &Cron, after: i64) -> Option<i64> {
    let from = DateTime::from_timestamp(after, 0)?;
    Some(cron.find_next_occurrence(&from, false).ok()?.timestamp())
}
