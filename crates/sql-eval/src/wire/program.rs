//! Row layouts, and the programs that leaseholders run.

use base::encoding::{DecodeError, take_u8};
use datum::wire::{Decoded, Wire, put_list};

use crate::program::{
    ColocatedJoin, OnRow, Output, Program, Rank, Ranking, RowCheck, RowUpdate, Stage, TopN,
};

/// The tag of [`Output::Joined`], which earlier versions refuse.
pub(super) const JOINED: u8 = 2;
/// The same for [`Output::Colocated`].
const COLOCATED: u8 = 3;
/// The same for [`Output::Sample`].
const SAMPLE: u8 = 4;
/// The same for [`Output::Top`].
pub(super) const TOP: u8 = 5;
/// The same with a [`Ranking`] that is not the default.
pub(super) const RANKED: u8 = 6;
/// The same for [`Output::Colocated`] with stages.
const STAGED: u8 = 7;
/// The same for [`Output::Estimates`].
const ESTIMATES: u8 = 8;

impl Wire for Output {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Output::Rows(columns) => {
                out.push(0);
                put_list(columns, out);
            }
            Output::Partial { group_by, aggregates } => {
                out.push(1);
                put_list(group_by, out);
                put_list(aggregates, out);
            }
            Output::Joined(joins) => {
                out.push(JOINED);
                joins.put(out);
            }
            Output::Colocated(join) => {
                let is_staged = join.scans.iter().any(|scan| !scan.stages.is_empty());
                out.push(if is_staged { STAGED } else { COLOCATED });
                put_list(&join.scans, out);
                if is_staged {
                    join.scans.iter().for_each(|scan| put_list(&scan.stages[..], out));
                }
            }
            Output::Sample(share) => {
                out.push(SAMPLE);
                share.put(out);
            }
            Output::Estimates(query) => {
                out.push(ESTIMATES);
                query.put(out);
            }
            Output::Top(columns, top) => {
                let is_ranked = top.ranking != Ranking::default();
                out.push(if is_ranked { RANKED } else { TOP });
                put_list(columns, out);
                put_list(&top.keys, out);
                top.limit.put(out);
                if is_ranked {
                    put_ranking(top.ranking, out);
                }
            }
        }
    }

    fn take(input: &mut &[u8]) -> Decoded<Output> {
        match take_u8(input)? {
            0 => Ok(Output::Rows(Wire::take(input)?)),
            1 => Ok(Output::Partial { group_by: Wire::take(input)?, aggregates: Wire::take(input)? }),
            JOINED => Ok(Output::Joined(Wire::take(input)?)),
            tag @ (COLOCATED | STAGED) => {
                let mut join = ColocatedJoin { scans: Wire::take(input)? };
                if tag == STAGED {
                    for scan in &mut join.scans {
                        scan.stages = Vec::<Stage>::take(input)?.into();
                    }
                }
                Ok(Output::Colocated(join.into()))
            }
            SAMPLE => Ok(Output::Sample(Wire::take(input)?)),
            ESTIMATES => Ok(Output::Estimates(Wire::take(input)?)),
            tag @ (TOP | RANKED) => {
                let (columns, keys, limit): (_, Vec<_>, _) = Wire::take(input)?;
                let ranking =
                    if tag == RANKED { take_ranking(input, keys.len())? } else { Ranking::default() };
                Ok(Output::Top(columns, TopN { keys, limit, ranking }.into()))
            }
            _ => Err(DecodeError("unknown kind of output")),
        }
    }
}

pub(super) fn put_ranking(ranking: Ranking, out: &mut Vec<u8>) {
    (ranking.partition_keys as u64).put(out);
    out.push(ranking.rank as u8);
}

pub(super) fn take_ranking(input: &mut &[u8], keys: usize) -> Decoded<Ranking> {
    let partition_keys = usize::try_from(u64::take(input)?).ok().filter(|count| *count <= keys);
    let rank = [Rank::RowNumber, Rank::Sparse, Rank::Dense].get(usize::from(take_u8(input)?)).copied();
    let ranking = partition_keys.zip(rank).map(|(partition_keys, rank)| Ranking { partition_keys, rank });
    ranking.ok_or(DecodeError("unknown ranking"))
}

impl Wire for Program {
    fn put(&self, out: &mut Vec<u8>) {
        self.layout.put(out);
        self.filter.put(out);
        self.output.put(out);
    }

    fn take(input: &mut &[u8]) -> Decoded<Program> {
        Ok(Program { layout: Wire::take(input)?, filter: Wire::take(input)?, output: Wire::take(input)? })
    }
}

impl Wire for OnRow {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            OnRow::Nothing => out.push(0),
            OnRow::Fail(error) => {
                out.push(1);
                error.put(out);
            }
            OnRow::Update { filter, set } => {
                out.push(2);
                filter.put(out);
                put_list(set, out);
            }
            OnRow::Delete { filter } => {
                out.push(3);
                filter.put(out);
            }
        }
    }

    fn take(input: &mut &[u8]) -> Decoded<OnRow> {
        Ok(match take_u8(input)? {
            0 => OnRow::Nothing,
            1 => OnRow::Fail(Wire::take(input)?),
            2 => OnRow::Update { filter: Wire::take(input)?, set: Wire::take(input)? },
            3 => OnRow::Delete { filter: Wire::take(input)? },
            _ => return Err(DecodeError("unknown kind of update")),
        })
    }
}

impl Wire for RowCheck {
    fn put(&self, out: &mut Vec<u8>) {
        self.condition.put(out);
        self.error.put(out);
    }

    fn take(input: &mut &[u8]) -> Decoded<RowCheck> {
        Ok(RowCheck { condition: Wire::take(input)?, error: Wire::take(input)? })
    }
}

impl Wire for RowUpdate {
    fn put(&self, out: &mut Vec<u8>) {
        self.layout.put(out);
        self.insert.put(out);
        self.on_row.put(out);
        put_list(&self.checks, out);
        put_list(&self.returning, out);
    }

    fn take(input: &mut &[u8]) -> Decoded<RowUpdate> {
        let update = RowUpdate {
            layout: Wire::take(input)?,
            insert: Wire::take(input)?,
            on_row: Wire::take(input)?,
            checks: Wire::take(input)?,
            returning: Wire::take(input)?,
        };
        if update.insert.as_ref().is_some_and(|row| row.len() != update.layout.width as usize) {
            return Err(DecodeError("row does not match its layout"));
        }
        Ok(update)
    }
}
