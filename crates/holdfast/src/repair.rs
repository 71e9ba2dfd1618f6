//! The repairs that happen between two runs of a node: a damaged data engine is replaced, or the plan of
//! `holdfast debug recover` is carried out. The process restarts itself for them.
#![allow(clippy::disallowed_methods)] // Only the binary uses the real file system.

use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Error, Result, anyhow};
use base::env::Env;
use server::Node;
use server::membership::old_copy;
use server::repair::{damage, lost_quorum};
use storage::Engine as _;
use storage_rocks::{OpenError, Options, RocksEngines, replacement};

use crate::data_dir::{DataDir, Identity};

/// The variable that tells a process that it has replaced an earlier one.
const RESTARTED: &str = "HOLDFAST_RESTARTED";
/// If a start could not replace the damaged engine, the node runs for this long before it tries again.
const RETRY_AFTER: Duration = Duration::from_secs(60);

/// The context of an error after which the process starts again.
#[derive(Debug, thiserror::Error)]
#[error("a repair needs a restart")]
pub struct Restart;

/// Watches the data engine of a running node.
pub struct Supervision {
    rocks: RocksEngines,
    engine: PathBuf,
    note: PathBuf,
    /// This start has kept a damaged engine.
    kept_damaged: bool,
}

impl Supervision {
    /// Opens the engines. If the data engine is damaged and the other nodes have its data, replaces it by an empty one.
    ///
    /// # Errors
    /// If the engines cannot be opened.
    pub async fn open(env: &Env, dir: &DataDir, options: &Options) -> Result<(RocksEngines, Supervision)> {
        let (engine, note) = (dir.engine(), dir.damage_note());
        storage_rocks::watch_block_reads(server::note_blocks_read);
        let mut opened = storage_rocks::open(&engine, options);
        let damage = match &opened {
            Err(OpenError::Corrupt { why, .. }) => Some(why.clone()),
            Err(_) => None,
            Ok(_) => std::fs::read_to_string(&note).ok(),
        };
        let mut kept = None;
        if let Some(why) = damage {
            drop(opened);
            let why = why.trim();
            let is_replaced = replacement::is_possible(&engine) && replace(env, dir, options, why).await?;
            if is_replaced && note.exists() {
                std::fs::remove_file(&note).with_context(|| format!("cannot delete {}", note.display()))?;
            }
            kept = (!is_replaced).then(|| why.to_owned());
            opened = storage_rocks::open(&engine, &Options { damage: kept.clone(), ..options.clone() });
        }
        let rocks = opened?;
        if let Some(why) = &kept {
            let note = note.display();
            tracing::error!(why, "the data engine is damaged, and is not compacted as long as {note} exists");
        }
        Ok((rocks.clone(), Supervision { rocks, engine, note, kept_damaged: kept.is_some() }))
    }

    /// Resolves when the node should stop, so that its next start replaces the data engine. Meanwhile deletes an engine
    /// that was replaced, once no range depends on it.
    pub async fn watch(&self, env: &Env, node: &Node) {
        let deleting = async {
            if replacement::has_damaged(&self.engine) {
                node.repair().wait_for_end_of_quarantine().await;
                let engine = self.engine.clone();
                match env.run_blocking(move || replacement::delete_damaged(&engine)).await {
                    Ok(()) => tracing::info!("deleted the damaged data engine"),
                    Err(error) => tracing::warn!(%error, "cannot delete the damaged data engine"),
                }
            }
            std::future::pending().await
        };
        let watching = async {
            if self.kept_damaged {
                tokio::time::sleep(RETRY_AFTER).await;
            }
            node.repair().wait_for_damage().await;
            if !replacement::is_possible(&self.engine) {
                std::future::pending().await
            }
        };
        tokio::select! {
            () = deleting => {}
            () = watching => {}
        }
    }

    /// The node has stopped with this error. Adds [`Restart`] if the next start can repair the cause.
    pub fn failed(&self, error: Error) -> Error {
        // If this run has begun with the same damage, another one would fail in the same way.
        let is_new = self.note_damage() && !self.kept_damaged;
        let is_refused = old_copy::needs_restart(&error.to_string());
        match is_new || is_refused || lost_quorum::is_committed(&self.rocks.log) == Ok(true) {
            true => error.context(Restart),
            false => error,
        }
    }

    /// Tells the next start if the data engine is damaged. Returns whether it did.
    pub fn note_damage(&self) -> bool {
        let Some(mut why) = self.rocks.data.damage() else { return false };
        if self.rocks.is_encrypted() {
            // RocksDB's message may quote keys of rows, and the note is not encrypted.
            tracing::warn!(why, "a data file is damaged");
            why = "the log of an earlier run names the file".to_owned();
        }
        std::fs::write(&self.note, why + "\n").is_ok()
    }
}

/// Replaces the damaged data engine. `false` if it must stay.
async fn replace(env: &Env, dir: &DataDir, options: &Options, why: &str) -> Result<bool> {
    let engine = dir.engine();
    // If this fails, the damage is not in the data engine.
    let Ok(new) = replacement::begin(&engine, options) else { return Ok(false) };
    let prepared = match damage::has_other_replicas(&new.log) {
        true => Some(damage::prepare_replacement(env, &new.engines()).await),
        false => None,
    };
    drop(new);
    if prepared == Some(Ok(())) {
        replacement::commit(&engine)?;
        tracing::warn!(
            why,
            "replaced the damaged data engine; all replicas of this node are rebuilt from other nodes"
        );
        return Ok(true);
    }
    if let Some(Err(reason)) = prepared {
        tracing::error!(why, "the damaged data engine cannot be replaced: {reason}");
    }
    replacement::cancel(&engine)?;
    Ok(false)
}

/// Carries out the plan of `holdfast debug recover`, if this node has committed one.
///
/// # Errors
/// If the engines or the file `IDENTITY` cannot be written.
pub async fn carry_out_recovery(env: &Env, dir: &mut DataDir, rocks: &RocksEngines) -> Result<()> {
    if !lost_quorum::is_committed(&rocks.log)? {
        return Ok(());
    }
    dir.forget_identity()?;
    lost_quorum::carry_out(env, &rocks.engines())
        .await
        .map_err(|error| anyhow!("cannot recover ranges: {error}"))?;
    let server::Identity { cluster, node, .. } =
        server::membership::identity::load(&rocks.log)?.context("the node has no identity")?;
    dir.identify(Identity { cluster, node })
}

/// Replaces this process by a new one with the same arguments. Returns only if that fails.
pub fn restart(why: &Error) -> Error {
    tracing::warn!("restarting: {}", why.root_cause());
    crate::logging::flush();
    let error = match std::env::current_exe() {
        Ok(program) => {
            std::process::Command::new(program).args(std::env::args_os().skip(1)).env(RESTARTED, "1").exec()
        }
        Err(error) => error,
    };
    anyhow!("{why:#}; start the node again, because it cannot restart itself: {error}")
}

/// Whether [`restart`] has started this process.
pub fn was_restarted() -> bool {
    std::env::var_os(RESTARTED).is_some()
}
