//! The messages of checks and repairs, and who answers them.

use base::{GroupId, Key, NodeId};
use exec::index_check::{CheckPart, PartSums};
use replica::{CheckError, CheckId, Chunk, Position};
use serde::{Deserialize, Serialize};

use super::damage::Condition;
use super::lost_quorum::{Assignment, Survey};
use super::{Pace, RangeReport, Repair, TableReport};
use crate::peers::ask::calls;
use crate::peers::calls::Call;

calls! {
    /// A message from another node.
    pub enum RepairCall, sent as Call = Call::Repair, answered with (repair: &Repair);

    /// Checks a range that the node leads.
    Check check(range: GroupId) -> Result<RangeReport, String> => repair.check_range(range, Pace::Requested).await;
    /// The checksum of the chunk of the node's replica that begins at `from`, at the marker of a check. It can have the
    /// checksum of each entry too.
    Checksum checksum { id: CheckId, from: Position, with_entries: bool } -> Result<Chunk, CheckError>
        => repair.ranges.store.checksum(id, from, with_entries).await;
    /// The check is over.
    EndCheck end_check(id: CheckId) -> bool => { repair.ranges.store.end_check(id); true };
    /// The node's replica differs from the majority, to which `successor` belongs.
    Quarantine quarantine { range: GroupId, successor: NodeId } -> Result<(), String>
        => repair.ranges.store.quarantine_differing(range, successor).await;
    /// Whether the node has damaged files, or replicas in quarantine.
    Condition condition -> Condition => repair.condition();
    /// Reads a part of a table or of one of its indexes.
    IndexSums index_sums(part: CheckPart) -> Option<PartSums> => repair.index_sums(&part).await;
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
    WithQuorum(u128, Vec<GroupId>),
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
    WithQuorum(Vec<GroupId>),
    /// Answers [`RepairQuestion::Survey`].
    Survey(Survey),
    /// Answers [`RepairQuestion::Stage`] and [`RepairQuestion::Commit`].
    Stored,
    /// Answers [`RepairQuestion::LegacyObjects`]: each object, and the statements that rebuild it.
    LegacyObjects(Vec<(String, String)>),
}

impl Repair {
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
