//! Nodes and clusters as processes.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU16, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use tokio_postgres::{Client, NoTls};

/// A `holdfast start` process. Dropping it kills the process.
pub struct Node {
    child: Child,
    ready: mpsc::Receiver<(String, String, i64)>,
    addr: String,
    http_addr: String,
    id: i64,
}

/// How long a node may take to start, even on a busy machine.
const START_MAX: Duration = Duration::from_secs(120);

impl Node {
    /// Starts a cluster of one node on this directory, and waits until it is ready.
    pub fn start(dir: &Path) -> Node {
        let mut node = Node::spawn(dir, "127.0.0.1:0", &["--bootstrap-expect", "1"], Stdio::null());
        node.wait_until_ready();
        node
    }

    fn spawn(dir: &Path, rpc_addr: &str, arguments: &[&str], log: Stdio) -> Node {
        let mut child = Command::new(env!("CARGO_BIN_EXE_holdfast"))
            .args(["start", "--insecure", "--data-dir"])
            .arg(dir)
            .args(["--sql-addr", "127.0.0.1:0", "--rpc-addr", rpc_addr, "--http-addr", "127.0.0.1:0"])
            .args(arguments)
            .stdout(Stdio::piped())
            .stderr(if std::env::var_os("SHOW_LOGS").is_some() { Stdio::inherit() } else { log })
            .spawn()
            .expect("the binary starts");
        let stdout = child.stdout.take().expect("piped");
        let (sender, ready) = mpsc::channel();
        std::thread::spawn(move || {
            let (mut addr, mut http_addr, mut id) = (String::new(), String::new(), 0);
            for line in BufReader::new(stdout).lines() {
                let line = line.expect("text");
                if line == "ready" {
                    // Again whenever the node restarts itself.
                    sender.send((addr.clone(), http_addr.clone(), id)).unwrap_or_default();
                }
                if let Some(value) = line.strip_prefix("sql_addr=") {
                    value.clone_into(&mut addr);
                }
                if let Some(value) = line.strip_prefix("http_addr=") {
                    value.clone_into(&mut http_addr);
                }
                if let Some(value) = line.strip_prefix("node_id=") {
                    id = value.parse().expect("a number");
                }
            }
        });
        Node { child, ready, addr: String::new(), http_addr: String::new(), id: 0 }
    }

    fn wait_until_ready(&mut self) {
        (self.addr, self.http_addr, self.id) = self.ready.recv_timeout(START_MAX).expect("a node starts");
    }

    /// A session of the superuser.
    pub async fn connect(&self) -> Client {
        self.try_connect().await.expect("a connection")
    }

    async fn try_connect(&self) -> Result<Client, tokio_postgres::Error> {
        let url = format!("postgres://root@{}/holdfast", self.addr);
        let (client, connection) = tokio_postgres::connect(&url, NoTls).await?;
        tokio::spawn(connection);
        Ok(client)
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The nodes of one cluster.
pub struct Cluster {
    dir: tempfile::TempDir,
    rpc_addrs: Vec<String>,
    nodes: Vec<Option<Node>>,
    /// The current or last SQL address of each node.
    sql_addrs: Arc<Mutex<Vec<String>>>,
    /// More options of all nodes.
    options: Vec<String>,
    /// `--locality` of the first nodes.
    localities: Vec<String>,
}

/// An address on loopback that no other process uses. Nodes need each other's addresses before they start, and a free
/// port of 127.0.0.1 could be used by another process until then.
fn own_addr() -> String {
    static PORT: AtomicU16 = AtomicU16::new(7433);
    let [high, a, b, c] = std::process::id().to_be_bytes();
    assert_eq!(high, 0, "a pid has 22 bits");
    format!("127.{}.{b}.{c}:{}", a + 1, PORT.fetch_add(1, Ordering::Relaxed))
}

fn copy_all(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).expect("a directory");
    for entry in std::fs::read_dir(from).expect("a directory") {
        let entry = entry.expect("an entry");
        let to = to.join(entry.file_name());
        if entry.file_type().expect("a type").is_dir() {
            copy_all(&entry.path(), &to);
        } else {
            std::fs::copy(entry.path(), to).expect("a copy");
        }
    }
}

impl Cluster {
    /// Starts this many nodes, which create a cluster together.
    pub fn start(nodes: usize) -> Cluster {
        Cluster::start_with(nodes, &[])
    }

    /// [`Cluster::start`] with more options for all nodes.
    pub fn start_with(nodes: usize, options: &[&str]) -> Cluster {
        Cluster::start_at(nodes, options, &[])
    }

    /// [`Cluster::start_with`] for nodes with these localities.
    pub fn start_at(nodes: usize, options: &[&str], localities: &[&str]) -> Cluster {
        let localities = localities.iter().map(|at| (*at).to_owned()).collect();
        let dir = tempfile::tempdir().expect("a directory");
        let rpc_addrs = (0..nodes).map(|_| own_addr()).collect();
        let sql_addrs = Arc::new(Mutex::new(vec![String::new(); nodes]));
        let (nodes, options) = ((0..nodes).map(|_| None).collect(), options.iter().map(|o| (*o).to_owned()));
        let mut cluster =
            Cluster { dir, rpc_addrs, nodes, sql_addrs, options: options.collect(), localities };
        cluster.restart_all();
        cluster
    }

    fn spawn(&self, node: usize) -> Node {
        let (expect, join) = (self.rpc_addrs.len().to_string(), self.rpc_addrs.join(","));
        let locality = self.localities.get(node).into_iter().flat_map(|at| ["--locality", at]);
        let arguments = ["--bootstrap-expect", &expect, "--join", &join].into_iter().chain(locality);
        let arguments: Vec<&str> = arguments.chain(self.options.iter().map(String::as_str)).collect();
        let log = std::fs::File::create(self.dir(node).with_extension("log")).expect("a file");
        Node::spawn(&self.dir(node), &self.rpc_addrs[node], &arguments, log.into())
    }

    /// Waits until a node has logged this text since its last restart.
    pub fn wait_for_log(&self, node: usize, text: &str) {
        let begun = std::time::Instant::now();
        loop {
            let log = std::fs::read(self.dir(node).with_extension("log")).expect("a log");
            let log = String::from_utf8_lossy(&log);
            if log.contains(text) {
                return;
            }
            assert!(begun.elapsed() < START_MAX, "{log}");
            std::thread::yield_now();
        }
    }

    /// The address of a node for the other nodes.
    pub fn rpc_addr(&self, node: usize) -> &str {
        &self.rpc_addrs[node]
    }

    /// Starts every node that is not running.
    pub fn restart_all(&mut self) {
        let missing: Vec<usize> = (0..self.nodes.len()).filter(|node| self.nodes[*node].is_none()).collect();
        // Start all before waiting for the first, because they wait for each other.
        for node in &missing {
            self.nodes[*node] = Some(self.spawn(*node));
        }
        missing.into_iter().for_each(|node| self.wait_for(node));
    }

    /// Waits until a node that was started, or has restarted itself, is ready.
    pub fn wait_for(&mut self, node: usize) {
        let started = self.nodes[node].as_mut().expect("started");
        started.wait_until_ready();
        started.addr.clone_into(&mut self.sql_addrs.lock().expect("no panic")[node]);
    }

    /// The SQL addresses of the nodes, updated after each restart.
    pub fn sql_addrs(&self) -> Arc<Mutex<Vec<String>>> {
        self.sql_addrs.clone()
    }

    /// Gives all stopped nodes new addresses, as happens to pods.
    pub fn relocate(&mut self) {
        for (node, addr) in self.nodes.iter().zip(&mut self.rpc_addrs) {
            if node.is_none() {
                *addr = own_addr();
            }
        }
    }

    /// Deletes the data of a stopped node.
    pub fn wipe(&self, node: usize) {
        assert!(self.nodes[node].is_none());
        std::fs::remove_dir_all(self.dir.path().join(node.to_string())).expect("its directory");
    }

    /// Copies the data directory of a stopped node.
    pub fn copy(&self, node: usize) -> tempfile::TempDir {
        assert!(self.nodes[node].is_none());
        let copy = tempfile::tempdir().expect("a directory");
        copy_all(&self.dir.path().join(node.to_string()), copy.path());
        copy
    }

    /// Replaces the data directory of a stopped node with a copy.
    pub fn restore(&self, node: usize, copy: &tempfile::TempDir) {
        self.wipe(node);
        copy_all(copy.path(), &self.dir.path().join(node.to_string()));
    }

    /// The output of `holdfast node ls` at one node.
    pub fn node_ls(&self, node: usize) -> String {
        self.command(node, "ls")
    }

    /// The output of `holdfast node status` at one node.
    pub fn node_status(&self, node: usize) -> String {
        self.command(node, "status")
    }

    /// The error of a `holdfast node` command that must fail.
    pub fn refused_command(&self, node: usize, arguments: &[&str]) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_holdfast"));
        let command = command.arg("node").args(arguments).args(["--rpc-addr", &self.rpc_addrs[node]]);
        let done = command.output().expect("it runs");
        assert_eq!(done.status.code(), Some(1), "{}", String::from_utf8_lossy(&done.stdout));
        String::from_utf8(done.stderr).expect("text")
    }

    /// Replaces the options of [`Cluster::start_with`], for nodes that start from now on.
    pub fn set_options(&mut self, options: &[&str]) {
        self.options = options.iter().map(|option| (*option).to_owned()).collect();
    }

    fn command(&self, node: usize, what: &str) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_holdfast"));
        let done =
            command.args(["node", what, "--rpc-addr", &self.rpc_addrs[node]]).output().expect("it runs");
        assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
        String::from_utf8(done.stdout).expect("text")
    }

    /// Runs `holdfast debug …` at one node. Returns the exit status, and standard output followed by standard error.
    pub fn debug(&self, node: usize, arguments: &[&str]) -> (i32, String) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_holdfast"));
        let command = command.arg("debug").args(arguments).args(["--rpc-addr", &self.rpc_addrs[node]]);
        let done = command.output().expect("it runs");
        (
            done.status.code().expect("no signal"),
            String::from_utf8([done.stdout, done.stderr].concat()).expect("text"),
        )
    }

    /// The data directory of a node.
    pub fn dir(&self, node: usize) -> std::path::PathBuf {
        self.dir.path().join(node.to_string())
    }

    /// Starts a node that was killed, and does not wait until it is ready.
    pub fn restart_in_background(&mut self, node: usize) {
        self.nodes[node] = Some(self.spawn(node));
    }

    /// Removes a node with `holdfast node decommission` at another one, and waits until its process has ended.
    pub fn decommission(&mut self, node: usize, through: usize) {
        let id = self.id(node).to_string();
        let mut command = Command::new(env!("CARGO_BIN_EXE_holdfast"));
        let command = command.args(["node", "decommission", &id, "--rpc-addr", &self.rpc_addrs[through]]);
        let done = command.output().expect("it runs");
        assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
        let mut node = self.nodes[node].take().expect("it runs");
        assert!(node.child.wait().expect("it ends").success());
    }

    /// Starts a node that is not running, and waits until it has stopped by itself.
    pub fn restart_until_it_stops(&mut self, node: usize) {
        let node = self.spawn(node);
        // Its output ends with the process.
        let end = std::iter::repeat_with(|| node.ready.recv_timeout(START_MAX)).find_map(Result::err);
        assert_eq!(end, Some(mpsc::RecvTimeoutError::Disconnected), "the node stops");
    }

    /// Stops a node with `holdfast node drain`.
    pub fn drain_by_command(&mut self, node: usize) {
        self.command(node, "drain");
        let mut node = self.nodes[node].take().expect("it runs");
        assert!(node.child.wait().expect("it ends").success());
    }

    /// Sends a signal to a node.
    pub fn signal(&self, node: usize, signal: libc::c_int) {
        let node = self.nodes[node].as_ref().expect("it runs");
        let pid = libc::pid_t::try_from(node.child.id()).expect("a pid");
        // SAFETY: a plain system call. The child has not been waited for, so the pid still belongs to it.
        assert_eq!(unsafe { libc::kill(pid, signal) }, 0);
    }

    /// Whether `/readyz` of a node returns 200.
    pub fn is_ready(&self, node: usize) -> bool {
        let node = self.nodes[node].as_ref().expect("it runs");
        let mut stream = TcpStream::connect(&node.http_addr).expect("it listens");
        stream.write_all(b"GET /readyz HTTP/1.0\r\n\r\n").expect("it listens");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).expect("an answer");
        answer.split(' ').nth(1) == Some("200")
    }

    /// The node id of a node.
    pub fn id(&self, node: usize) -> i64 {
        self.nodes[node].as_ref().expect("it runs").id
    }

    /// The node with this node id.
    pub fn find(&self, id: i64) -> usize {
        let found = self.nodes.iter().position(|node| node.as_ref().is_some_and(|node| node.id == id));
        found.expect("it runs")
    }

    /// Stops a node with SIGTERM.
    pub fn drain(&mut self, node: usize) {
        self.signal(node, libc::SIGTERM);
        let mut node = self.nodes[node].take().expect("it runs");
        assert!(node.child.wait().expect("it ends").success());
    }

    /// Adds a node with an empty disk.
    pub fn join(&mut self) {
        let join = self.rpc_addrs.join(",");
        self.rpc_addrs.push(own_addr());
        let node = self.nodes.len();
        let dir = self.dir.path().join(node.to_string());
        let arguments = ["--join", &join].into_iter();
        let arguments: Vec<&str> = arguments.chain(self.options.iter().map(String::as_str)).collect();
        let mut new = Node::spawn(&dir, &self.rpc_addrs[node], &arguments, Stdio::null());
        new.wait_until_ready();
        self.sql_addrs.lock().expect("no panic").push(new.addr.clone());
        self.nodes.push(Some(new));
    }

    /// `kill -9`
    pub fn kill(&mut self, node: usize) {
        self.nodes[node] = None;
    }

    /// Starts a node that was killed.
    pub fn restart(&mut self, node: usize) {
        self.nodes[node] = Some(self.spawn(node));
        self.wait_for(node);
    }

    /// A session at one node.
    pub async fn connect(&self, node: usize) -> Client {
        self.nodes[node].as_ref().expect("it runs").connect().await
    }

    /// A session at each node that accepts one.
    pub async fn reachable(&self) -> Vec<Client> {
        let mut clients = Vec::new();
        for node in self.nodes.iter().flatten() {
            clients.extend(node.try_connect().await.ok());
        }
        clients
    }
}
