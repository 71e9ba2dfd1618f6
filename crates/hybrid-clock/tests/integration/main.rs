//! Tests of the clock.

mod clock;
