#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Installs the servers and tools from Debian that tests and benches compare with, and keeps the
# daemons from being started. Needs root. Without them those tests skip and say so, and
# npm run bench:peers leaves them out. With --clients also validators and clients of APIs.
set -euo pipefail
wanted="nsd knot knot-dnsutils knot-module-geoip gdnsd yadifa bind9 bind9-utils bind9-dnsutils"
wanted="$wanted ldnsutils unbound nghttp2-client openssl nginx-light haproxy prometheus-node-exporter"
wanted="$wanted bird2 gobgpd exabgp etcd-server etcd-client libfaketime"
wanted="$wanted pdns-server pdns-backend-bind pdns-backend-geoip dnsperf curl iproute2 util-linux ethtool"
if [ "$(id -u)" -ne 0 ]; then
  echo "install-peers: not root, so not installing: $wanted" >&2
  exit 1
fi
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
# For the slow tests of the PowerDNS API and of signing, which CI does not run. They also take acme.sh
# from the PATH.
if [ "${1:-}" = "--clients" ]; then
  timeout 600 apt-get install -y -qq --no-install-recommends pdns-backend-sqlite3 lego pebble python3-venv \
    pdns-recursor knot-resolver knot-dnssecutils >/dev/null
  clients=/opt/azimuth-clients
  python3 -m venv "$clients"
  timeout 600 "$clients/bin/pip" install -q octodns octodns-powerdns certbot certbot-dns-pdns "tldextract>=5.4.0"
  ln -sf "$clients/bin/octodns-sync" "$clients/bin/certbot" /usr/local/bin/
  # For the slow tests of discovery. Debian has neither program.
  sources=/opt/azimuth-sources
  if [ -x "$sources/bin/consul" ] && [ -x "$sources/bin/kube-apiserver" ]; then
    :
  elif command -v micromamba >/dev/null; then
    timeout 900 micromamba create -q -y -p "$sources" -c conda-forge consul kubernetes-server
  else
    echo "install-peers: there is no micromamba here; tests with Consul and Kubernetes will skip" >&2
  fi
fi
# Compiles the program at XDP as it was compiled for the repository. Other releases of Debian lack this version.
timeout 600 apt-get install -y -qq --no-install-recommends clang-14 >/dev/null ||
  echo "install-peers: there is no clang-14 here; a test of the program at XDP will skip" >&2
