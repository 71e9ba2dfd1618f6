//! Starts a node as a process and checks how it ends.

use std::io::{BufRead as _, BufReader, Read as _};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc;
use std::time::Duration;

/// A node as a process. Dropping it kills the process.
pub struct Process {
    child: Child,
    /// Its SQL address; empty if it has ended before it served.
    pub sql_addr: String,
}

impl Process {
    /// Starts a node. Waits until it serves or has ended.
    pub fn start(data_dir: &Path) -> Process {
        Process::start_with(data_dir, &["--bootstrap-expect", "1"], &[])
    }

    /// The same, with these options and environment variables. It is insecure unless they name certificates.
    pub fn start_with(data_dir: &Path, options: &[&str], variables: &[(&str, &str)]) -> Process {
        let mut child = Command::new(env!("CARGO_BIN_EXE_holdfast"))
            .arg("start")
            .args((!options.contains(&"--certs-dir")).then_some("--insecure"))
            .arg("--data-dir")
            .arg(data_dir)
            .args(options)
            .envs(variables.iter().copied())
            .args(["--sql-addr", "127.0.0.1:0", "--rpc-addr", "127.0.0.1:0", "--http-addr", "127.0.0.1:0"])
            .env("HOLDFAST_LOG", "warn,openraft=error")
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("the binary starts");
        let mut sql_addr = String::new();
        for line in BufReader::new(child.stdout.take().expect("piped")).lines().map_while(Result::ok) {
            if line == "ready" {
                break;
            }
            if let Some(value) = line.strip_prefix("sql_addr=") {
                sql_addr = value.to_owned();
            }
        }
        Process { child, sql_addr }
    }

    pub fn signal(&self, signal: i32) {
        let pid = libc::pid_t::try_from(self.child.id()).expect("a pid");
        // SAFETY: a plain system call. The child has not been waited for, so the pid still belongs to it.
        assert_eq!(unsafe { libc::kill(pid, signal) }, 0);
    }

    /// Waits for its end. Returns the status and standard error.
    pub fn end(mut self) -> (ExitStatus, String) {
        let mut errors = String::new();
        self.child.stderr.take().expect("piped").read_to_string(&mut errors).expect("text");
        (self.child.wait().expect("it ends"), errors)
    }
}

impl Process {
    /// [`Process::end`] of a node that must end by itself.
    pub fn end_by_itself(self) -> (ExitStatus, String) {
        let pid = libc::pid_t::try_from(self.child.id()).expect("a pid");
        let (ended, end) = mpsc::channel();
        std::thread::spawn(move || ended.send(self.end()));
        end.recv_timeout(Duration::from_secs(60)).unwrap_or_else(|_| {
            // SAFETY: a plain system call. The thread still waits for the child, so the pid still belongs to it.
            unsafe { libc::kill(pid, libc::SIGKILL) };
            panic!("the node does not stop");
        })
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Starts a node that must refuse to start. Returns its error, which must be one line.
pub fn refusal(data_dir: &Path) -> String {
    let process = Process::start(data_dir);
    assert!(process.sql_addr.is_empty(), "the node started on {}", data_dir.display());
    let (status, errors) = process.end();
    assert_eq!(status.code(), Some(1), "{errors}");
    assert!(errors.starts_with("holdfast: ") && errors.trim_end().lines().count() == 1, "one line: {errors}");
    errors
}

/// Stops a node with SIGTERM. It must stop cleanly.
pub fn stopped(process: Process) {
    process.signal(libc::SIGTERM);
    let (status, errors) = process.end();
    assert!(status.success(), "{errors}");
}

/// Copies a directory.
pub fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).expect("a directory");
    for entry in std::fs::read_dir(from).expect("a directory") {
        let entry = entry.expect("an entry");
        let to = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy(&entry.path(), &to);
        } else {
            std::fs::copy(entry.path(), &to).expect("a copy");
        }
    }
}
