//! [`BatchRunner`]: runs a program over the rows of a scan up to its limits, in batches once the scan is long.
//!
//! ```text
//!   the first rows, and large ones ───────────────────────────────────────────► row by row ──► output
//!   the others ──► batch ──► kernels of the filter ──► kernels of the output ────────────────► output
//!                                │ they give up            │ there are none, or they give up
//!                                └► the batch, row by row  └► the rows that have passed, one by one
//! ```
//! The output, the error and the row at which a limit is reached are those of [`ProgramRunner`]. The rows of the batch
//! behind that row are dropped. Only a key filter, which need not drop any row, may keep more of them.

use std::ops::Range;
use std::sync::Arc;

use base::Key;
use base::encoding::DecodeError;
use datum::batch::Batch;
use datum::error::{Error, Result};

use super::{Program, ProgramRunner, Stripe, StripeBuilder, StripeColumns};
use crate::kernels::{BATCH_ROWS, Bounds, Kernels, KeyReader, ROW_BYTES_MAX, Selection, StripeRows};

/// Near a limit, a batch may read so many rows that are dropped.
const READ_AHEAD_MIN: u64 = 16;

base::threshold! {
    /// A scan compiles its program to vectorised kernels after this many rows without a flush. So short scans never
    /// pay for that.
    ROWS_BEFORE_KERNELS: u64 = 128, Count "pushdown.rows_before_kernels", drawn 1..=8;
    /// A batch with fewer rows is evaluated row by row, without the kernels.
    BATCH_ROWS_MIN: usize = 8, Count "pushdown.kernel_batch_rows", drawn 1..=4;
}

/// Appends the key of a row, given the form in which the scan has it. It is called only for the keys that are needed.
pub type KeyUnpacker = fn(&[u8], &mut Vec<u8>) -> std::result::Result<(), DecodeError>;

/// A scan ends with the row with which its output reaches one of these.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Rows that pass the filter; at least 1.
    pub rows: u64,
    /// See [`BatchRunner::bytes`].
    pub bytes: usize,
}

impl Limits {
    /// Limits that no scan reaches.
    pub const NONE: Limits = Limits { rows: u64::MAX, bytes: usize::MAX };
}

/// A program at work on the rows of one scan, in their order.
#[derive(Debug)]
pub struct BatchRunner {
    output: LimitedOutput,
    /// Have the rows that wait for their batch.
    kernels: Option<Box<Kernels>>,
    /// Rows that have run one by one since the last flush.
    rows_alone: u64,
    was_compiled: bool,
    has_met_stripe: bool,
    failure: Option<Error>,
    for_stripes: Option<Box<ForStripes>>,
}

/// What a program needs once it meets a stripe.
#[derive(Debug)]
struct ForStripes {
    columns: Arc<StripeColumns>,
    bounds: Bounds,
}

/// The output, and how far it is from its limits.
#[derive(Debug)]
struct LimitedOutput {
    runner: ProgramRunner,
    limits: Limits,
    keys: KeyReader,
    examined: u64,
    passed: u64,
    /// The keys of the rows that have passed, if they are collected.
    passed_keys: Option<Vec<Key>>,
    /// The key of the row that has reached a limit.
    last_key: Option<Key>,
}

impl BatchRunner {
    /// Starts a program without limits. Without `unpack`, keys come as the layout encodes them. Fails as [`ProgramRunner::new`] does.
    pub fn new(program: Arc<Program>, unpack: Option<KeyUnpacker>) -> Result<BatchRunner> {
        let output = LimitedOutput {
            runner: ProgramRunner::new(program)?,
            limits: Limits::NONE,
            keys: KeyReader::new(unpack),
            examined: 0,
            passed: 0,
            passed_keys: None,
            last_key: None,
        };
        Ok(BatchRunner {
            output,
            kernels: None,
            rows_alone: 0,
            was_compiled: false,
            has_met_stripe: false,
            failure: None,
            for_stripes: None,
        })
    }

    /// Replaces the limits, after a [`BatchRunner::flush`]. The rows count from now on, and the bytes from the start.
    pub fn set_limits(&mut self, limits: Limits) {
        self.output.limits = Limits { rows: limits.rows.saturating_add(self.output.passed), ..limits };
        self.begin_batch();
    }

    /// From now on it collects the keys of the rows that pass the filter, for [`BatchRunner::take_keys`].
    pub fn collect_keys(&mut self) {
        self.output.passed_keys = Some(Vec::new());
    }

    /// Adds a row, which may have to wait for its batch. After false, [`BatchRunner::flush`] must be called, and
    /// says why.
    #[inline]
    pub fn push(&mut self, key: &[u8], value: &[u8]) -> bool {
        match &mut self.kernels {
            Some(kernels) if key.len() + value.len() <= ROW_BYTES_MAX => {
                kernels.rows_mut().push(key, value) || self.run_batch()
            }
            _ => self.push_alone(key, value),
        }
    }

    /// The columns that a stripe must have for this program.
    pub fn stripe_columns(&mut self) -> Arc<StripeColumns> {
        ForStripes::get(&mut self.for_stripes, &self.output.runner).columns.clone()
    }

    /// A builder of stripes with these columns. It takes the keys as [`BatchRunner::push`] does.
    pub fn stripe_builder(&mut self) -> StripeBuilder {
        StripeBuilder::new(self.stripe_columns(), self.output.keys.clone())
    }

    /// Does what [`BatchRunner::push`] would do for the rows at these positions. The stripe must have the
    /// [columns](BatchRunner::stripe_columns), and the output must not be a sample, which has whole rows.
    pub fn push_stripe(&mut self, stripe: Arc<Stripe>, positions: Range<usize>) -> bool {
        if !self.run_batch() {
            return false;
        }
        let ForStripes { columns, bounds } = ForStripes::get(&mut self.for_stripes, &self.output.runner);
        if positions.is_empty() || bounds.exclude(&stripe, &self.output.runner.program().layout) {
            self.output.examined += positions.len() as u64;
            return true;
        }
        let rows = StripeRows { stripe, columns: columns.clone(), positions };
        if !std::mem::replace(&mut self.has_met_stripe, true) && self.kernels.is_none() {
            self.compile();
        }
        if let Some(kernels) = &mut self.kernels {
            kernels.rows_mut().restart_with(rows);
            return self.run_batch();
        }
        let (mut key, mut value) = (Vec::new(), Vec::new());
        (0..rows.positions.len()).all(|row| {
            rows.rebuild_key(row, &mut key);
            rows.rebuild_value(row, &mut value);
            self.push_alone(&key, &value)
        })
    }

    /// Runs the rows that wait. If a limit is reached, it returns the key of the row that has reached it; further
    /// rows then need new limits. After an error the output has the rows before the one that has failed.
    pub fn flush(&mut self) -> Result<Option<Key>> {
        self.run_batch();
        self.rows_alone = 0;
        self.failure.take().map_or(Ok(self.output.last_key.take()), Err)
    }

    /// How many rows it has run. Like all that follows, this needs a [`BatchRunner::flush`] before it.
    pub fn examined(&self) -> u64 {
        self.output.examined
    }

    /// How many of them have passed the filter.
    pub fn passed(&self) -> u64 {
        self.output.passed
    }

    /// Approximate size of the output in bytes.
    pub fn bytes(&self) -> usize {
        self.output.runner.bytes()
    }

    /// See [`BatchRunner::collect_keys`].
    pub fn take_keys(&mut self) -> Vec<Key> {
        self.output.passed_keys.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// The output.
    pub fn finish(mut self) -> Result<Batch> {
        self.flush()?;
        self.output.runner.finish()
    }

    /// The kernels, as long as they are in use.
    #[cfg(test)]
    pub(crate) fn kernels(&self) -> Option<&Kernels> {
        self.kernels.as_deref()
    }

    #[inline(never)]
    fn push_alone(&mut self, key: &[u8], value: &[u8]) -> bool {
        if self.kernels.is_some() && !self.run_batch() {
            return false;
        }
        let more = match self.output.push(key, value) {
            Ok(more) => more,
            Err(error) => {
                self.failure = Some(error);
                return false;
            }
        };
        self.rows_alone += 1;
        if self.rows_alone.is_multiple_of(ROWS_BEFORE_KERNELS.get())
            && !self.was_compiled
            && self.output.rows_expected() >= ROWS_BEFORE_KERNELS.get()
        {
            self.compile();
        }
        more
    }

    fn compile(&mut self) {
        self.was_compiled = true;
        self.kernels =
            Kernels::compile(self.output.runner.program(), self.output.keys.clone(), self.has_met_stripe)
                .map(Box::new);
        self.begin_batch();
    }

    /// Returns whether more rows may follow.
    #[inline(never)]
    fn run_batch(&mut self) -> bool {
        if let Some(kernels) = &mut self.kernels
            && kernels.rows().count() > 0
        {
            self.failure = self.output.push_batch(kernels).err();
            if kernels.is_useless() {
                self.kernels = None;
            }
            self.begin_batch();
        }
        self.failure.is_none() && self.output.last_key.is_none()
    }

    fn begin_batch(&mut self) {
        if let Some(kernels) = &mut self.kernels {
            let rows = self.output.rows_expected().clamp(READ_AHEAD_MIN, BATCH_ROWS as u64);
            kernels.rows_mut().restart(rows as usize);
        }
    }
}

impl ForStripes {
    fn get<'a>(known: &'a mut Option<Box<ForStripes>>, runner: &ProgramRunner) -> &'a ForStripes {
        known.get_or_insert_with(|| {
            let columns = Arc::new(StripeColumns::of(&runner.program().layout, runner));
            Box::new(ForStripes { columns, bounds: Bounds::of(runner.program()) })
        })
    }
}

impl LimitedOutput {
    /// Runs one row. Returns whether more may follow.
    #[inline(always)]
    fn push(&mut self, stored_key: &[u8], value: &[u8]) -> Result<bool> {
        self.examined += 1;
        let key = if self.runner.needs_keys() { self.keys.read(stored_key)? } else { &[] };
        if self.runner.push(key, value)? { self.count(stored_key) } else { Ok(true) }
    }

    /// Counts a row that the output has got. Returns whether more may follow.
    #[inline(always)]
    fn count(&mut self, stored_key: &[u8]) -> Result<bool> {
        self.passed += 1;
        if let Some(keys) = &mut self.passed_keys {
            keys.push(Key::from(self.keys.read(stored_key)?));
        }
        self.check_limits(stored_key)
    }

    #[inline(always)]
    fn check_limits(&mut self, stored_key: &[u8]) -> Result<bool> {
        if self.passed < self.limits.rows && self.runner.bytes() < self.limits.bytes {
            return Ok(true);
        }
        self.last_key = Some(Key::from(self.keys.read(stored_key)?));
        Ok(false)
    }

    /// Runs the rows of a batch, up to the one that reaches a limit.
    fn push_batch(&mut self, kernels: &mut Kernels) -> Result<()> {
        let count = kernels.rows().count();
        let mut selection = Selection::first(count);
        if count < BATCH_ROWS_MIN.get() || !kernels.filter(&mut selection) {
            for &row in Selection::first(count).rows() {
                let (stored_key, value) = kernels.rows_mut().row(row);
                if !self.push(stored_key, value)? {
                    break;
                }
            }
            return Ok(());
        }
        selection.truncate(
            usize::try_from(self.limits.rows.saturating_sub(self.passed).max(1)).unwrap_or(usize::MAX),
        );
        let last = self.push_passed(kernels, &selection)?;
        self.runner.count_removed(kernels.dropped_by_keys(last.unwrap_or(u8::MAX)));
        self.examined += last.map_or(count as u64, |row| u64::from(row) + 1);
        Ok(())
    }

    /// Adds the rows that have passed the filter. Returns the one that reaches a limit.
    fn push_passed(&mut self, kernels: &mut Kernels, passed: &Selection) -> Result<Option<u8>> {
        if passed.is_empty() {
            return Ok(None);
        }
        if self.passed_keys.is_none()
            && let Some(taken) = kernels.add_to_output(passed, &mut self.runner, self.limits.bytes)?
        {
            self.passed += taken as u64;
            let last = passed.rows()[taken - 1];
            return Ok((!self.check_limits(kernels.rows_mut().key(last))?).then_some(last));
        }
        for &row in passed.rows() {
            let (stored_key, value) = kernels.rows_mut().row(row);
            let key = if self.runner.needs_keys() { self.keys.read(stored_key)? } else { &[] };
            self.runner.push_passed(key, value)?;
            if !self.count(stored_key)? {
                return Ok(Some(row));
            }
        }
        Ok(None)
    }

    /// How many more rows will be read until a limit is reached, if they are like those so far.
    fn rows_expected(&self) -> u64 {
        let until =
            |limit: u64, used: u64| limit.saturating_sub(used).saturating_mul(self.examined) / used.max(1);
        until(self.limits.rows, self.passed).min(until(self.limits.bytes as u64, self.runner.bytes() as u64))
    }
}
