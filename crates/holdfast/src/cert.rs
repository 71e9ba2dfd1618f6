//! `holdfast cert …`: makes the files of a certificate directory.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use clap::{Args, Subcommand};
use security::files::{self, CA_CERTIFICATE, CA_KEY};
use security::issue::{self, Authority, Issued, Validity};

use crate::options::{WrongOption, duration};

/// The commands that make a secure node start, for error messages.
pub const HOW_TO: &str = "`holdfast cert create-ca && holdfast cert create-node HOST... && holdfast cert create-client root` \
                          makes certificates in the directory `certs`";

/// Commands that make certificates.
#[derive(Subcommand, Debug)]
#[expect(clippy::enum_variant_names, reason = "the names of the commands")]
pub enum CertCommand {
    /// Make the authority that signs all other certificates: ca.crt and ca.key.
    ///
    /// With --overwrite, ca.crt keeps the old authority beside the new one, so that old certificates stay valid.
    CreateCa(CertOptions),
    /// Make the certificate of a node: node.crt and node.key. Several nodes can use the same one.
    CreateNode {
        /// The host names and IP addresses under which clients reach the node, such as db1.example.com or
        /// *.db.example.com. localhost is always included.
        #[arg(value_name = "HOST", value_delimiter = ',')]
        hosts: Vec<String>,
        #[command(flatten)]
        options: CertOptions,
    },
    /// Make a certificate with which a client logs in without a password: client.ROLE.crt and client.ROLE.key.
    CreateClient {
        /// The role. The certificate of root also serves `holdfast node` and `holdfast debug`.
        role: String,
        #[command(flatten)]
        options: CertOptions,
    },
}

/// Options of all commands that make certificates.
#[derive(Args, Debug)]
pub struct CertOptions {
    /// The directory for the files. Created if it does not exist.
    #[arg(long, env = "HOLDFAST_CERTS_DIR", default_value = "certs", value_name = "DIR")]
    certs_dir: PathBuf,
    /// The key of the authority. Keep it secret; no node needs it [default: ca.key in the directory].
    #[arg(long, env = "HOLDFAST_CA_KEY", value_name = "FILE")]
    ca_key: Option<PathBuf>,
    /// How long the certificate is valid [default: 3650d for the authority, else 730d].
    #[arg(long, value_name = "DURATION")]
    lifetime: Option<String>,
    /// Replace files that exist.
    #[arg(long)]
    overwrite: bool,
}

/// Runs the command.
pub fn run(command: &CertCommand) -> Result<()> {
    match command {
        CertCommand::CreateCa(options) => {
            let paths = (options.certs_dir.join(CA_CERTIFICATE), options.ca_key());
            let mut issued = issue::authority(options.validity("3650d")?)?;
            if paths.0.exists() {
                issued.certificate += &String::from_utf8_lossy(&files::read(&paths.0)?);
            }
            options.write(&paths, &issued)
        }
        CertCommand::CreateNode { hosts, options } => {
            let issued = options.authority()?.node(hosts, options.validity("730d")?)?;
            options.write(&files::pair(&options.certs_dir, "node"), &issued)
        }
        CertCommand::CreateClient { role, options } => {
            if role.is_empty() || role.contains('/') {
                return Err(WrongOption(format!("`{role}` cannot be a part of a file name")).into());
            }
            let issued = options.authority()?.client(role, options.validity("730d")?)?;
            options.write(&files::pair(&options.certs_dir, &format!("client.{role}")), &issued)
        }
    }
}

impl CertOptions {
    fn ca_key(&self) -> PathBuf {
        self.ca_key.clone().unwrap_or_else(|| self.certs_dir.join(CA_KEY))
    }

    fn validity(&self, default: &str) -> Result<Validity> {
        let now = Duration::from_nanos(base::env::os::env().clock().wall());
        Ok(Validity { now, lifetime: duration("lifetime", self.lifetime.as_deref().unwrap_or(default))? })
    }

    fn authority(&self) -> Result<Authority> {
        let certificates = files::read(&self.certs_dir.join(CA_CERTIFICATE));
        let certificates = certificates.context("`holdfast cert create-ca` must run first")?;
        Ok(Authority::new(&certificates, &files::read(&self.ca_key())?)?)
    }

    fn write(&self, (certificate, key): &(PathBuf, PathBuf), issued: &Issued) -> Result<()> {
        let exists = |path: &&Path| !self.overwrite && path.exists();
        if let Some(path) = [certificate.as_path(), key].into_iter().find(exists) {
            bail!("{} exists; --overwrite replaces it", path.display());
        }
        files::write_pair((certificate, key), (&issued.certificate, &issued.key))?;
        base::outln!("wrote {} and {}, valid until {}", certificate.display(), key.display(), issued.expires);
        Ok(())
    }
}
