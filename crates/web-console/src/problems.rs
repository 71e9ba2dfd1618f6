//! [`Problem`]: a line of the banner on the first page, with links to its evidence and to its runbook.

use std::collections::{BTreeMap, BTreeSet};

use base::NodeId;

use super::html::{Html, Tone};
use super::layout::Page;
use super::overview::{cpu_percent, disk_percent};
use super::past::{Past, micros};
use super::request::Fields;
use super::window::{SECOND, Window};
use super::{Visit, runbooks, statement, units};

/// As in the alerts.
const DISK_PERCENT_MIN: f64 = 85.0;
const CPU_PERCENT_MIN: f64 = 80.0;
/// A statement that takes or waits this long is a problem, and so is a transaction of the second age.
const SLOW_US: u64 = 1_000_000;
const TRANSACTION_US: u64 = 60_000_000;
/// Errors are a problem if an interval has so many, and they are one of so many statements.
const ERRORS_MIN: (u64, u64) = (3, 20);
/// The number of earlier times of one problem that get a link, and of statements with a worse plan or a misfit.
pub const NAMED_MAX: usize = 4;

/// Something that is or was wrong.
pub struct Problem {
    /// Its colour, unless it is over.
    pub tone: Tone,
    pub state: State,
    /// Two or three words.
    pub title: &'static str,
    pub detail: Html,
    /// The URL of its evidence.
    pub evidence: String,
    pub runbook: &'static str,
}

/// Whether a problem lasts. The banner has them in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    /// It lasts at present.
    Now,
    /// It lasted at the end of a window in the past.
    Then,
    /// It had ended by the end of the window.
    Over,
}

impl State {
    /// The state of what lasts at the end of a window.
    pub fn at_end_of(window: Window) -> State {
        if window.is_live { State::Now } else { State::Then }
    }

    fn word(self) -> &'static str {
        match self {
            State::Now => "now",
            State::Then => "at that time",
            State::Over => "over",
        }
    }
}

/// The banner. Its links keep the time of the query.
pub fn banner(mut problems: Vec<&Problem>, query: &Fields) -> Html {
    problems.sort_by_key(|problem| problem.state);
    let summary = match problems.first().map(|problem| problem.state) {
        None => html!(r#"<li class="good">No problem was found.</li>"#),
        Some(State::Over) => html!(r#"<li class="good">All of these problems are over.</li>"#),
        Some(State::Now | State::Then) => Html::default(),
    };
    let line = |problem: &Problem| {
        html!(
            r#"<li class="{}"><b class="state">{}</b><a class="evidence" href="{}">{}</a><span>{}</span><a href="{}">Runbook</a></li>"#,
            if problem.state == State::Over { "over" } else { problem.tone.class() },
            problem.state.word(),
            problem.evidence,
            problem.title,
            problem.detail,
            runbooks::link(problem.runbook, query)
        )
    };
    html!(r#"<ul class="problems">{}{}</ul>"#, summary, problems.into_iter().map(line).collect::<Html>())
}

/// Links to the last of the earlier times of a problem, which are given by time with their URLs and their names.
pub fn earlier(times: Vec<(String, String)>) -> Html {
    if times.is_empty() {
        return Html::default();
    }
    let more = if times.len() > NAMED_MAX { " …" } else { "" };
    let link = |(url, name): (String, String)| html!(r#" <a href="{}">{}</a>"#, url, name);
    html!(" Earlier:{}{}", times.into_iter().rev().take(NAMED_MAX).map(link).collect::<Html>(), more)
}

/// `node 1`, or `nodes 1, 2`
pub fn nodes_named(nodes: &BTreeSet<NodeId>) -> String {
    let ids: Vec<String> = nodes.iter().map(|node| node.0.to_string()).collect();
    format!("{} {}", if ids.len() == 1 { "node" } else { "nodes" }, ids.join(", "))
}

/// The pins that this node ignores now.
pub fn of_pins(visit: &Visit<'_>) -> Vec<Problem> {
    let misfits = visit.parts().sql.plan_pins_known().into_iter().filter_map(|pin| {
        Some(Problem {
            tone: Tone::Warn,
            state: State::Now,
            title: "Pin does not fit",
            detail: html!("The pin of statement {} is ignored: {}", pin.query_id.cast_signed(), pin.misfit?),
            evidence: statement::link(visit.window(), pin.query_id),
            runbook: "slow-statements",
        })
    });
    misfits.take(NAMED_MAX).collect()
}

/// A kind of problem that single records show.
struct Symptom {
    tone: Tone,
    title: &'static str,
    /// Says how bad the worst record was.
    says: fn(f64) -> String,
    /// Where the page of the history has its evidence.
    section: &'static str,
    runbook: &'static str,
    seen: Vec<Episode>,
}

/// A time in which a symptom was seen without a pause.
struct Episode {
    from: i64,
    to: i64,
    worst: f64,
    /// The nodes that have recorded it.
    nodes: BTreeSet<NodeId>,
}

/// What the records of a window show.
pub fn of_past(past: &Past, window: Window) -> Vec<Problem> {
    let margin = past.interval();
    let newest: BTreeMap<NodeId, i64> = past.metrics.iter().map(|(node, it)| (*node, it.at)).collect();
    symptoms(past).into_iter().filter_map(|symptom| symptom.problem(window, margin, &newest)).collect()
}

fn symptoms(past: &Past) -> [Symptom; 8] {
    use Tone::{Bad, Warn};
    let mut full = Symptom::new(Bad, "Full disk", "nodes", "full-disk", |_| "Writes were refused".into());
    let mut low = Symptom::new(Warn, "Disk nearly full", "nodes", "full-disk", |worst| {
        format!("Up to {} in use", units::percent(worst))
    });
    let mut cpu = Symptom::new(Warn, "Full CPU", "statements", "high-cpu", |worst| {
        format!("Up to {} in use", units::percent(worst))
    });
    let mut slow = Symptom::new(Warn, "Slow statements", "statements", "slow-statements", |worst| {
        format!("Up to {}", units::millis(worst / 1e3))
    });
    let mut errors = Symptom::new(Warn, "Errors", "executions", "error-budget", |worst| {
        format!("Up to {} of the statements failed", units::percent(worst))
    });
    let mut long = Symptom::new(Warn, "Long transaction", "sessions", "long-transaction", |worst| {
        format!("Open for {}", units::millis(worst / 1e3))
    });
    let mut waits = Symptom::new(Warn, "Lock waits", "waits", "lock-waits", |_| "Statements waited".into());
    let mut pin =
        Symptom::new(Warn, "Pin ignored", "events", "slow-statements", |_| "A pin did not fit".into());
    let mut waiting = BTreeSet::new();
    for (node, it) in &past.metrics {
        let note = |symptom: &mut Symptom, value: f64| symptom.note(*node, it.at, it.interval_us, value);
        if it.is_disk_full {
            note(&mut full, 0.0);
        } else if disk_percent(it) > DISK_PERCENT_MIN {
            note(&mut low, disk_percent(it));
        }
        if cpu_percent(it) > CPU_PERCENT_MIN {
            note(&mut cpu, cpu_percent(it));
        }
        if it.errors >= ERRORS_MIN.0 && it.errors >= it.statements / ERRORS_MIN.1 {
            note(&mut errors, 100.0 * it.errors as f64 / it.statements.max(it.errors) as f64);
        }
        if it.oldest_transaction_us >= TRANSACTION_US {
            note(&mut long, it.oldest_transaction_us as f64);
        }
        // These waits have not ended, so no statement has counted them yet. One record may have met a short one.
        if it.waiting_sessions <= it.active_sessions / 2 || it.oldest_transaction_us < SLOW_US {
            waiting.remove(node);
        } else if !waiting.insert(*node) {
            note(&mut waits, 0.0);
        }
    }
    for (node, it) in &past.statements {
        if it.max_us >= SLOW_US {
            slow.note(*node, it.at, it.interval_us.max(it.max_us), it.max_us as f64);
        }
        // Many short waits: for half of the interval, and for half of the statement's time.
        if it.lock_wait_us > it.interval_us.max(it.total_us) / 2 {
            waits.note(*node, it.at, it.interval_us, 0.0);
        }
    }
    for (node, it) in &past.executions {
        if it.duration_us >= SLOW_US {
            slow.note(*node, it.at, it.duration_us, it.duration_us as f64);
        }
        if it.lock_wait_us >= SLOW_US {
            waits.note(*node, it.at, it.duration_us, 0.0);
        }
    }
    for (node, it) in past.events.iter().filter(|(_, it)| it.kind == "pin ignored") {
        pin.note(*node, it.at, 0, 0.0);
    }
    [full, low, cpu, slow, errors, long, waits, pin]
}

impl Symptom {
    fn new(
        tone: Tone,
        title: &'static str,
        section: &'static str,
        runbook: &'static str,
        says: fn(f64) -> String,
    ) -> Symptom {
        Symptom { tone, title, says, section, runbook, seen: Vec::new() }
    }

    fn note(&mut self, node: NodeId, to: i64, duration_us: u64, worst: f64) {
        let from = to.saturating_sub(micros(duration_us));
        self.seen.push(Episode { from, to, worst, nodes: BTreeSet::from([node]) });
    }

    /// Its last episode, with links to those before it. `newest` has the end of each node's last interval.
    fn problem(self, window: Window, margin: i64, newest: &BTreeMap<NodeId, i64>) -> Option<Problem> {
        let Symptom { tone, title, says, section, runbook, seen } = self;
        let mut episodes = merged(seen, margin);
        let last = episodes.pop()?;
        let evidence = |episode: &Episode| {
            let time = Window::around(episode.from, episode.to, margin);
            format!("{}#{section}", time.link(Page::History.path()))
        };
        let time = |moment: i64| units::time_within(moment, window.span());
        let lasts_at = |node: &NodeId| newest.get(node).is_some_and(|at| *at < last.to + SECOND / 2);
        let lasts =
            last.from < last.to && last.to >= window.to - 2 * margin && last.nodes.iter().any(lasts_at);
        let state = if lasts { State::at_end_of(window) } else { State::Over };
        let when = if last.from == last.to {
            format!("at {}", time(last.to))
        } else if state == State::Now {
            format!("from {} until now", time(last.from))
        } else {
            format!("from {} to {}", time(last.from), time(last.to))
        };
        let links = episodes.iter().map(|episode| (evidence(episode), time(episode.from))).collect();
        let detail =
            html!("{} at {}, {}.{}", says(last.worst), nodes_named(&last.nodes), when, earlier(links));
        Some(Problem { tone, state, title, detail, evidence: evidence(&last), runbook })
    }
}

/// Joins the episodes that are at most `pause` apart. The result is by time.
fn merged(mut seen: Vec<Episode>, pause: i64) -> Vec<Episode> {
    seen.sort_by_key(|episode| episode.from);
    seen.dedup_by(|next, kept| {
        let joins = next.from <= kept.to.saturating_add(pause);
        if joins {
            kept.to = kept.to.max(next.to);
            kept.worst = kept.worst.max(next.worst);
            kept.nodes.append(&mut next.nodes);
        }
        joins
    });
    seen
}

#[cfg(test)]
mod tests {
    use history::Metrics;

    use super::super::html::Content as _;
    use super::*;

    /// The banner for a minute of one node, whose records are changed in these seconds.
    fn banner_of(seconds: &[i64], change: fn(&mut Metrics)) -> String {
        let mut past = Past::default();
        for second in 1..=60 {
            let mut record = Metrics {
                at: second * SECOND,
                interval_us: 1_000_000,
                statements: 100,
                cpus: 2.0,
                disk_bytes: 100,
                disk_free_bytes: 50,
                ..Metrics::default()
            };
            if seconds.contains(&second) {
                change(&mut record);
            }
            past.metrics.push((NodeId(2), record));
        }
        let problems = of_past(&past, Window { from: 0, to: 60 * SECOND, is_live: true });
        banner(problems.iter().collect(), &Fields::default()).markup()
    }

    #[test]
    fn a_problem_leads_to_its_last_time_and_to_earlier_ones() {
        let markup = banner_of(&[10, 30, 31, 33], |it| it.cpu_us = 1_900_000);
        for part in [
            r#"until=2000-01-01T00:00:35&#38;span=7#statements">Full CPU</a>"#,
            "Up to 95 % in use at node 2, from 00:00:29 to 00:00:33. Earlier:",
            ">00:00:09</a>",
            "/runbooks?name=high-cpu",
        ] {
            assert!(markup.contains(part), "{markup}");
        }
    }

    #[test]
    fn a_problem_lasts_until_an_interval_is_without_it() {
        assert!(banner_of(&[60], |it| it.is_disk_full = true).contains("from 00:00:59 until now"));
        assert!(banner_of(&[59], |it| it.is_disk_full = true).contains("from 00:00:58 to 00:00:59"));
        assert!(banner_of(&[60], |it| it.is_disk_full = true).contains(r#"<li class="bad">"#));
        assert!(banner_of(&[59], |it| it.is_disk_full = true).contains(r#"<li class="over">"#));
    }

    #[test]
    fn metrics_show_their_problems() {
        let cases: [(&str, fn(&mut Metrics)); 7] = [
            ("No problem", |it| it.errors = 4),
            ("No problem", |it| it.cpu_us = 1_000_000),
            ("Errors", |it| it.errors = 5),
            ("Full disk", |it| it.is_disk_full = true),
            ("Disk nearly full", |it| it.disk_free_bytes = 10),
            ("Long transaction", |it| it.oldest_transaction_us = TRANSACTION_US),
            ("Lock waits", |it| (it.waiting_sessions, it.oldest_transaction_us) = (1, SLOW_US)),
        ];
        for (title, change) in cases {
            let markup = banner_of(&[59, 60], change);
            assert!(markup.contains(title) && markup.matches("<li").count() == 1, "{markup}");
        }
    }

    #[test]
    fn each_symptom_has_a_runbook() {
        for symptom in symptoms(&Past::default()) {
            assert!(runbooks::find(symptom.runbook).is_some(), "{}", symptom.runbook);
        }
    }
}
