#!/bin/sh
# The RUSTC_WRAPPER of `cargo xtask fuzz`: adds libFuzzer's counters to the project's own crates.
#
# The flags are those of cargo-fuzz without a sanitizer: those need a nightly compiler, and there is next to no unsafe
# code. Cargo does not notice a change of this file.

# Cargo passes this flag only for third-party crates.
case " $* " in
*" --cap-lints "*) exec "$@" ;;
esac

# Optimising the large crates would take longer than a usual run.
case "$CARGO_CRATE_NAME" in
"" | build_script_*) exec "$@" ;;
base | datum | posix_regex | sql_eval) level=1 ;;
*) level=0 ;;
esac

exec "$@" -Copt-level=$level -Cpasses=sancov-module \
    -Cllvm-args=-sanitizer-coverage-level=4 \
    -Cllvm-args=-sanitizer-coverage-inline-8bit-counters \
    -Cllvm-args=-sanitizer-coverage-pc-table \
    -Cllvm-args=-sanitizer-coverage-trace-compares
