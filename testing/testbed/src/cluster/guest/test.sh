#!/bin/bash
# The guest's only systemd service.
set -euo pipefail
export KATAZUKE_LOCAL_CLUSTER=/cluster HOME=/tmp

fallocate --length 256M /swap
chmod 600 /swap
mkswap --quiet /swap
swapon /swap

# As the only process of a scope, so that systemd removes the cgroup that `up`
# would return to. The pipe makes xtask print whole lines, which the host reads.
if ! systemd-run --quiet --scope /xtask cgroup-v2-test --in-guest 2>&1 | cat; then
    tail --lines 60 /cluster/logs/*.log /cluster/nodes/*/log/*.log > /dev/console || true
    tail --lines 300 /cluster/nodes/*/pod-logs/*/*/*.log > /dev/console || true
fi
# Waits until the serial port has sent all output.
stty --file /dev/ttyS1 sane
