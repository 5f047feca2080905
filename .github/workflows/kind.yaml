# Runs the demo on kind with the official MySQL images, which the local test cluster cannot pull.
name: Demo on kind

on:
  push:
    branches: [main]
  # The image tags move with every MySQL patch release.
  schedule:
    - cron: "23 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  demo:
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        # Kubernetes 1.32 is the oldest supported version. Each node image needs its release of kind.
        include:
          - {runner: ubuntu-24.04, builder: dist, mysql: "8.4", kubernetes: v1.32.11, kind: v0.31.0}
          - {runner: ubuntu-24.04, builder: dist, mysql: "9.7", kubernetes: v1.37.0, kind: v0.33.0}
          - {runner: ubuntu-24.04-arm, builder: docker, mysql: "9.7", kubernetes: v1.37.0, kind: v0.33.0}
    env:
      CARGO_PROFILE_DEV_DEBUG: "false"
      IMAGE: localhost/katazuke/katazuke:dev
      MYSQL_IMAGE: docker.io/library/mysql:${{ matrix.mysql }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install
      # The profile of the runner's own MySQL would also confine /usr/sbin/mysqld in kind's Pods.
      - name: Unload the AppArmor profile for mysqld
        run: |
          if sudo grep --quiet '^/usr/sbin/mysqld ' /sys/kernel/security/apparmor/profiles; then
            sudo apparmor_parser --remove /etc/apparmor.d/usr.sbin.mysqld
          fi
      - uses: helm/kind-action@v1
        with:
          version: ${{ matrix.kind }}
          node_image: kindest/node:${{ matrix.kubernetes }}
          kubectl_version: ${{ matrix.kubernetes }}
          cluster_name: kind
      - if: matrix.builder == 'dist'
        run: |
          cargo xtask dist --debug --image "$IMAGE"
          kind load image-archive target/dist/katazuke-image-*.tar
      - if: matrix.builder == 'docker'
        run: |
          docker build --file images/Containerfile --tag "$IMAGE" .
          kind load docker-image "$IMAGE"
      - run: cargo xtask demo --context kind-kind --image "$IMAGE" --mysql-image "$MYSQL_IMAGE"
      - name: Install the chart with its default values, as the tutorial does
        run: helm install katazuke charts/katazuke --namespace katazuke-system --create-namespace --wait
