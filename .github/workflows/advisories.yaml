# Checks the Rust and Go dependencies for known vulnerabilities.
name: Advisories

on:
  push:
    branches: [main]
  # A new advisory must not fail unrelated pull requests.
  pull_request:
    paths: [Cargo.lock, deny.toml, "**/go.mod", .github/workflows/advisories.yaml]
  schedule:
    - cron: "41 5 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  rust:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install
      - uses: mamba-org/setup-micromamba@v3
      # Not pinned, because an old cargo-deny may be unable to parse a new advisory.
      - run: micromamba create --yes --name deny --channel conda-forge cargo-deny
      - run: micromamba run --name deny cargo-deny --locked check advisories

  # These modules are test tools. No release contains Go code.
  go:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        module: [hack/argo-sync, hack/flux-apply, hack/gcs-emulator, hack/local-cluster, testing/e2e/clients/go]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache-dependency-path: ${{ matrix.module }}/go.sum
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.10.0 ./...
        working-directory: ${{ matrix.module }}
