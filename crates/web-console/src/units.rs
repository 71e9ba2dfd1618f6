//! Figures for people.

use datum::{Datum, Type};

/// `1,234,567`
pub fn count(number: u64) -> String {
    match number {
        0..1000 => number.to_string(),
        _ => format!("{},{:03}", count(number / 1000), number % 1000),
    }
}

/// Events per second: small rates have a decimal.
pub fn rate(per_second: f64) -> String {
    if (0.05..9.95).contains(&per_second) {
        format!("{per_second:.1}")
    } else {
        count(per_second.round() as u64)
    }
}

/// The nearest whole number.
pub fn whole(number: f64) -> String {
    count(number.round() as u64)
}

/// `85 %`
pub fn percent(percent: f64) -> String {
    format!("{percent:.0} %")
}

/// `1.5 MiB`
pub fn bytes(bytes: u64) -> String {
    let power = (bytes.max(1).ilog2() / 10).min(4);
    let unit = ["B", "KiB", "MiB", "GiB", "TiB"][power as usize];
    format!("{:.*} {unit}", usize::from(power > 0), bytes as f64 / (1u64 << (power * 10)) as f64)
}

/// A duration, from `0.25 ms` to `3 d 4 h`.
pub fn millis(millis: f64) -> String {
    let seconds = (millis / 1000.0) as u64;
    match seconds {
        0 if millis < 10.0 => format!("{:.2} ms", millis.max(0.0)),
        0 => format!("{millis:.0} ms"),
        1..60 => format!("{:.1} s", millis / 1000.0),
        60..3600 => format!("{} min {} s", seconds / 60, seconds % 60),
        3600..86_400 => format!("{} h {} min", seconds / 3600, seconds / 60 % 60),
        _ => format!("{} d {} h", seconds / 86_400, seconds / 3600 % 24),
    }
}

/// The same for microseconds.
pub fn micros(micros: u64) -> String {
    millis(micros as f64 / 1000.0)
}

/// The time between two moments in microseconds.
pub fn between(from: i64, to: i64) -> String {
    millis(to.saturating_sub(from) as f64 / 1000.0)
}

/// A moment in microseconds since 2000, to the second, in UTC.
pub fn time(micros: i64) -> String {
    let whole = Datum::Timestamp(micros - micros % 1_000_000);
    datum::text::to_string(&whole, Type::Timestamp, datum::settings::default_settings())
}

/// The same as short as a page that shows this span allows: `14:30:05`, or `01-31 14:30` for half a day or more.
pub fn time_within(micros: i64, span: i64) -> String {
    let full = time(micros);
    let part = if span < 43_200_000_000 { full.get(11..19) } else { full.get(5..16) };
    part.unwrap_or(full.as_str()).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_get_a_fitting_unit() {
        assert_eq!([0, 999, 1_002_030].map(count), ["0", "999", "1,002,030"]);
        assert_eq!([0.0, 0.26, 1234.5].map(rate), ["0", "0.3", "1,235"]);
        assert_eq!([0, 1023, 3 << 19, 2 << 50].map(bytes), ["0 B", "1023 B", "1.5 MiB", "2048.0 TiB"]);
        let times = ["0.00 ms", "0.25 ms", "250 ms", "2.5 s", "1 min 1 s", "1 h 0 min", "1 d 1 h"];
        assert_eq!([-3.0, 0.25, 250.0, 2500.0, 61e3, 3600e3, 90_000e3].map(millis), times);
        assert_eq!(time(61_500_000), "2000-01-01 00:01:01");
        assert_eq!([1, i64::MAX].map(|span| time_within(61_500_000, span)), ["00:01:01", "01-01 00:01"]);
    }
}
