//! [`Spec`] and [`Details`]: what a feed was created with. Jobs store them, so fields and variants keep their order.

use base::{NodeId, Timestamp};
use catalog::DescriptorId;
use catalog::access::ClientRoles;
use serde::{Deserialize, Serialize};

/// What a feed sends.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Spec {
    pub kind: SinkKind,
    pub database: u32,
    pub targets: Vec<Target>,
    /// The topic of the markers of transactions, if it sends them.
    pub marker_topic: Option<String>,
    /// The id and the name of the role that has created it.
    pub role: (u32, String),
    /// The roles of that session. They are not stored: a job runs only for a superuser.
    #[serde(skip)]
    pub client: Option<ClientRoles>,
    /// Whether privileges were checked for that session.
    pub is_enforced: bool,
    /// The version of the catalog at that time.
    pub catalog_version: u64,
    /// It sends the commits after this.
    pub start: Timestamp,
    /// Before them it sends all rows as they were at `start`.
    pub scans_first: bool,
    /// It ends after the commits up to this.
    pub end: Option<Timestamp>,
    /// As they were written, for [`crate::options::Options::parse`]. One may be a secret.
    pub options: Vec<(String, Option<String>)>,
}

/// A table that the statement has named. Its names stay when the table is renamed.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Target {
    pub id: u32,
    pub full_name: String,
    pub topic: String,
}

/// Where the messages go.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum SinkKind {
    Client,
    Files,
    Webhook,
    Kafka,
}

/// The details of a job.
#[derive(Serialize, Deserialize)]
pub(crate) struct Details {
    pub spec: Spec,
    /// As it was written, with its secrets.
    pub url: String,
    /// What `nodelocal://self` means.
    pub created_at: NodeId,
    /// The id of the cluster, which the repair of a lost quorum changes. It is a secret.
    pub cluster: u128,
}

impl Spec {
    pub fn tables(&self) -> impl Iterator<Item = DescriptorId> + '_ {
        self.targets.iter().map(|target| DescriptorId(target.id))
    }

    /// Sorted, and each once.
    pub fn topics(&self) -> Vec<String> {
        let mut topics: Vec<String> = self.targets.iter().map(|target| target.topic.clone()).collect();
        topics.extend(self.marker_topic.clone());
        topics.sort();
        topics.dedup();
        topics
    }
}

impl SinkKind {
    /// What messages call it.
    pub fn name(self) -> &'static str {
        match self {
            SinkKind::Client => "the client",
            SinkKind::Files => "files",
            SinkKind::Webhook => "a webhook",
            SinkKind::Kafka => "Kafka",
        }
    }
}

#[cfg(test)]
mod tests {
    use base::Key;
    use base::encoding::Hex;

    use super::*;
    use crate::progress::Position;

    #[test]
    fn details_and_checkpoints_keep_their_bytes() {
        let spec = Spec {
            kind: SinkKind::Kafka,
            database: 5,
            targets: vec![Target { id: 7, full_name: "n".into(), topic: "t".into() }],
            marker_topic: None,
            role: (10, "r".into()),
            client: None,
            is_enforced: true,
            catalog_version: 2,
            start: Timestamp::new(8, 1),
            scans_first: false,
            end: Some(Timestamp::new(9, 0)),
            options: vec![("o".into(), Some("v".into()))],
        };
        let details = jobs::encode(&Details { spec, url: "u".into(), created_at: NodeId(3), cluster: 4 });
        assert_eq!(
            Hex(&details).to_string(),
            "0103050107016e0174000a0172010208010001090001016f01017601750304"
        );
        let position = Position { high_water: Timestamp::new(8, 1), scan: Some((2, Key::from(&b"k"[..]))) };
        assert_eq!(Hex(&jobs::encode(&position)).to_string(), "0108010102016b");
    }
}
