//! A cluster between the two steps that raise its version.

use std::sync::Arc;

use base::version::Version;
use rpc::Versions;
use server::Config;
use server::membership::identity;
use storage::Engine;
use tokio_postgres::{Client, Error};

use crate::support::{TestNode, join, three_voters, until};

/// Makes a backup, and restores it as a database with this name.
async fn back_up_and_restore(client: &Client, name: &str) -> Result<(), Error> {
    let url = format!("'nodelocal://1/{name}'");
    client.batch_execute(&format!("BACKUP DATABASE holdfast INTO {url}")).await.expect("a backup");
    let restore = format!("RESTORE DATABASE holdfast FROM LATEST IN {url} WITH new_db_name = '{name}'");
    client.batch_execute(&restore).await
}

/// A silent node may have activated that version, and written its formats. An older binary must not restore them.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_has_the_version_that_its_node_has_agreed_to() {
    let (old, new) = (Version::OLDEST, Version::NEWEST);
    let folder = tempfile::tempdir().expect("a directory");
    let hold = |config: &mut Config| {
        config.hold_version = Some(old);
        config.external_io_dir = Some(folder.path().to_owned());
    };
    let mut nodes = three_voters(hold).await;
    let (client, _connection) = nodes[0].connect().await;
    back_up_and_restore(&client, "held").await.expect("it has the old version");

    // The second node returns with the first step on its disk. Without the third, no node takes the second step.
    let (data, log) = (nodes[1].data.clone(), nodes[1].log.clone());
    for stopped in nodes.split_off(1) {
        stopped.node.drain(async {}).await.expect("a clean end");
    }
    let disk: Arc<dyn Engine> = Arc::new(log.clone());
    let second = identity::load(&*disk).expect("it is readable").expect("an identity");
    let agreed = Versions { active: old, ..Versions::at(new) };
    identity::store(&base::env::os::env(), &disk, &second, agreed).await.expect("it is stored");
    let returning = TestNode::start_on(data, log, |config| {
        join(config, &nodes);
        hold(config);
    });
    let _second = returning.await;
    let versions = nodes[0].node.versions();
    until("the first node has agreed", async || versions.borrow().minimum == new).await;

    let error = back_up_and_restore(&client, "agreed").await.expect_err("it has the new version");
    let refusal =
        format!("the backup is of cluster version {}, and this cluster has version {}", new.0, old.0);
    assert_eq!(error.as_db_error().expect("an error of the server").message(), refusal);
}
