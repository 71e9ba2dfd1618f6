//! [`Clients`]: the clients of `object_store` for a location.
//!
//! Only `AUTH=implicit` reads the environment. With keys in the URL, no client asks a metadata service.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use external_storage::{
    Cloud, CloudCredentials, CloudLocation, Credentials, Error, S3Location, ServerEncryption,
};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, Checksum};
use object_store::azure::MicrosoftAzureBuilder;
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::list::PaginatedListStore;
use object_store::{ObjectStore, RetryConfig};

use crate::transport::Transport;
use crate::versions::VersionLister;

/// [`crate::named_keys`] replaces the name of a secret before it makes clients.
const UNREAD: &str = "its secret has not been read";

pub(crate) struct Clients {
    pub files: Arc<dyn ObjectStore>,
    pub listings: Arc<dyn PaginatedListStore>,
    /// Writes with a checksum header. S3's Object Lock needs one, and some other servers refuse it.
    pub with_checksums: Option<Arc<dyn ObjectStore>>,
    /// Only for S3.
    pub versions: Option<VersionLister>,
}

impl Clients {
    pub fn of_s3(location: &S3Location, transport: Transport) -> Result<Clients, Error> {
        let invalid = |error: object_store::Error| unusable(&location.bucket, &error.to_string());
        let builder = configure_s3(location).map_err(invalid)?;
        // Not all servers can delete several files in one request.
        let builder =
            builder.with_retry(once()).with_disable_bulk_delete(true).with_http_connector(transport.clone());
        let plain = builder.clone().build().map_err(invalid)?;
        let checking: Arc<dyn ObjectStore> =
            Arc::new(builder.with_checksum_algorithm(Checksum::SHA256).build().map_err(invalid)?);
        let versions = Some(VersionLister { signer: plain.clone(), transport });
        Ok(Clients { with_checksums: Some(checking), versions, ..Clients::of(plain) })
    }

    pub fn of_cloud(location: &CloudLocation, transport: Transport) -> Result<Clients, Error> {
        let built = match &location.cloud {
            Cloud::Google => configure_google(location)?
                .with_base_url(&location.server())
                .with_bucket_name(&location.bucket)
                .with_retry(once())
                .with_disable_bulk_delete(true)
                .with_http_connector(transport)
                .build()
                .map(Clients::of),
            Cloud::Azure { account } => configure_azure(location)?
                .with_endpoint(location.server())
                .with_account(account)
                .with_container_name(&location.bucket)
                .with_retry(once())
                .with_http_connector(transport)
                .build()
                .map(Clients::of),
        };
        built.map_err(|error| match location.credentials {
            // The library's message may quote the key.
            CloudCredentials::Key(_) => unusable(&location.bucket, "the key is malformed"),
            _ => unusable(&location.bucket, &error.to_string()),
        })
    }

    fn of<T: ObjectStore + PaginatedListStore>(client: T) -> Clients {
        let client = Arc::new(client);
        Clients { files: client.clone(), listings: client, with_checksums: None, versions: None }
    }
}

/// The bucket decides on repetitions.
fn once() -> RetryConfig {
    RetryConfig { max_retries: 0, ..RetryConfig::default() }
}

fn unusable(bucket: &str, why: &str) -> Error {
    Error::Invalid(format!("cannot use bucket {bucket}: {why}"))
}

fn configure_s3(location: &S3Location) -> object_store::Result<AmazonS3Builder> {
    let mut builder = match &location.credentials {
        // With keys, the client asks no other service for any.
        Credentials::Specified { key_id, secret, token } => {
            let builder = AmazonS3Builder::new().with_access_key_id(key_id).with_secret_access_key(secret);
            token.iter().fold(builder, |builder, token| builder.with_token(token))
        }
        Credentials::Implicit => AmazonS3Builder::from_env(),
        Credentials::Named(_) => {
            return Err(object_store::Error::Generic { store: "S3", source: UNREAD.into() });
        }
    };
    if let Some(region) = &location.region {
        builder = builder.with_region(region);
    }
    let endpoint = (location.endpoint.clone())
        .or_else(|| builder.get_config_value(&AmazonS3ConfigKey::S3Endpoint))
        .or_else(|| builder.get_config_value(&AmazonS3ConfigKey::Endpoint));
    let bucket = &location.bucket;
    // The certificate of AWS covers only one label before its own name.
    let is_label = bucket.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-');
    let is_path_style = location.is_path_style.unwrap_or(endpoint.is_some() || !is_label);
    if let Some(endpoint) = endpoint {
        let endpoint =
            if is_path_style { endpoint } else { endpoint.replacen("://", &format!("://{bucket}."), 1) };
        builder = builder.with_config(AmazonS3ConfigKey::S3Endpoint, endpoint);
    }
    builder = match &location.encryption {
        None => builder,
        Some(ServerEncryption::Aes256) => {
            builder.with_config("aws_server_side_encryption".parse()?, "AES256")
        }
        Some(ServerEncryption::Kms(key)) => builder.with_sse_kms_encryption(key),
    };
    Ok(builder.with_bucket_name(bucket).with_virtual_hosted_style_request(!is_path_style))
}

fn configure_google(location: &CloudLocation) -> Result<GoogleCloudStorageBuilder, Error> {
    Ok(match &location.credentials {
        CloudCredentials::Implicit => GoogleCloudStorageBuilder::from_env(),
        CloudCredentials::Named(_) => return Err(unusable(&location.bucket, UNREAD)),
        CloudCredentials::Token(token) => GoogleCloudStorageBuilder::new().with_bearer_token(token),
        CloudCredentials::Key(key) => {
            let file = STANDARD.decode(key).ok().and_then(|bytes| String::from_utf8(bytes).ok());
            let file = file.ok_or_else(|| unusable(&location.bucket, "CREDENTIALS must be in base64"))?;
            // Requests go only where the URL says. A key for an emulator must not lead them to Google.
            if location.endpoint.is_none() && file.contains("\"gcs_base_url\"") {
                return Err(unusable(&location.bucket, "a key with gcs_base_url needs GOOGLE_ENDPOINT"));
            }
            GoogleCloudStorageBuilder::new().with_service_account_key(file)
        }
    })
}

fn configure_azure(location: &CloudLocation) -> Result<MicrosoftAzureBuilder, Error> {
    Ok(match &location.credentials {
        CloudCredentials::Named(_) => return Err(unusable(&location.bucket, UNREAD)),
        CloudCredentials::Implicit => MicrosoftAzureBuilder::from_env(),
        CloudCredentials::Token(token) => MicrosoftAzureBuilder::new().with_bearer_token_authorization(token),
        CloudCredentials::Key(key) => MicrosoftAzureBuilder::new().with_access_key(key),
    })
}
