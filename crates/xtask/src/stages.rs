//! [`Stages`]: runs the parts of a long command, and prints how long each took.

use std::time::Duration;

use anyhow::{Result, bail};

/// The stages that have run.
#[derive(Default)]
pub struct Stages(Vec<Stage>);

struct Stage {
    name: String,
    took: Duration,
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
        let failures: Vec<String> = stages.0.iter().filter_map(failure).collect();
        if !failures.is_empty() {
            bail!("{}", failures.join("\n"));
        }
        Ok(())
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
        let stage = Stage { name: name.to_owned(), took: begun.elapsed(), error };
        println!("<== {}", stage.line());
        self.0.push(stage);
        value.ok_or(Stop)
    }

    /// Runs a stage. The later ones run even if it fails, so that one run shows all failures.
    pub fn check(&mut self, name: &'static str, work: impl FnOnce() -> Result<()>) {
        let _ = self.require(name, work);
    }

    /// Names a stage in the summary that this run leaves out.
    pub fn passed_earlier(&mut self, name: &str) {
        self.0.push(Stage { name: format!("{name} (passed earlier)"), took: Duration::ZERO, error: None });
    }

    fn summary(&self) -> String {
        let total = Stage {
            name: "total".to_owned(),
            took: self.0.iter().map(|stage| stage.took).sum(),
            error: None,
        };
        self.0.iter().chain([&total]).map(|stage| stage.line() + "\n").collect()
    }
}

impl Stage {
    fn line(&self) -> String {
        let (seconds, failed) = (self.took.as_secs(), if self.error.is_some() { "  FAILED" } else { "" });
        format!("{:>3}:{:02}  {}{failed}", seconds / 60, seconds % 60, self.name)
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
            error,
        };
        let stages = Stages(vec![stage("build", 65, None), stage("tests", 600, Some(anyhow!("no")))]);
        assert_eq!(stages.summary(), "  1:05  build\n 10:00  tests  FAILED\n 11:05  total\n");
    }
}
