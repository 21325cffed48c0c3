// SPDX-License-Identifier: Apache-2.0
/**
 * Makes an emulated machine a POP with XDP. Its card eth3 belongs to a router in a network namespace,
 * so queries leave the machine and come back through the driver under test.
 */
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import type { Machine } from "./qemu.ts";

/** The router reaches each anycast address by one way. */
export const WAYS = [
  { name: "untagged", n: 1, card: "eth0", link: "eth0", router: "eth3" },
  { name: "VLAN", n: 7, card: "eth0", link: "eth0.7", router: "eth3.7" },
  { name: "VLAN on a bond", n: 8, card: "bond0", link: "bond0.8", router: "eth3.8" },
];

export const AT_ROUTER = "nsenter --net=/run/netns/router";
const PATIENCE_MS = 600_000;

export function makeConfig(node: object): string {
  return JSON.stringify({
    node: {
      listen: ["*:53"],
      state: "/var/lib/azimuth",
      api: "off",
      limits: { tableMiB: 16 },
      ...node,
    },
    pops: { fra: { latitude: 50, longitude: 8 } },
    pools: { www: { endpoints: { a: { pop: "fra", v4: "192.0.2.11" } } } },
    maps: { world: { default: "EU" } },
    policies: { www: { pool: "www" } },
    zones: { "example.org": { file: "zone", dnssec: "on", steer: { www: "www" } } },
  });
}

/** Connects the machine's cards, VLANs and bond to a router in a network namespace. */
export async function connectRouter({ run }: Machine): Promise<void> {
  await run(`modprobe -a virtio_net e1000; modprobe bonding max_bonds=0
    echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore
    ip netns add router`);
  const server = [
    "link set lo up",
    "link set eth3 netns router",
    "link set eth0 up",
    "link add bond0 type bond mode active-backup miimon 500",
    "link set eth1 master bond0",
    "link set eth2 master bond0",
    "link set bond0 up",
  ];
  const router = [
    "link set lo up",
    "link set eth3 up",
    "address add 203.0.113.9 dev lo",
    "address add 2001:db8:c::9 dev lo",
  ];

  for (const { n, card, link, router: peer } of WAYS) {
    if (link !== card) {
      server.push(`link add link ${card} name ${link} up type vlan id ${n}`);
      router.push(`link add link eth3 name ${peer} up type vlan id ${n}`);
    }
    for (const [net, length, anycast] of [
      [`10.0.${n}.`, "24", `198.51.100.${n}`],
      [`2001:db8:${n}::`, "64 nodad", `2001:db8:a::${n}`],
    ]) {
      server.push(
        `address add ${net}53/${length} dev ${link}`,
        `address add ${anycast} dev lo`,
        `rule add from ${anycast} lookup ${n}`,
        `route add default via ${net}1 table ${n}`,
      );
      router.push(`address add ${net}1/${length} dev ${peer}`, `route add ${anycast} via ${net}53`);
    }
  }
  // `ip rule` does not take the family from the address.
  await run(server.map((line) => `ip ${line.includes("::") ? "-6 " : ""}${line}`).join("\n"));
  await run(`ip -n router -batch - <<<'${router.join("\n")}'`);
}

/** Seldom, because each try takes processor time from the guest. */
export async function retry<T>(check: () => Promise<T>): Promise<T> {
  const endsAt = Date.now() + PATIENCE_MS;
  for (let waitMs = 500; ; waitMs = Math.min(2 * waitMs, 8000)) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > endsAt) throw error;
      await pause(waitMs);
    }
  }
}

export async function readStatus({ run }: Machine) {
  return JSON.parse(
    await run(
      "curl -sS --unix-socket /var/lib/azimuth/control.sock http://localhost/api/v1/status",
    ),
  );
}

export function digCommand(address: string, words: string): string {
  const source = address.includes(":") ? "2001:db8:c::9" : "203.0.113.9";
  return `${AT_ROUTER} dig -b ${source} @${address} +tries=1 +time=60 ${words}`;
}

/** Readiness implies neither the signatures nor the program. */
export async function awaitXdp(machine: Machine): Promise<void> {
  const xdp = await retry(
    async () => (await readStatus(machine)).xdp ?? assert.fail("XDP is not loaded"),
  );
  assert.equal(xdp.refusal, null);
  await retry(async () => {
    assert.match(await machine.run(digCommand("198.51.100.1", "+dnssec www.example.org")), /RRSIG/);
    const { xdp } = await readStatus(machine);
    assert.ok(xdp.answers > 0, JSON.stringify(xdp));
  });
}

/** Steered, static and negative, all signed. */
const QUESTIONS = "www.example.org ns1.example.org none.example.org ";
const REPEATS = 25;

/** XDP must answer each query, with the records that TCP gives. Returns their number. */
export async function assertAnsweredAtXdp(
  machine: Machine,
  { n, card }: (typeof WAYS)[number],
): Promise<number> {
  const readCounts = async () =>
    (await readStatus(machine)).xdp.interfaces.find(({ name }) => name === card);
  const total = ({ answers, passed }) => Object.values(passed).reduce((a, b) => a + b, answers);
  const before = await readCounts();
  assert.equal(before.refusal, null);

  for (const address of [`198.51.100.${n}`, `2001:db8:a::${n}`]) {
    const ask = (words: string) =>
      machine.run(digCommand(address, `+dnssec +noall +answer +authority ${words}`));
    const expected = await ask(`+tcp ${QUESTIONS}`);
    assert.match(expected, /192\.0\.2\.11.*NSEC/s);
    assert.equal(await ask(QUESTIONS.repeat(REPEATS)), Array(REPEATS).fill(expected).join("\n"));
  }

  const count = 2 * 3 * REPEATS;
  await retry(async () => assert.ok(total(await readCounts()) >= total(before) + count));
  assert.deepEqual(await readCounts(), { ...before, answers: before.answers + count });
  return count;
}
