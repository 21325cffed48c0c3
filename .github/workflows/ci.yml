# SPDX-License-Identifier: Apache-2.0
# Only prepares machines. The work is in scripts that run anywhere: .ci/run and npm run release.
name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:
  schedule:
    - cron: "17 3 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  x64:
    runs-on: ubuntu-24.04
    container:
      image: node:24-bookworm
      # Tests use namespaces, mounts, XDP and IPv6 on loopback.
      options: --privileged --init --sysctl net.ipv6.conf.all.disable_ipv6=0
    env:
      IS_RELEASE: ${{ github.ref_type == 'tag' || github.event_name == 'workflow_dispatch' }}
    steps:
      - uses: actions/checkout@v5
        with:
          # Tests run earlier releases from their commits.
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: git config --global --add safe.directory '*'
      - run: .ci/run
      - if: github.event_name == 'schedule'
        run: scripts/install-release-tools.sh && npm run test:long
      - if: env.IS_RELEASE == 'true'
        run: scripts/install-release-tools.sh && npm run release
      - if: env.IS_RELEASE == 'true'
        uses: actions/upload-artifact@v4
        with:
          name: release
          path: release/
          if-no-files-found: error

  arm64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - run: npm ci && npm run build:native && npm test
