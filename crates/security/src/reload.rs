//! [`Security`]: the certificates and rules of a node, which can be replaced while it runs.
//!
//! New files apply to new connections. Files that cannot be used change nothing: during a replacement, a new key may
//! lie beside an old certificate for a moment.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;

use crate::hba::Rules;
use crate::{Error, Pem, Result, Tls, files};

/// The current certificates and login rules of a node, which can be reloaded from their files. Cheap to clone.
#[derive(Clone)]
pub struct Security(Arc<Shared>);

struct Shared {
    certs_dir: Option<PathBuf>,
    hba_file: Option<PathBuf>,
    tls: Mutex<(Pem, Arc<Tls>)>,
    rules: Mutex<Arc<Rules>>,
}

impl Security {
    /// Reads a certificate directory, and a file with rules. Without that file, the default rules apply.
    ///
    /// # Errors
    /// If a file cannot be read or used.
    pub fn load(certs_dir: &Path, hba_file: Option<&Path>) -> Result<Security> {
        let rules = hba_file.map_or_else(|| Ok(Rules::default()), read_rules)?;
        let (certs_dir, hba_file) = (certs_dir.to_owned(), hba_file.map(Path::to_owned));
        Security::of(files::read_node(&certs_dir)?, rules, Some(certs_dir), hba_file)
    }

    /// Certificates and rules that never change.
    ///
    /// # Errors
    /// If the certificates cannot be used.
    pub fn fixed(pem: Pem, rules: Rules) -> Result<Security> {
        Security::of(pem, rules, None, None)
    }

    fn of(pem: Pem, rules: Rules, certs_dir: Option<PathBuf>, hba_file: Option<PathBuf>) -> Result<Security> {
        let tls = Arc::new(Tls::new(&pem)?);
        let (tls, rules) = (Mutex::new((pem, tls)), Mutex::new(Arc::new(rules)));
        Ok(Security(Arc::new(Shared { certs_dir, hba_file, tls, rules })))
    }

    /// The present certificates.
    pub fn tls(&self) -> Arc<Tls> {
        self.0.tls.lock().1.clone()
    }

    /// The present rules.
    pub fn rules(&self) -> Arc<Rules> {
        self.0.rules.lock().clone()
    }

    /// Reads the certificates again. Returns whether they have changed.
    ///
    /// # Errors
    /// If the files cannot be used. The old certificates stay.
    pub fn reload_certificates(&self) -> Result<bool> {
        let Some(dir) = &self.0.certs_dir else { return Ok(false) };
        let pem = files::read_node(dir)?;
        if self.0.tls.lock().0 == pem {
            return Ok(false);
        }
        let tls = Arc::new(Tls::new(&pem)?);
        *self.0.tls.lock() = (pem, tls);
        Ok(true)
    }

    /// Reads the rules again. Returns whether they have changed.
    ///
    /// # Errors
    /// If the file cannot be used. The old rules stay.
    pub fn reload_rules(&self) -> Result<bool> {
        let Some(file) = &self.0.hba_file else { return Ok(false) };
        let new = Arc::new(read_rules(file)?);
        Ok(std::mem::replace(&mut *self.0.rules.lock(), new.clone()) != new)
    }
}

fn read_rules(file: &Path) -> Result<Rules> {
    let text = String::from_utf8_lossy(&files::read(file)?).into_owned();
    Rules::parse(&text).map_err(|error| Error(format!("{}: {error}", file.display())))
}

impl fmt::Debug for Security {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Security").field("certs_dir", &self.0.certs_dir).finish_non_exhaustive()
    }
}
