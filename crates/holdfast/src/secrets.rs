//! The option `--secrets`.

use std::path::Path;

use anyhow::Result;
use base::env::Env;
use security::secrets::{Secrets, Source};

use crate::options::WrongOption;

/// Reads the option. The directory or the program need not exist yet: a lost volume must not stop a node.
pub fn source(option: Option<&str>) -> Result<Option<Source>> {
    let Some(option) = option else { return Ok(None) };
    let absolute = |path: &str| {
        std::path::absolute(path).map_err(|_| WrongOption("--secrets must be DIR or exec:PROGRAM".to_owned()))
    };
    Ok(Some(match option.strip_prefix("exec:") {
        Some(program) => Source::Program(absolute(program)?),
        None => Source::Directory(absolute(option)?),
    }))
}

/// The directory or the program.
pub fn path_of(source: &Source) -> &Path {
    let (Source::Directory(path) | Source::Program(path)) = source;
    path
}

/// The secrets of a source, if there is one.
pub fn open(env: &Env, source: Option<Source>) -> Secrets {
    source.map(|source| Secrets::new(env.clone(), source)).unwrap_or_default()
}

/// Checks the name of a secret in an option.
pub fn check_name(option: &str, name: &str, has_source: bool) -> Result<()> {
    if !has_source {
        return Err(WrongOption(format!("{option} names a secret, which needs --secrets")).into());
    }
    Ok(Secrets::default().check_name(name).map_err(|why| WrongOption(format!("{option}: {why}")))?)
}
