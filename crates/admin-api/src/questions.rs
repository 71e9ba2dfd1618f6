//! The calls of the API in terms of the [`Question`]s that a node puts to itself.

use base::Key;
use futures::stream::{self, BoxStream, TryStreamExt as _};
use proto::BoxFuture;
use server::membership::admin_calls::AdminCalls;
use server::membership::join_service::{Answer, Question};
use server::repair::{CheckProgress, RepairAnswer, RepairQuestion};
use server::telemetry::LogChange;

use crate::{Error, convert, pb};

/// The results of a check, which end at the first error.
pub(crate) type Results<T> = BoxStream<'static, Result<T, Error>>;

/// The node of this process, which answers the questions.
#[derive(Clone)]
pub(crate) struct Respondent(pub AdminCalls);

impl Respondent {
    pub async fn nodes(&self) -> Result<Vec<pb::Node>, Error> {
        match self.ask(Question::Nodes).await? {
            Answer::Nodes(nodes) => Ok(nodes
                .into_iter()
                .map(|status| convert::node(status, |node| self.0.condition_of(node)))
                .collect()),
            other => Err(unexpected(&other)),
        }
    }

    pub async fn status(&self) -> Result<pb::GetStatusResponse, Error> {
        let nodes = self.nodes().await?;
        let versions = match self.ask(Question::Versions).await? {
            Answer::Versions(versions) => versions,
            other => return Err(unexpected(&other)),
        };
        match self.ask(Question::Placement).await? {
            Answer::Placement(summary) => Ok(convert::status(nodes, &versions, &summary)),
            other => Err(unexpected(&other)),
        }
    }

    pub async fn drain(&self) -> Result<(), Error> {
        match self.ask(Question::Drain).await? {
            Answer::Draining => Ok(()),
            other => Err(unexpected(&other)),
        }
    }

    pub async fn log_filter(&self, change: LogChange) -> Result<pb::LogFilter, Error> {
        match self.ask(Question::LogFilter(change)).await? {
            Answer::LogFilter(filter) => Ok(pb::LogFilter { filter }),
            other => Err(unexpected(&other)),
        }
    }

    /// Checks the ranges from this key on. The check advances only while the stream is read.
    pub fn check_replicas(self, from: Key) -> Results<pb::RangeCheck> {
        Box::pin(stream::try_unfold(CheckProgress::new(from), move |progress| {
            self.clone().check_range(progress)
        }))
    }

    /// Checks all tables that have indexes. The check advances only while the stream is read.
    pub async fn check_indexes(self) -> Result<Results<pb::TableCheck>, Error> {
        let tables = match self.ask(Question::Repair(RepairQuestion::Tables)).await? {
            Answer::Repair(RepairAnswer::Tables(tables)) => tables,
            other => return Err(unexpected(&other)),
        };
        let tables = stream::iter(tables.into_iter().map(Ok::<_, Error>));
        Ok(Box::pin(tables.and_then(move |(id, name)| self.clone().check_table(id, name))))
    }

    /// The result for the next range, or `None` after the last one.
    async fn check_range(
        self,
        mut progress: CheckProgress,
    ) -> Result<Option<(pb::RangeCheck, CheckProgress)>, Error> {
        let checked = self.0.check_next_range(&mut progress).await.map_err(Error::Refused)?;
        Ok(checked.map(|checked| (convert::range_check(checked), progress)))
    }

    async fn check_table(self, id: u32, name: String) -> Result<pb::TableCheck, Error> {
        match self.ask(Question::Repair(RepairQuestion::CheckTable(id, name.clone()))).await? {
            Answer::Repair(RepairAnswer::Table(report)) => Ok(convert::table_check(name, report)),
            other => Err(unexpected(&other)),
        }
    }

    fn ask(&self, question: Question) -> BoxFuture<'_, Result<Answer, Error>> {
        Box::pin(async move {
            match self.0.answer(question).await {
                Answer::Refused(why) => Err(Error::Refused(why)),
                answer => Ok(answer),
            }
        })
    }
}

fn unexpected(answer: &Answer) -> Error {
    Error::Unexpected(format!("{answer:?}"))
}
