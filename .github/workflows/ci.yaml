name: CI

on:
  push:
    branches: [main]
  pull_request:
  # The release workflow waits for these jobs.
  workflow_call:

permissions:
  contents: read

jobs:
  # .ci/run also runs the other tiers, on Debian; see docs/internals/testing.md.
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install
      - uses: mamba-org/setup-micromamba@v3
      - uses: actions/setup-python@v6
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: cargo xtask test --tier pure --tier sim --tier packaging

  site:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v6
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: hack/site/build

  demo:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install
      - uses: mamba-org/setup-micromamba@v3
      # The profile of the runner's own MySQL would also confine /usr/sbin/mysqld in the Pods.
      - name: Unload the AppArmor profile for mysqld
        run: |
          if sudo grep --quiet '^/usr/sbin/mysqld ' /sys/kernel/security/apparmor/profiles; then
            sudo apparmor_parser --remove /etc/apparmor.d/usr.sbin.mysqld
          fi
      # sudo resets PATH and HOME, which locate cargo, micromamba and the toolchain.
      - run: sudo env "PATH=$PATH" "RUSTUP_HOME=$(rustup show home)" CARGO_INCREMENTAL=0 cargo xtask demo

  macos:
    runs-on: macos-15
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install
      - run: cargo test --locked --no-fail-fast
      - run: cargo xtask tidy
