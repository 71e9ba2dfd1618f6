//! `cargo xtask sim`: worlds of many seeds, one of them in detail, or a search for bugs that were planted.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, bail};

use crate::binary::{for_tests, optimised_sim};
use crate::shell::{output, root, run as run_command};

/// How many worlds a planted bug may take to be found, if nothing else is said.
const BUDGET: u64 = 100;

/// What is asked for. Everything else goes to the simulator.
struct Options {
    seeds: Option<u64>,
    from: u64,
    planted: bool,
    optimised: bool,
    rest: Vec<String>,
}

/// `sim --seed N [--events] [--log FILTER] …`, `sim --seeds N [--from M] …`, or `sim --planted [--seeds N]`.
pub fn run(args: &[String]) -> Result<()> {
    let options = parse(args)?;
    let binary = if options.optimised { optimised_sim() } else { for_tests("sim") }?;
    match options.seeds {
        _ if options.planted => search(&binary, &options),
        None => run_command(Command::new(binary).args(&options.rest)),
        Some(count) => many(&binary, options.from..options.from + count, &options.rest),
    }
}

/// Runs the worlds of these seeds.
pub fn run_seeds(seeds: Range<u64>) -> Result<()> {
    many(&for_tests("sim")?, seeds, &[])
}

fn parse(args: &[String]) -> Result<Options> {
    let mut options = Options { seeds: None, from: 0, planted: false, optimised: false, rest: Vec::new() };
    let mut words = args.iter();
    while let Some(word) = words.next() {
        let mut number = || {
            let text = words.next().with_context(|| format!("{word} wants a number"))?;
            text.parse::<u64>().with_context(|| format!("`{text}` is not a number"))
        };
        match word.as_str() {
            "--seeds" => options.seeds = Some(number()?),
            "--from" => options.from = number()?,
            "--optimised" => options.optimised = true,
            "--planted" => options.planted = true,
            _ => options.rest.push(word.clone()),
        }
    }
    Ok(options)
}

/// Runs these worlds, and says which rare states none of them has reached.
fn many(binary: &Path, seeds: Range<u64>, rest: &[String]) -> Result<()> {
    let (mut reached, mut broken, count) = (BTreeMap::new(), 0, seeds.end - seeds.start);
    each(binary, seeds, rest, |said, held| {
        broken += u64::from(!held);
        for line in said.lines() {
            if let Some((times, state)) =
                line.strip_prefix("reached").and_then(|line| line.split_once(" times: "))
            {
                *reached.entry(state.to_owned()).or_default() += times.trim().parse::<u64>().unwrap_or(0);
            }
        }
        // What happened is printed again by the command at the end.
        said.lines().skip_while(|line| !line.starts_with("seed ")).for_each(|line| println!("{line}"));
        true
    })?;
    for state in rare_states()? {
        let times = reached.get(&state).copied().unwrap_or(0);
        println!("{times:>7} times: {state}{}", if times == 0 { "   ◄── never reached" } else { "" });
    }
    if broken > 0 {
        bail!("{broken} of {count} seeds are broken");
    }
    Ok(())
}

/// For each planted bug: how many worlds it takes until one is broken.
fn search(binary: &Path, options: &Options) -> Result<()> {
    let seeds = options.from..options.from + options.seeds.unwrap_or(BUDGET);
    let mut missed = 0;
    for line in output(Command::new(binary).arg("--list-planted"))?.lines() {
        let mut words = line.split_whitespace().map(str::to_owned);
        let Some(bug) = words.next() else { continue };
        let plant = ["--plant".to_owned(), bug.clone()].into_iter();
        // In worlds where it shows soon, unless others are asked for.
        let rest: Vec<String> = match options.rest.is_empty() {
            true => plant.chain(words).collect(),
            false => plant.chain(options.rest.iter().cloned()).collect(),
        };
        let (mut tried, mut found) = (0, None);
        each(binary, seeds.clone(), &rest, |said, held| {
            tried += 1;
            if !held {
                found = said.lines().find(|line| line.starts_with("seed ")).map(str::to_owned);
            }
            held
        })?;
        missed += u64::from(found.is_none());
        println!("{bug:<26} {tried:>4} worlds  {}", found.as_deref().unwrap_or("not found"));
    }
    if missed > 0 {
        bail!("{missed} planted bugs were not found");
    }
    Ok(())
}

/// Runs these worlds, some at a time, and tells of each in order what it said and whether it held, for as long as more are
/// wanted.
fn each(
    binary: &Path,
    seeds: Range<u64>,
    rest: &[String],
    mut tell: impl FnMut(&str, bool) -> bool,
) -> Result<()> {
    let at_once = std::thread::available_parallelism().map_or(1, |n| n.get());
    let start = |seed: u64| {
        let mut command = Command::new(binary);
        command.args(["--seed", &seed.to_string()]).args(rest).stdout(Stdio::piped());
        command.spawn().context("cannot start the simulator")
    };
    let mut ended = |child: Child| -> Result<bool> {
        let done = child.wait_with_output()?;
        Ok(tell(&String::from_utf8_lossy(&done.stdout), done.status.success()))
    };
    let (mut running, mut more) = (Vec::new(), true);
    for seed in seeds {
        if running.len() == at_once {
            more = ended(running.remove(0))?;
        }
        if !more {
            break;
        }
        running.push(start(seed)?);
    }
    for mut child in running {
        if more {
            more = ended(child)?;
        } else {
            child.kill()?;
            child.wait()?;
        }
    }
    Ok(())
}

/// All that sources call `sometimes!`.
fn rare_states() -> Result<BTreeSet<String>> {
    let mut files: Vec<PathBuf> = Vec::new();
    crate::tidy::walk(&root().join("crates"), &mut files)?;
    let mut states = BTreeSet::new();
    for file in files {
        let text = std::fs::read_to_string(&file)?;
        let calls = text.split("base::sometimes!(\"").skip(1);
        states.extend(calls.filter_map(|call| call.split_once('"')).map(|(state, _)| state.to_owned()));
    }
    Ok(states)
}
