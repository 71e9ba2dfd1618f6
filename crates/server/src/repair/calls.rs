//! The messages of checks and repairs, and who answers them. A node of an older version answers none of them.

use base::{Key, NodeId, RangeId};
use proto::wire::message::encode;
use replica::{CheckId, Position};
use serde::{Deserialize, Serialize};

use super::lost_quorum::{Assignment, Survey};
use super::{Pace, RangeReport, Repair, TableReport};

/// A message from another node. The comment of each one begins with the type of its answer.
#[derive(Serialize, Deserialize)]
pub enum RepairCall {
    /// `Result<RangeReport, String>`: checks a range that the node leads.
    Check(RangeId),
    /// `Result<Chunk, CheckError>`: the checksum of a chunk of the node's replica, at the marker of a check.
    Checksum {
        /// The check.
        id: CheckId,
        /// The beginning of the chunk.
        from: Position,
        /// Also return the checksum of each entry.
        with_entries: bool,
    },
    /// `bool`, always true: the check is over.
    EndCheck(CheckId),
    /// `Result<(), String>`: the node's replica differs from the majority.
    Quarantine {
        /// The range.
        range: RangeId,
        /// A node of the majority.
        successor: NodeId,
    },
    /// `Condition`: whether the node has damaged files, or replicas in quarantine.
    Condition,
    /// `Option<PartSums>`: reads a part of a table or of one of its indexes. Since cluster version 7.
    IndexSums(exec::index_check::CheckPart),
}

/// An admin call.
#[derive(Debug, Serialize, Deserialize)]
pub enum RepairQuestion {
    /// Checks some ranges, beginning with the one that has this key.
    CheckRanges(Key),
    /// Asks for the ids and names of the tables that have indexes.
    Tables,
    /// Checks the indexes of the table with this id and name.
    CheckTable(u32, String),
    /// Asks which of these ranges of this cluster the node leads with a quorum.
    WithQuorum(u128, Vec<RangeId>),
    /// Asks for the replicas of the node.
    Survey,
    /// Stores the node's part of a plan. It has no effect yet.
    Stage(Assignment),
    /// All survivors have stored the plan with this new cluster id: the node stops, and its next start carries it out.
    Commit(u128),
    /// Asks for the objects whose expressions keep the meaning of version 0.2.0.
    LegacyObjects,
}

/// The answer to a [`RepairQuestion`].
#[derive(Debug, Serialize, Deserialize)]
pub enum RepairAnswer {
    /// The ranges that were checked, in key order. The next question begins at the end of the last one.
    Ranges(Vec<RangeReport>),
    /// Answers [`RepairQuestion::Tables`].
    Tables(Vec<(u32, String)>),
    /// Answers [`RepairQuestion::CheckTable`].
    Table(TableReport),
    /// Answers [`RepairQuestion::WithQuorum`].
    WithQuorum(Vec<RangeId>),
    /// Answers [`RepairQuestion::Survey`].
    Survey(Survey),
    /// Answers [`RepairQuestion::Stage`] and [`RepairQuestion::Commit`].
    Stored,
    /// Answers [`RepairQuestion::LegacyObjects`]: each object, and the statements that rebuild it.
    LegacyObjects(Vec<(String, String)>),
}

impl Repair {
    /// Answers another node.
    pub(crate) async fn answer_call(&self, call: RepairCall) -> Vec<u8> {
        let store = &self.ranges.store;
        match call {
            RepairCall::Check(range) => encode(&self.check_range(range, Pace::Requested).await),
            RepairCall::Checksum { id, from, with_entries } => {
                encode(&store.checksum(id, from, with_entries).await)
            }
            RepairCall::EndCheck(id) => {
                store.end_check(id);
                // An empty answer would mean that this node is starting.
                encode(&true)
            }
            RepairCall::Quarantine { range, successor } => {
                encode(&store.quarantine_differing(range, successor).await)
            }
            RepairCall::Condition => encode(&self.condition()),
            RepairCall::IndexSums(part) => encode(&self.index_sums(&part).await),
        }
    }

    /// Answers an admin call.
    ///
    /// # Errors
    /// Why the node cannot do it now.
    pub async fn answer(&self, question: RepairQuestion) -> Result<RepairAnswer, String> {
        Ok(match question {
            RepairQuestion::CheckRanges(from) => RepairAnswer::Ranges(self.check_ranges(from).await?),
            RepairQuestion::Tables => RepairAnswer::Tables(self.tables().await?),
            RepairQuestion::LegacyObjects => RepairAnswer::LegacyObjects(self.legacy_objects().await?),
            RepairQuestion::CheckTable(id, name) => {
                RepairAnswer::Table(self.check_table(id, &name, Pace::Requested).await)
            }
            RepairQuestion::WithQuorum(cluster, _) if cluster != self.cluster => {
                return Err("the node belongs to another cluster".to_owned());
            }
            RepairQuestion::WithQuorum(_, ranges) => {
                RepairAnswer::WithQuorum(self.ranges.store.with_quorum(ranges).await)
            }
            RepairQuestion::Survey => RepairAnswer::Survey(self.survey().await?),
            RepairQuestion::Stage(assignment) => {
                self.stage(assignment).await.map(|()| RepairAnswer::Stored)?
            }
            RepairQuestion::Commit(cluster) => self.commit(cluster).await.map(|()| RepairAnswer::Stored)?,
        })
    }
}
