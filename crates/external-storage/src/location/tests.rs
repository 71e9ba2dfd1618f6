use base::NodeId;

use crate::{Credentials, Error, Location};

const KEYS: &str = "AWS_ACCESS_KEY_ID=id&AWS_SECRET_ACCESS_KEY=a+b/c%2B=";

fn parse(url: &str) -> Result<Location, Error> {
    Location::parse(url, NodeId(7))
}

fn refusal(url: &str) -> String {
    parse(url).unwrap_err().to_string()
}

#[test]
fn nodelocal_names_a_node_and_a_folder() {
    assert_eq!(parse("nodelocal://self/a%20b/c/").unwrap().to_string(), "nodelocal://7/a b/c");
    assert_eq!(parse("nodelocal://2").unwrap(), Location::NodeLocal { node: NodeId(2), path: String::new() });
    for url in ["nodelocal:///a", "nodelocal://0/a", "nodelocal://x/a", "nodelocal://1/a?b=c", "/a", "gs://a"]
    {
        assert!(matches!(parse(url), Err(Error::Invalid(_))), "{url}");
    }
}

#[test]
fn a_path_cannot_leave_its_folder() {
    let paths = [
        "..", "a/../..", "/etc", "/", "%2e%2E/a", "..%2fa", "%2Fetc", "a\\b", "a%5Cb", "a%00", "a//b", "%",
        "%ff",
    ];
    for path in paths {
        assert!(refusal(&format!("nodelocal://1/{path}")).contains("the path"), "{path}");
        assert!(refusal(&format!("s3://b/{path}?{KEYS}")).contains("the path"), "{path}");
    }
}

#[test]
fn a_secret_key_needs_no_escapes_and_is_never_shown() {
    let location = parse(&format!("s3://b/p?{KEYS}&AWS_SESSION_TOKEN=t0&AWS_ENDPOINT=HOST:443/")).unwrap();
    let Location::S3(s3) = &location else { panic!("{location}") };
    assert!(matches!(&s3.credentials, Credentials::Specified { secret, .. } if secret == "a+b/c+="));
    assert_eq!(
        format!("{location:?}"),
        "s3://b/p?AWS_ACCESS_KEY_ID=id&AWS_SECRET_ACCESS_KEY=redacted&AWS_SESSION_TOKEN=redacted&AWS_ENDPOINT=https://host"
    );
    assert_eq!(postcard::from_bytes::<Location>(&postcard::to_vec(&location).unwrap()).unwrap(), location);
    assert!(location.is_same_place(&parse("s3://b/p/?AUTH=implicit&AWS_ENDPOINT=https://host").unwrap()));
    assert!(!location.is_same_place(&parse(&format!("s3://b/p?{KEYS}")).unwrap()));
}

#[test]
fn wrong_parameters_are_named() {
    for (query, why) in [
        ("ASSUME_ROLE=x", "unknown parameter ASSUME_ROLE"),
        ("AUTH=implicit", "AUTH=implicit takes no keys"),
        ("AUTH=x", "AUTH must be specified or implicit, or secret:NAME"),
        ("AWS_REGION=a&AWS_REGION=b", "AWS_REGION is given twice"),
        ("AWS_REGION=a/b", "the value of AWS_REGION is invalid"),
        ("AWS_USE_PATH_STYLE=yes", "AWS_USE_PATH_STYLE must be true or false"),
        ("AWS_SERVER_ENC_MODE=aws:kms", "with AWS_SERVER_KMS_ID"),
        ("AWS_ENDPOINT=ftp://host", "http://HOST[:PORT]"),
        ("AWS_ENDPOINT=http://host:70000", "http://HOST[:PORT]"),
    ] {
        let refusal = refusal(&format!("s3://b/p?{KEYS}&{query}"));
        assert!(refusal.ends_with(why), "{refusal}");
    }
    assert!(refusal("s3://b/p").ends_with("or AUTH=implicit"));
    assert!(refusal("s3://b/p?AWS_ACCESS_KEY_ID=&AWS_SECRET_ACCESS_KEY=").ends_with("or AUTH=implicit"));
}

#[test]
fn stored_locations_keep_their_bytes() {
    let all = "s3://b/p?AWS_ACCESS_KEY_ID=i&AWS_SECRET_ACCESS_KEY=s&AWS_SESSION_TOKEN=t&AWS_ENDPOINT=h&AWS_REGION=r\
               &AWS_USE_PATH_STYLE=false&S3_STORAGE_CLASS=C&AWS_SERVER_ENC_MODE=aws:kms&AWS_SERVER_KMS_ID=k";
    let stored: [(&str, &[u8]); 5] = [
        ("gs://b/p?BEARER_TOKEN=t", b"\x02\0\x01b\x01p\x02\x01t\0"),
        ("azure://c?AZURE_ACCOUNT_NAME=a&AZURE_ACCOUNT_KEY=k", b"\x02\x01\x01a\x01c\0\x01\x01k\0"),
        ("nodelocal://2/p", b"\0\x02\x01p"),
        ("s3://b?AUTH=implicit", b"\x01\x01b\0\x01\0\0\0\0\0"),
        (all, b"\x01\x01b\x01p\0\x01i\x01s\x01\x01t\x01\x09https://h\x01\x01r\x01\0\x01\x01C\x01\x01\x01k"),
    ];
    for (url, bytes) in stored {
        assert_eq!(postcard::to_vec(&parse(url).unwrap()).unwrap(), bytes, "{url}");
    }
}

#[test]
fn google_and_azure_need_keys_and_hide_them() {
    for url in [
        "gs://b/p?CREDENTIALS=a+b/c=&GOOGLE_ENDPOINT=http://h:1",
        "azure-blob://c/p?AZURE_ACCOUNT_NAME=a&AZURE_ACCOUNT_KEY=a+b/c=",
    ] {
        assert_eq!(parse(url).unwrap().to_string(), url.replace("a+b/c=", "redacted"));
    }
    assert!(refusal("gs://b").ends_with("and AUTH=implicit"));
    assert!(refusal("gs://b?CREDENTIALS=k&AZURE_ENDPOINT=h").ends_with("unknown parameter AZURE_ENDPOINT"));
    assert!(refusal("azure://c?AZURE_ACCOUNT_NAME=a/b&AZURE_ACCOUNT_KEY=k").ends_with("AZURE_ACCOUNT_NAME"));
}
