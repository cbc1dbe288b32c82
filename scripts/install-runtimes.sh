#!/usr/bin/env bash
# Installs the runtimes on which test/release/package/installed.test.ts tries the packed package, the S3 server of
# test/cluster/backup/s3.test.ts, and the newer servers of test/redis/differential, from conda-forge, with micromamba.
# Helm renders the chart, and geckodriver drives Firefox.
# With --kubernetes, it also installs the control plane of `npm run kubernetes`.
# They go to ~/.cache/kvorum/runtimes, or to KVORUM_RUNTIMES, and not on the PATH.
set -eu
folder=${KVORUM_RUNTIMES:-$HOME/.cache/kvorum/runtimes}

install() {
  local name=$1 program=$2 package=$3 ask_version=${4:---version}
  if [ ! -x "$folder/$name/bin/$program" ]; then
    command -v micromamba >/dev/null || { echo "runtimes: micromamba is needed to install $package" >&2; exit 1; }
    micromamba create --yes --quiet --prefix "$folder/$name" --override-channels --channel conda-forge "$package"
  fi
  local version
  version=$("$folder/$name/bin/$program" "$ask_version")
  echo "runtimes: $program ${version%%$'\n'*}"
}

install bun bun bun=1.3
install seaweedfs weed seaweedfs=4.18 version
install redis8 redis-server redis-server=8.8
install valkey9 valkey-server valkey-server=9.1
install geckodriver geckodriver geckodriver=0.37
install helm helm kubernetes-helm=4.2 version
if [ "${1:-}" = --kubernetes ]; then
  install kubernetes kube-apiserver kubernetes-server=1.34
  install kubectl kubectl kubernetes-client=1.34 --help
fi
