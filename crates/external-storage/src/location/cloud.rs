//! [`CloudLocation`]: the parts of a `gs://` or `azure-blob://` URL. The keys have CockroachDB's names.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::named_keys::PREFIX;
use super::query::{endpoint, is_word, parameters};
use super::{encode, folder};
use crate::redaction::HIDDEN;

const GOOGLE_SCHEME: &str = "gs";
const AZURE_SCHEME: &str = "azure-blob";
pub(super) const SCHEMES: [&str; 4] = [GOOGLE_SCHEME, AZURE_SCHEME, "azure", "azure-storage"];

const AUTH: &str = "AUTH";
const GOOGLE_KEY: &str = "CREDENTIALS";
const GOOGLE_ENDPOINT: &str = "GOOGLE_ENDPOINT";
const AZURE_ACCOUNT: &str = "AZURE_ACCOUNT_NAME";
const AZURE_KEY: &str = "AZURE_ACCOUNT_KEY";
const AZURE_ENDPOINT: &str = "AZURE_ENDPOINT";
const TOKEN: &str = "BEARER_TOKEN";

/// The parameters whose values may be shown.
pub(crate) const PUBLIC_PARAMETERS: [&str; 4] = [AUTH, GOOGLE_ENDPOINT, AZURE_ACCOUNT, AZURE_ENDPOINT];

/// A folder in Google Cloud Storage or in Azure Blob Storage.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CloudLocation {
    /// The service.
    pub cloud: Cloud,
    /// The bucket, which Azure calls a container.
    pub bucket: String,
    /// The folder; may be empty.
    pub path: String,
    /// Who signs the requests.
    pub credentials: CloudCredentials,
    /// Replaces the public address of the service.
    pub endpoint: Option<String>,
}

/// A storage service.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cloud {
    /// Google Cloud Storage.
    Google,
    /// Azure Blob Storage.
    Azure {
        /// The storage account.
        account: String,
    },
}

/// Who signs the requests to a [`Cloud`].
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum CloudCredentials {
    /// Each node finds its own, in its environment or at the cloud's metadata service.
    Implicit,
    /// In base64: the key file of a Google service account, or the key of an Azure storage account.
    Key(String),
    /// An OAuth access token.
    Token(String),
    /// The secret with this name has the key or the token. Since cluster version 9.
    Named(String),
}

impl CloudLocation {
    /// Whether a URL has the scheme of such a location. The rest of it may be invalid.
    pub fn has_scheme(url: &str) -> bool {
        let (scheme, _) = url.trim().split_once("://").unwrap_or_default();
        SCHEMES.iter().any(|known| known.eq_ignore_ascii_case(scheme))
    }

    /// The URL of the server that has the bucket.
    pub fn server(&self) -> String {
        match (&self.endpoint, &self.cloud) {
            (Some(endpoint), _) => endpoint.clone(),
            (None, Cloud::Google) => "https://storage.googleapis.com".to_owned(),
            (None, Cloud::Azure { account }) => format!("https://{account}.blob.core.windows.net"),
        }
    }

    pub(super) fn parse(
        scheme: &str,
        bucket: &str,
        path: &str,
        query: &str,
    ) -> Result<CloudLocation, String> {
        // First, because the path may be the rest of a password.
        if !is_word(bucket) {
            return Err(format!("{scheme}:// must be followed by the name of a bucket or container"));
        }
        let path = folder(path)?;
        let mut given = parameters(query, &PUBLIC_PARAMETERS, &[GOOGLE_KEY, AZURE_KEY, TOKEN])?;
        let cloud = if scheme == GOOGLE_SCHEME {
            Cloud::Google
        } else {
            let account = given.remove(AZURE_ACCOUNT).filter(|account| is_word(account));
            Cloud::Azure { account: account.ok_or_else(|| format!("it needs a valid {AZURE_ACCOUNT}"))? }
        };
        let key_name = cloud.key_parameter();
        let credentials = match (given.remove(AUTH).as_deref(), given.remove(key_name), given.remove(TOKEN)) {
            (None | Some("specified"), Some(key), None) => CloudCredentials::Key(key),
            (None | Some("specified"), None, Some(token)) => CloudCredentials::Token(token),
            (None | Some("specified"), ..) => {
                return Err(format!("it needs one of {key_name}, {TOKEN} and {AUTH}=implicit"));
            }
            (Some("implicit"), None, None) => CloudCredentials::Implicit,
            (Some("implicit"), ..) => return Err(format!("{AUTH}=implicit takes no keys")),
            (Some(auth), None, None) if auth.starts_with(PREFIX) => {
                CloudCredentials::Named(auth[PREFIX.len()..].to_owned())
            }
            (Some(auth), ..) if auth.starts_with(PREFIX) => {
                return Err(format!("{AUTH}={PREFIX}NAME takes no keys"));
            }
            _ => return Err(format!("{AUTH} must be specified or implicit, or {PREFIX}NAME")),
        };
        let endpoint_name = cloud.endpoint_parameter();
        let endpoint = given.remove(endpoint_name).map(|text| endpoint(endpoint_name, &text)).transpose()?;
        if let Some(name) = given.keys().next() {
            return Err(format!("unknown parameter {name}"));
        }
        Ok(CloudLocation { cloud, bucket: bucket.to_owned(), path, credentials, endpoint })
    }
}

/// The key or the token in a query that has nothing else.
pub(super) fn keys(cloud: &Cloud, query: &str) -> Option<CloudCredentials> {
    let key_name = cloud.key_parameter();
    let mut given = parameters(query, &[], &[key_name, TOKEN]).ok()?;
    match (given.remove(key_name), given.remove(TOKEN)) {
        (Some(key), None) => Some(CloudCredentials::Key(key)),
        (None, Some(token)) => Some(CloudCredentials::Token(token)),
        _ => None,
    }
}

impl Cloud {
    pub(super) fn scheme(&self) -> &'static str {
        if *self == Cloud::Google { GOOGLE_SCHEME } else { AZURE_SCHEME }
    }

    fn key_parameter(&self) -> &'static str {
        if *self == Cloud::Google { GOOGLE_KEY } else { AZURE_KEY }
    }

    fn endpoint_parameter(&self) -> &'static str {
        if *self == Cloud::Google { GOOGLE_ENDPOINT } else { AZURE_ENDPOINT }
    }
}

impl fmt::Display for CloudLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}/{}?", self.cloud.scheme(), self.bucket, encode(&self.path))?;
        if let Cloud::Azure { account } = &self.cloud {
            write!(f, "{AZURE_ACCOUNT}={account}&")?;
        }
        match &self.credentials {
            CloudCredentials::Implicit => write!(f, "{AUTH}=implicit")?,
            CloudCredentials::Named(name) => write!(f, "{AUTH}={PREFIX}{name}")?,
            CloudCredentials::Key(_) => write!(f, "{}={HIDDEN}", self.cloud.key_parameter())?,
            CloudCredentials::Token(_) => write!(f, "{TOKEN}={HIDDEN}")?,
        }
        match &self.endpoint {
            Some(endpoint) => write!(f, "&{}={endpoint}", self.cloud.endpoint_parameter()),
            None => Ok(()),
        }
    }
}
