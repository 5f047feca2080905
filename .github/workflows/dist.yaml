# Builds the release artifacts. It publishes nothing.
name: Release artifacts

on:
  workflow_dispatch:
    inputs:
      image:
        description: The image name, as REGISTRY/REPOSITORY:TAG
        required: true
      download-url:
        description: The URL of the directory from which krew will download the plugin
        required: true

permissions:
  contents: read

jobs:
  dist:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    env:
      RUSTUP_TOOLCHAIN: "1.95"
      CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER: aarch64-linux-gnu-gcc
      IMAGE: ${{ inputs.image }}
      DOWNLOAD_URL: ${{ inputs.download-url }}
    steps:
      - uses: actions/checkout@v4
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --target aarch64-unknown-linux-gnu
      - run: sudo apt-get update && sudo apt-get install --yes gcc-aarch64-linux-gnu libc6-dev-arm64-cross
      - run: >-
          cargo xtask dist --image "$IMAGE" --download-url "$DOWNLOAD_URL"
          --target x86_64-unknown-linux-gnu --target aarch64-unknown-linux-gnu
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: target/dist
          if-no-files-found: error
