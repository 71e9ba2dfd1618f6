#!/usr/bin/env bash
# The RUSTC_WRAPPER of `cargo xtask train`: makes the code of a release build count its branches.
#
# It also leaves out link-time optimisation, which takes time and does not change the counts.
# Another profile of cargo cannot do that, because its symbols would differ from those of a release.
# Cargo does not notice a change of this file.

# Build scripts, macros and their libraries have neither flag.
case " $* " in
*" linker-plugin-lto "* | *" lto=thin "*) ;;
*) exec "$@" ;;
esac

kept=()
while [ $# -gt 0 ]; do
    case "$1 ${2-}" in
    "-C linker-plugin-lto" | "-C lto=thin") shift ;;
    *) kept+=("$1") ;;
    esac
    shift
done

# With the default of one counter for each indirect call, most of their targets would be lost.
# With `instrumented`, the program writes its counts itself, because it runs no handlers at its exit.
exec "${kept[@]}" --cfg instrumented -C embed-bitcode=no -C profile-generate -C llvm-args=-vp-counters-per-site=4
