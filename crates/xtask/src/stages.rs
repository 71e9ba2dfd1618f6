//! [`Stages`]: runs the parts of a long command, and prints how long each took, and which took too long.

use std::time::Duration;

use anyhow::{Result, bail};

/// The stages that have run.
#[derive(Default)]
pub struct Stages {
    done: Vec<Stage>,
    next_budget: Option<Duration>,
}

struct Stage {
    name: String,
    took: Duration,
    budget: Option<Duration>,
    error: Option<anyhow::Error>,
}

/// A stage has failed that the later ones need. [`Stages`] has its error.
pub struct Stop;

impl Stages {
    /// Runs the stages of `all`, and prints their times. Fails if one of them has failed.
    pub fn run(all: impl FnOnce(&mut Stages) -> Result<(), Stop>) -> Result<()> {
        let mut stages = Stages::default();
        let _ = all(&mut stages);
        print!("\n{}", stages.summary());
        let failure = |stage: &Stage| stage.error.as_ref().map(|error| format!("{}: {error:#}", stage.name));
        let failures: Vec<String> = stages.done.iter().filter_map(failure).collect();
        if !failures.is_empty() {
            bail!("{}", failures.join("\n"));
        }
        Ok(())
    }

    /// Gives the next stage a budget. A stage that takes longer says so, and still passes: machines differ.
    pub fn within_minutes(&mut self, minutes: u64) -> &mut Stages {
        self.next_budget = Some(Duration::from_mins(minutes));
        self
    }

    /// Runs a stage that the later ones need.
    #[allow(clippy::disallowed_methods)] // A person waits in real time.
    pub fn require<T>(&mut self, name: &'static str, work: impl FnOnce() -> Result<T>) -> Result<T, Stop> {
        println!("==> {name}");
        let begun = std::time::Instant::now();
        let (value, error) = match work() {
            Ok(value) => (Some(value), None),
            Err(error) => (None, Some(error)),
        };
        let stage =
            Stage { name: name.to_owned(), took: begun.elapsed(), budget: self.next_budget.take(), error };
        println!("<== {}", stage.line());
        self.done.push(stage);
        value.ok_or(Stop)
    }

    /// Runs a stage. The later ones run even if it fails, so that one run shows all failures.
    pub fn check(&mut self, name: &'static str, work: impl FnOnce() -> Result<()>) {
        let _ = self.require(name, work);
    }

    /// Names a stage in the summary that this run leaves out.
    pub fn passed_earlier(&mut self, name: &str) {
        self.done.push(Stage {
            name: format!("{name} (passed earlier)"),
            took: Duration::ZERO,
            budget: self.next_budget.take(),
            error: None,
        });
    }

    fn summary(&self) -> String {
        let total = Stage {
            name: "total".to_owned(),
            took: self.done.iter().map(|stage| stage.took).sum(),
            budget: None,
            error: None,
        };
        self.done.iter().chain([&total]).map(|stage| stage.line() + "\n").collect()
    }
}

impl Stage {
    fn line(&self) -> String {
        let (seconds, failed) = (self.took.as_secs(), if self.error.is_some() { "  FAILED" } else { "" });
        let over = match self.budget {
            Some(budget) if self.took > budget => {
                format!("  (over its budget of {} min)", budget.as_secs() / 60)
            }
            _ => String::new(),
        };
        format!("{:>3}:{:02}  {}{failed}{over}", seconds / 60, seconds % 60, self.name)
    }
}

#[cfg(test)]
mod tests {
    use anyhow::anyhow;

    use super::*;

    #[test]
    fn only_a_required_stage_stops_the_others() {
        let done = Stages::run(|stages| {
            stages.check("lints", || Err(anyhow!("a warning")));
            stages.check("format", || Ok(()));
            stages.require("build", || Err::<(), _>(anyhow!("a type error")))?;
            stages.check("tests", || Err(anyhow!("no program")));
            Ok(())
        });
        assert_eq!(done.unwrap_err().to_string(), "lints: a warning\nbuild: a type error");
    }

    #[test]
    fn the_summary_has_each_time_and_their_sum() {
        let stage = |name: &str, seconds, error| Stage {
            name: name.to_owned(),
            took: Duration::from_secs(seconds),
            budget: None,
            error,
        };
        let done = vec![stage("build", 65, None), stage("tests", 600, Some(anyhow!("no")))];
        let stages = Stages { done, next_budget: None };
        assert_eq!(stages.summary(), "  1:05  build\n 10:00  tests  FAILED\n 11:05  total\n");
    }

    #[test]
    fn a_budget_is_for_one_stage_and_does_not_fail_it() {
        let done = Stages::run(|stages| {
            for name in ["quick", "slow"] {
                stages.within_minutes(2).check(name, || Ok(()));
            }
            stages.within_minutes(2).passed_earlier("earlier");
            stages.check("unlimited", || Ok(()));
            for (stage, minutes) in stages.done.iter_mut().zip([2, 3, 0, 3]) {
                stage.took = Duration::from_mins(minutes);
            }
            let summary = stages.summary();
            let over: Vec<&str> = summary.lines().filter(|line| line.contains("budget")).collect();
            assert_eq!(over, ["  3:00  slow  (over its budget of 2 min)"]);
            Ok(())
        });
        assert!(done.is_ok());
    }
}
