//! Tests of parts of the optimizer. Whole plans are tested by the golden files of the crate `sql`.

mod catalog_estimates;
mod occurrences;
