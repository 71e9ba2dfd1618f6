//! `cargo xtask sim --planted`: tries seeds with each planted bug until one fails.
//!
//! A failure counts as a finding only if the *control run* succeeds: the same seed and options without the bug. Runs are
//! deterministic, so a failure in which the bug has no part comes again at the same time. The control run therefore ends
//! a little after that time.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{Read, Write};
use std::ops::Range;
use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use anyhow::{Context, Result, bail, ensure};

use super::Options;
use super::runs::{Run, in_parallel, timed};
use crate::shell::output;

/// How many seeds a bug may take to be found, unless `--seeds` is given.
const SEEDS_MAX: u64 = 100;

/// The exit code of the simulator if one of its checks has failed.
const VIOLATION: i32 = 1;

/// For how many simulated milliseconds a control run goes on after the time of the finding.
const CONTROL_MARGIN_MS: u64 = 2_000;

/// A planted bug, and the options of the runs that look for it.
struct Bug {
    name: String,
    options: Vec<String>,
}

impl Bug {
    /// Its line in the file of `--resume`. The name is not enough, because a bug can be listed with several options.
    fn line(&self) -> String {
        format!("{} {}", self.name, self.options.join(" "))
    }
}

/// How a run has ended.
enum Outcome {
    Held,
    /// The finding, and its simulated time in milliseconds.
    Violation(String, u64),
    /// It says nothing about the bug: for example, it has reached the limit of real time.
    Aborted(String),
}

#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    Found(String),
    NotFound(String),
}

/// The seeds and options whose control runs have succeeded, and up to which millisecond. Many bugs share theirs.
type Controls = Mutex<BTreeMap<(u64, Vec<String>), u64>>;

/// Searches for several bugs at a time, and prints a line for each.
pub(super) fn search(binary: &Path, options: &Options) -> Result<()> {
    let mut bugs = select(&output(Command::new(binary).arg("--list-planted"))?, options)?;
    let mut record = None;
    if let Some(path) = &options.resume {
        let opened = File::options().read(true).append(true).create(true).open(path);
        let mut file = opened.with_context(|| format!("cannot open {}", path.display()))?;
        let mut found = String::new();
        file.read_to_string(&mut found)?;
        let selected = bugs.len();
        bugs.retain(|bug| found.lines().all(|line| line != bug.line()));
        println!("{} of {selected} planted bugs were found before", selected - bugs.len());
        record = Some(file);
    }
    let seeds = options.from..options.from + options.seeds.unwrap_or(SEEDS_MAX);
    let controls = Controls::default();
    let work = |bug: &Bug| {
        timed(|| look_for(bug, seeds.clone(), &controls, |seed, options| simulate(binary, seed, options)))
    };
    let mut missed = Vec::new();
    let ((), took) = timed(|| {
        in_parallel(options.jobs, &bugs, work, |bug, (verdict, took)| {
            print!("{:<30} {:>6.1} s  ", bug.name, took.as_secs_f64());
            match verdict {
                Verdict::Found(finding) => {
                    println!("{finding:.200}");
                    if let Some(file) = &mut record {
                        writeln!(file, "{}", bug.line())?;
                    }
                }
                Verdict::NotFound(why) => {
                    println!("NOT FOUND: {why}");
                    missed.push(bug.name.clone());
                }
            }
            Ok(())
        })
    })?;
    println!("found {} of {} planted bugs in {} s", bugs.len() - missed.len(), bugs.len(), took.as_secs());
    ensure!(missed.is_empty(), "these planted bugs were not found: {}", missed.join(","));
    Ok(())
}

/// The bugs of the simulator's list that `--only` names. Options on the command line replace those of the list.
fn select(list: &str, options: &Options) -> Result<Vec<Bug>> {
    let mut bugs = Vec::new();
    for line in list.lines() {
        let mut words = line.split_whitespace().map(str::to_owned);
        let Some(name) = words.next() else { continue };
        if options.only.is_empty() || options.only.contains(&name) {
            let options = if options.rest.is_empty() { words.collect() } else { options.rest.clone() };
            bugs.push(Bug { name, options });
        }
    }
    if let Some(unknown) = options.only.iter().find(|name| bugs.iter().all(|bug| bug.name != **name)) {
        bail!("unknown planted bug `{unknown}`; `cargo xtask sim --list-planted` lists them");
    }
    Ok(bugs)
}

fn look_for(
    bug: &Bug,
    seeds: Range<u64>,
    controls: &Controls,
    simulate: impl Fn(u64, &[String]) -> Result<Outcome>,
) -> Result<Verdict> {
    let mut planted = vec!["--plant".to_owned(), bug.name.clone()];
    planted.extend_from_slice(&bug.options);
    for seed in seeds.clone() {
        let (finding, until_ms) = match simulate(seed, &planted)? {
            Outcome::Held => continue,
            Outcome::Violation(finding, at_ms) => (finding, at_ms + CONTROL_MARGIN_MS),
            Outcome::Aborted(why) => return Ok(Verdict::NotFound(why)),
        };
        let control = (seed, bug.options.clone());
        let held_ms = controls.lock().unwrap_or_else(PoisonError::into_inner).get(&control).copied();
        if held_ms < Some(until_ms) {
            let mut options = vec!["--until".to_owned(), until_ms.to_string()];
            options.extend_from_slice(&bug.options);
            if let Outcome::Violation(why, _) | Outcome::Aborted(why) = simulate(seed, &options)? {
                let options = bug.options.join(" ");
                return Ok(Verdict::NotFound(format!("`{options}` fails without the bug too: {why}")));
            }
            controls.lock().unwrap_or_else(PoisonError::into_inner).insert(control, until_ms);
        }
        return Ok(Verdict::Found(finding));
    }
    Ok(Verdict::NotFound(format!("{} seeds have succeeded", seeds.end - seeds.start)))
}

fn simulate(binary: &Path, seed: u64, options: &[String]) -> Result<Outcome> {
    let run = Run::of(binary, seed, options)?;
    let lines: Vec<&str> = run.conclusion().take_while(|line| !line.starts_with("to repeat")).collect();
    let at_ms =
        run.output.lines().find_map(|line| line.strip_prefix("failed at millisecond ")?.parse::<u64>().ok());
    Ok(match (run.status.code(), at_ms) {
        (Some(0), _) => Outcome::Held,
        (Some(VIOLATION), Some(at_ms)) => Outcome::Violation(lines.join(" "), at_ms),
        _ => Outcome::Aborted(lines.join(" ")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `outcome` gets the seed, and whether the bug is planted.
    fn verdict(outcome: fn(u64, bool) -> Outcome) -> Verdict {
        let bug = Bug { name: "bug".to_owned(), options: Vec::new() };
        look_for(&bug, 0..5, &Controls::default(), |seed, options| Ok(outcome(seed, options[0] == "--plant")))
            .unwrap()
    }

    #[test]
    fn the_first_violation_that_needs_the_bug_is_the_finding() {
        let found = verdict(|seed, is_planted| match (seed, is_planted) {
            (3.., true) => Outcome::Violation(seed.to_string(), 0),
            _ => Outcome::Held,
        });
        assert_eq!(found, Verdict::Found("3".to_owned()));
    }

    #[test]
    fn other_failures_are_no_findings() {
        let outcomes: [fn(u64, bool) -> Outcome; 3] = [
            |_, _| Outcome::Held,
            |_, _| Outcome::Violation(String::new(), 0),
            |_, is_planted| if is_planted { Outcome::Aborted(String::new()) } else { Outcome::Held },
        ];
        for outcome in outcomes {
            assert!(matches!(verdict(outcome), Verdict::NotFound(_)));
        }
    }

    #[test]
    fn bugs_are_selected_by_name() {
        let only = |names: &str| {
            let options = crate::sim::parse(&["--planted", "--only", names].map(str::to_owned))?;
            select("a --nodes 3\nb\na --nodes 4\n", &options)
        };
        let lines: Vec<String> = only("a").unwrap().iter().map(Bug::line).collect();
        assert_eq!(lines, ["a --nodes 3", "a --nodes 4"]);
        assert!(only("a,c").is_err());
    }
}
