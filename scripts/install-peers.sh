#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Installs the programs that tests and benchmarks need, and starts no daemon. Needs root on Debian 12, and
# fails if anything cannot be installed.
#
#   (no option)   the servers and tools that benchmarks and differential tests compare with
#   --clients     these, and everything else that the tests of CI need; also needs micromamba
#   --kubernetes  only what the long test with real nodes needs; also needs micromamba
#   --terraform   only OpenTofu, for the long test of the PowerDNS API; also needs micromamba
#   --compiler    only what builds the addon
set -euo pipefail

compiler=(cmake g++ make)
peers=(
  nsd knot knot-dnsutils knot-module-geoip gdnsd yadifa bind9 bind9-utils bind9-dnsutils
  pdns-server pdns-backend-bind pdns-backend-geoip ldnsutils unbound dnsperf
  nghttp2-client openssl curl nginx-light haproxy prometheus prometheus-node-exporter
  bird2 gobgpd exabgp etcd-server etcd-client
  libfaketime iproute2 iputils-ping util-linux ethtool nftables iptables chromium-headless-shell fonts-inter valgrind
)
clients=(
  pdns-backend-sqlite3 pdns-recursor knot-resolver knot-dnssecutils dnsdist
  lego pebble python3-venv docker-compose fstrm-bin dnstap-ldns zsh fish man-db linux-perf systemd
  mmdebstrap systemd-container vde-switch vde-wirefilter
  # The version that has compiled the checked-in program at XDP, and its libFuzzer.
  clang-14 libclang-rt-14-dev
  # The version that has formatted the C++.
  clang-format-14
)

fail() {
  echo "install-peers: $1" >&2
  exit 1
}

from_debian() {
  local states
  if states=$(dpkg-query -W -f '${db:Status-Status}\n' "$@" 2>/dev/null | sort -u); then
    [ "$states" != installed ] || return 0
  fi

  # Debian's own switch: a policy of 101 means that no service is started on installation.
  policy=/usr/sbin/policy-rc.d
  if [ ! -e "$policy" ]; then
    printf '#!/bin/sh\nexit 101\n' >"$policy"
    chmod +x "$policy"
    trap 'rm -f "$policy"' EXIT
  fi
  timeout 300 apt-get update -qq
  DEBIAN_FRONTEND=noninteractive timeout 1500 apt-get install -y -qq --no-install-recommends "$@" >/dev/null
}

# FOLDER PROGRAM PACKAGE...
from_conda() {
  [ ! -x "$1/bin/$2" ] || return 0
  command -v micromamba >/dev/null || fail "install micromamba first: Debian has no suitable $2"
  timeout 900 micromamba create -q -y -p "$1" -c conda-forge "${@:3}"
}

install_clients() {
  local python=/opt/azimuth-clients
  [ -x "$python/bin/pip" ] || python3 -m venv "$python"
  timeout 600 "$python/bin/pip" install -q octodns octodns-powerdns certbot certbot-dns-pdns "tldextract>=5.4.0"

  from_conda /opt/azimuth-sources consul consul kubernetes-server
  from_conda /opt/azimuth-helm helm "kubernetes-helm<4"
  from_conda /opt/azimuth-tools actionlint actionlint grpcurl
  ln -sf "$python"/bin/{octodns-sync,certbot} /opt/azimuth-helm/bin/helm \
    /opt/azimuth-tools/bin/{actionlint,grpcurl} /usr/local/bin/
}

install_nodes() {
  local nodes=/opt/azimuth-nodes oldest
  mkdir -p "$nodes/oldest"
  from_conda "$nodes/newest" node nodejs
  [ ! -x "$nodes/oldest/bin/node" ] || return 0

  # The oldest version of engines, which conda-forge lacks. From the package that npm ci takes its Node.js from.
  oldest=$(node -p 'require(process.argv[1]).engines.node.slice(2)' "$(realpath "$(dirname "$0")/../package.json")").0
  (cd "$nodes/oldest" && timeout 600 npm pack --silent "node-linux-$(node -p process.arch)@$oldest" >/dev/null &&
    tar -xzf ./*.tgz --strip-components=1 package/bin/node && rm ./*.tgz)
}

[ "$(id -u)" -eq 0 ] && command -v apt-get >/dev/null || fail "run this as root on Debian"
case "${1:-}" in
  "") from_debian "${peers[@]}" ;;
  --compiler) from_debian "${compiler[@]}" ;;
  --kubernetes)
    from_debian containerd runc containernetworking-plugins conntrack debootstrap etcd-server \
      iproute2 iptables ethtool bind9-dnsutils curl openssl
    from_conda /opt/azimuth-kubernetes kubelet kubernetes-{server,node,client} coredns
    from_conda /opt/azimuth-helm helm "kubernetes-helm<4"
    ln -sf /opt/azimuth-helm/bin/helm /usr/local/bin/
    ;;
  --terraform) from_conda /opt/azimuth-terraform tofu opentofu ;;
  --clients)
    from_debian "${peers[@]}" "${clients[@]}"
    install_clients
    install_nodes
    ;;
  *) fail "unknown option $1; use --clients, --kubernetes, --terraform or --compiler" ;;
esac
