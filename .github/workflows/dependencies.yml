name: Dependencies

on:
  push:
    branches: [main]
    paths: ["Cargo.lock", "**/Cargo.toml", ".config/deny.toml", ".github/workflows/dependencies.yml"]
  pull_request:
    paths: ["Cargo.lock", "**/Cargo.toml", ".config/deny.toml", ".github/workflows/dependencies.yml"]
  # An advisory can appear without any change here.
  schedule:
    - cron: "43 4 * * *"
  workflow_dispatch:

permissions:
  contents: read

env:
  CARGO_DENY_VERSION: 0.19.0

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      # The version of rust-toolchain.toml.
      - run: rustup toolchain install
      - id: tool
        uses: actions/cache@v5
        with:
          path: ~/.cargo/bin/cargo-deny
          key: cargo-deny-${{ runner.os }}-${{ env.CARGO_DENY_VERSION }}
      - if: steps.tool.outputs.cache-hit != 'true'
        run: cargo install --locked "cargo-deny@$CARGO_DENY_VERSION"
      - run: cargo deny --locked check --config .config/deny.toml advisories licenses sources
