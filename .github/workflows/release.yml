# Publishes the packages and the image of a tag. docs/contributing/releasing.md describes the steps.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  build:
    runs-on: ubuntu-24.04
    # Debian 12: a binary that is built on the runner itself would need its newer glibc.
    container:
      image: rust:1.100-bookworm
    timeout-minutes: 180
    env:
      # In a container, git may refuse the checkout, which belongs to another user.
      HOLDFAST_COMMIT: ${{ github.sha }}
    steps:
      - uses: actions/checkout@v6
      # The version of rust-toolchain.toml.
      - run: rustup toolchain install
      - name: Compare the tag with the version and the changelog
        run: |
          id=$(cargo pkgid --locked --package holdfast)
          version=${id##*[#@]}
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "::error::the tag is $GITHUB_REF_NAME, but Cargo.toml has version $version"
            exit 1
          fi
          if ! grep -qxF "## $version" docs/changelog.md; then
            echo "::error::docs/changelog.md has no section $version"
            exit 1
          fi
      # In two steps the symbols have the names of functions, and the build needs no memory for their lines.
      - run: cargo xtask build
      - run: cargo xtask package --symbols --binary target/release/holdfast
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: target/package/
          if-no-files-found: error

  test:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v4
        with:
          name: packages
          path: packages
      - name: Install the tools
        run: |
          sudo apt-get update -qq
          sudo apt-get install -y -qq --no-install-recommends postgresql-client python3-venv qemu-user
          python3 -m venv .venv
          .venv/bin/pip install -q -r tests/requirements.txt
      - name: Test the packages, and run the golden sessions on each
        working-directory: tests
        run: |
          HOLDFAST_PACKAGES=$(realpath ../packages/*-x86_64.tar.gz ../packages/*.deb) ../.venv/bin/python -m pytest --require-programs package

  publish:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v4
        with:
          name: packages
          path: packages
      - name: Build and push the image
        run: |
          image="ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}"
          mkdir -p target/release
          tar -xzf packages/*-x86_64.tar.gz -C target/release --strip-components=1
          docker build -t "$image" -f deploy/Dockerfile \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --label "org.opencontainers.image.revision=$GITHUB_SHA" .
          docker run --rm "$image" --version
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker push "$image"
      - name: Create the release
        run: |
          (cd packages && sha256sum -- *.tar.gz *.deb >SHA256SUMS)
          # The links of the changelog are relative to its folder.
          awk -v head="## ${GITHUB_REF_NAME#v}" '/^## /{ inside = $0 == head; next } inside' docs/changelog.md |
            sed -E "s|\]\(([^):]+)\)|]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/docs/\1)|g" >notes.md
          gh release create "$GITHUB_REF_NAME" --verify-tag --title "Holdfast ${GITHUB_REF_NAME#v}" --notes-file notes.md packages/*
