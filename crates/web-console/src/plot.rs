//! [`Plot`]: lines over time, on which a click leads to what happened then.
//!
//! `plotters` draws the lines. It has no fonts to measure text with, and text in a picture would shrink with it on a
//! phone. So labels and links are HTML around and above the picture, and no text of a user gets into it.

use std::collections::BTreeMap;

use plotters::prelude::{AreaSeries, ChartBuilder, Color as _, IntoDrawingArea as _, LineSeries};
use plotters::prelude::{RGBColor, SVGBackend};

use super::html::Html;
use super::layout::{Page, warning};
use super::past::micros;
use super::units;
use super::window::{SECOND, Window};

/// The points of a line, and how many of them share a link.
const POINTS: usize = 120;
const POINTS_PER_LINK: usize = 3;
/// The size of the picture, which the style sheet stretches.
const SIZE: (u32, u32) = (1200, 400);
/// They can be told apart on a light and on a dark page.
const COLORS: [RGBColor; 6] = [
    RGBColor(0x3b, 0x82, 0xf6),
    RGBColor(0xe8, 0x83, 0x0c),
    RGBColor(0x12, 0xa5, 0x8a),
    RGBColor(0xc0, 0x5b, 0xd8),
    RGBColor(0xe5, 0x48, 0x62),
    RGBColor(0x8a, 0x94, 0x2c),
];
const GRID: RGBColor = RGBColor(0x80, 0x8a, 0x9a);

/// A value for each point at which something was recorded.
type Line = [Option<f64>; POINTS];

/// What a plot measures.
#[derive(Clone, Copy)]
pub struct Measure {
    pub title: &'static str,
    /// The axis reaches at least this value.
    pub top_min: f64,
    pub unit: fn(f64) -> String,
}

/// One plot. A point has the highest value of its time, so that a long window hides no spike.
pub struct Plot {
    measure: Measure,
    window: Window,
    /// The time on both sides of a point that its link includes.
    margin: i64,
    /// By the number of their colour.
    lines: BTreeMap<usize, Line>,
}

impl Plot {
    /// A plot without lines. It begins with the `first` record, so that a short history fills it.
    pub fn new(measure: Measure, window: Window, first: i64, margin: i64) -> Plot {
        let from = first.saturating_sub(margin).min(window.to - 10 * SECOND).max(window.from);
        Plot { measure, window: Window { from, ..window }, margin, lines: BTreeMap::new() }
    }

    /// Gives a line a value for the interval that ends `at`.
    pub fn add(&mut self, line: usize, at: i64, interval_us: u64, value: f64) {
        if !value.is_finite() {
            return;
        }
        let first = self.point(at.saturating_sub(micros(interval_us)));
        let last = self.point(at);
        for point in &mut self.lines.entry(line).or_insert([None; POINTS])[first..=last] {
            *point = Some(point.map_or(value, |known| known.max(value)));
        }
    }

    /// The plot with its title, its axes and its links.
    pub fn html(&self) -> Html {
        let Measure { title, top_min, unit } = self.measure;
        let peak = self.peak(0, POINTS);
        let top = round_up(peak.map_or(0.0, |(_, value)| value).max(top_min));
        let picture = match self.picture(top) {
            Ok(svg) => Html::rendered(svg),
            Err(error) => return warning(format!("{title} cannot be drawn: {error}.")),
        };
        let peak = peak.filter(|(_, value)| *value > 0.0).map(|(point, value)| {
            html!(r#"<a href="{}">peak {}</a>"#, self.link(point, point + 1), unit(value))
        });
        let column = |first: usize| {
            let end = first + POINTS_PER_LINK;
            let value = self.peak(first, end).map_or("no record".to_owned(), |(_, value)| unit(value));
            let time = self.label(first);
            html!(r#"<a href="{}" title="{}: {}" tabindex="-1"></a>"#, self.link(first, end), time, value)
        };
        let spans = |labels: [String; 3]| -> Html {
            labels.into_iter().map(|label| html!("<span>{}</span>", label)).collect()
        };
        html!(
            r#"<figure class="plot"><figcaption><strong>{}</strong>{}</figcaption><div class="values">{}</div>
<div class="picture"><svg viewBox="0 0 {} {}" preserveAspectRatio="none" role="img" aria-label="{}">{}</svg>
<div class="columns" aria-hidden="true">{}</div></div><div class="times">{}</div></figure>"#,
            title,
            peak.unwrap_or_default(),
            spans([unit(top), unit(top / 2.0), "0".to_owned()]),
            SIZE.0,
            SIZE.1,
            title,
            picture,
            (0..POINTS).step_by(POINTS_PER_LINK).map(column).collect::<Html>(),
            spans([self.label(0), self.label(POINTS / 2), self.label(POINTS)])
        )
    }

    fn picture(&self, top: f64) -> Result<String, Box<dyn std::error::Error>> {
        let mut svg = String::new();
        {
            let right = POINTS as f64;
            let area = SVGBackend::with_string(&mut svg, SIZE).into_drawing_area();
            let mut chart = ChartBuilder::on(&area).build_cartesian_2d(0.0_f64..right, 0.0_f64..top)?;
            for level in [0.0, top / 2.0, top] {
                chart.draw_series(LineSeries::new([(0.0, level), (right, level)], GRID.mix(0.3)))?;
            }
            for (number, line) in &self.lines {
                let color = COLORS[number % COLORS.len()];
                for run in runs(line) {
                    let series = AreaSeries::new(run, 0.0_f64, color.mix(0.1));
                    chart.draw_series(series.border_style(color.stroke_width(2)))?;
                }
            }
            area.present()?;
        }
        Ok(svg)
    }

    /// The highest value from the point `first` until before `end`, and its point. Of equal ones it is the last.
    fn peak(&self, first: usize, end: usize) -> Option<(usize, f64)> {
        let values = (first..end)
            .flat_map(|point| self.lines.values().filter_map(move |line| Some((point, line[point]?))));
        values.max_by(|a, b| a.1.total_cmp(&b.1))
    }

    fn point(&self, moment: i64) -> usize {
        let since = moment.clamp(self.window.from, self.window.to) - self.window.from;
        ((since * POINTS as i64 / self.window.span()) as usize).min(POINTS - 1)
    }

    /// When a point begins.
    fn moment(&self, point: usize) -> i64 {
        self.window.from + self.window.span() * point as i64 / POINTS as i64
    }

    fn link(&self, first: usize, end: usize) -> String {
        Window::around(self.moment(first), self.moment(end), self.margin).link(Page::History.path())
    }

    fn label(&self, point: usize) -> String {
        units::time_within(self.moment(point), self.window.span())
    }
}

/// The name of a line beside its colour.
pub fn key(line: usize, name: impl std::fmt::Display) -> Html {
    let RGBColor(red, green, blue) = COLORS[line % COLORS.len()];
    html!(
        r#"<span class="key"><svg viewBox="0 0 2 2" aria-hidden="true"><circle cx="1" cy="1" r="1" fill="rgb({},{},{})"/></svg>{}</span>"#,
        red,
        green,
        blue,
        name
    )
}

/// The parts of a line between its gaps. Each reaches to the edges of its points, so that a single point shows.
fn runs(line: &Line) -> Vec<Vec<(f64, f64)>> {
    let mut runs = Vec::new();
    let mut run = Vec::new();
    for (point, value) in line.iter().enumerate() {
        let Some(value) = *value else { continue };
        let left = point as f64;
        if run.is_empty() {
            run.push((left, value));
        }
        run.push((left + 0.5, value));
        if line.get(point + 1).is_none_or(Option::is_none) {
            run.push((left + 1.0, value));
            runs.push(std::mem::take(&mut run));
        }
    }
    runs
}

/// The next of 1, 2, 4, 6, 10, 20, 40 and so on, whose halves are round too.
fn round_up(value: f64) -> f64 {
    let power = 10_f64.powf(value.log10().floor());
    [1.0, 2.0, 4.0, 6.0]
        .into_iter()
        .map(|step| step * power)
        .find(|top| *top >= value)
        .unwrap_or(10.0 * power)
}

#[cfg(test)]
mod tests {
    use super::super::html::Content as _;
    use super::*;

    #[test]
    fn a_spike_stays_and_leads_to_its_time() {
        let window = Window { from: 0, to: 1200 * SECOND, is_live: true };
        let measure = Measure { title: "Rate", top_min: 1.0, unit: units::rate };
        let mut plot = Plot::new(measure, window, 0, SECOND);
        for second in (1..300).chain(500..1200) {
            plot.add(0, second * SECOND, 1_000_000, if second == 605 { 70.0 } else { 2.0 });
        }
        plot.add(1, SECOND, 0, f64::NAN);
        let markup = plot.html().markup();
        assert!(markup.contains(r#"until=2000-01-01T00:10:12&#38;span=13">peak 70<"#), "{markup}");
        // Three of the grid, and the line before and after its gap.
        assert_eq!(markup.matches("<polyline").count(), 5);
        assert!(markup.contains("<span>100</span><span>50</span>") && !markup.contains("<text"));
    }
}
