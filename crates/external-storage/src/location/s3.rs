//! [`S3Location`]: the parts of an `s3://` URL. The parameters have CockroachDB's names.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::encode;
use super::named_keys::PREFIX;
use super::query::{endpoint, is_word, parameters};
use crate::redaction::HIDDEN;

const AUTH: &str = "AUTH";
const KEY_ID: &str = "AWS_ACCESS_KEY_ID";
const SECRET: &str = "AWS_SECRET_ACCESS_KEY";
const TOKEN: &str = "AWS_SESSION_TOKEN";
const ENDPOINT: &str = "AWS_ENDPOINT";
const REGION: &str = "AWS_REGION";
const PATH_STYLE: &str = "AWS_USE_PATH_STYLE";
const STORAGE_CLASS: &str = "S3_STORAGE_CLASS";
const ENCRYPTION: &str = "AWS_SERVER_ENC_MODE";
const KMS_ID: &str = "AWS_SERVER_KMS_ID";

/// The parameters whose values may be shown.
pub(crate) const PUBLIC_PARAMETERS: [&str; 8] =
    [AUTH, KEY_ID, ENDPOINT, REGION, PATH_STYLE, STORAGE_CLASS, ENCRYPTION, KMS_ID];

/// A folder in a bucket of S3, or of a server that speaks its protocol.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct S3Location {
    /// The bucket.
    pub bucket: String,
    /// The folder; may be empty.
    pub path: String,
    /// Who signs the requests.
    pub credentials: Credentials,
    /// `http://` or `https://`, the host in lower case, and the port unless it is the usual one. `None` means AWS.
    pub endpoint: Option<String>,
    /// The region of the bucket.
    pub region: Option<String>,
    /// Whether the bucket is named in the path of a request, and not in its host.
    pub is_path_style: Option<bool>,
    /// The storage class of new files.
    pub storage_class: Option<String>,
    /// How the server encrypts new files.
    pub encryption: Option<ServerEncryption>,
}

/// Who signs the requests to a bucket.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Credentials {
    /// The keys of the URL.
    Specified {
        /// Not a secret.
        key_id: String,
        /// The secret key.
        secret: String,
        /// The token of temporary keys; a secret too.
        token: Option<String>,
    },
    /// Each node finds its own, in its environment or at the cloud's metadata service.
    Implicit,
    /// The secret with this name has the keys. Since cluster version 9.
    Named(String),
}

/// How the server encrypts files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServerEncryption {
    /// With keys of its own.
    Aes256,
    /// With this key of the key management service.
    Kms(String),
}

impl S3Location {
    pub(super) fn parse(bucket: &str, path: String, query: &str) -> Result<S3Location, String> {
        let mut given = parameters(query, &PUBLIC_PARAMETERS, &[SECRET, TOKEN])?;
        let mut take = |name: &str| given.remove(name);
        let credentials = match (take(AUTH).as_deref(), take(KEY_ID), take(SECRET), take(TOKEN)) {
            (None | Some("specified"), Some(key_id), Some(secret), token) => {
                Credentials::Specified { key_id, secret, token }
            }
            (None | Some("specified"), ..) => {
                return Err(format!("it needs {KEY_ID} and {SECRET}, or {AUTH}=implicit"));
            }
            (Some("implicit"), None, None, None) => Credentials::Implicit,
            (Some("implicit"), ..) => return Err(format!("{AUTH}=implicit takes no keys")),
            (Some(auth), None, None, None) if auth.starts_with(PREFIX) => {
                Credentials::Named(auth[PREFIX.len()..].to_owned())
            }
            (Some(auth), ..) if auth.starts_with(PREFIX) => {
                return Err(format!("{AUTH}={PREFIX}NAME takes no keys"));
            }
            _ => return Err(format!("{AUTH} must be specified or implicit, or {PREFIX}NAME")),
        };
        let is_path_style = take(PATH_STYLE).map(|text| text.to_ascii_lowercase().parse());
        let encryption = match (take(ENCRYPTION).as_deref(), take(KMS_ID)) {
            (None, None) => None,
            (Some("AES256"), None) => Some(ServerEncryption::Aes256),
            (Some("aws:kms"), Some(key)) => Some(ServerEncryption::Kms(key)),
            _ => return Err(format!("{ENCRYPTION} must be AES256, or aws:kms with {KMS_ID}")),
        };
        let word = |name: &str, value: Option<String>| match value {
            Some(value) if !is_word(&value) => Err(format!("the value of {name} is invalid")),
            value => Ok(value),
        };
        Ok(S3Location {
            bucket: bucket.to_owned(),
            path,
            credentials,
            endpoint: take(ENDPOINT).map(|text| endpoint(ENDPOINT, &text)).transpose()?,
            region: word(REGION, take(REGION))?,
            is_path_style: is_path_style
                .transpose()
                .map_err(|_| format!("{PATH_STYLE} must be true or false"))?,
            storage_class: word(STORAGE_CLASS, take(STORAGE_CLASS))?,
            encryption,
        })
    }
}

impl fmt::Display for S3Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "s3://{}/{}?", self.bucket, encode(&self.path))?;
        match &self.credentials {
            Credentials::Specified { key_id, .. } => write!(f, "{KEY_ID}={key_id}&{SECRET}={HIDDEN}")?,
            Credentials::Implicit => write!(f, "{AUTH}=implicit")?,
            Credentials::Named(name) => write!(f, "{AUTH}={PREFIX}{name}")?,
        }
        let (encryption, kms_id) = match &self.encryption {
            None => (None, None),
            Some(ServerEncryption::Aes256) => (Some("AES256"), None),
            Some(ServerEncryption::Kms(key)) => (Some("aws:kms"), Some(key.as_str())),
        };
        let has_token = matches!(self.credentials, Credentials::Specified { token: Some(_), .. });
        let options = [
            (TOKEN, has_token.then_some(HIDDEN)),
            (ENDPOINT, self.endpoint.as_deref()),
            (REGION, self.region.as_deref()),
            (PATH_STYLE, self.is_path_style.map(|is| if is { "true" } else { "false" })),
            (STORAGE_CLASS, self.storage_class.as_deref()),
            (ENCRYPTION, encryption),
            (KMS_ID, kms_id),
        ];
        options
            .iter()
            .try_for_each(|(name, value)| value.map_or(Ok(()), |value| write!(f, "&{name}={value}")))
    }
}

/// The keys in a query that has nothing else.
pub(super) fn keys(query: &str) -> Option<Credentials> {
    let mut given = parameters(query, &[KEY_ID], &[SECRET, TOKEN]).ok()?;
    let key_id = given.remove(KEY_ID)?;
    Some(Credentials::Specified { key_id, secret: given.remove(SECRET)?, token: given.remove(TOKEN) })
}

pub(super) fn check_bucket(bucket: &str) -> Result<(), String> {
    if bucket.contains([':', '@']) {
        return Err(format!(
            "s3:// must be followed by a bucket; use {ENDPOINT}, {KEY_ID} and {SECRET} for the rest"
        ));
    }
    if !is_word(bucket) {
        return Err("s3:// must be followed by the name of a bucket".to_owned());
    }
    Ok(())
}
