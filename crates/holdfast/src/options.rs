//! The options of commands. Flags take precedence over `HOLDFAST_…` variables, then comes the configuration file, then
//! defaults.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use clap::{Args, Subcommand};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};

/// Invalid or contradictory options: exit status 2.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct WrongOption(pub String);

/// Commands for running nodes.
#[derive(Subcommand, Debug)]
pub enum NodeCommand {
    /// List the nodes of the cluster.
    Ls(NodeOptions),
    /// Show how many replicas, leaders and bytes each node has, and the cluster version.
    Status(NodeOptions),
    /// Stop a node: it lets open transactions finish and transfers its leaseholders to other nodes first.
    Drain(NodeOptions),
    /// Remove nodes from the cluster. Their replicas move to the other nodes first, while they continue to serve. Then they
    /// stop. The command waits until that is done; Ctrl-C ends only the waiting.
    Decommission(DepartureOptions),
    /// Keep nodes that `decommission` has not removed yet.
    Recommission(DepartureOptions),
    /// Show or change what a node logs. The change lasts until the node restarts.
    LogLevel(crate::logging::LogLevelOptions),
}

/// Options of the commands that remove nodes.
#[derive(Args, Debug)]
pub struct DepartureOptions {
    /// The ids of the nodes, as `holdfast node ls` shows them.
    #[arg(required = true, value_name = "ID")]
    pub nodes: Vec<u64>,
    /// Any node of the cluster.
    #[command(flatten)]
    pub through: NodeOptions,
}

/// The node that a command is for.
#[derive(Args, Debug)]
pub struct NodeOptions {
    /// The rpc address of the node.
    #[arg(long, env = "HOLDFAST_RPC_ADDR", default_value = "127.0.0.1:7433", value_name = "HOST:PORT")]
    pub rpc_addr: String,
    /// For a secure cluster: a directory with ca.crt, and the certificate and key of the client root or of a node.
    #[arg(long, env = "HOLDFAST_CERTS_DIR", value_name = "DIR")]
    pub certs_dir: Option<PathBuf>,
    /// The address comes from the cluster, and not from the user.
    #[arg(skip)]
    pub is_listed: bool,
}

/// Options of `holdfast start`.
#[derive(Args, Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case", deny_unknown_fields)]
pub struct StartOptions {
    /// Data directory of the node. Created if it does not exist.
    #[arg(long, env = "HOLDFAST_DATA_DIR", value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
    /// Address for PostgreSQL clients; port 0 means any free port [default: 127.0.0.1:5433].
    #[arg(long, env = "HOLDFAST_SQL_ADDR", value_name = "HOST:PORT")]
    pub sql_addr: Option<String>,
    /// Address for other nodes [default: 127.0.0.1:7433].
    #[arg(long, env = "HOLDFAST_RPC_ADDR", value_name = "HOST:PORT")]
    pub rpc_addr: Option<String>,
    /// Address for health checks and metrics [default: 127.0.0.1:8433].
    #[arg(long, env = "HOLDFAST_HTTP_ADDR", value_name = "HOST:PORT")]
    pub http_addr: Option<String>,
    /// More host names under which an insecure node shows its console. It always accepts IP addresses, localhost, and the
    /// names in its HTTP, rpc and advertised addresses.
    #[arg(long, env = "HOLDFAST_HTTP_HOSTS", value_name = "NAME,...", value_delimiter = ',')]
    pub http_hosts: Vec<String>,
    /// Address at which other nodes reach this one [default: the rpc address].
    #[arg(long, env = "HOLDFAST_ADVERTISE_ADDR", value_name = "HOST:PORT")]
    pub advertise_addr: Option<String>,
    /// Rpc addresses of the nodes to create a cluster with, or of a cluster to join. After the first start they are
    /// used only if no other node can be reached at its last known address.
    #[arg(long, env = "HOLDFAST_JOIN", value_name = "HOST:PORT,...", value_delimiter = ',')]
    pub join: Vec<String>,
    /// Create a new cluster when this many nodes have found each other. Ignored after the first start.
    #[arg(long, env = "HOLDFAST_BOOTSTRAP_EXPECT", value_name = "N")]
    pub bootstrap_expect: Option<u32>,
    /// Location of the node, from the largest area to the smallest, such as region=eu,zone=a. The replicas of a range are
    /// placed in different areas.
    #[arg(long, env = "HOLDFAST_LOCALITY", value_name = "KEY=VALUE,...")]
    pub locality: Option<String>,
    /// In a pod: the name of its Kubernetes node. The region and zone of that node are the locality, unless --locality is
    /// given.
    #[arg(long, env = "HOLDFAST_KUBERNETES_NODE", value_name = "NAME")]
    pub kubernetes_node: Option<String>,
    /// In a pod of a StatefulSet: the name of the pod. If the StatefulSet is scaled in, the node decommissions itself before
    /// it stops.
    #[arg(long, env = "HOLDFAST_KUBERNETES_POD", value_name = "NAME")]
    pub kubernetes_pod: Option<String>,
    /// Greatest allowed difference between the clocks of two nodes [default: 250ms].
    #[arg(long, env = "HOLDFAST_MAX_OFFSET", value_name = "DURATION")]
    pub max_offset: Option<String>,
    /// After a large step of their clocks, the machines must agree on the new time for this long before the node follows
    /// [default: 1min].
    #[arg(long, env = "HOLDFAST_CLOCK_STEP_WAIT", value_name = "DURATION")]
    pub clock_step_wait: Option<String>,
    /// Run this far ahead of the machine's clock, also in now(). Only for a cluster that has stored timestamps of the future:
    /// read the runbook "Wrong clock" first.
    #[arg(long, env = "HOLDFAST_CLOCK_LEAD", value_name = "DURATION")]
    pub clock_lead: Option<String>,
    /// Serve without encryption, accept any existing user without a password, and check no privileges.
    #[arg(long, env = "HOLDFAST_INSECURE", conflicts_with = "certs_dir")]
    pub insecure: bool,
    /// Directory with ca.crt, node.crt and node.key (or tls.crt and tls.key). `holdfast cert` makes them. Changed files
    /// apply within seconds, or at once after SIGHUP.
    #[arg(long, env = "HOLDFAST_CERTS_DIR", value_name = "DIR")]
    pub certs_dir: Option<PathBuf>,
    /// Rules for logins in the format of pg_hba.conf [default: TLS, and a client certificate or the password].
    #[arg(long, env = "HOLDFAST_HBA_FILE", value_name = "FILE")]
    pub hba_file: Option<PathBuf>,
    /// File for the audit log, as JSON lines. The SQL setting audit_log says what is recorded [default: the log].
    #[arg(long, env = "HOLDFAST_AUDIT_FILE", value_name = "FILE")]
    pub audit_file: Option<PathBuf>,
    /// Bucket or directory to which the audit log is uploaded every ten seconds, such as s3://… [default: none].
    #[arg(long, env = "HOLDFAST_AUDIT_STORE", value_name = "URL", hide_env_values = true)]
    pub audit_store: Option<String>,
    /// Where named secrets are: a directory with a file for each, or exec:PROGRAM, which gets a name and prints the value
    /// [default: none].
    #[arg(long, env = "HOLDFAST_SECRETS", value_name = "SOURCE")]
    pub secrets: Option<String>,
    /// File with the key that encrypts the data directory: 32 bytes, raw, in hex or in base64. `openssl rand -hex 32` makes
    /// one. A directory is encrypted from its first start, or never.
    #[arg(long, env = "HOLDFAST_ENCRYPTION_KEY_FILE", value_name = "FILE")]
    pub encryption_key_file: Option<PathBuf>,
    /// File with the key that the data directory has had so far, to change it to that of --encryption-key-file. It is
    /// needed for one start.
    #[arg(long, env = "HOLDFAST_OLD_ENCRYPTION_KEY_FILE", value_name = "FILE")]
    pub old_encryption_key_file: Option<PathBuf>,
    /// The name of the secret that has the key, in place of --encryption-key-file. The start waits for its value.
    #[arg(long, env = "HOLDFAST_ENCRYPTION_KEY_SECRET", value_name = "NAME")]
    pub encryption_key_secret: Option<String>,
    /// The name of the secret that has the old key, in place of --old-encryption-key-file.
    #[arg(long, env = "HOLDFAST_OLD_ENCRYPTION_KEY_SECRET", value_name = "NAME")]
    pub old_encryption_key_secret: Option<String>,
    /// How often an encrypted directory gets a new data key, with which its files are rewritten; 0s means only when the key
    /// changes [default: 7d].
    #[arg(long, env = "HOLDFAST_DATA_KEY_LIFETIME", value_name = "DURATION")]
    pub data_key_lifetime: Option<String>,
    /// Directory for backups, and for the files of COPY FROM: nodelocal://ID/PATH is PATH below this directory of the node
    /// with that id. Created if it does not exist [default: none].
    #[arg(long, env = "HOLDFAST_EXTERNAL_IO_DIR", value_name = "DIR")]
    pub external_io_dir: Option<PathBuf>,
    /// Where subscriptions and changefeeds may connect: names, *.DOMAIN, addresses, networks such as 10.0.0.0/8, or *
    /// [default: nowhere; with --insecure anywhere].
    #[arg(
        long,
        env = "HOLDFAST_ALLOWED_DESTINATIONS",
        value_name = "HOST[:PORT],...",
        value_delimiter = ','
    )]
    pub allowed_destinations: Option<Vec<String>>,
    /// HTTP proxy for buckets, changefeeds and subscriptions, such as http://proxy.example.com:3128 [default: none].
    #[arg(long, env = "HOLDFAST_OUTBOUND_PROXY", value_name = "URL", hide_env_values = true)]
    pub outbound_proxy: Option<String>,
    /// Hosts that are reached without the proxy, written as for --allowed-destinations [default: none].
    #[arg(
        long,
        env = "HOLDFAST_OUTBOUND_PROXY_BYPASS",
        value_name = "HOST[:PORT],...",
        value_delimiter = ','
    )]
    pub outbound_proxy_bypass: Option<Vec<String>>,
    /// Default of the setting `compatibility`. With postgresql-18, sessions see the version number, the system tables
    /// and the isolation levels of PostgreSQL 18 [default: holdfast].
    #[arg(long, env = "HOLDFAST_COMPATIBILITY", value_name = "NAME", value_parser = server::Compatibility::NAMES, hide_possible_values = true)]
    pub compatibility: Option<String>,
    /// Greatest number of client connections [default: 10000].
    #[arg(long, env = "HOLDFAST_MAX_CONNECTIONS", value_name = "N")]
    pub max_connections: Option<usize>,
    /// How many of these connections only superusers get [default: 3; at most half of them].
    #[arg(long, env = "HOLDFAST_SUPERUSER_RESERVED_CONNECTIONS", value_name = "N")]
    pub superuser_reserved_connections: Option<usize>,
    /// Greatest size of a statement [default: 128MB; less in a container below 8 GiB].
    #[arg(long, env = "HOLDFAST_MAX_STATEMENT_BYTES", value_name = "BYTES", value_parser = byte_size::flag::<usize>)]
    #[serde(deserialize_with = "size")]
    pub max_statement_bytes: Option<usize>,
    /// Memory of the whole process, from which the other sizes follow [default: the limit of its cgroup].
    #[arg(long, env = "HOLDFAST_PROCESS_BYTES", value_name = "BYTES", value_parser = byte_size::flag::<u64>)]
    #[serde(deserialize_with = "size")]
    pub process_bytes: Option<u64>,
    /// Memory for the queries and write buffers of all sessions together [default: a fifth of the
    /// container's limit; without a limit 2GB].
    #[arg(long, env = "HOLDFAST_MEMORY_BYTES", value_name = "BYTES", value_parser = byte_size::flag::<u64>)]
    #[serde(deserialize_with = "size")]
    pub memory_bytes: Option<u64>,
    /// Memory for the block cache and the cache of columns [default: a quarter of the container's limit, or an eighth below 4 GiB;
    /// without a limit an eighth of the machine's memory].
    #[arg(long, env = "HOLDFAST_CACHE_BYTES", value_name = "BYTES", value_parser = byte_size::flag::<u64>)]
    #[serde(deserialize_with = "size")]
    pub cache_bytes: Option<u64>,
    /// Size at which recent writes are flushed from memory to a file [default: 16 MiB for each core; at most a
    /// 64th of the memory, and 256 MiB].
    #[arg(long, env = "HOLDFAST_MEMTABLE_BYTES", value_name = "BYTES", value_parser = byte_size::flag::<u64>)]
    #[serde(deserialize_with = "size")]
    pub memtable_bytes: Option<u64>,
    /// How many compactions of data files run at once [default: half of the cores; at least 2].
    #[arg(long, env = "HOLDFAST_COMPACTION_THREADS", value_name = "N")]
    pub compaction_threads: Option<u16>,
    /// Greatest number of open data files; the limit of the process may allow fewer [default: 8192 for each GiB of memory].
    #[arg(long, env = "HOLDFAST_MAX_OPEN_FILES", value_name = "N")]
    pub max_open_files: Option<u32>,
    /// How long old versions of rows are kept [default: 4h].
    #[arg(long, env = "HOLDFAST_GC_TTL", value_name = "DURATION")]
    pub gc_ttl: Option<String>,
    /// How long the node goes on accepting connections after SIGTERM, while /readyz says that it is not ready [default: 0s].
    #[arg(long, env = "HOLDFAST_DRAIN_WAIT", value_name = "DURATION")]
    pub drain_wait: Option<String>,
    /// How long open transactions may take to finish after SIGTERM, before their sessions are ended [default: 20s].
    #[arg(long, env = "HOLDFAST_DRAIN_TIMEOUT", value_name = "DURATION")]
    pub drain_timeout: Option<String>,
    /// How long the node goes on serving after SIGTERM while one of its ranges would lose its quorum without it [default: 0s;
    /// with --kubernetes-pod or under systemd 5min].
    #[arg(long, env = "HOLDFAST_DRAIN_QUORUM_TIMEOUT", value_name = "DURATION")]
    pub drain_quorum_timeout: Option<String>,
    /// How long a node may be silent before its replicas are rebuilt on other nodes [default: 5min].
    #[arg(long, env = "HOLDFAST_DEAD_AFTER", value_name = "DURATION")]
    pub dead_after: Option<String>,
    /// Size on disk at which a range is split [default: 256MB].
    #[arg(long, env = "HOLDFAST_RANGE_MAX_BYTES", value_name = "BYTES", value_parser = byte_size::flag::<u64>)]
    #[serde(deserialize_with = "size")]
    pub range_max_bytes: Option<u64>,
    /// Requests per second at which a range is split, if the cluster has several nodes; 0 means never [default: by CPU time].
    #[arg(long, env = "HOLDFAST_RANGE_MAX_REQUESTS", value_name = "N")]
    pub range_max_requests: Option<u64>,
    /// How long small neighbouring ranges must have had few requests before they are merged [default: 5min].
    #[arg(long, env = "HOLDFAST_MERGE_AFTER", value_name = "DURATION")]
    pub merge_after: Option<String>,
    /// How often the size of a range without writes is checked, to split it; at most once a second [default: 1min].
    #[arg(long, env = "HOLDFAST_SIZE_CHECK_INTERVAL", value_name = "DURATION")]
    pub size_check_interval: Option<String>,
    /// How much data the node sends to new replicas in a second; 0 means no limit [default: 32MB].
    #[arg(long, env = "HOLDFAST_REBALANCE_RATE", value_name = "BYTES", value_parser = byte_size::flag::<u64>)]
    #[serde(deserialize_with = "size")]
    pub rebalance_rate: Option<u64>,
    /// Do not raise the cluster version above this one, so that nodes can go back to the binary of that version. One node
    /// with this option is enough.
    #[arg(long, env = "HOLDFAST_HOLD_VERSION", value_name = "N")]
    pub hold_version: Option<u32>,
    /// Each range and each table with indexes is checked in the background once in this time; 0s means never [default: 24h].
    #[arg(long, env = "HOLDFAST_CHECK_INTERVAL", value_name = "DURATION")]
    pub check_interval: Option<String>,
    /// Disk space for the history of metrics, statements, sessions and events; 0 turns it off and deletes it [default: 64MB].
    #[arg(long, env = "HOLDFAST_HISTORY_BYTES", value_name = "BYTES", value_parser = byte_size::flag::<u64>)]
    #[serde(deserialize_with = "size")]
    pub history_bytes: Option<u64>,
    /// Write logs as JSON, one object per line.
    #[arg(long, env = "HOLDFAST_LOG_JSON")]
    pub log_json: bool,
    /// Log statements that take at least this long. The SQL setting log_min_duration_statement replaces it [default: none].
    #[arg(long, env = "HOLDFAST_LOG_MIN_DURATION_STATEMENT", value_name = "DURATION")]
    pub log_min_duration_statement: Option<String>,
    /// Send traces to this OpenTelemetry collector, by OTLP over gRPC [default: OTEL_EXPORTER_OTLP_ENDPOINT, or none].
    #[arg(long, env = "HOLDFAST_OTLP_ENDPOINT", value_name = "http://HOST:PORT")]
    pub otlp_endpoint: Option<String>,
    /// Share of the transactions without a traceparent that are traced, from 0 to 1 [default: 0.01].
    #[arg(long, env = "HOLDFAST_TRACE_SAMPLE_RATIO", value_name = "RATIO")]
    pub trace_sample_ratio: Option<f64>,
    /// TOML file with these options, named as here but without the leading dashes.
    #[arg(long, env = "HOLDFAST_CONFIG", value_name = "FILE")]
    #[serde(skip)]
    pub config: Option<PathBuf>,
}

/// Options of `holdfast demo`.
#[derive(Args, Debug)]
pub struct DemoOptions {
    /// Number of nodes.
    #[arg(long, default_value_t = 3, default_value_if("regions", "true", "9"), value_name = "N")]
    pub nodes: u16,
    /// Put the nodes into the regions eu, us and asia, with delays between them. The default is then 9 nodes.
    #[arg(long)]
    pub regions: bool,
    /// Keep the data in this directory. Without it, the data are deleted at the end.
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
    /// Directory for backups to nodelocal://, which all nodes share [default: `external` in the directory of the data].
    #[arg(long, value_name = "DIR")]
    pub external_io_dir: Option<PathBuf>,
    /// Default of the setting `compatibility`. With postgresql-18, sessions see the version number, the system tables
    /// and the isolation levels of PostgreSQL 18 [default: holdfast].
    #[arg(long, env = "HOLDFAST_COMPATIBILITY", value_name = "NAME", value_parser = server::Compatibility::NAMES, hide_possible_values = true)]
    pub compatibility: Option<String>,
    /// SQL port of the first node. The other nodes use the next ports.
    #[arg(long, default_value_t = 5433, value_name = "PORT")]
    pub sql_port: u16,
}

impl StartOptions {
    /// Adds the options of the configuration file that are not set by flags or variables.
    ///
    /// # Errors
    /// If the file cannot be read or is invalid.
    pub fn with_file(self) -> Result<StartOptions> {
        let Some(path) = self.config.clone() else { return Ok(self) };
        let file = read(&path)?;
        Ok(StartOptions {
            data_dir: self.data_dir.or(file.data_dir),
            sql_addr: self.sql_addr.or(file.sql_addr),
            rpc_addr: self.rpc_addr.or(file.rpc_addr),
            http_addr: self.http_addr.or(file.http_addr),
            http_hosts: if self.http_hosts.is_empty() { file.http_hosts } else { self.http_hosts },
            advertise_addr: self.advertise_addr.or(file.advertise_addr),
            join: if self.join.is_empty() { file.join } else { self.join },
            bootstrap_expect: self.bootstrap_expect.or(file.bootstrap_expect),
            locality: self.locality.or(file.locality),
            kubernetes_node: self.kubernetes_node.or(file.kubernetes_node),
            kubernetes_pod: self.kubernetes_pod.or(file.kubernetes_pod),
            max_offset: self.max_offset.or(file.max_offset),
            clock_step_wait: self.clock_step_wait.or(file.clock_step_wait),
            clock_lead: self.clock_lead.or(file.clock_lead),
            insecure: self.insecure || (file.insecure && self.certs_dir.is_none()),
            certs_dir: if self.insecure { self.certs_dir } else { self.certs_dir.or(file.certs_dir) },
            hba_file: self.hba_file.or(file.hba_file),
            audit_file: self.audit_file.or(file.audit_file),
            audit_store: self.audit_store.or(file.audit_store),
            secrets: self.secrets.or(file.secrets),
            encryption_key_file: self.encryption_key_file.or(file.encryption_key_file),
            old_encryption_key_file: self.old_encryption_key_file.or(file.old_encryption_key_file),
            encryption_key_secret: self.encryption_key_secret.or(file.encryption_key_secret),
            old_encryption_key_secret: self.old_encryption_key_secret.or(file.old_encryption_key_secret),
            data_key_lifetime: self.data_key_lifetime.or(file.data_key_lifetime),
            external_io_dir: self.external_io_dir.or(file.external_io_dir),
            allowed_destinations: self.allowed_destinations.or(file.allowed_destinations),
            outbound_proxy: self.outbound_proxy.or(file.outbound_proxy),
            outbound_proxy_bypass: self.outbound_proxy_bypass.or(file.outbound_proxy_bypass),
            compatibility: self.compatibility.or(file.compatibility),
            max_connections: self.max_connections.or(file.max_connections),
            superuser_reserved_connections: self
                .superuser_reserved_connections
                .or(file.superuser_reserved_connections),
            max_statement_bytes: self.max_statement_bytes.or(file.max_statement_bytes),
            process_bytes: self.process_bytes.or(file.process_bytes),
            memory_bytes: self.memory_bytes.or(file.memory_bytes),
            cache_bytes: self.cache_bytes.or(file.cache_bytes),
            memtable_bytes: self.memtable_bytes.or(file.memtable_bytes),
            compaction_threads: self.compaction_threads.or(file.compaction_threads),
            max_open_files: self.max_open_files.or(file.max_open_files),
            gc_ttl: self.gc_ttl.or(file.gc_ttl),
            drain_wait: self.drain_wait.or(file.drain_wait),
            drain_timeout: self.drain_timeout.or(file.drain_timeout),
            drain_quorum_timeout: self.drain_quorum_timeout.or(file.drain_quorum_timeout),
            dead_after: self.dead_after.or(file.dead_after),
            range_max_bytes: self.range_max_bytes.or(file.range_max_bytes),
            range_max_requests: self.range_max_requests.or(file.range_max_requests),
            merge_after: self.merge_after.or(file.merge_after),
            size_check_interval: self.size_check_interval.or(file.size_check_interval),
            rebalance_rate: self.rebalance_rate.or(file.rebalance_rate),
            hold_version: self.hold_version.or(file.hold_version),
            check_interval: self.check_interval.or(file.check_interval),
            history_bytes: self.history_bytes.or(file.history_bytes),
            log_json: self.log_json || file.log_json,
            log_min_duration_statement: self.log_min_duration_statement.or(file.log_min_duration_statement),
            otlp_endpoint: self.otlp_endpoint.or(file.otlp_endpoint),
            trace_sample_ratio: self.trace_sample_ratio.or(file.trace_sample_ratio),
            config: Some(path),
        })
    }
}

fn read(path: &Path) -> Result<StartOptions> {
    #[allow(clippy::disallowed_methods)] // Only the binary reads files outside of the data directory.
    let text = std::fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
    toml::from_str(&text).map_err(|error| {
        // The line itself may have a secret.
        let before = error.span().and_then(|span| text.get(..span.start));
        let line = before.map(|before| format!(" (line {})", before.matches('\n').count() + 1));
        WrongOption(format!("{}: {}{}", path.display(), error.message(), line.unwrap_or_default())).into()
    })
}

/// A size in the configuration file: a number, or a string such as `"1GB"`.
fn size<'de, D: Deserializer<'de>, T: TryFrom<u64>>(deserializer: D) -> Result<Option<T>, D::Error> {
    let text = match toml::Value::deserialize(deserializer)? {
        toml::Value::String(text) => text,
        other => other.to_string(),
    };
    byte_size::flag(&text).map(Some).map_err(|why| D::Error::custom(format!("invalid value `{text}`: {why}")))
}

/// Parses a duration such as `250ms`, `30s`, `5min`, `4h`, `7d`.
///
/// # Errors
/// [`WrongOption`] for anything else.
pub fn duration(option: &str, text: &str) -> Result<Duration> {
    base::duration::Syntax::FLAG
        .parse(text)
        .filter(|duration| u64::try_from(duration.as_millis()).is_ok())
        .ok_or_else(|| {
            WrongOption(format!("--{option}: `{text}` is not a duration such as 250ms, 30s or 4h")).into()
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_need_a_unit() {
        assert_eq!(duration("x", "250ms").unwrap(), Duration::from_millis(250));
        assert_eq!(duration("x", "4h").unwrap(), Duration::from_secs(4 * 3600));
        for wrong in ["", "5", "ms", "-1s", "1.5s", "99999999999999999999s", "99999999999999999d"] {
            let error = duration("x", wrong).unwrap_err();
            assert!(error.downcast_ref::<WrongOption>().is_some(), "{wrong}");
        }
    }

    #[test]
    fn flags_take_precedence_over_the_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("holdfast.toml");
        std::fs::write(&path, "sql-addr = \"127.0.0.1:1\"\nrpc-addr = \"127.0.0.1:2\"\ninsecure = true\n")
            .unwrap();
        let flags = StartOptions {
            sql_addr: Some("127.0.0.1:9".into()),
            config: Some(path.clone()),
            ..Default::default()
        };
        let merged = flags.with_file().unwrap();
        assert_eq!(merged.sql_addr.as_deref(), Some("127.0.0.1:9"));
        assert_eq!(merged.rpc_addr.as_deref(), Some("127.0.0.1:2"));
        assert!(merged.insecure);
        std::fs::write(&path, "sql-adr = \"x\"\n").unwrap();
        let error = StartOptions { config: Some(path), ..Default::default() }.with_file().unwrap_err();
        assert!(error.to_string().contains("sql-adr"), "{error}");
    }
}
