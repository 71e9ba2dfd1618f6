//! `holdfast backup …`: commands on backups that need no cluster.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow};
use backup_files::{Collection, Error, Keyring, Limits, Moment, Report};
use clap::{Args, Subcommand};

use crate::external_io::{BucketOptions, open_store};

/// So many files that belong to no backup are named.
const UNUSED_SHOWN: usize = 20;

/// A backup or an audit log is damaged: exit status 3.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Damage(String);

impl Damage {
    /// An error that names the first problem, if there is one.
    pub fn check(problems: &[impl std::fmt::Display]) -> Result<()> {
        match problems {
            [] => Ok(()),
            [problem] => Err(Damage(problem.to_string()).into()),
            [first, others @ ..] => {
                Err(Damage(format!("{first}, and {} more problems", others.len())).into())
            }
        }
    }
}

/// Commands on backups.
#[derive(Subcommand, Debug)]
pub enum BackupCommand {
    /// Read all backups at a URL, and name each file that is damaged or missing.
    ///
    /// It also checks that each full backup of a schedule equals the one before it with its increments. It changes
    /// nothing. The exit status is 3 if it has found damage.
    Verify(VerifyOptions),
}

/// Options of `verify`.
#[derive(Args)]
pub struct VerifyOptions {
    /// Where the backups are: s3://…, gs://…, azure-blob://…, a directory, or nodelocal://… with --external-io-dir.
    #[arg(env = "HOLDFAST_BACKUP_URL", hide_env_values = true)]
    url: String,
    /// The directory of nodelocal:// URLs.
    #[arg(long, env = "HOLDFAST_EXTERNAL_IO_DIR", value_name = "DIR")]
    external_io_dir: Option<PathBuf>,
    /// The passphrase of encrypted backups. Other users of the machine can see a flag, but not the variable.
    #[arg(long, env = "HOLDFAST_ENCRYPTION_PASSPHRASE", hide_env_values = true, value_name = "TEXT")]
    encryption_passphrase: Option<String>,
    /// The name of the secret that has this passphrase. It takes precedence.
    #[arg(long, env = "HOLDFAST_ENCRYPTION_PASSPHRASE_SECRET", value_name = "NAME")]
    encryption_passphrase_secret: Option<String>,
    /// Read only the chain of this full backup, as SHOW BACKUPS names it.
    #[arg(long, value_name = "PATH")]
    backup: Option<String>,
    #[command(flatten)]
    bucket: BucketOptions,
}

impl std::fmt::Debug for VerifyOptions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("VerifyOptions").finish_non_exhaustive()
    }
}

/// Runs the command.
pub fn run(BackupCommand::Verify(options): BackupCommand) -> Result<()> {
    let VerifyOptions {
        url,
        external_io_dir,
        encryption_passphrase,
        encryption_passphrase_secret,
        backup,
        bucket,
    } = options;
    let scratch = tempfile::tempdir().context("cannot create a temporary directory")?;
    let verified = crate::runtime::build(2)?.block_on(async {
        let env = base::env::os::env();
        let (proxy, secrets) = bucket.read(&env)?;
        let passphrase = match &encryption_passphrase_secret {
            Some(name) => Some(secrets.text(name, Duration::ZERO).await?),
            None => encryption_passphrase.filter(|text| !text.is_empty()),
        };
        let collection = Collection {
            store: open_store(&env, &url, external_io_dir.as_deref(), proxy, secrets)?,
            env,
            keys: Keyring::of_passphrase(passphrase),
            limits: Limits::default(),
            scratch_dir: scratch.path().to_owned(),
        };
        anyhow::Ok(backup_files::verify(&collection, backup.as_deref()).await)
    })?;
    let report = verified.map_err(|error| match error {
        Error::PassphraseNeeded => anyhow!("{error}: set HOLDFAST_ENCRYPTION_PASSPHRASE"),
        error => error.into(),
    })?;
    base::outln!("{}", text(&report));
    Damage::check(&report.problems)
}

fn text(report: &Report) -> String {
    let Report { problems, unused, full_backups, increments, files, bytes, compared, windows } = report;
    let mut lines: Vec<String> = problems.iter().map(|problem| format!("problem: {problem}")).collect();
    lines.extend(
        unused.iter().take(UNUSED_SHOWN).map(|name| format!("in no backup: {}", name.escape_debug())),
    );
    if unused.len() > UNUSED_SHOWN {
        lines.push(format!("in no backup: {} more files", unused.len() - UNUSED_SHOWN));
    }
    lines.push(format!("full backups: {full_backups} ({compared} compared with the backups before them)"));
    lines.push(format!("increments: {increments}"));
    lines.push(format!("data files: {files}, with {bytes} bytes"));
    if problems.is_empty() {
        lines.extend(
            windows.iter().map(|(from, to)| format!("covered: {} to {}", Moment(*from), Moment(*to))),
        );
        lines.push("ok".to_owned());
    }
    lines.join("\n")
}
