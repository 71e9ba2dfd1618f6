//! `holdfast audit …`: commands on the audit log that need no cluster.

use std::fs::File;
use std::io::BufReader;
use std::path::Path;

use anyhow::{Context as _, Result, bail};
use audit_chain::Report;
use clap::{Args, Subcommand};

use crate::backup::Damage;
use crate::external_io::{BucketOptions, open_store};
use crate::options::{WrongOption, duration};

/// Commands on the audit log.
#[derive(Subcommand, Debug)]
pub enum AuditCommand {
    /// Read the audit log at a URL, and name each gap, missing end and changed record.
    ///
    /// In S3 it reads the first version of each segment, also behind a delete marker. It changes nothing. The exit status
    /// is 3 if it has found a problem.
    Verify(AuditVerifyOptions),
}

/// Options of `verify`.
#[derive(Args)]
pub struct AuditVerifyOptions {
    /// The --audit-store of the nodes, or the --audit-file of one.
    #[arg(env = "HOLDFAST_AUDIT_STORE", hide_env_values = true)]
    url: String,
    /// Read only the segments of this last time, such as 24h [default: all].
    #[arg(long, value_name = "DURATION")]
    last: Option<String>,
    /// A chain that has not ended lacks its end if its newest segment is older than this [default: 1min].
    #[arg(long, value_name = "DURATION")]
    max_lag: Option<String>,
    /// Chains that may lack their ends or be missing, such as that of a machine that is gone.
    #[arg(long, value_name = "CHAIN,...", value_delimiter = ',')]
    lost: Vec<String>,
    /// Nodes that are running, and so must have a segment within --max-lag. This shows that a newest chain was removed.
    #[arg(long, value_name = "ID,...", value_delimiter = ',')]
    nodes: Vec<u64>,
    #[command(flatten)]
    bucket: BucketOptions,
}

impl std::fmt::Debug for AuditVerifyOptions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AuditVerifyOptions").finish_non_exhaustive()
    }
}

/// Runs the command.
pub fn run(AuditCommand::Verify(options): AuditCommand) -> Result<()> {
    let mut report = match Path::new(&options.url).is_file() {
        true => verify_file(&options)?,
        false => crate::runtime::build(2)?.block_on(verify_store(options))?,
    };
    // Whoever can write to the store chooses names, which must not pass for lines of the report.
    for text in report.problems.iter_mut().chain(&mut report.chains) {
        *text = text.escape_debug().to_string();
    }
    if report.chains.is_empty() && report.problems.is_empty() {
        bail!("there is no chain of audit records at this location");
    }
    base::outln!("{}", text(&report));
    Damage::check(&report.problems)
}

fn verify_file(options: &AuditVerifyOptions) -> Result<Report> {
    if options.last.is_some()
        || options.max_lag.is_some()
        || !options.lost.is_empty()
        || !options.nodes.is_empty()
    {
        return Err(
            WrongOption("--last, --max-lag, --lost and --nodes do not apply to a file".to_owned()).into()
        );
    }
    let checked =
        File::open(&options.url).and_then(|file| audit_chain::verify_file(&mut BufReader::new(file)));
    checked.with_context(|| format!("cannot read {}", options.url))
}

async fn verify_store(options: AuditVerifyOptions) -> Result<Report> {
    let env = base::env::os::env();
    let expected = audit_chain::VerifyOptions {
        now: (env.clock().wall() / 1_000_000_000) as i64,
        lag_max: duration("max-lag", options.max_lag.as_deref().unwrap_or("1min"))?,
        last: options.last.as_deref().map(|text| duration("last", text)).transpose()?,
        lost: options.lost,
        nodes: options.nodes.into_iter().map(base::NodeId).collect(),
    };
    let (proxy, secrets) = options.bucket.read(&env)?;
    let store = open_store(&env, &options.url, None, proxy, secrets)?;
    Ok(audit_chain::verify(&*store, &expected).await?)
}

fn text(report: &Report) -> String {
    let mut lines: Vec<String> =
        report.problems.iter().map(|problem| format!("problem: {problem}")).collect();
    lines.extend(report.chains.iter().cloned());
    if report.unversioned > 0 {
        lines.push(format!(
            "warning: no earlier versions of {} segments can be read, so a chain that was computed again would pass",
            report.unversioned
        ));
    }
    lines.push(format!("records: {}", report.records));
    if report.problems.is_empty() {
        lines.push("ok".to_owned());
    }
    lines.join("\n")
}
