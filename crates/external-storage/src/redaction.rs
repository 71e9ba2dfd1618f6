//! Hides the secrets in a URL. Mistyped URLs reach logs too, so only what is known to be harmless is shown.

use base::unicode;

use crate::location::{cloud, s3};

pub(crate) const HIDDEN: &str = "redacted";
/// The parameters of the sinks of changefeeds whose values may be shown.
const PUBLIC_SINK_PARAMETERS: [&str; 9] = [
    "file_size",
    "insecure_tls_skip_verify",
    "partition_format",
    "sasl_enabled",
    "sasl_mechanism",
    "sasl_user",
    "tls_enabled",
    "topic_name",
    "topic_prefix",
];

/// The text without its secrets. It need not be a valid URL.
pub fn redact(url: &str) -> String {
    let Some((place, query)) = url.split_once('?') else { return redact_place(url) };
    let parameters = query.split('&').map(|parameter| match parameter.split_once('=') {
        Some((name, value))
            if s3::PUBLIC_PARAMETERS.contains(&name)
                || cloud::PUBLIC_PARAMETERS.contains(&name)
                || PUBLIC_SINK_PARAMETERS.contains(&name) =>
        {
            format!("{name}={}", redact_value(value))
        }
        Some((name, value)) if is_parameter(name, value) => format!("{name}={HIDDEN}"),
        _ if parameter.is_empty() => String::new(),
        _ => HIDDEN.to_owned(),
    });
    format!("{}?{}", redact_place(place), parameters.collect::<Vec<_>>().join("&"))
}

/// Whether this looks like a parameter, and not like the rest of a secret that has an `&`.
pub(crate) fn is_parameter(name: &str, value: &str) -> bool {
    let is_mixed = name.contains(unicode::is_uppercase) && name.contains(unicode::is_lowercase);
    (1..=40).contains(&name.len())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_' || c == '-')
        && (name.contains('_') || !is_mixed && !value.trim_matches('=').is_empty())
}

/// A harmless value may have swallowed the next parameter, or be a URL with a password.
fn redact_value(value: &str) -> String {
    let lower = value.to_ascii_lowercase();
    if ["=", "%3d", "@", "%40"].iter().any(|mark| lower.contains(mark)) {
        HIDDEN.to_owned()
    } else {
        value.to_owned()
    }
}

/// Hides a password before the host, and parameters whose `?` is missing.
fn redact_place(place: &str) -> String {
    let lower = place.to_ascii_lowercase();
    let word =
        ["secret", "token", "pass", "key", "credentials"].iter().filter_map(|word| lower.find(word)).min();
    let value = word.and_then(|word| {
        ["=", "%3d"].iter().filter_map(|mark| Some(word + lower[word..].find(mark)? + mark.len())).min()
    });
    let (place, tail) = value.map_or((place, ""), |value| (&place[..value], HIDDEN));
    let Some((scheme, rest)) = place.split_once("://") else { return format!("{place}{tail}") };
    let host = rest.split('/').next().unwrap_or_default();
    let password = host.split_once(':').filter(|(_, port)| port.parse::<u16>().is_err());
    match (rest.rsplit_once('@'), password) {
        (Some((_, rest)), _) if host.contains([':', '@']) => format!("{scheme}://{HIDDEN}@{rest}{tail}"),
        (_, Some((user, _))) => format!("{scheme}://{user}:{HIDDEN}"),
        _ => format!("{place}{tail}"),
    }
}

#[cfg(test)]
mod tests {
    use super::redact;

    #[test]
    fn what_is_harmless_stays() {
        for url in
            ["nodelocal://1/a@b/env=prod", "external://vault", "/backups", "", "s3://b/p?AUTH=implicit"]
        {
            assert_eq!(redact(url), url);
        }
        assert_eq!(
            redact("s3://b/p?AWS_ACCESS_KEY_ID=id&AWS_SECRET_ACCESS_KEY=a+b/c&AWS_ENDPOINT=http://h:1"),
            "s3://b/p?AWS_ACCESS_KEY_ID=id&AWS_SECRET_ACCESS_KEY=redacted&AWS_ENDPOINT=http://h:1"
        );
    }

    #[test]
    fn mistyped_urls_show_no_secret() {
        for url in [
            "s3://b?aws_secret_access_key=Hush",
            "s3://b?AWS_SECRET_ACCESS_KEY=a&Hush",
            "s3://b?AWS_SECRET_ACCESS_KEY=a&Hush=",
            "s3://b?AWS_SECRET_ACCESS_KEY:Hush",
            "s3://b?AWS_REGION=x;AWS_SECRET_ACCESS_KEY=Hush",
            "s3://b?AWS_REGION=x?AWS_SESSION_TOKEN=Hush",
            "s3://b?AWS_ENDPOINT=https://user:Hush@host",
            "s3://b/p&AWS_SECRET_ACCESS_KEY=Hush",
            "s3://b/p%3FAWS_SECRET_ACCESS_KEY%3DHush",
            "s3://id:Hush@b/p",
            "s3://id:Hush/Hush@b/p",
            "s3://id:Hush?Hush@b/p",
            "gs://b?CREDENTIAL=Hush",
            "gs://b/p&CREDENTIALS=Hush",
            "azure://c?AZURE_ACCOUNT_KEY=Hush",
            "azure://c?AZURE_ACCOUNT_NAME=a;AZURE_ACCOUNT_KEY=Hush",
            "é AWS_SECRET_ACCESS_KEY=Hush",
        ] {
            assert!(!redact(url).contains("Hush"), "{}", redact(url));
            let error = crate::Location::parse(url, base::NodeId(1)).unwrap_err();
            assert!(!error.to_string().contains("Hush"), "{error}");
        }
    }
}
