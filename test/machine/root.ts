// SPDX-License-Identifier: Apache-2.0
/**
 * The files of a Debian 12 with systemd, from which guests boot. Building them takes a minute, so they are
 * kept for later runs. Guests must work on a copy or an overlay.
 */
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";

/** Outside the checkout, where tools that walk all folders would meet devices and absolute links. */
const CACHE = "/var/cache/azimuth-tests";

/** What the manual expects of a POP. */
const PACKAGES = [
  "adduser",
  "bind9-dnsutils",
  "bird2",
  "curl",
  "dbus",
  "iproute2",
  "openssl",
  "systemd",
  "systemd-resolved",
  "systemd-sysv",
];

/** Afterwards the guest names no host outside, and starts no timer and no BIRD by itself. */
const CUSTOMIZE = String.raw`set -e; cd "$1"
echo ns1 >etc/hostname
printf '127.0.0.1 localhost\n127.0.1.1 ns1\n' >etc/hosts
: >etc/apt/sources.list
printf '[Resolve]\nFallbackDNS=\nLLMNR=no\nMulticastDNS=no\n' >etc/systemd/resolved.conf
ln -sf /run/systemd/resolve/stub-resolv.conf etc/resolv.conf
cd etc/systemd/system
rm -f ./*.wants/*.timer ./*.wants/bird.service ./*.wants/e2scrub*
for unit in console-getty getty@tty1 getty-static serial-getty@ttyS0 systemd-networkd-wait-online; do
  ln -sf /dev/null $unit.service
done`;

/** Returns the folder. Needs root and mmdebstrap, and Debian's mirror for the first call. */
export function buildRoot(extraPackages: readonly string[] = []): Promise<string> {
  return bootstrap([
    "--variant=apt",
    "--dpkgopt=force-unsafe-io",
    `--include=${[...PACKAGES, ...extraPackages].sort()}`,
    `--customize-hook=${CUSTOMIZE}`,
  ]);
}

/** The folder that mmdebstrap makes with these options. */
export async function bootstrap(ownOptions: readonly string[]): Promise<string> {
  const options = [
    ...ownOptions,
    '--aptopt=Acquire::Check-Valid-Until "false"',
    '--aptopt=Acquire::Retries "5"',
    "bookworm",
  ];
  const digest = createHash("sha256").update(options.join("\n")).digest("hex");
  const folder = join(CACHE, `root-${digest.slice(0, 16)}`);
  if (existsSync(folder)) return folder;

  mkdirSync(CACHE, { recursive: true });
  const fresh = `${folder}-${process.pid}`;
  try {
    // In a mount namespace, so that even a killed build leaves nothing mounted in the folder.
    await promisify(execFile)("unshare", ["--mount", "mmdebstrap", ...options, fresh]);
    if (!existsSync(folder)) renameSync(fresh, folder);
  } finally {
    rmSync(fresh, { recursive: true, force: true });
  }
  return folder;
}
