// SPDX-License-Identifier: Apache-2.0
/** Kernel, initrd and disk of an emulated machine that has the Debian package. All work is done by the host. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { bootstrap, buildRoot } from "./root.ts";

export interface ImageOptions {
  readonly architecture: "amd64" | "arm64";
  /** Name of its Debian package. */
  readonly kernel: string;
  readonly packageFile: string;
}

/** The host cannot run the installation scripts of another architecture, so that guest has no systemd. */
const WITHOUT_SYSTEMD =
  "bash,dash,coreutils,grep,mount,util-linux,iproute2,bind9-dnsutils,curl,libstdc++6";

/** Runs each line of the serial port as a script. Base64 keeps the terminal out of the way. */
const SHELL = `#!/bin/bash
export PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root
if [ $$ = 1 ]; then mount -t proc none /proc; mount -t sysfs none /sys; mount -t tmpfs none /run; fi
stty raw -echo
echo "@@ 0 "
while read -r line; do
  bash -ec "$(base64 -d <<<"$line")" </dev/null >/run/output 2>&1
  echo "@@ $? $(base64 -w0 /run/output)"
done
`;

const SHELL_UNIT = `[Service]
ExecStart=/serial-shell
StandardInput=tty
TTYPath=/dev/ttyS0
[Install]
WantedBy=multi-user.target
`;

/** Debian's kernels have the drivers of disk and file system as modules. */
const INIT = `#!/busybox sh
/busybox mount -t devtmpfs none /dev
for module in /modules/*; do /busybox insmod $module; done
until /busybox mount -t ext4 /dev/vda /disk; do /busybox sleep 1; done
/busybox mount --move /dev /disk/dev
[ -L /disk/sbin/init ] && exec /busybox switch_root /disk /sbin/init
exec /busybox switch_root /disk /serial-shell
`;

const BUILD = String.raw`kernel=$1 base=$2 package=$3
cp -a "$base" root
if [ "$base" = "$kernel" ]; then
  dpkg-deb -x "$package" root
  mkdir -p root/{dev,proc,sys,run,tmp,root,var/lib/azimuth}
  ln -sfn /run root/var/run
else
  cp -a "$(find "$kernel" -maxdepth 3 -path '*/lib/modules')" root/usr/lib
  cp "$package" root/root/azimuth.deb
  chroot root dpkg -i /root/azimuth.deb
  cp serial-shell.service root/etc/systemd/system
  systemctl --root=root enable serial-shell
  rm -f root/etc/systemd/system/*.wants/{docker,containerd,apparmor,azimuth}.*
  printf '[Manager]\nDefaultTimeoutStartSec=900\n' >root/etc/systemd/system.conf
fi
install serial-shell root
version=$(ls root/lib/modules)
depmod -b root "$version"
mke2fs -q -t ext4 -E lazy_itable_init=0 -N 65536 -d root disk 4G

cp "$kernel"/boot/vmlinuz-* vmlinuz
mkdir -p early/{modules,dev,disk}
install init "$kernel/bin/busybox" early
modprobe -d root -S "$version" -a --show-depends virtio_pci virtio_blk crc32c_generic ext4 |
  awk '/^insmod/ && !seen[$2]++ { print 100 + NR, $2 }' |
  while read -r number file; do xzcat -f "$file" >"early/modules/$number.ko"; done
(cd early; find . | cpio --quiet -o -H newc) >initrd
rm -r root early`;

/** Writes `vmlinuz`, `initrd` and `disk` into the folder. */
export async function buildImage(
  folder: string,
  { architecture, kernel, packageFile }: ImageOptions,
): Promise<void> {
  const isForeign = architecture !== "amd64";
  const unpacked = await bootstrap([
    "--variant=extract",
    `--architectures=${architecture}`,
    `--include=${[kernel, "busybox-static", ...(isForeign ? [WITHOUT_SYSTEMD] : [])]}`,
  ]);
  const base = isForeign ? unpacked : await buildRoot(["apparmor", "docker.io", "kmod"]);

  const files = { init: INIT, "serial-shell": SHELL, "serial-shell.service": SHELL_UNIT };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  await promisify(execFile)("bash", ["-ec", BUILD, "bash", unpacked, base, packageFile], {
    cwd: folder,
  });
}
