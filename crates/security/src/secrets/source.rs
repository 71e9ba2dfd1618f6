//! [`Source`]: where the values of secrets come from. Each read is limited in time and size, and blocks no worker.

use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use base::env::Env;
use tokio::io::AsyncReadExt as _;
use tokio::process::{Child, Command};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

const TIME_MAX: Duration = Duration::from_secs(10);
const VALUE_BYTES_MAX: u64 = 64 << 10;
/// A file system that hangs keeps no more threads than these.
const READS_AT_ONCE: usize = 8;

/// Where the values of secrets come from.
#[derive(Clone, Debug)]
pub enum Source {
    /// The name is the path of a file below this directory.
    Directory(PathBuf),
    /// This program gets the name as its only argument, and prints the value.
    Program(PathBuf),
}

pub(super) struct Reader {
    env: Env,
    source: Source,
    permits: Arc<Semaphore>,
}

/// A program in a process group of its own. If it has not been waited for, the whole group is killed on drop.
struct Running {
    child: Child,
    _permit: OwnedSemaphorePermit,
}

impl Reader {
    pub fn new(env: Env, source: Source) -> Reader {
        Reader { env, source, permits: Arc::new(Semaphore::new(READS_AT_ONCE)) }
    }

    /// The value, or why there is none.
    pub async fn read(&self, name: &str) -> Result<Vec<u8>, String> {
        let late = |_| format!("there was no answer within {} s", TIME_MAX.as_secs());
        let value = tokio::time::timeout(TIME_MAX, self.read_untimed(name)).await.map_err(late)??;
        match value.len() as u64 {
            0 => Err("it is empty".to_owned()),
            1..=VALUE_BYTES_MAX => Ok(value),
            _ => Err(format!("it has more than {VALUE_BYTES_MAX} bytes")),
        }
    }

    async fn read_untimed(&self, name: &str) -> Result<Vec<u8>, String> {
        let permit = self.permits.clone().acquire_owned().await.map_err(|error| error.to_string())?;
        match &self.source {
            Source::Directory(directory) => {
                let path = directory.join(name);
                let reading = move || {
                    let _permit = permit;
                    read_file(&path)
                };
                self.env.run_blocking(reading).await.map_err(|error| error.to_string())
            }
            Source::Program(program) => {
                let mut command = Command::new(program);
                // Standard error is dropped, because a traced script prints the value there.
                command.arg(name).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
                command.process_group(0);
                let starting = move || command.spawn().map(|child| Running { child, _permit: permit });
                let running = self.env.run_blocking(starting).await;
                running.map_err(|error| format!("cannot start the program: {error}"))?.output().await
            }
        }
    }
}

fn read_file(path: &Path) -> std::io::Result<Vec<u8>> {
    let mut value = Vec::new();
    std::fs::File::open(path)?.take(VALUE_BYTES_MAX + 1).read_to_end(&mut value)?;
    Ok(value)
}

impl Running {
    async fn output(mut self) -> Result<Vec<u8>, String> {
        let mut value = Vec::new();
        if let Some(stdout) = self.child.stdout.take() {
            stdout
                .take(VALUE_BYTES_MAX + 1)
                .read_to_end(&mut value)
                .await
                .map_err(|error| error.to_string())?;
        }
        if value.len() as u64 > VALUE_BYTES_MAX {
            return Ok(value);
        }
        match self.child.wait().await.map_err(|error| error.to_string())? {
            status if status.success() => Ok(value),
            status => Err(format!("the program has ended with {status}")),
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if let Some(group) = self.child.id().and_then(|id| libc::pid_t::try_from(id).ok()) {
            // SAFETY: a plain system call. The child has not been waited for, so its id still names its own group.
            unsafe { libc::killpg(group, libc::SIGKILL) };
        }
    }
}
