//! The secrets that statements name.

use std::time::Duration;

use base::version::Version;
use datum::error::sqlstate;
use datum::{Error, Result};
use proto::BoxFuture;
use security::secrets;

use super::Node;

impl Node {
    /// Checks that a statement may name this secret (SE2). The statement also says where the value goes.
    ///
    /// # Errors
    /// 42501 without a superuser, 55000 before cluster version 9, and 22023 for an invalid name.
    pub fn check_secret_name(&self, name: &str, is_superuser: bool) -> Result<()> {
        if !is_superuser {
            return Err(Error::new(sqlstate::INSUFFICIENT_PRIVILEGE, "must be superuser to name a secret"));
        }
        self.require_version(Version::RELEASE_0_6, "a secret by name")?;
        self.config.secrets.check_name(name).map_err(sql_error)
    }

    /// The value of a secret. An answer that is younger than `age_max` is used again.
    ///
    /// # Errors
    /// 58030 if the source gives none.
    pub fn secret<'a>(&'a self, name: &'a str, age_max: Duration) -> BoxFuture<'a, Result<String>> {
        Box::pin(async move { self.config.secrets.text(name, age_max).await.map_err(sql_error) })
    }
}

fn sql_error(error: secrets::Error) -> Error {
    let code = match error {
        secrets::Error::Name(_) => sqlstate::INVALID_PARAMETER_VALUE,
        secrets::Error::Unavailable { .. } => sqlstate::IO_ERROR,
    };
    Error::new(code, error.to_string())
}
