//! Commands whose output nobody reads, as after `| head`, or that cannot write it.

use std::fs::File;
use std::io::{BufRead as _, BufReader, PipeWriter};
use std::process::{Command, Stdio};

fn holdfast(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_holdfast"));
    command.args(arguments).stdin(Stdio::null());
    command
}

/// A pipe without a reader.
fn closed() -> PipeWriter {
    std::io::pipe().expect("a pipe").1
}

#[test]
fn a_closed_output_does_not_change_the_exit_status() {
    let dir = tempfile::tempdir().expect("a directory");
    let cases: [(&[&str], i32); 6] = [
        (&["--help"], 0),
        (&["completions", "bash"], 0),
        (&["cert", "create-ca", "--certs-dir", "certs", "--ca-key", "ca.key"], 0),
        // It needs the files of the last command.
        (&["cert", "create-client", "root", "--certs-dir", "certs", "--ca-key", "ca.key"], 0),
        (&["demo", "--nodes", "0"], 2),
        (&["no-such-command"], 2),
    ];
    for (arguments, code) in cases {
        let status = holdfast(arguments).current_dir(dir.path()).stdout(closed()).stderr(closed()).status();
        assert_eq!(status.expect("it runs").code(), Some(code), "{arguments:?}");
    }
}

#[test]
fn output_that_is_lost_on_a_full_disk_is_an_error() {
    let dir = tempfile::tempdir().expect("a directory");
    let full = File::options().write(true).open("/dev/full").expect("the device");
    let mut command = holdfast(&["cert", "create-ca", "--certs-dir", "certs", "--ca-key", "ca.key"]);
    let output = command.current_dir(dir.path()).stdout(full).output().expect("it runs");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{errors}");
    assert!(errors.starts_with("holdfast: cannot write to standard output"), "{errors}");
}

#[test]
fn a_node_serves_although_its_output_is_closed() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut node = holdfast(&["start", "--insecure", "--bootstrap-expect", "1", "--data-dir", "data"])
        .args(["--sql-addr", "127.0.0.1:0", "--rpc-addr", "127.0.0.1:0", "--http-addr", "127.0.0.1:0"])
        .current_dir(dir.path())
        .env_remove("HOLDFAST_LOG")
        .stdout(closed())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the binary starts");
    let log = BufReader::new(node.stderr.take().expect("piped"));
    // This closes the log too, before the node reports its stop there.
    let has_served = log.lines().map_while(Result::ok).any(|line| line.contains("serving"));
    let pid = libc::pid_t::try_from(node.id()).expect("a pid");
    // SAFETY: a plain system call. The child has not been waited for, so the pid still belongs to it.
    assert_eq!(unsafe { libc::kill(pid, libc::SIGTERM) }, 0);
    assert_eq!((has_served, node.wait().expect("it ends").code()), (true, Some(0)));
}
