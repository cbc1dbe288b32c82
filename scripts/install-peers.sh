#!/usr/bin/env bash
# Installs what bench/peers.mjs and bench/objects.mjs run beside Kvorum. Nothing is started, and the benchmarks
# skip what is missing. workerd comes from npm, and goes to ~/.cache/kvorum/peers, or to KVORUM_PEERS.
set -eu
"$(dirname "$0")/debian-packages.sh" etcd-server redis-server nats-server zookeeper default-jre-headless \
  python3-pysyncobj
folder=${KVORUM_PEERS:-$HOME/.cache/kvorum/peers}
mkdir -p "$folder"
npm install --prefix "$folder" --ignore-scripts --no-audit --no-fund --save-exact workerd@1.20261117.1
