//! The files of a certificate directory.
//!
//! | file | contains |
//! |---|---|
//! | `ca.crt` | the authorities that are trusted; several while one replaces another |
//! | `ca.key` | the key that signs. No node needs it |
//! | `node.crt`, `node.key` | the identity of a node. `tls.crt` and `tls.key` of a Kubernetes Secret work too |
//! | `client.ROLE.crt`, `client.ROLE.key` | the identity of a client |

use std::io::Write as _;
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use crate::certificate::{NODE, OPERATOR};
use crate::{Error, Pem, Result};

/// The certificates of the authorities.
pub const CA_CERTIFICATE: &str = "ca.crt";
/// The key of the authority.
pub const CA_KEY: &str = "ca.key";

/// Reads a file.
///
/// # Errors
/// If it cannot be read.
pub fn read(path: &Path) -> Result<Vec<u8>> {
    std::fs::read(path).map_err(|error| Error(format!("cannot read {}: {error}", path.display())))
}

/// The paths of a certificate and its key. `name` is `node` or `client.ROLE`.
pub fn pair(dir: &Path, name: &str) -> (PathBuf, PathBuf) {
    (dir.join(format!("{name}.crt")), dir.join(format!("{name}.key")))
}

/// The first of these identities that the directory has. If it has none, the error names the first one.
fn read_any(dir: &Path, names: &[&str]) -> Result<Pem> {
    let name = names.iter().find(|name| pair(dir, name).0.exists()).or(names.first());
    let (certificate, key) = pair(dir, name.copied().unwrap_or(NODE));
    Ok(Pem {
        authorities: read(&dir.join(CA_CERTIFICATE))?,
        certificate: read(&certificate)?,
        key: read(&key)?,
        name: certificate.display().to_string(),
    })
}

/// The identity of a node.
///
/// # Errors
/// If a file cannot be read.
pub fn read_node(dir: &Path) -> Result<Pem> {
    read_any(dir, &[NODE, "tls"])
}

/// An identity that may call the rpc port: that of the role root, or of a node.
///
/// # Errors
/// If a file cannot be read.
pub fn read_operator(dir: &Path) -> Result<Pem> {
    read_any(dir, &[&format!("client.{OPERATOR}"), NODE, "tls"])
}

/// Writes a certificate and its key. Only the owner may read the key. A reader never sees a part of a file.
///
/// # Errors
/// If a file cannot be written.
pub fn write_pair((certificate, key): (&Path, &Path), texts: (&str, &str)) -> Result<()> {
    let failed =
        |path: &Path, error: std::io::Error| Error(format!("cannot write {}: {error}", path.display()));
    // Both files are complete before the first one is replaced, so a full disk leaves the old pair.
    let new_key = write_beside(key, texts.1, 0o600).map_err(|error| failed(key, error))?;
    let new_certificate =
        write_beside(certificate, texts.0, 0o644).map_err(|error| failed(certificate, error))?;
    std::fs::rename(new_key, key).map_err(|error| failed(key, error))?;
    std::fs::rename(new_certificate, certificate).map_err(|error| failed(certificate, error))
}

fn write_beside(path: &Path, text: &str, mode: u32) -> std::io::Result<PathBuf> {
    if let Some(dir) = path.parent() {
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
    }
    let mut new = path.as_os_str().to_owned();
    new.push(".new");
    // A file of an interrupted run may have another mode.
    drop(std::fs::remove_file(&new));
    let mut file = std::fs::OpenOptions::new().write(true).create_new(true).mode(mode).open(&new)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    Ok(new.into())
}
