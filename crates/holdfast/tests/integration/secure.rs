//! tokio-postgres at a node with certificates. The other clients are in `tests/security`.

use std::path::Path;
use std::process::Command;

use security::client::Verify;
use tempfile::TempDir;
use tokio_postgres::error::SqlState;
use tokio_postgres::{Client, Config, Error};
use tokio_postgres_rustls::MakeRustlsConnect;

use crate::process::{Process, stopped};

fn certificates() -> TempDir {
    let dir = tempfile::tempdir().expect("a directory");
    for command in [&["create-ca"][..], &["create-node"], &["create-client", "root"]] {
        let mut cert = Command::new(env!("CARGO_BIN_EXE_holdfast"));
        let done = cert.arg("cert").args(command).arg("--certs-dir").arg(dir.path()).output();
        assert!(done.expect("it runs").status.success());
    }
    dir
}

fn start(data: &Path, certs: &TempDir) -> Process {
    let certs = certs.path().to_str().expect("text");
    let process = Process::start_with(data, &["--bootstrap-expect", "1", "--certs-dir", certs], &[]);
    assert!(!process.sql_addr.is_empty(), "{}", process.end().1);
    process
}

/// Connects with verify-full. Only root has a certificate.
async fn connect(node: &Process, certs: &TempDir, settings: &str) -> Result<Client, Error> {
    let (address, port) = node.sql_addr.split_once(':').expect("an address");
    let config = format!("hostaddr={address} port={port} dbname=holdfast sslmode=require {settings}");
    let config: Config = config.parse()?;
    let read = |name| std::fs::read(certs.path().join(name)).expect("a file");
    let (certificate, key) = (read("client.root.crt"), read("client.root.key"));
    let identity = (config.get_user() == Some("root")).then_some((&certificate[..], &key[..]));
    let tls = security::client::config(Verify::Host, &read("ca.crt"), identity).expect("certificates");
    let (client, connection) = config.connect(MakeRustlsConnect::new(tls)).await?;
    tokio::spawn(connection);
    Ok(client)
}

fn cause(error: &Error) -> String {
    std::error::Error::source(error).map(ToString::to_string).unwrap_or_default()
}

#[tokio::test]
async fn a_password_works_with_verify_full_and_channel_binding() {
    let (data, certs) = (tempfile::tempdir().unwrap(), certificates());
    let node = start(data.path(), &certs);
    let root = connect(&node, &certs, "host=localhost user=root").await.unwrap();
    root.batch_execute("CREATE ROLE ann LOGIN PASSWORD 'pencil'").await.unwrap();
    let ann = "host=localhost user=ann password=pencil channel_binding=require";
    let client = connect(&node, &certs, ann).await.unwrap();
    assert_eq!(client.query_one("SELECT current_user::text", &[]).await.unwrap().get::<_, &str>(0), "ann");

    let wrong_host = connect(&node, &certs, &ann.replace("localhost", "db.example.com")).await.unwrap_err();
    assert!(cause(&wrong_host).contains("not valid for name \"db.example.com\""), "{wrong_host:?}");
    let other_authority = connect(&node, &certificates(), ann).await.unwrap_err();
    assert!(cause(&other_authority).contains("UnknownIssuer"), "{other_authority:?}");
    root.batch_execute("ALTER ROLE ann PASSWORD NULL").await.unwrap();
    let revoked = connect(&node, &certs, ann).await.unwrap_err();
    assert_eq!(revoked.code(), Some(&SqlState::INVALID_PASSWORD));
    assert_eq!(cause(&revoked), "FATAL: password authentication failed for user \"ann\"");
    stopped(node);
}

#[tokio::test]
async fn a_directory_of_the_first_release_opens_and_its_roles_have_no_password() {
    let (data, certs) = (tempfile::tempdir().unwrap(), certificates());
    let archive = Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata/released/0773b84.tar.gz");
    assert!(
        Command::new("tar").arg("-xzf").arg(archive).arg("-C").arg(data.path()).status().unwrap().success()
    );
    let node = start(data.path(), &certs);
    let root = connect(&node, &certs, "host=localhost user=root").await.unwrap();
    assert_eq!(root.query_one("SELECT count(*) FROM shop.value", &[]).await.unwrap().get::<_, i64>(0), 3);
    // The release has accepted `CREATE ROLE clerk LOGIN PASSWORD 'x'`.
    let clerk = "host=localhost user=clerk password=x";
    assert_eq!(connect(&node, &certs, clerk).await.unwrap_err().code(), Some(&SqlState::INVALID_PASSWORD));
    root.batch_execute("ALTER ROLE clerk PASSWORD 'x'").await.unwrap();
    connect(&node, &certs, clerk).await.unwrap();
    stopped(node);
}
