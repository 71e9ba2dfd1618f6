//! [`Progress`]: what a run of the tests has done, so that `--resume` can go on from there.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use crate::stages::Stages;

/// A folder with a folder for each stage. That of a stage that has passed has the file `done`.
pub struct Progress(PathBuf);

impl Progress {
    /// Forgets the earlier run, unless this one resumes it.
    pub fn open(folder: PathBuf, resume: bool) -> Result<Progress> {
        if !resume && folder.exists() {
            fs::remove_dir_all(&folder).with_context(|| format!("cannot empty {}", folder.display()))?;
        }
        fs::create_dir_all(&folder).with_context(|| format!("cannot make {}", folder.display()))?;
        Ok(Progress(folder))
    }

    /// Runs a stage unless it has passed. `work` gets a folder in which it can record its own progress.
    pub fn check(&self, stages: &mut Stages, name: &'static str, work: impl FnOnce(&Path) -> Result<()>) {
        if self.has_passed(name) {
            return stages.passed_earlier(name);
        }
        let folder = self.folder(name);
        stages.check(name, || {
            fs::create_dir_all(&folder)?;
            work(&folder)?;
            Ok(fs::write(folder.join("done"), "")?)
        });
    }

    /// Whether the stage has passed, in this run or in the one that it resumes.
    pub fn has_passed(&self, name: &str) -> bool {
        self.folder(name).join("done").exists()
    }

    /// A copy of the binary, which stays the same while somebody compiles a fix.
    pub fn keep(&self, binary: &Path) -> Result<PathBuf> {
        let (new, copy) = (self.0.join("holdfast.new"), self.0.join("holdfast"));
        fs::copy(binary, &new).with_context(|| format!("cannot copy {}", binary.display()))?;
        // A node of an interrupted run may still execute the old copy, which then cannot be written.
        fs::rename(new, &copy)?;
        Ok(copy)
    }

    fn folder(&self, stage: &str) -> PathBuf {
        self.0.join(stage.replace(' ', "-"))
    }
}

#[cfg(test)]
mod tests {
    use anyhow::ensure;

    use super::*;

    #[test]
    fn a_resumed_run_has_only_the_stages_that_have_not_passed() {
        let folder = tempfile::tempdir().unwrap();
        let run = |resume, broken| {
            let progress = Progress::open(folder.path().join("long"), resume).unwrap();
            let mut ran = String::new();
            let done = Stages::run(|stages| {
                for name in ["a", "b", "c"] {
                    progress.check(stages, name, |_| {
                        ran += name;
                        ensure!(name != broken);
                        Ok(())
                    });
                }
                Ok(())
            });
            (ran, done.is_ok())
        };
        assert_eq!(run(true, "b"), ("abc".to_owned(), false));
        assert_eq!(run(true, "b"), ("b".to_owned(), false));
        assert_eq!(run(true, ""), ("b".to_owned(), true));
        assert_eq!(run(false, ""), ("abc".to_owned(), true));
    }
}
