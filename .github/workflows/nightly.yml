name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v6
      # The version of rust-toolchain.toml.
      - run: rustup toolchain install
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      # The same cache as in ci.yml.
      - uses: actions/cache@v5
        with:
          path: |
            ~/.cargo/registry/cache
            ~/.cargo/registry/index
            ~/.cache/holdfast/rocksdb-*
          key: ${{ runner.os }}-optimised-${{ hashFiles('Cargo.lock', 'crates/xtask/src/rocksdb.rs') }}
          restore-keys: ${{ runner.os }}-
      - run: cargo xtask test --long
