#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Installs what only `npm run release` needs: compilers for x64 and arm64 that link with the oldest
# supported C library, emulators for test/long/kernels.test.ts and the arm64 package, the nodes of
# test/long/kubernetes.test.ts, and OpenTofu.
# Needs root on Debian for x64, and micromamba.
set -euo pipefail

export DEBIAN_FRONTEND=noninteractive
apt-get -o DPkg::Lock::Timeout=600 update -qq
apt-get -o DPkg::Lock::Timeout=600 install -y -qq --no-install-recommends binutils cmake make qemu-user \
  qemu-system-x86 qemu-system-arm cpio e2fsprogs kmod mmdebstrap xz-utils >/dev/null

micromamba create -q -y -p "${AZIMUTH_RELEASE_TOOLS:-/opt/azimuth-release}" -c conda-forge \
  gxx_impl_linux-{64,aarch64}=14.3 sysroot_linux-{64,aarch64}=2.28

"$(dirname "$0")/install-peers.sh" --kubernetes
"$(dirname "$0")/install-peers.sh" --terraform
