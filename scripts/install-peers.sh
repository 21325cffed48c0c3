#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Installs the servers and tools from Debian that tests and benches compare with, and keeps the
# daemons from being started. Needs root. Without them those tests skip and say so, and
# npm run bench:peers leaves them out. With --clients also what npm run test:slow needs: validators,
# clients of APIs, and other versions of Node.js.
set -euo pipefail
wanted="nsd knot knot-dnsutils knot-module-geoip gdnsd yadifa bind9 bind9-utils bind9-dnsutils"
wanted="$wanted ldnsutils unbound nghttp2-client openssl nginx-light haproxy prometheus-node-exporter"
wanted="$wanted prometheus"
wanted="$wanted bird2 gobgpd exabgp etcd-server etcd-client libfaketime"
wanted="$wanted pdns-server pdns-backend-bind pdns-backend-geoip dnsperf curl iproute2 util-linux ethtool nftables"
if [ "$(id -u)" -ne 0 ]; then
  echo "install-peers: not root, so not installing: $wanted" >&2
  exit 1
fi
# FOLDER PROGRAM PACKAGE...
from_conda() {
  [ -x "$1/bin/$2" ] || timeout 900 micromamba create -q -y -p "$1" -c conda-forge "${@:3}"
}
# Debian's own switch: a policy of 101 means that no service is started on installation.
policy=/usr/sbin/policy-rc.d
made=""
if [ ! -e "$policy" ]; then
  printf '#!/bin/sh\nexit 101\n' >"$policy"
  chmod +x "$policy"
  made=yes
fi
trap '[ -z "$made" ] || rm -f "$policy"' EXIT
export DEBIAN_FRONTEND=noninteractive
timeout 300 apt-get update -qq
# shellcheck disable=SC2086
timeout 900 apt-get install -y -qq --no-install-recommends $wanted >/dev/null
timeout 600 apt-get install -y -qq --no-install-recommends chromium fonts-inter >/dev/null ||
  echo "install-peers: there is no chromium here; tests of the console will skip" >&2
# For the slow tests. Those of the PowerDNS API also take acme.sh from the PATH.
if [ "${1:-}" = "--clients" ]; then
  timeout 600 apt-get install -y -qq --no-install-recommends pdns-backend-sqlite3 lego pebble python3-venv \
    pdns-recursor knot-resolver knot-dnssecutils dnsdist docker-compose >/dev/null
  clients=/opt/azimuth-clients
  python3 -m venv "$clients"
  timeout 600 "$clients/bin/pip" install -q octodns octodns-powerdns certbot certbot-dns-pdns "tldextract>=5.4.0"
  ln -sf "$clients/bin/octodns-sync" "$clients/bin/certbot" /usr/local/bin/
  # Debian has none of these programs.
  nodes=/opt/azimuth-nodes
  mkdir -p "$nodes"
  if command -v micromamba >/dev/null; then
    from_conda /opt/azimuth-sources consul consul kubernetes-server
    from_conda "$nodes/newest" node nodejs
    from_conda /opt/azimuth-helm helm "kubernetes-helm<4"
    ln -sf /opt/azimuth-helm/bin/helm /usr/local/bin/
  else
    echo "install-peers: there is no micromamba here; tests with Consul, Kubernetes, Helm and the newest Node.js will skip" >&2
  fi
  # The oldest version of engines, which conda-forge lacks. From the package that npm ci takes its Node.js from.
  if [ ! -x "$nodes/oldest/bin/node" ]; then
    oldest=$(node -p 'require(process.argv[1]).engines.node.slice(2)' "$(realpath "$(dirname "$0")/../package.json")").0
    mkdir -p "$nodes/oldest"
    (cd "$nodes/oldest" && timeout 600 npm pack --silent "node-linux-$(node -p process.arch)@$oldest" >/dev/null &&
      tar -xzf ./*.tgz --strip-components=1 package/bin/node && rm ./*.tgz)
  fi
fi
timeout 600 apt-get install -y -qq --no-install-recommends valgrind >/dev/null ||
  echo "install-peers: there is no valgrind here; the count of instructions will skip" >&2
# Compiles the program at XDP as it was compiled for the repository. Other releases of Debian lack this version.
timeout 600 apt-get install -y -qq --no-install-recommends clang-14 >/dev/null ||
  echo "install-peers: there is no clang-14 here; a test of the program at XDP will skip" >&2
