#!/usr/bin/env bash
# Installs the systems that the benchmarks run beside Kvorum, without starting them.
# Packages of npm go to ~/.cache/kvorum/peers, or to KVORUM_PEERS.
set -eu
"$(dirname "$0")/debian-packages.sh" etcd-server redis-server nats-server zookeeper default-jre-headless \
  python3-pysyncobj postgresql
folder=${KVORUM_PEERS:-$HOME/.cache/kvorum/peers}
mkdir -p "$folder"
npm install --prefix "$folder" --ignore-scripts --no-audit --no-fund --save-exact workerd@1.20261117.1 \
  @colyseus/core@0.18.17 @colyseus/schema@5.0.34 @colyseus/sdk@0.18.4 @colyseus/ws-transport@0.18.4 rivetkit@3.0.0
