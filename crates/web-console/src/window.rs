//! [`Window`]: the time that a page shows, and the controls that choose it.

use super::html::Html;
use super::layout::{choices, hidden, warning};
use super::request::Fields;
use super::units;

/// A second in the unit of moments.
pub const SECOND: i64 = 1_000_000;

/// The spans that are offered, in seconds. The first is the default.
const SPANS: [(&str, &str); 5] =
    [("900", "15 min"), ("3600", "1 h"), ("21600", "6 h"), ("86400", "24 h"), ("604800", "7 d")];
const SPAN_DEFAULT_SECONDS: i64 = 900;
const SPAN_MAX_SECONDS: i64 = 604_800;
/// A moment in the year 9922. Later ones have no form that a browser takes.
const UNTIL_MAX: i64 = 250_000_000_000 * SECOND;
/// After this time no node adds a record to a window that has ended.
const SETTLED_AFTER: i64 = 60 * SECOND;

/// The time between two moments, in microseconds since 2000. It is at least a second long.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Window {
    pub from: i64,
    pub to: i64,
    /// It ends at the present, and moves with it.
    pub is_live: bool,
}

impl Window {
    /// The window that the fields `until` and `span` ask for.
    pub fn of(query: &Fields, now: i64) -> Window {
        let span = query.get("span").parse::<i64>().unwrap_or(SPAN_DEFAULT_SECONDS);
        let until = until(query);
        let to = until.unwrap_or(now);
        Window { from: to - span.clamp(1, SPAN_MAX_SECONDS) * SECOND, to, is_live: until.is_none() }
    }

    /// The whole seconds that contain a part of the past, and `margin` on each side of it.
    pub fn around(from: i64, to: i64, margin: i64) -> Window {
        let whole = |moment: i64| moment.clamp(0, UNTIL_MAX) / SECOND * SECOND;
        let from = whole(from.saturating_sub(margin));
        Window { from, to: whole(to.saturating_add(margin)).max(from) + SECOND, is_live: false }
    }

    /// Its length.
    pub fn span(self) -> i64 {
        self.to - self.from
    }

    /// The same with at least the hour before its end, to compare with.
    pub fn widened(self) -> Window {
        Window { from: self.from.min(self.to - 3600 * SECOND), ..self }
    }

    /// A moment as short as it can be beside this window: with its date, unless it is near the end.
    pub fn label(self, moment: i64) -> String {
        match self.to.abs_diff(moment) < 43_200 * SECOND.unsigned_abs() {
            true => units::time_within(moment, 0),
            false => units::time(moment),
        }
    }

    /// The URL of a page for this window. More fields can follow it.
    pub fn link(self, path: &str) -> String {
        let span = self.span() / SECOND;
        match self.is_live {
            true => format!("{path}?span={span}"),
            false => format!("{path}?until={}&span={span}", field(self.to)),
        }
    }

    /// Keeps the script from refreshing a page that shows nothing but this window, once that cannot change.
    pub fn still(self, now: i64) -> Html {
        match !self.is_live && self.to + SETTLED_AFTER < now {
            true => html!(r#"<span id="still" hidden>this time is over</span>"#),
            false => Html::default(),
        }
    }

    /// Links and a form that choose another window. The field `kept` of the query stays as it is.
    pub fn controls(self, query: &Fields, kept: &str) -> Html {
        let ending = |until: &str, title: &str| {
            html!(r#"<a href="?{}">{}</a>"#, query.with("page", "").with("until", until), title)
        };
        let forward = match self.is_live {
            true => Html::default(),
            false => html!("{}{}", ending(&field(self.to + self.span()), "Later"), ending("", "Now")),
        };
        let unreadable = match self.is_live && !query.get("until").is_empty() {
            true => warning("The time is not of the form 2027-01-31T14:30:00. The page shows the present."),
            false => Html::default(),
        };
        let offered = SPANS.iter().find(|(seconds, _)| seconds.parse::<i64>() == Ok(self.span() / SECOND));
        html!(
            r#"{}<div class="controls">{}<form class="choices"><label>{} until
<input type="datetime-local" step="1" name="until" value="{}"> UTC</label>{}<button>Show</button>{}{}</form></div>"#,
            unreadable,
            choices(query, "span", SPANS.iter().map(|(seconds, title)| (*seconds, (*title).to_owned()))),
            offered.map_or_else(|| units::between(self.from, self.to), |(_, title)| (*title).to_owned()),
            field(self.to),
            hidden(query, &["span", kept]),
            ending(&field(self.from), "Earlier"),
            forward
        )
    }
}

fn until(query: &Fields) -> Option<i64> {
    let text = query.get("until").replace('T', " ");
    // Words such as `now` would need a clock.
    if !text.starts_with(|first: char| first.is_ascii_digit()) {
        return None;
    }
    let moment = datum::datetime::parse_timestamp(&text, datum::settings::default_settings()).ok()?;
    (0..=UNTIL_MAX).contains(&moment).then_some(moment)
}

/// A moment as the field `until` has it.
fn field(moment: i64) -> String {
    units::time(moment).replace(' ', "T")
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 1_000_000 * SECOND;

    fn window(query: &str) -> Window {
        Window::of(&Fields::parse(query.as_bytes()), NOW)
    }

    #[test]
    fn a_link_leads_to_its_window() {
        let spike = Window::around(61_500_000, 62_100_000, SECOND);
        assert_eq!(spike.link("/history"), "/history?until=2000-01-01T00:01:04&span=4");
        assert_eq!(window("until=2000-01-01T00:01:04&span=4"), spike);
        assert_eq!(window("until=2000-01-01T00%3A02").to, 120 * SECOND);
    }

    #[test]
    fn what_cannot_be_read_means_the_present() {
        for query in ["", "until=now", "until=infinity", "until=1999-01-01", "until=99999-01-01&span=x"] {
            assert_eq!(window(query), Window { from: NOW - 900 * SECOND, to: NOW, is_live: true }, "{query}");
        }
        assert_eq!(window("span=-5").span(), SECOND);
        assert_eq!(window("span=9223372036854775807").span(), SPAN_MAX_SECONDS * SECOND);
    }
}
