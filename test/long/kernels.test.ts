// SPDX-License-Identifier: Apache-2.0
/** The Debian package on emulated machines with Debian's kernels. Needs scripts/install-release-tools.sh. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { buildAddon, fetchNode, PLATFORMS } from "../../scripts/release/platforms.ts";
import { run as runOnHost } from "../../scripts/release/run.ts";
import { quoteBlock } from "../machine/manual.ts";
import { buildDebianPackage } from "../machine/packages.ts";
import { bootMachine } from "../machine/qemu.ts";
import { buildImage } from "../machine/qemu-image.ts";
import {
  assertAnsweredAtXdp,
  awaitXdp,
  connectRouter,
  digCommand,
  makeConfig,
  readStatus,
  retry,
  WAYS,
} from "../machine/qemu-pop.ts";
import { createFolder } from "../support/control.ts";
import { zoneText } from "../support/daemon.ts";

const TOOLS = ["qemu-system-x86_64", "qemu-system-aarch64", "mmdebstrap"];
const skip =
  (process.getuid() !== 0 || TOOLS.some((tool) => spawnSync(tool, ["--version"]).error)) &&
  `needs root and ${TOOLS.join(", ")}`;

const XDP = { interfaces: ["eth0", "bond0", "eth4"] };
const PROGRAM = "/usr/lib/azimuth/package";

async function describeImage(kernel) {
  return { architecture: "amd64", kernel, packageFile: await buildDebianPackage() };
}

async function bootPop(t, image, processors, node) {
  const { folder } = createFolder(t);
  await buildImage(folder, image);
  const boot = async () => {
    const machine = await bootMachine(t, folder, image.architecture, processors);
    await connectRouter(machine);
    return machine;
  };

  const machine = await boot();
  t.diagnostic(await machine.run("uname -srm"));
  await machine.write("/etc/azimuth/azimuth.yaml", makeConfig({ xdp: XDP, ...node }));
  await machine.write("/etc/azimuth/zone", zoneText(1));
  return { machine, boot };
}

async function startService({ run, write }) {
  await run("mkdir -p /etc/systemd/system/azimuth.service.d");
  await write(
    "/etc/systemd/system/azimuth.service.d/override.conf",
    quoteBlock("xdp.md", "[Service]"),
  );
  await run("sync; systemctl daemon-reload; systemctl start azimuth");
}

async function tryXdp(t, machine) {
  await awaitXdp(machine);
  for (const way of WAYS) {
    await t.test(`XDP answers on an anycast address: ${way.name}`, async (t) => {
      t.diagnostic(`all ${await assertAnsweredAtXdp(machine, way)} queries`);
    });
  }
  await t.test("XDP still answers after a port of the bond fails", async () => {
    await machine.run("ip link set eth1 down");
    await retry(() => machine.run("grep eth2 /sys/class/net/bond0/bonding/active_slave"));
    await assertAnsweredAtXdp(machine, WAYS[2]);
  });
  await t.test("a driver without XDP support is reported with a remedy", async () => {
    assert.match(
      (await readStatus(machine)).xdp.interfaces[2].refusal,
      /does not support XDP.*generic/,
    );
  });
}

async function tryUpgrade(machine) {
  const before = await readStatus(machine);
  const answers = await machine.run(`
    until [ -e /run/upgraded ]; do echo www.example.org; sleep 2; done | ${digCommand("198.51.100.7", "+short -f -")} &
    trap 'touch /run/upgraded; wait' EXIT
    azimuth upgrade --wait 900 &>/run/said || cat /run/said`);

  assert.deepEqual([...new Set(answers.split("\n"))], ["192.0.2.11"]);
  assert.notEqual((await readStatus(machine)).pid, before.pid);
  await awaitXdp(machine);
  await assertAnsweredAtXdp(machine, WAYS[1]);
}

/** The last stage of the Dockerfile. The guest cannot pull its base, so program and libraries are mounted. */
async function tryContainer({ run, write }) {
  const dockerfile = readFileSync(join(import.meta.dirname, "../../Dockerfile"), "utf8");
  const settings = dockerfile.match(/^(USER|ENTRYPOINT|CMD) .*/gm).map((line) => `-c '${line}'`);
  const mounts = [
    `${PROGRAM}:/azimuth`,
    `${PROGRAM}/node_modules/node/bin:/usr/local/bin`,
    "/usr/lib:/usr/lib",
    "/usr/lib64:/usr/lib64",
  ];
  const options = `--detach --pull never --name ns1 --dns 10.0.1.1 ${mounts.map((mount) => `-v ${mount}:ro`).join(" ")}`;

  await run(`cd /root; systemctl start docker
    ip address add 192.0.2.53 dev lo
    mkdir -p etc image/{etc,tmp,var/lib/azimuth}; cp /etc/azimuth/zone etc
    ln -s usr/lib usr/lib64 image; chown 1000:1000 image/var/lib/azimuth
    echo node:x:1000:1000::/:/bin/sh >image/etc/passwd
    tar -c -C image . | docker import ${settings.join(" ")} - azimuth`);
  await write("/root/etc/azimuth.yaml", makeConfig({ workers: 1 }));
  await run(
    `cd /root; ${quoteBlock("install.md", "docker run").replace(/.*docker run/s, `docker run ${options}`)}`,
  );
  await retry(async () =>
    assert.equal(await run("dig +short @192.0.2.53 www.example.org"), "192.0.2.11"),
  );

  await run("docker stop --time 120 ns1");
  assert.equal(await run("docker inspect -f '{{.State.ExitCode}}' ns1"), "0");
}

test("the package works on the oldest kernel", { skip }, async (t) => {
  const image = await describeImage("linux-image-amd64");
  let { machine, boot } = await bootPop(t, image, 2, { workers: 1 });
  await startService(machine);
  await tryXdp(t, machine);

  await t.test("a power cut keeps the key and an acknowledged change", async () => {
    const ask = () =>
      machine.run(digCommand("198.51.100.7", "+short example.org DNSKEY new.example.org A"));
    const keys = await ask();
    await machine.run("sync; azimuth record set example.org new A 192.0.2.99 --ttl 60");
    await machine.cutPower();

    machine = await boot();
    await machine.run("systemctl start azimuth");
    await retry(async () => assert.equal(await ask(), `${keys}\n192.0.2.99`));
  });
});

test("the container answers and stops", { skip }, async (t) => {
  const { machine } = await bootPop(t, await describeImage("linux-image-amd64"), 1, {});
  await tryContainer(machine);
});

test("the package works on the newest kernel with 16 processors", { skip }, async (t) => {
  const image = await describeImage("linux-image-6.12-amd64");
  const { machine } = await bootPop(t, image, 16, {});
  await startService(machine);
  await tryXdp(t, machine);

  const { threads } = await readStatus(machine);
  const udp = threads.filter(({ name }) => name.startsWith("udp-"));
  assert.deepEqual(
    udp.map(({ state, restarts }) => [state, restarts]),
    Array(16).fill(["running", 0]),
  );
  await t.test("an upgrade works with XDP on", () => tryUpgrade(machine));
});

test("arm64", { skip }, async (t) => {
  const { folder } = createFolder(t);
  const platform = PLATFORMS.find(({ arch }) => arch === "arm64");
  const binaries = ["--addon", buildAddon(platform, folder), "--node", fetchNode(platform, folder)];
  const packageFile = runOnHost(process.execPath, [
    "scripts/package-debian.ts",
    folder,
    "--compress",
    "none",
    ...binaries,
  ]).trim();

  const { machine } = await bootPop(
    t,
    { architecture: "arm64", kernel: "linux-image-arm64", packageFile },
    2,
    { workers: 1 },
  );
  await machine.run(
    `${PROGRAM}/node_modules/node/bin/node ${PROGRAM}/bin/azimuth.mjs serve /etc/azimuth/azimuth.yaml &>/run/said &`,
  );
  await tryXdp(t, machine);
});
