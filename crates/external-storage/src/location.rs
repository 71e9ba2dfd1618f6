//! [`Location`]: a parsed URL of a store.

pub(crate) mod cloud;
pub(crate) mod named_keys;
mod query;
pub(crate) mod s3;

use std::fmt;

use base::NodeId;
use base::percent::decode;
use serde::{Deserialize, Serialize};

use self::cloud::CloudLocation;
use self::s3::S3Location;
use crate::{Error, check_folder, redact};

/// Where files are. `Display` and `Debug` hide secrets.
///
/// Jobs store it with postcard: new variants go to the end, and released ones never change.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Location {
    /// A folder below the `--external-io-dir` of a node.
    NodeLocal {
        /// The node.
        node: NodeId,
        /// The folder; may be empty.
        path: String,
    },
    /// A folder in a bucket.
    S3(S3Location),
    /// A folder in Google's or Azure's store.
    Cloud(CloudLocation),
}

impl Location {
    /// Parses a URL. `here` is the node that `nodelocal://self` means.
    ///
    /// # Errors
    /// [`Error::Invalid`] with the cause.
    pub fn parse(url: &str, here: NodeId) -> Result<Location, Error> {
        parse(url.trim(), here).map_err(|why| Error::Invalid(format!("invalid URL {:?}: {why}", redact(url))))
    }

    /// The scheme of its URL.
    pub fn kind(&self) -> &'static str {
        match self {
            Location::NodeLocal { .. } => "nodelocal",
            Location::S3(_) => "s3",
            Location::Cloud(location) => location.cloud.scheme(),
        }
    }

    /// Whether both name the same files, whatever their credentials and options.
    pub fn is_same_place(&self, other: &Location) -> bool {
        match (self, other) {
            (Location::S3(a), Location::S3(b)) => {
                (&a.endpoint, &a.bucket, &a.path) == (&b.endpoint, &b.bucket, &b.path)
            }
            (Location::Cloud(a), Location::Cloud(b)) => {
                (a.server(), &a.bucket, &a.path) == (b.server(), &b.bucket, &b.path)
            }
            _ => self == other,
        }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Location::NodeLocal { node, path } => write!(f, "nodelocal://{}/{}", node.0, encode(path)),
            Location::S3(location) => fmt::Display::fmt(location, f),
            Location::Cloud(location) => fmt::Display::fmt(location, f),
        }
    }
}

impl fmt::Debug for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

fn parse(url: &str, here: NodeId) -> Result<Location, String> {
    let (place, query) = url.split_once('?').unwrap_or((url, ""));
    let (scheme, rest) = place.split_once("://").unwrap_or_default();
    let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
    match scheme.to_ascii_lowercase().as_str() {
        "nodelocal" if !query.is_empty() => Err("nodelocal takes no parameters".to_owned()),
        "nodelocal" => {
            let id = host.parse().ok().filter(|id| *id > 0).map(NodeId);
            let node = if host == "self" { Some(here) } else { id };
            let node = node.ok_or("nodelocal:// must be followed by the id of a node, or by self")?;
            Ok(Location::NodeLocal { node, path: folder(path)? })
        }
        "s3" => {
            // First, because the path may be the rest of a password.
            s3::check_bucket(host)?;
            S3Location::parse(host, folder(path)?, query).map(Location::S3)
        }
        scheme if cloud::SCHEMES.contains(&scheme) => {
            CloudLocation::parse(scheme, host, path, query).map(Location::Cloud)
        }
        _ => Err("it must begin with nodelocal://, s3://, gs:// or azure-blob://".to_owned()),
    }
}

/// The folder that the path of a URL names.
fn folder(path: &str) -> Result<String, String> {
    let path = decode(path).ok_or("the path has an invalid percent escape")?;
    let upper = path.to_ascii_uppercase();
    let marks = ["AWS_", "AZURE_ACCOUNT_KEY=", "CREDENTIALS=", "BEARER_TOKEN="];
    if path.contains('=') && marks.iter().any(|mark| upper.contains(mark)) {
        return Err("a \"?\" must come between the path and the parameters".to_owned());
    }
    let path = path.strip_suffix('/').filter(|rest| !rest.is_empty()).unwrap_or(&path);
    check_folder(path).map_err(|error| error.to_string())?;
    Ok(path.to_owned())
}

fn encode(path: &str) -> String {
    path.replace('%', "%25").replace('?', "%3F")
}

#[cfg(test)]
mod tests;
