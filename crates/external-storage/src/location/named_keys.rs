//! `AUTH=secret:NAME`: the keys of a bucket are the value of a secret.
//!
//! One secret has all keys, as the parameters of a URL, so that a rotation changes the id and the key together.

use super::Location;
use super::cloud::{self, CloudCredentials, CloudLocation};
use super::s3::{self, Credentials, S3Location};

/// The beginning of such a value of `AUTH`.
pub(super) const PREFIX: &str = "secret:";

/// The secret that the URL of a bucket names. The rest of the URL may be invalid, or have the parameters of a changefeed.
pub fn secret_of(url: &str) -> Option<String> {
    let (place, query) = url.trim().split_once('?')?;
    let is_s3 = place.split_once("://").is_some_and(|(scheme, _)| scheme.eq_ignore_ascii_case("s3"));
    if !is_s3 && !CloudLocation::has_scheme(place) {
        return None;
    }
    let values = query.split('&').filter_map(|parameter| parameter.strip_prefix("AUTH="));
    values.filter_map(base::percent::decode).find_map(|value| value.strip_prefix(PREFIX).map(str::to_owned))
}

impl Location {
    /// The name of the secret that has its keys.
    pub fn secret(&self) -> Option<&str> {
        match self {
            Location::S3(S3Location { credentials: Credentials::Named(name), .. })
            | Location::Cloud(CloudLocation { credentials: CloudCredentials::Named(name), .. }) => Some(name),
            _ => None,
        }
    }

    /// The same place with the keys in the value of its secret: parameters, with `&` or a line end between them.
    ///
    /// # Errors
    /// What the value must have. No part of it is repeated.
    pub fn with_keys(&self, value: &str) -> Result<Location, &'static str> {
        let query = value.lines().map(str::trim).collect::<Vec<&str>>().join("&");
        match self {
            Location::S3(location) => {
                let credentials = s3::keys(&query).ok_or(
                    "AWS_ACCESS_KEY_ID=… and AWS_SECRET_ACCESS_KEY=…, and at most AWS_SESSION_TOKEN=… besides",
                )?;
                Ok(Location::S3(S3Location { credentials, ..location.clone() }))
            }
            Location::Cloud(location) => {
                let credentials = cloud::keys(&location.cloud, &query)
                    .ok_or("only one of CREDENTIALS=… (Google), AZURE_ACCOUNT_KEY=… and BEARER_TOKEN=…")?;
                Ok(Location::Cloud(CloudLocation { credentials, ..location.clone() }))
            }
            Location::NodeLocal { .. } => Ok(self.clone()),
        }
    }
}

#[cfg(test)]
mod tests {
    use base::NodeId;

    use super::*;

    fn parse(url: &str) -> Location {
        Location::parse(url, NodeId(1)).unwrap()
    }

    #[test]
    fn the_value_of_the_secret_takes_the_place_of_its_name() {
        for (place, keys) in [
            ("s3://b/p?", "AWS_ACCESS_KEY_ID=id\r\nAWS_SECRET_ACCESS_KEY=a+b/c="),
            ("gs://b/p?", "BEARER_TOKEN=t"),
            ("azure-blob://b/p?AZURE_ACCOUNT_NAME=n&", "AZURE_ACCOUNT_KEY=k=="),
        ] {
            let url = format!("{place}AUTH=secret:sql/k");
            let named = parse(&url);
            assert_eq!((named.secret(), secret_of(&url).as_deref()), (Some("sql/k"), Some("sql/k")));
            assert_eq!(named.to_string(), url);
            let written = format!("{place}{}", keys.replace("\r\n", "&"));
            assert_eq!(named.with_keys(keys), Ok(parse(&written)));
            // A value cannot send its keys elsewhere, or name another secret.
            for more in ["AWS_ENDPOINT=http://h", "GOOGLE_ENDPOINT=http://h", "AUTH=secret:a"] {
                assert!(named.with_keys(&format!("{keys}&{more}")).is_err(), "{more}");
            }
            assert!(Location::parse(&format!("{written}&AUTH=secret:sql/k"), NodeId(1)).is_err());
        }
    }

    #[test]
    fn only_auth_names_a_secret() {
        let url = "s3://b?AWS_ACCESS_KEY_ID=id&AWS_SECRET_ACCESS_KEY=secret:sql/k";
        assert_eq!((parse(url).secret(), secret_of(url)), (None, None));
        assert_eq!(secret_of("webhook-https://h/?AUTH=secret:a"), None);
        assert_eq!(secret_of(" S3://b?file_size=1MB&AUTH=&AUTH=%73ecret:a").as_deref(), Some("a"));
    }
}
