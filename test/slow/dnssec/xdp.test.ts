// SPDX-License-Identifier: Apache-2.0
/**
 * A server that signs a steered zone and answers at XDP, in a network namespace of its own. BIND's
 * validator asks it from another one, through a pair of virtual interfaces.
 */
import assert from "node:assert/strict";
import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { createSite, httpRequest, launcherEnv, until, zoneText } from "../../support/daemon.ts";
import { xdpReason } from "../../support/kernel/xdp.ts";
import { nativeForTests } from "../../support/native.ts";
import { addClientAsNeighbour, createNet, type Net, netnsReason } from "../../support/netns.ts";
import { LAUNCHER } from "../../support/program.ts";

const { addon, reason } = nativeForTests();
const skip =
  xdpReason(addon, reason) ||
  netnsReason() ||
  (spawnSync("delv", ["-v"]).status !== 0 && "delv is not installed");

const endpoint = (v4: string, more: object = {}) => ({ v4, pop: "here", ...more });
const SECTIONS = {
  zones: {
    "example.org.": {
      ...{ file: "org.zone", dnssec: "on" },
      steer: { cdn: "cdn", "*.any": "cdn", old: "old" },
    },
  },
  pops: { here: { latitude: 50, longitude: 8 } },
  pools: {
    web: { endpoints: { a: endpoint("203.0.113.1", { v6: "2001:db8::1" }) } },
    old: { endpoints: { b: endpoint("203.0.113.2"), c: endpoint("203.0.113.3") } },
  },
  maps: { world: { default: "EU" } },
  policies: {
    cdn: { map: "world", pool: "web" },
    old: { map: "world", pool: "old", answers: 2 },
  },
};

const STEERED = [
  ["cdn", "A", /A\s+203\.0\.113\.1/],
  ["cdn", "AAAA", /AAAA\s+2001:db8::1/],
  ["old", "A", /203\.0\.113\.[23]\n.*203\.0\.113\.[23]/],
] as const;
/** A pool without IPv6, a steered wildcard, and a name that does not exist. */
const PROVED = [
  ["old", "AAAA"],
  ["x.any", "A"],
  ["none", "A"],
] as const;
/** A virtual interface may have room for a proof only in the frame of a long query. */
const LONG_OPTION = `+ednsopt=65001:${"00".repeat(400)}`;

interface Outcomes {
  readonly answers: number;
  readonly passed: Readonly<Record<string, number>>;
}

function startServer(t: TestContext, net: Net) {
  const xdp = { interfaces: [net.server.interfaceName], mode: "generic" };
  const node = { listen: [`${net.server.v4}:53`], workers: 1, api: "off", xdp };
  const site = createSite(t, { ...SECTIONS, node: { ...node, limits: { tableMiB: 16 } } });
  site.write("org.zone", zoneText(1, "www A 192.0.2.80"));
  const command = net.inside(net.server, process.execPath, LAUNCHER, "serve", site.configFile);
  const child = spawn(...command, { stdio: ["ignore", "ignore", "inherit"], env: launcherEnv() });
  const ended = once(child, "exit");
  site.atEnd(async () => {
    child.kill("SIGTERM");
    await ended;
  });
  const outcomes = async (): Promise<Outcomes | null> =>
    (await httpRequest("http://localhost/api/v1/status", "GET", site.socket)).body.xdp;
  return { site, outcomes };
}

test("signed steered answers are given at XDP, and validate", { skip }, async (t) => {
  const net = createNet(t);
  addClientAsNeighbour(net);
  const { site, outcomes } = startServer(t, net);
  const run = async (program: string, ...args: readonly string[]): Promise<string> => {
    const command = net.inside(net.client, program, `@${net.server.v4}`, ...args);
    const { stdout, stderr } = await promisify(execFile)(...command, { timeout: 20_000 });
    return stdout + stderr;
  };
  await until("the program is there", async () => (await outcomes()) !== null);
  const [, flags, algorithm, key] = await until("the zone has a key", async () =>
    /^(257) 3 (\d+) (.+)$/m.exec(await run("dig", "+tcp", "+short", "example.org", "DNSKEY")),
  );
  site.write(
    "anchor",
    `trust-anchors { example.org. static-key ${flags} 3 ${algorithm} "${key}"; };`,
  );
  const anchor = ["-a", site.path("anchor"), "+root=example.org"];

  let seen = 0;
  let answered = 0;
  /** Waits until `count` more queries have reached the program; gives how many of them it answered. */
  const answeredOf = async (count: number): Promise<number> => {
    const least = seen + count;
    const before = answered;
    await until("all are counted", async () => {
      const { answers, passed } = (await outcomes())!;
      assert.equal(passed["signed"] ?? 0, 0);
      answered = answers;
      seen = Object.values(passed).reduce((a, b) => a + b, answers);
      return seen >= least;
    });
    return answered - before;
  };
  // The validator asks for the key each time, and that answer may lack room in the frame.
  assert.match(await run("delv", ...anchor, "example.org", "DNSKEY"), /^; fully validated/m);
  const keyAnswers = await answeredOf(1);
  for (const [owner, type, records] of STEERED) {
    const said = await run("delv", ...anchor, `${owner}.example.org`, type);
    assert.match(said, /^; fully validated/m);
    assert.match(said, records);
    assert.ok((await answeredOf(2)) > keyAnswers, `${owner} ${type}`);
  }
  for (const [owner, type] of PROVED) {
    const print = ["+dnssec", "+noall", "+answer", "+authority", `${owner}.example.org`, type];
    const said = await run("dig", LONG_OPTION, ...print);
    assert.match(said, /\sNSEC\s/);
    assert.equal(await answeredOf(1), 1, `${owner} ${type}`);
    assert.equal(said, await run("dig", "+tcp", ...print));
  }
  // Last, since the validator may ask more than is counted above.
  for (const [owner, type] of PROVED) {
    assert.match(await run("delv", ...anchor, `${owner}.example.org`, type), /fully validated/);
  }
});
