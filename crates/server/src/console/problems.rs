//! [`Problem`]: a line of the banner on the first page, with links to its evidence and to its runbook.

use std::collections::{BTreeMap, BTreeSet};

use base::NodeId;
use proto::{RangeMode, RangeStatus};

use super::costs::{self, Cost};
use super::html::{Html, Tone, code, text};
use super::layout::Page;
use super::overview::{cpu_percent, disk_percent};
use super::past::{Past, micros};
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
const NAMED_MAX: usize = 4;
const STATEMENT_BYTES_MAX: usize = 100;

/// Something that is or was wrong.
pub struct Problem {
    tone: Tone,
    /// Two or three words.
    title: &'static str,
    detail: Html,
    /// The URL of its evidence.
    evidence: String,
    runbook: &'static str,
}

/// The banner.
pub fn banner(present: &[Problem], past: &[Problem]) -> Html {
    if present.is_empty() && past.is_empty() {
        return html!(r#"<ul class="problems"><li class="good">No problem was found.</li></ul>"#);
    }
    let line = |problem: &Problem| {
        html!(
            r#"<li class="{}"><a class="evidence" href="{}">{}</a><span>{}</span><a href="{}">Runbook</a></li>"#,
            problem.tone.class(),
            problem.evidence,
            problem.title,
            problem.detail,
            runbooks::link(problem.runbook)
        )
    };
    html!(r#"<ul class="problems">{}</ul>"#, present.iter().chain(past).map(line).collect::<Html>())
}

/// What is wrong now, as far as this node knows without the history.
pub fn of_present(visit: &Visit<'_>, down: &[NodeId], ranges: &[RangeStatus]) -> Vec<Problem> {
    let network = visit.parts().ranges.peers.network();
    let events = format!("{}#events", Page::History.path());
    let bad = |title: &'static str, detail: String, evidence: &str, runbook: &'static str| Problem {
        tone: Tone::Bad,
        title,
        detail: text(detail),
        evidence: evidence.to_owned(),
        runbook,
    };
    let mut all = Vec::new();
    let lost = ranges.iter().filter(|range| range.mode == RangeMode::Floor).count() as u64;
    if lost > 0 {
        let detail = format!("Ranges that cannot serve now: {}.", units::count(lost));
        all.push(bad("No quorum", detail, "/ranges?mode=floor", "lost-quorum"));
    }
    for node in network.nodes().into_iter().map(|entry| entry.node) {
        let condition = network.condition_of(node).unwrap_or_default();
        if let Some(why) = condition.description() {
            let runbook =
                if condition.trouble == Some(rpc::Trouble::Full) { "full-disk" } else { "sick-node" };
            all.push(bad("Sick node", format!("Node {} is sick: {why}.", node.0), &events, runbook));
        } else if down.contains(&node) {
            all.push(bad("Node down", format!("Node {} is silent now.", node.0), &events, "node-down"));
        }
    }
    let misfits = visit.parts().sql.plan_pins_known().into_iter().filter_map(|pin| {
        Some(Problem {
            tone: Tone::Warn,
            title: "Pin does not fit",
            detail: html!("The pin of statement {} is ignored: {}", pin.query_id.cast_signed(), pin.misfit?),
            evidence: statement::link(visit.window(), pin.query_id),
            runbook: "slow-statements",
        })
    });
    all.extend(misfits.take(NAMED_MAX));
    all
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
    let mut all: Vec<Problem> =
        symptoms(past).into_iter().filter_map(|symptom| symptom.problem(window, margin, &newest)).collect();
    all.extend(worse_plans(past, window));
    all
}

fn symptoms(past: &Past) -> [Symptom; 11] {
    use Tone::{Bad, Warn};
    let mut full = Symptom::new(Bad, "Full disk", "nodes", "full-disk", |_| "Writes were refused".into());
    let mut quorum =
        Symptom::new(Bad, "Quorum lost", "events", "lost-quorum", |_| "Ranges stopped serving".into());
    let mut lost = Symptom::new(Bad, "Node lost", "events", "node-down", |_| "A node fell silent".into());
    let mut sick =
        Symptom::new(Bad, "Node fell sick", "events", "sick-node", |_| "A disk took no writes".into());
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
    for (node, it) in &past.events {
        match it.kind.as_str() {
            "quorum lost" => quorum.note(*node, it.at, 0, 0.0),
            "pin ignored" => pin.note(*node, it.at, 0, 0.0),
            "node lost" => lost.note(*node, it.at, 0, 0.0),
            "node sick" => sick.note(*node, it.at, 0, 0.0),
            _ => {}
        }
    }
    [full, quorum, lost, sick, low, cpu, slow, errors, long, waits, pin]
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
        let when = if last.from == last.to {
            format!("at {}", time(last.to))
        } else if window.is_live && last.to >= window.to - 2 * margin && last.nodes.iter().any(lasts_at) {
            format!("from {} until now", time(last.from))
        } else {
            format!("from {} to {}", time(last.from), time(last.to))
        };
        let nodes: Vec<String> = last.nodes.iter().map(|node| node.0.to_string()).collect();
        let place = format!(
            "{} {} {}",
            if section == "events" { ", as seen by" } else { " at" },
            if nodes.len() == 1 { "node" } else { "nodes" },
            nodes.join(", ")
        );
        let link =
            |episode: &Episode| html!(r#" <a href="{}">{}</a>"#, evidence(episode), time(episode.from));
        let earlier = match episodes.is_empty() {
            true => Html::default(),
            false => html!(
                " Earlier:{}{}",
                episodes.iter().rev().take(NAMED_MAX).map(link).collect::<Html>(),
                if episodes.len() > NAMED_MAX { " …" } else { "" }
            ),
        };
        let detail = html!("{}{}, {}.{}", says(last.worst), place, when, earlier);
        Some(Problem { tone, title, detail, evidence: evidence(&last), runbook })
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

/// The statements that have got a much slower plan, those with the highest total time first.
fn worse_plans(past: &Past, window: Window) -> Vec<Problem> {
    let problem = |cost: &Cost<'_>| {
        let plans = costs::plans(cost.intervals.iter().copied());
        let (old, new) = plans
            .iter()
            .rev()
            .find_map(|new| Some((plans.iter().find(|old| new.is_worse_than(old))?, new)))?;
        Some(Problem {
            tone: Tone::Warn,
            title: "Worse plan",
            detail: html!(
                "A call took {} in place of {}, from {}: {}",
                units::millis(new.work_millis()),
                units::millis(old.work_millis()),
                units::time_within(new.first.at, window.span()),
                code(&new.last.text, STATEMENT_BYTES_MAX)
            ),
            evidence: statement::link(window, new.last.query_id),
            runbook: "slow-statements",
        })
    };
    let statements = Cost::by(past.statements.iter().map(|(_, it)| it), |it| (it.database, it.query_id));
    statements.iter().filter_map(problem).take(NAMED_MAX).collect()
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
        banner(&[], &of_past(&past, Window { from: 0, to: 60 * SECOND, is_live: true })).markup()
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
