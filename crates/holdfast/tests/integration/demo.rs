//! `holdfast demo`: nodes can be killed and restarted from one terminal.

use std::io::{BufRead as _, BufReader, Lines, Read as _, Write as _};
use std::net::TcpListener;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, ChildStdout, Command, Stdio};

use tokio_postgres::NoTls;

/// A demo, ended by SIGTERM.
struct Demo {
    child: Child,
    /// `None` after the test has closed it.
    output: Option<Lines<BufReader<ChildStdout>>>,
    /// Its `TMPDIR`.
    temporary: tempfile::TempDir,
}

impl Demo {
    fn start(arguments: &[&str]) -> Demo {
        let temporary = tempfile::tempdir().expect("a directory");
        let mut child = Command::new(env!("CARGO_BIN_EXE_holdfast"))
            .arg("demo")
            .args(arguments)
            // Set for another cluster, it must not reach the nodes.
            .env("HOLDFAST_CERTS_DIR", "elsewhere")
            .env_remove("HOLDFAST_LOG")
            .env("TMPDIR", temporary.path())
            // As a shell does.
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("the binary starts");
        let output = BufReader::new(child.stdout.take().expect("piped")).lines();
        Demo { child, output: Some(output), temporary }
    }

    /// Reads until a line contains this text, and returns the line.
    fn line_with(&mut self, text: &str) -> String {
        let mut lines = self.output.as_mut().expect("open").map_while(Result::ok);
        if let Some(line) = lines.find(|line| line.contains(text)) {
            return line;
        }
        let errors = std::io::read_to_string(self.child.stderr.take().expect("piped")).expect("text");
        panic!("no line contains {text:?}, and the demo has ended: {errors}")
    }

    fn terminate(&self) {
        let pid = libc::pid_t::try_from(self.child.id()).expect("a pid");
        // SAFETY: a plain system call. The child has not been waited for, so the pid still belongs to it.
        assert_eq!(unsafe { libc::kill(pid, libc::SIGTERM) }, 0);
    }

    /// Sends a signal to the demo and its nodes, as a terminal does. Returns whether any of them exists.
    fn signal_group(&self, signal: libc::c_int) -> bool {
        let group = libc::pid_t::try_from(self.child.id()).expect("a pid");
        // SAFETY: a plain system call, for the group that `start` has created.
        unsafe { libc::killpg(group, signal) == 0 }
    }

    /// Waits for its end. It must succeed without a complaint, and leave no node and no directory behind.
    fn assert_ends_cleanly(&mut self) {
        let errors = std::io::read_to_string(self.child.stderr.take().expect("piped")).expect("text");
        assert!(self.child.wait().expect("it ends").success(), "{errors}");
        // A busy machine may cause this hint.
        assert!(errors.lines().all(|line| line.starts_with("The nodes are still starting")), "{errors}");
        assert!(!self.signal_group(0), "a node is left");
        assert_eq!(std::fs::read_dir(self.temporary.path()).expect("the directory").count(), 0);
    }
}

impl Drop for Demo {
    fn drop(&mut self) {
        if self.child.try_wait().is_ok_and(|status| status.is_none()) {
            self.terminate();
            let _ = self.child.wait();
        }
    }
}

#[test]
fn a_demo_with_regions_can_lose_one() {
    let mut demo = Demo::start(&["--regions", "--nodes", "3", "--sql-port", "0"]);
    let id = demo.line_with("asia  psql").split_whitespace().nth(1).expect("an id").to_owned();
    demo.line_with("eu to asia 180 ms");
    demo.child.stdin.as_mut().expect("piped").write_all(b"kill asia\n").expect("it reads");
    assert!(demo.line_with("has stopped").starts_with(&format!("node {id} ")));
}

/// The URL and the kill command in a node's line.
fn url_and_kill(line: &str) -> (&str, &str) {
    let url = line.split_whitespace().find(|word| word.starts_with("postgres://")).expect("a URL");
    (url, line.split_once("kill it: ").expect("a command").1)
}

async fn count(url: &str) -> i64 {
    let (client, connection) = tokio_postgres::connect(url, NoTls).await.expect("a connection");
    tokio::spawn(connection);
    client
        .batch_execute("CREATE TABLE IF NOT EXISTS t (a int); INSERT INTO t VALUES (1)")
        .await
        .expect("inserted");
    client.query_one("SELECT count(*) FROM t", &[]).await.expect("a row").get(0)
}

#[tokio::test]
async fn a_node_can_be_killed_and_restarted() {
    let mut demo = Demo::start(&["--sql-port", "0"]);
    let nodes: Vec<String> = (1..=3).map(|node| demo.line_with(&format!("node {node} "))).collect();
    demo.line_with("console   http://127.0.0.1:");
    let logs = demo.line_with("  logs ");
    let logs =
        std::fs::read_dir(logs.trim_start_matches("  logs ").trim()).expect("the directory of the logs");
    let logs = logs.map(|log| std::fs::read_to_string(log.expect("a file").path()).expect("text"));
    assert_eq!(logs.filter(|log| log.contains("serving")).count(), 3);
    assert_eq!(count(url_and_kill(&nodes[0]).0).await, 1);
    let killed = Command::new("sh").args(["-c", url_and_kill(&nodes[1]).1]).status().expect("it runs");
    assert!(killed.success());
    demo.line_with("node 2 has stopped");
    assert_eq!(count(url_and_kill(&nodes[2]).0).await, 2);
    demo.child.stdin.as_mut().expect("piped").write_all(b"\n").expect("typed");
    let again = demo.line_with("node 2 ");
    assert_eq!(count(url_and_kill(&again).0).await, 3);
    demo.child.stdin.as_mut().expect("piped").write_all(b"kill 9\nkill 3\n").expect("typed");
    demo.line_with("`kill` needs the number");
    demo.line_with("node 3 has stopped");
    demo.terminate();
    demo.line_with("stopping");
    assert!(demo.child.wait().expect("it ends").success());
    let mut errors = String::new();
    demo.child.stderr.take().expect("piped").read_to_string(&mut errors).expect("text");
    assert!(!errors.contains("INFO"), "{errors}");
}

#[test]
fn a_port_in_use_is_reported() {
    let taken = TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = taken.local_addr().expect("an address").port();
    // The port of the second node. The other nodes must not wait for it.
    let mut demo = Demo::start(&["--sql-port", &(port - 1).to_string()]);
    let mut errors = String::new();
    demo.child.stderr.take().expect("piped").read_to_string(&mut errors).expect("text");
    assert_eq!(demo.child.wait().expect("it ends").code(), Some(1), "{errors}");
    assert!(errors.contains("the port is in use by another process"), "{errors}");
    assert!(errors.contains("--sql-port moves all ports"), "{errors}");
}

#[test]
fn node_ids_follow_the_order_of_the_ports() {
    // By chance, five nodes would have this order once in 120 runs.
    let mut demo = Demo::start(&["--nodes", "5", "--sql-port", "0"]);
    for id in 1..=5 {
        let line = demo.line_with(&format!("node {id} "));
        // The ports are arbitrary here, but the node with the first port has the first directory.
        let pid = line.rsplit(' ').next().expect("a pid");
        let arguments = std::fs::read_to_string(format!("/proc/{pid}/cmdline")).expect("the node runs");
        assert!(arguments.contains(&format!("/node{id}\0")), "{line}: {arguments:?}");
    }
}

#[test]
fn ctrl_c_during_a_restart_ends_the_demo_cleanly() {
    let mut demo = Demo::start(&["--sql-port", "0"]);
    demo.line_with("Ctrl-C");
    demo.child.stdin.as_mut().expect("piped").write_all(b"kill 2\n").expect("typed");
    demo.line_with("node 2 has stopped");
    // The answer to the second line shows that the process of the node has just been created.
    demo.child.stdin.as_mut().expect("piped").write_all(b"\nkill 9\n").expect("typed");
    demo.line_with("`kill` needs the number");
    assert!(demo.signal_group(libc::SIGINT));
    demo.assert_ends_cleanly();
}

#[test]
fn a_demo_ends_cleanly_when_its_output_is_closed() {
    for is_running in [false, true] {
        let mut demo = Demo::start(&["--sql-port", "0"]);
        if is_running {
            demo.line_with("Holdfast is running");
        }
        demo.output = None;
        demo.assert_ends_cleanly();
    }
}
