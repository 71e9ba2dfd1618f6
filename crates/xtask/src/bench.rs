//! `cargo xtask bench`: throughput and CPU time beside PostgreSQL (`tests/bench`).

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};

use crate::demo::build_as;
use crate::shell::{root, run as run_command};
use crate::{setup, test};

/// What is measured.
#[derive(Debug, PartialEq)]
enum Subject {
    Profile(&'static str),
    Binary(PathBuf),
}

/// `bench [--release | --binary PATH]`, and whatever else `tests/bench` takes.
pub fn run(args: &[String]) -> Result<()> {
    let (subject, rest) = parse(args)?;
    setup::bench_tools()?;
    let mut command = Command::new(test::python()?);
    // The working directory stays, so that relative paths in the arguments are right.
    command.env("PYTHONPATH", root().join("tests")).args(["-m", "bench"]);
    if !rest.iter().any(|arg| matches!(*arg, "--help" | "-h")) {
        command.arg(match subject {
            Subject::Profile(profile) => build_as(profile)?,
            Subject::Binary(path) => path,
        });
    }
    run_command(command.args(rest))
}

/// Separates the arguments of this command from those that it passes on.
fn parse(args: &[String]) -> Result<(Subject, Vec<&str>)> {
    let (mut subject, mut rest) = (Subject::Profile("demo"), Vec::new());
    let mut args = args.iter().map(String::as_str);
    while let Some(arg) = args.next() {
        if arg == "--release" {
            subject = Subject::Profile("release");
        } else if arg == "--binary" {
            subject = Subject::Binary(args.next().context("--binary needs a path")?.into());
        } else if let Some(path) = arg.strip_prefix("--binary=") {
            subject = Subject::Binary(path.into());
        } else {
            rest.push(arg);
        }
    }
    Ok((subject, rest))
}

#[cfg(test)]
mod tests {
    use super::{Subject, parse};

    #[test]
    fn own_arguments_are_not_passed_on() {
        for (line, subject) in [
            ("--pairs 3", Subject::Profile("demo")),
            ("--pairs 3 --release", Subject::Profile("release")),
            ("--binary old --pairs 3", Subject::Binary("old".into())),
            ("--pairs 3 --binary=old", Subject::Binary("old".into())),
        ] {
            let args: Vec<String> = line.split(' ').map(str::to_owned).collect();
            assert_eq!(parse(&args).unwrap(), (subject, vec!["--pairs", "3"]), "{line}");
        }
        assert!(parse(&["--binary".to_owned()]).is_err());
    }
}
