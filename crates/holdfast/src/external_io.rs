//! The options for files and servers outside of the cluster, and stores for commands that run without a cluster.

use std::collections::BTreeSet;
use std::io;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result};
use base::NodeId;
use base::env::Env;
use bucket_client::BucketStores;
use clap::Args;
use external_storage::{Folder, Location, Store, Stores as _};
use outbound::{Destinations, Proxy};
use security::secrets::Secrets;

use crate::options::WrongOption;

/// The options with which a command reaches a bucket.
#[derive(Args)]
pub struct BucketOptions {
    /// Where named secrets are: a directory, or exec:PROGRAM [default: none].
    #[arg(long, env = "HOLDFAST_SECRETS", value_name = "SOURCE")]
    secrets: Option<String>,
    /// HTTP proxy for the bucket, such as http://proxy.example.com:3128 [default: none].
    #[arg(long, env = "HOLDFAST_OUTBOUND_PROXY", value_name = "URL", hide_env_values = true)]
    outbound_proxy: Option<String>,
    /// Hosts that are reached without the proxy [default: none].
    #[arg(
        long,
        env = "HOLDFAST_OUTBOUND_PROXY_BYPASS",
        value_name = "HOST[:PORT],...",
        value_delimiter = ','
    )]
    outbound_proxy_bypass: Option<Vec<String>>,
}

impl BucketOptions {
    /// The proxy and the secrets.
    pub fn read(&self, env: &Env) -> Result<(Option<Proxy>, Secrets)> {
        let proxy = proxy(self.outbound_proxy.as_deref(), self.outbound_proxy_bypass.as_deref())?;
        Ok((proxy, crate::secrets::open(env, crate::secrets::source(self.secrets.as_deref())?)))
    }
}

/// Opens a bucket, `file://`, a plain path, or `nodelocal://` below `external_io_dir`, whatever its node.
pub fn open_store(
    env: &Env,
    url: &str,
    external_io_dir: Option<&Path>,
    proxy: Option<Proxy>,
    secrets: Secrets,
) -> Result<Arc<dyn Store>> {
    let existing = |path: &Path| {
        // A mistyped URL ends here too, and may have a secret.
        let shown = external_storage::redact(&path.to_string_lossy());
        std::fs::read_dir(path).with_context(|| format!("cannot read directory {shown}"))?;
        anyhow::Ok(Folder::new(env.clone(), path.to_owned()))
    };
    if let Some(path) = local_path(url) {
        return Ok(Arc::new(existing(path)?));
    }
    match Location::parse(url, NodeId(1)).map_err(|error| WrongOption(error.to_string()))? {
        Location::NodeLocal { path, .. } => {
            let missing = || WrongOption("nodelocal:// needs --external-io-dir DIR".to_owned());
            Ok(Arc::new(existing(external_io_dir.ok_or_else(missing)?)?.within(&path)?))
        }
        location => Ok(BucketStores::new(env.clone(), proxy, secrets).open(&location)?),
    }
}

/// The directory that a URL names, if it is `file://` or a plain path.
pub fn local_path(url: &str) -> Option<&Path> {
    url.strip_prefix("file://").or((!url.contains("://")).then_some(url)).map(Path::new)
}

/// Reads an option that lists hosts.
pub fn destinations(option: &str, entries: Option<&[String]>) -> Result<Option<Destinations>> {
    entries.map(Destinations::parse).transpose().map_err(|entry| {
        WrongOption(format!("--{option}: `{entry}` is not such as db.example.com:5432 or 10.0.0.0/8")).into()
    })
}

/// Reads `--outbound-proxy` and `--outbound-proxy-bypass`. An empty URL means no proxy.
pub fn proxy(url: Option<&str>, bypass: Option<&[String]>) -> Result<Option<Proxy>> {
    let bypass = destinations("outbound-proxy-bypass", bypass)?.unwrap_or_default();
    let Some(url) = url.filter(|url| !url.is_empty()) else { return Ok(None) };
    // The message does not repeat the URL, which may contain a password.
    let wrong =
        || WrongOption("--outbound-proxy must have the form http://[USER:PASSWORD@]HOST:PORT".to_owned());
    Ok(Some(Proxy::parse(url, bypass).ok_or_else(wrong)?))
}

/// Checks `--external-io-dir`, and returns it without links. No URL may reach the files of the node.
pub fn check_dir(dir: &Path, data_dir: &Path) -> Result<PathBuf> {
    let wrong = |why: &str| WrongOption(format!("--external-io-dir {}: {why}", dir.display()));
    let dir = real_path(dir).map_err(|error| wrong(&error.to_string()))?;
    if dir.exists() && !dir.is_dir() {
        return Err(wrong("it is not a directory").into());
    }
    // If the data directory is unusable, opening it says why.
    let real = |path: &Path| real_path(path).unwrap_or_else(|_| path.to_owned());
    let own = ["engine", "tmp", audit_chain::SPOOL_FOLDER].map(|name| real(&data_dir.join(name)));
    if real(data_dir).starts_with(&dir) || own.iter().any(|own| own.starts_with(&dir) || dir.starts_with(own))
    {
        return Err(wrong(
            "it must not contain the data directory, or be in its folders engine, tmp and audit-spool",
        )
        .into());
    }
    Ok(dir)
}

/// Checks that the file or folder of an option is not in `tmp` of the data directory, which each start empties.
pub fn check_not_temporary(option: &str, path: &Path, data_dir: &Path) -> Result<()> {
    match (real_path(path), real_path(&data_dir.join("tmp"))) {
        (Ok(real), Ok(temporary)) if real.starts_with(&temporary) => Err(WrongOption(format!(
            "--{option} {}: it must not be in the folder tmp of the data directory, which each start empties",
            path.display()
        ))
        .into()),
        _ => Ok(()),
    }
}

/// Creates `--external-io-dir`. The node serves without it, so that a lost backup volume is no outage.
pub fn create_dir(dir: &Path) {
    if let Err(error) = std::fs::create_dir_all(dir) {
        tracing::warn!(%error, "cannot create --external-io-dir {}; backups to it will fail", dir.display());
    }
}

/// The entry of the data directory that leads to a directory from [`check_dir`], if there is one.
pub fn entry_of_data_dir(dir: &Path, data_dir: &Path) -> Option<PathBuf> {
    Some(dir.strip_prefix(real_path(data_dir).ok()?).ok()?.iter().next()?.into())
}

/// Whether a path is this folder or lies below it, after links are followed.
pub fn is_within(path: &Path, folder: &Path) -> bool {
    matches!((real_path(path), real_path(folder)), (Ok(path), Ok(folder)) if path.starts_with(&folder))
}

/// Whether one of two paths lies within the other.
pub fn overlaps(one: &Path, other: &Path) -> bool {
    is_within(one, other) || is_within(other, one)
}

/// Whether a tree, or the target of a link at any depth of it, overlaps a folder.
pub fn leads_into(tree: &Path, folder: &Path) -> bool {
    let mut pending = vec![tree.to_path_buf()];
    // Links may form a cycle.
    let mut seen = BTreeSet::new();
    while let Some(path) = pending.pop() {
        if overlaps(&path, folder) {
            return true;
        }
        if let Ok(real) = path.canonicalize()
            && let Ok(entries) = std::fs::read_dir(&real)
            && seen.insert(real)
        {
            pending.extend(entries.flatten().map(|entry| entry.path()));
        }
    }
    false
}

/// The absolute path without links and `..`. It need not exist.
fn real_path(path: &Path) -> io::Result<PathBuf> {
    let mut real = PathBuf::new();
    for part in std::path::absolute(path)?.components() {
        if part == Component::ParentDir {
            real.pop();
            continue;
        }
        real.push(part);
        match real.canonicalize() {
            Ok(target) => real = target,
            Err(error) if error.kind() == io::ErrorKind::NotADirectory => return Err(error),
            // It does not exist yet, or its volume has failed.
            Err(_) => {}
        }
    }
    Ok(real)
}
