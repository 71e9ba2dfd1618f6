//! The stages of a colocated scan, with their window functions.

use base::encoding::{DecodeError, take_u8};
use datum::wire::{Decoded, Wire, put_list, put_slice, take_str};

use super::joins::WIDTH_MAX;
use super::program::{put_ranking, take_ranking};
use crate::Expr;
use crate::function::window_functions;
use crate::program::{Stage, TopN, WindowStage};
use crate::window::{Frame, FrameBound, FrameExclude, FrameUnit, WindowCall, WindowFunctionKind};

/// By their tags.
const UNITS: [FrameUnit; 3] = [FrameUnit::Rows, FrameUnit::Range, FrameUnit::Groups];
const EXCLUSIONS: [FrameExclude; 4] =
    [FrameExclude::NoOthers, FrameExclude::CurrentRow, FrameExclude::Group, FrameExclude::Ties];

impl Wire for Stage {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Stage::Filter(condition) => {
                out.push(0);
                condition.put(out);
            }
            Stage::Rows(columns) => {
                out.push(1);
                columns.put(out);
            }
            Stage::Partial(keys, calls) => {
                out.push(2);
                keys.put(out);
                calls.put(out);
            }
            Stage::Groups(keys, calls) => {
                out.push(3);
                keys.put(out);
                calls.put(out);
            }
            Stage::Merge(key_width, calls) => {
                out.push(4);
                key_width.put(out);
                calls.put(out);
            }
            Stage::Top(columns, top) => {
                out.push(5);
                columns.put(out);
                top.keys.put(out);
                top.limit.put(out);
                put_ranking(top.ranking, out);
            }
            Stage::Window(WindowStage { partition_by, order_by, calls }) => {
                out.push(6);
                partition_by.put(out);
                order_by.put(out);
                calls.put(out);
            }
        }
    }

    fn take(input: &mut &[u8]) -> Decoded<Stage> {
        Ok(match take_u8(input)? {
            0 => Stage::Filter(Wire::take(input)?),
            1 => Stage::Rows(Wire::take(input)?),
            2 => Stage::Partial(Wire::take(input)?, Wire::take(input)?),
            3 => Stage::Groups(Wire::take(input)?, Wire::take(input)?),
            4 => {
                let key_width = u32::take(input)?;
                if key_width as usize > WIDTH_MAX {
                    return Err(DecodeError("invalid width of keys"));
                }
                Stage::Merge(key_width, Wire::take(input)?)
            }
            5 => {
                let (columns, keys, limit): (_, Vec<_>, _) = Wire::take(input)?;
                let ranking = take_ranking(input, keys.len())?;
                Stage::Top(columns, TopN { keys, limit, ranking }.into())
            }
            6 => {
                let (partition_by, order_by, calls) = Wire::take(input)?;
                Stage::Window(WindowStage { partition_by, order_by, calls })
            }
            _ => return Err(DecodeError("unknown kind of stage")),
        })
    }
}

/// An aggregate has its own arguments and filter. So those of the call are sent only for other functions.
impl Wire for WindowCall {
    fn put(&self, out: &mut Vec<u8>) {
        match &self.function {
            WindowFunctionKind::Window(name) => {
                out.push(0);
                put_slice(out, name.as_bytes());
                put_list(&self.args, out);
            }
            WindowFunctionKind::Aggregate(call) => {
                out.push(1);
                call.put(out);
            }
        }
        self.frame.put(out);
        self.ty.put(out);
    }

    fn take(input: &mut &[u8]) -> Decoded<WindowCall> {
        let (function, args) = match take_u8(input)? {
            0 => {
                let known = window_functions(take_str(input)?).first();
                let known = known.ok_or(DecodeError("window function is unknown to this version"))?;
                (WindowFunctionKind::Window(known.name), Vec::<Expr>::take(input)?)
            }
            1 => (WindowFunctionKind::Aggregate(Wire::take(input)?), Vec::new()),
            _ => return Err(DecodeError("unknown kind of window function")),
        };
        Ok(WindowCall { function, args, filter: None, frame: Wire::take(input)?, ty: Wire::take(input)? })
    }
}

impl Wire for Frame<Expr> {
    fn put(&self, out: &mut Vec<u8>) {
        out.push(UNITS.iter().take_while(|unit| **unit != self.unit).count() as u8);
        out.push(EXCLUSIONS.iter().take_while(|exclude| **exclude != self.exclude).count() as u8);
        self.start.put(out);
        self.end.put(out);
    }

    fn take(input: &mut &[u8]) -> Decoded<Frame<Expr>> {
        let unit = *UNITS.get(usize::from(take_u8(input)?)).ok_or(DecodeError("unknown unit of a frame"))?;
        let exclude =
            *EXCLUSIONS.get(usize::from(take_u8(input)?)).ok_or(DecodeError("unknown exclusion"))?;
        Ok(Frame { unit, exclude, start: Wire::take(input)?, end: Wire::take(input)? })
    }
}

impl Wire for FrameBound<Expr> {
    fn put(&self, out: &mut Vec<u8>) {
        out.push(match self {
            FrameBound::UnboundedPreceding => 0,
            FrameBound::Preceding(_) => 1,
            FrameBound::CurrentRow => 2,
            FrameBound::Following(_) => 3,
            FrameBound::UnboundedFollowing => 4,
        });
        if let Some(offset) = self.offset() {
            offset.put(out);
        }
    }

    fn take(input: &mut &[u8]) -> Decoded<FrameBound<Expr>> {
        Ok(match take_u8(input)? {
            0 => FrameBound::UnboundedPreceding,
            1 => FrameBound::Preceding(Wire::take(input)?),
            2 => FrameBound::CurrentRow,
            3 => FrameBound::Following(Wire::take(input)?),
            4 => FrameBound::UnboundedFollowing,
            _ => return Err(DecodeError("unknown end of a frame")),
        })
    }
}
