//! The calls of the API in terms of the [`Question`]s that a node puts to itself.

use base::Key;
use futures::stream::{self, BoxStream, TryStreamExt as _};
use proto::BoxFuture;
use server::membership::admin_calls::AdminCalls;
use server::membership::join_service::{Answer, Question};
use server::repair::{RepairAnswer, RepairQuestion};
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

    /// Checks all ranges. The check advances only while the stream is read.
    pub fn check_replicas(self) -> Results<pb::RangeCheck> {
        let batches = stream::try_unfold(Key::MIN, move |from| self.clone().check_ranges_from(from));
        Box::pin(batches.try_flatten())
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

    /// Checks some ranges. Returns their results and the key at which to go on, or `None` after the last range.
    async fn check_ranges_from(self, from: Key) -> Result<Option<(Results<pb::RangeCheck>, Key)>, Error> {
        if from >= Key::MAX {
            return Ok(None);
        }
        let reports = match self.ask(Question::Repair(RepairQuestion::CheckRanges(from))).await? {
            Answer::Repair(RepairAnswer::Ranges(reports)) => reports,
            other => return Err(unexpected(&other)),
        };
        let next = reports.last().ok_or_else(|| Error::Unexpected("no ranges".to_owned()))?.span.end.clone();
        // A failure must not hide the verdicts. They then have the id of the home range.
        let ranges = self.0.ranges().await.unwrap_or_default();
        let checks = reports.into_iter().map(move |report| convert::range_check(report, &ranges));
        let checks = checks.map(Ok::<_, Error>);
        let checks: Results<pb::RangeCheck> = Box::pin(stream::iter(checks));
        Ok(Some((checks, next)))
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
