//! `holdfast demo`: a cluster of child processes on loopback, for trying Holdfast out.

mod free_ports;
mod log_file;
pub mod regions;

use std::io::{BufRead as _, BufReader};
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, ExitStatus, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail, ensure};
use tokio::sync::mpsc;

use self::free_ports::FreePorts;
use self::log_file::LogFile;
use crate::options::{DemoOptions, WrongOption};

/// The directory of the logs, beside the data of the nodes.
const LOGS: &str = "logs";
/// After this time without progress, the demo says where to find out what the nodes wait for.
const SLOW_START: Duration = Duration::from_secs(20);
/// Tells a node its position, so that node 1 has the first port, node 2 the next one, and so on.
const RANK_VARIABLE: &str = "HOLDFAST_DEMO_RANK";

/// Starts the nodes, and prints how to connect. Stops them at Ctrl-C or SIGTERM, or when nobody reads the output.
pub fn run(options: &DemoOptions) -> Result<()> {
    if options.nodes == 0 {
        return Err(WrongOption("--nodes must be at least 1".to_owned()).into());
    }
    if options.regions && usize::from(options.nodes) < regions::NAMES.len() {
        return Err(WrongOption("--regions needs at least 3 nodes".to_owned()).into());
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let done = runtime.block_on(demo(options));
    // Does not wait for the threads that watch the input and the output.
    runtime.shutdown_background();
    done
}

/// The position of this node in the demo that has started it, if any.
///
/// # Errors
/// If the variable is malformed.
pub fn founder_rank() -> Result<Option<u16>> {
    let rank = std::env::var(RANK_VARIABLE).ok().map(|text| text.parse::<u16>()).transpose();
    rank.with_context(|| format!("{RANK_VARIABLE} must be a number from 0 to 65535"))
}

async fn demo(options: &DemoOptions) -> Result<()> {
    use tokio::signal::unix::{SignalKind, signal};
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let temporary = match options.data_dir {
        Some(_) => None,
        None => Some(tempfile::Builder::new().prefix("holdfast-demo-").tempdir()?),
    };
    let dir = match (&options.data_dir, &temporary) {
        (Some(dir), _) => dir.as_path(),
        (None, Some(temporary)) => temporary.path(),
        (None, None) => bail!("no data directory"),
    };
    let mut free_ports = FreePorts::default();
    let specs = specs(options, dir, &mut free_ports)?;
    free_ports.allow_listeners();
    let (sender, mut events) = mpsc::unbounded_channel();
    let mut nodes =
        specs.iter().map(|spec| Node::start(spec, &specs, &sender)).collect::<Result<Vec<_>>>()?;
    let (mut lines, mut starting) = (terminal_lines(), nodes.len());
    let mut output_closed = tokio::task::spawn_blocking(wait_until_output_is_closed);
    loop {
        tokio::select! {
            // Ctrl-C reaches the nodes too. Their end is then no failure.
            biased;
            _ = interrupt.recv() => break,
            _ = terminate.recv() => break,
            _ = &mut output_closed => break,
            Some((at, event)) = events.recv() => match event {
                Event::Ready { id, sql_addr, http_addr } => {
                    (nodes[at].id, nodes[at].sql_addr, nodes[at].http_addr) = (id, sql_addr, http_addr);
                    match starting {
                        0 => nodes[at].print(),
                        1 => print_cluster(&nodes, dir, temporary.is_some()),
                        _ => {}
                    }
                    starting = starting.saturating_sub(1);
                }
                Event::Ended => {
                    let status = nodes[at].reap()?;
                    // The other nodes would wait for it forever.
                    ensure!(
                        starting == 0,
                        "a node did not start ({status}); the reason is above. \
                         If a port is in use, --sql-port moves all ports"
                    );
                    ensure!(nodes.len() > 1, "the node has stopped ({status})");
                    let id = &nodes[at].id;
                    base::outln!("\nnode {id} has stopped ({status}). Press Enter to restart it.");
                }
            },
            Some(line) = lines.recv() => match line.trim().strip_prefix("kill") {
                Some(name) => kill(&mut nodes, name.trim())?,
                None => {
                    for at in 0..nodes.len() {
                        if nodes[at].ended {
                            nodes[at] = Node::start(&specs[at], &specs, &sender)?;
                        }
                    }
                }
            },
            () = tokio::time::sleep(SLOW_START), if starting > 0 => {
                base::errln!("The nodes are still starting. Their logs are in {}.", dir.join(LOGS).display());
            }
        }
    }
    base::outln!("\nstopping");
    // All at once: if they stopped one after the other, the last ones would wait for a quorum.
    nodes.iter().for_each(Node::terminate);
    nodes.iter_mut().try_for_each(Node::wait_for_end)
}

/// Prints how to connect. Called when all nodes serve.
fn print_cluster(nodes: &[Node], dir: &Path, temporary: bool) {
    let count = match nodes.len() {
        1 => "1 node".to_owned(),
        n => format!("{n} nodes"),
    };
    base::outln!("\nHoldfast is running: {count} on this machine.");
    let mut by_id: Vec<&Node> = nodes.iter().collect();
    by_id.sort_by_key(|node| (node.region, &node.id));
    by_id.into_iter().for_each(Node::print);
    base::outln!("  console   http://{}/", nodes[0].http_addr);
    base::outln!("  metrics   http://{}/metrics", nodes[0].http_addr);
    base::outln!("  logs      {}", dir.join(LOGS).display());
    if nodes.len() > 1 {
        base::outln!("  kill      type `kill N` here, where N is the number or the SQL port of a node");
    }
    if nodes[0].region.is_some() {
        base::outln!("  regions   round trips: {}. `kill asia` kills a whole region", regions::describe());
    }
    base::outln!("  stop      Ctrl-C");
    if temporary {
        base::outln!("The data will be deleted at the end. Use --data-dir DIR to keep them.");
    } else {
        base::outln!("The data are in {}.", dir.display());
    }
}

/// Sends SIGKILL to the node with this id or SQL port, or to all nodes of this region.
fn kill(nodes: &mut [Node], name: &str) -> Result<()> {
    let port = format!(":{name}");
    let serving = nodes.iter_mut().filter(|node| !node.ended && !node.id.is_empty());
    let named: Vec<&mut Node> = serving
        .filter(|node| node.id == name || node.sql_addr.ends_with(&port) || node.region == Some(name))
        .collect();
    if named.is_empty() {
        base::outln!("`kill` needs the number or the SQL port of a running node, as in `kill 2`.");
    }
    named.into_iter().try_for_each(|node| node.child.kill().context("cannot kill the node"))
}

/// Receives each line that is typed on the terminal.
fn terminal_lines() -> mpsc::UnboundedReceiver<String> {
    let (typed, lines) = mpsc::unbounded_channel();
    tokio::task::spawn_blocking(move || {
        for line in std::io::stdin().lines() {
            if !line.is_ok_and(|line| typed.send(line).is_ok()) {
                return;
            }
        }
    });
    lines
}

/// Returns when nobody can read standard output any more, as after `| head`. For a file, it never returns.
fn wait_until_output_is_closed() {
    // Without any events, poll reports only an error or a hangup.
    let mut output = libc::pollfd { fd: libc::STDOUT_FILENO, events: 0, revents: 0 };
    // SAFETY: a plain system call with one valid entry. It fails if a signal interrupts it, and is then repeated.
    while unsafe { libc::poll(&raw mut output, 1, -1) } <= 0 {}
}

/// The directory and the addresses of a node.
struct NodeSpec {
    compatibility: Option<String>,
    number: usize,
    dir: PathBuf,
    external_io_dir: PathBuf,
    log: PathBuf,
    sql_addr: String,
    rpc_addr: String,
    http_addr: String,
    region: Option<&'static str>,
}

fn specs(options: &DemoOptions, dir: &Path, free_ports: &mut FreePorts) -> Result<Vec<NodeSpec>> {
    let addr = |port: u16| format!("127.0.0.1:{port}");
    let spec = |number: u16| {
        // All ports move with --sql-port, so that two demos with different SQL ports can run at once.
        let mut port = |base: u16| -> Result<u16> {
            if options.sql_port == 0 {
                return free_ports.reserve().context("cannot find a free port");
            }
            let port = u32::from(base) + u32::from(options.sql_port) + u32::from(number);
            let port = port.checked_sub(5433).and_then(|port| u16::try_from(port).ok());
            port.with_context(|| {
                format!("--sql-port {}: the other ports would be out of range", options.sql_port)
            })
        };
        let sql_port = port(5433)?;
        Ok(NodeSpec {
            compatibility: options.compatibility.clone(),
            number: usize::from(number),
            dir: dir.join(format!("node{}", number + 1)),
            // One for all, so that each node can read the files of the others.
            external_io_dir: options.external_io_dir.clone().unwrap_or_else(|| dir.join("external")),
            // Named after the port, because the id is not known yet.
            log: dir.join(LOGS).join(format!("{sql_port}.log")),
            sql_addr: addr(sql_port),
            rpc_addr: addr(port(7433)?),
            http_addr: addr(port(8433)?),
            region: options.regions.then(|| regions::of(usize::from(number))),
        })
    };
    (0..options.nodes).map(spec).collect()
}

enum Event {
    Ready { id: String, sql_addr: String, http_addr: String },
    Ended,
}

/// A node in a child process.
struct Node {
    /// Its node id in the cluster; empty until it serves.
    id: String,
    child: Child,
    log: LogFile,
    sql_addr: String,
    http_addr: String,
    ended: bool,
    region: Option<&'static str>,
}

impl Node {
    /// Starts a node. Its events carry its index in `all`.
    fn start(
        spec: &NodeSpec,
        all: &[NodeSpec],
        events: &mpsc::UnboundedSender<(usize, Event)>,
    ) -> Result<Node> {
        let binary = std::env::current_exe().context("cannot find the holdfast binary")?;
        let mut command = Command::new(binary);
        command.arg("start").arg("--data-dir").arg(&spec.dir);
        command.arg("--external-io-dir").arg(&spec.external_io_dir);
        command.args(["--sql-addr", &spec.sql_addr]);
        command.args(["--rpc-addr", &spec.rpc_addr]);
        command.args(["--http-addr", &spec.http_addr]);
        command.args(spec.compatibility.iter().map(|name| format!("--compatibility={name}")));
        command.args(["--bootstrap-expect", &all.len().to_string(), "--insecure"]);
        command.env(RANK_VARIABLE, spec.number.to_string());
        // These may be set for another cluster, and conflict with --insecure.
        command.env_remove("HOLDFAST_CERTS_DIR").env_remove("HOLDFAST_HBA_FILE");
        if all.len() > 1 {
            let join: Vec<&str> = all.iter().map(|spec| spec.rpc_addr.as_str()).collect();
            command.args(["--join", &join.join(",")]);
            if spec.region.is_some() {
                command.args(["--locality", &regions::locality(spec.number)]);
                command.env(regions::VARIABLE, regions::round_trips(spec.number, &join));
            }
        }
        let log = LogFile::open(&spec.log)?;
        command.stderr(log.writer()?);
        let mut child =
            command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn().context("cannot start a node")?;
        let stdout = child.stdout.take().context("a node without standard output")?;
        let (number, pid, events) = (spec.number, child.id(), events.clone());
        tokio::task::spawn_blocking(move || {
            // Sending fails only when the demo is ending.
            if let Some(ready) = wait_until_ready(stdout) {
                let _over = events.send((number, ready));
            }
            wait_for_end(pid);
            let _over = events.send((number, Event::Ended));
        });
        let (id, sql_addr, http_addr) = Default::default();
        Ok(Node { id, child, log, sql_addr, http_addr, ended: false, region: spec.region })
    }

    fn print(&self) {
        let (id, addr, pid) = (&self.id, &self.sql_addr, self.child.id());
        let region = self.region.map(|region| format!("{region:6}")).unwrap_or_default();
        base::outln!(
            "  node {id}    {region}psql postgres://root@{addr}/holdfast     to kill it: kill -9 {pid}"
        );
    }

    /// SIGTERM.
    fn terminate(&self) {
        if let (false, Ok(pid)) = (self.ended, libc::pid_t::try_from(self.child.id())) {
            // SAFETY: a plain system call. The child has not been waited for, so the pid still belongs to it.
            let _gone = unsafe { libc::kill(pid, libc::SIGTERM) };
        }
    }

    /// Waits until the process has ended. If it has failed, and was not killed, shows the reason from its log.
    fn reap(&mut self) -> Result<ExitStatus> {
        let status = self.child.wait()?;
        self.ended = true;
        if !has_stopped_on_request(status) && status.signal() != Some(libc::SIGKILL) {
            self.log.show_end()?;
        }
        Ok(status)
    }

    fn wait_for_end(&mut self) -> Result<()> {
        if self.ended {
            return Ok(());
        }
        let status = self.reap()?;
        if has_stopped_on_request(status) {
            Ok(())
        } else {
            Err(anyhow!("node {} ended with {status}", self.id))
        }
    }
}

/// A node that has only just been started has no handlers for signals yet, so SIGINT or SIGTERM ends it directly.
fn has_stopped_on_request(status: ExitStatus) -> bool {
    status.success() || matches!(status.signal(), Some(libc::SIGINT | libc::SIGTERM))
}

/// Reads a node's output until it serves; `None` if it ends before that.
fn wait_until_ready(stdout: ChildStdout) -> Option<Event> {
    let (mut id, mut sql_addr, mut http_addr) = (String::new(), String::new(), String::new());
    for line in BufReader::new(stdout).lines() {
        match line.ok()?.split_once('=') {
            Some(("node_id", value)) => value.clone_into(&mut id),
            Some(("sql_addr", value)) => value.clone_into(&mut sql_addr),
            Some(("http_addr", value)) => value.clone_into(&mut http_addr),
            Some(_) => {}
            None => return Some(Event::Ready { id, sql_addr, http_addr }),
        }
    }
    None
}

/// Returns when a child process has ended. The owner must still wait for it.
fn wait_for_end(pid: u32) {
    // SAFETY: waitid with WNOWAIT does not reap the child; `info` is plain memory.
    unsafe {
        let mut info: libc::siginfo_t = std::mem::zeroed();
        libc::waitid(libc::P_PID, pid, &mut info, libc::WEXITED | libc::WNOWAIT);
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if !self.ended {
            // Only after an error: no node may be left running.
            let _ = self.child.kill();
            let _ = self.child.wait();
        }
    }
}
