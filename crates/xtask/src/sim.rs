//! `cargo xtask sim`: worlds of many seeds, one of them in detail, or a search for bugs that were planted.

mod planted;
mod runs;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};

use self::runs::{Run, in_parallel};
use crate::binary::{for_tests, optimised_sim};
use crate::shell::{root, run as run_command};

/// What is asked for. Everything else goes to the simulator.
#[derive(Default)]
struct Options {
    seeds: Option<u64>,
    from: u64,
    /// The number of runs at a time.
    jobs: usize,
    planted: bool,
    /// The planted bugs to search for; all if it is empty.
    only: Vec<String>,
    /// A file with the planted bugs that have been found.
    resume: Option<PathBuf>,
    optimised: bool,
    /// A simulator that is built already.
    binary: Option<PathBuf>,
    rest: Vec<String>,
}

/// `sim --seed N [--events] [--log FILTER] …`, `sim --seeds N [--from M] …`, or `sim --planted [--seeds N] …`.
pub fn run(args: &[String]) -> Result<()> {
    let options = parse(args)?;
    let binary = match &options.binary {
        Some(binary) => binary.clone(),
        None if options.optimised => optimised_sim()?,
        None => for_tests("sim")?,
    };
    match options.seeds {
        _ if options.planted => planted::search(&binary, &options),
        None => run_command(Command::new(binary).args(&options.rest)),
        Some(count) => many(&binary, options.from..options.from + count, &options),
    }
}

fn parse(args: &[String]) -> Result<Options> {
    let jobs = std::thread::available_parallelism().map_or(1, |n| n.get());
    let mut options = Options { jobs, ..Options::default() };
    let number = |text: &String| text.parse::<u64>().with_context(|| format!("`{text}` is not a number"));
    let mut words = args.iter();
    while let Some(word) = words.next() {
        let mut value = || words.next().with_context(|| format!("{word} wants a value"));
        match word.as_str() {
            "--seeds" => options.seeds = Some(number(value()?)?),
            "--from" => options.from = number(value()?)?,
            "--jobs" => options.jobs = usize::try_from(number(value()?)?)?,
            "--only" => options.only.extend(value()?.split(',').map(str::to_owned)),
            "--resume" => options.resume = Some(PathBuf::from(value()?)),
            "--binary" => options.binary = Some(PathBuf::from(value()?)),
            "--optimised" => options.optimised = true,
            "--planted" => options.planted = true,
            _ => options.rest.push(word.clone()),
        }
    }
    ensure!(options.jobs > 0, "--jobs must be at least 1");
    ensure!(
        options.planted || (options.only.is_empty() && options.resume.is_none()),
        "--only and --resume need --planted"
    );
    Ok(options)
}

/// Runs these worlds, and says which rare states none of them has reached.
fn many(binary: &Path, seeds: Range<u64>, options: &Options) -> Result<()> {
    let seeds: Vec<u64> = seeds.collect();
    let count = seeds.len();
    let mut reached: BTreeMap<String, u64> = BTreeMap::new();
    let mut broken = 0;
    let simulate = |seed: &u64| Run::of(binary, *seed, &options.rest);
    in_parallel(options.jobs, &seeds, simulate, |_, run| {
        broken += u64::from(!run.status.success());
        for line in run.output.lines() {
            if let Some((times, state)) =
                line.strip_prefix("reached").and_then(|line| line.split_once(" times: "))
            {
                *reached.entry(state.to_owned()).or_default() += times.trim().parse::<u64>().unwrap_or(0);
            }
        }
        // What happened is printed again by the command at the end.
        run.conclusion().for_each(|line| println!("{line}"));
        Ok(())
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
