name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v6
      # The version of rust-toolchain.toml.
      - run: rustup toolchain install
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      # Crates as they were downloaded, the compiled RocksDB, and what the drivers run on. What cargo compiles is too much to keep.
      - uses: actions/cache@v5
        with:
          path: |
            ~/.cargo/registry/cache
            ~/.cargo/registry/index
            ~/.cache/holdfast/rocksdb-*
          key: ${{ runner.os }}-${{ github.event_name }}-${{ hashFiles('Cargo.lock', 'crates/xtask/src/rocksdb.rs') }}
          restore-keys: ${{ runner.os }}-
      - if: github.event_name == 'pull_request'
        run: .ci/run
      - if: github.event_name == 'push'
        run: cargo xtask test --full
