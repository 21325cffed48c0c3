// SPDX-License-Identifier: Apache-2.0
/** Anycast at XDP while the machine's network changes. VLANs and bonds need the kernels of test/long/kernels.test.ts. */
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { promisify } from "node:util";
import { createSite, httpRequest, launcherEnv, until, zoneText } from "../../support/daemon.ts";
import { xdpReason } from "../../support/kernel/xdp.ts";
import { nativeForTests } from "../../support/native.ts";
import { createNet, netnsReason } from "../../support/netns.ts";
import { LAUNCHER } from "../../support/program.ts";

const { addon, reason } = nativeForTests();
const skip = xdpReason(addon, reason) || netnsReason();
const run = promisify(execFile);

/** The client side is a router, with the resolver 203.0.113.9 behind it. */
async function startPop(t) {
  const net = createNet(t);
  const side = (which) => (line) =>
    net.ip(which, ...line.replace("CARD", which.interfaceName).split(" "));
  const [onServer, onRouter] = [side(net.server), side(net.client)];
  for (const address of ["198.51.100.53", "2001:db8:a::53"])
    onServer(`address add ${address} dev lo`);
  onServer("route add local 198.51.100.128/25 dev lo");
  for (const address of ["203.0.113.9", "2001:db8:c::9"]) onRouter(`address add ${address} dev lo`);
  for (const family of ["v4", "v6"]) onRouter(`route add default via ${net.server[family]}`);

  const xdp = { interfaces: [net.server.interfaceName], mode: "generic" };
  const node = {
    listen: ["*:53", "198.51.100.200:53"],
    workers: 1,
    api: "off",
    xdp,
    limits: { tableMiB: 16 },
  };
  const site = createSite(t, { node, zones: { "example.org.": { file: "zone" } } });
  site.write("zone", zoneText(1, "www A 192.0.2.80"));
  // At first, answers must take a second card.
  onServer(`link add second type veth peer name second netns ${net.client.namespace}`);
  for (const [i, on] of [onServer, onRouter].entries()) {
    on(`address add 10.0.0.${i + 1}/24 dev second`);
    on("link set second up");
  }
  onServer("route add default via 10.0.0.2");

  const command = net.inside(net.server, process.execPath, LAUNCHER, "serve", site.configFile);
  const child = spawn(...command, { stdio: ["ignore", "ignore", "inherit"], env: launcherEnv() });
  const ended = once(child, "exit");
  site.atEnd(() => (child.kill() ? ended : undefined));
  const get = async (path) =>
    (await httpRequest(`http://localhost/api/v1/${path}`, "GET", site.socket)).body;
  await until("the program is there", async () => (await get("status")).xdp);

  async function ask(address, count) {
    const source = address.includes(":") ? "2001:db8:c::9" : "203.0.113.9";
    const dig = [
      "dig",
      "+short",
      "-b",
      source,
      `@${address}`,
      ...Array(count).fill("www.example.org"),
    ];
    assert.equal(
      (await run(...net.inside(net.client, ...dig))).stdout,
      "192.0.2.80\n".repeat(count),
    );
  }
  /** All queries must be answered. Gives how many of them XDP has answered. */
  async function countAtXdp(address, count) {
    const total = ({ answers, passed }) => Object.values(passed).reduce((a, b) => a + b, answers);
    const before = (await get("status")).xdp;
    await ask(address, count);
    await until(
      "all are counted",
      async () => total((await get("status")).xdp) >= total(before) + count,
    );
    return (await get("status")).xdp.answers - before.answers;
  }
  return { net, site, onServer, onRouter, get, ask, countAtXdp };
}

test("XDP answers on anycast addresses, by the routes of the machine", { skip }, async (t) => {
  const { net, site, onServer, onRouter, get, ask, countAtXdp } = await startPop(t);
  const troubles = async () => JSON.stringify(await get("troubles"));
  const expectXdp = async (address) => {
    await until(`XDP answers at ${address}`, async () => (await countAtXdp(address, 1)) === 1);
    assert.equal(await countAtXdp(address, 25), 25);
  };

  await t.test("a return route on another card is counted and raises a trouble", async () => {
    assert.equal(await countAtXdp("198.51.100.53", 120), 0);
    assert.equal((await get("status")).xdp.passed.route, 120);
    await until("it is a trouble", async () =>
      /xdp-unused.*another interface/.test(await troubles()),
    );
  });

  await t.test(
    "XDP answers on addresses of lo and of a local route, with their own routing table",
    async () => {
      onServer("rule add from 198.51.100.0/24 lookup 7");
      onServer(`route add default via ${net.client.v4} table 7`);
      onServer(`route add default via ${net.client.v6}`);
      for (const address of ["198.51.100.53", "198.51.100.200", "2001:db8:a::53"])
        await expectXdp(address);
      assert.equal(await countAtXdp(net.server.v4, 5), 0);

      await until("the trouble has ended", async () => !/xdp-unused/.test(await troubles()));
      const { stdout } = await run(process.execPath, [LAUNCHER, "status", "-c", site.configFile], {
        env: launcherEnv(),
      });
      assert.match(stdout, /xdp +answers [1-9][\d.]+ % of recent UDP queries/);
    },
  );

  await t.test("XDP answers on an address that is added later", async () => {
    const { answers } = (await get("status")).xdp;
    onServer("address add 198.51.100.54 dev lo");
    await until("XDP answers there", async () => {
      await ask("198.51.100.54", 1);
      return (await get("status")).xdp.answers > answers;
    });
  });

  await t.test("a gateway that silently gets another hardware address is found again", async () => {
    const [{ address }] = JSON.parse(onServer("-json link show CARD"));
    onServer(
      "ntable change name arp_cache dev CARD base_reachable 500 delay_probe 100 retrans 100",
    );
    onRouter("link set CARD address 02:00:00:00:00:77");
    onRouter(`neighbour replace ${net.server.v4} lladdr ${address} dev CARD`);
    onServer(`neighbour change ${net.client.v4} dev CARD nud stale`);
    await until("Linux knows it", () => onServer("-4 neighbour").includes("02:00:00:00:00:77"));
    await until("XDP answers", async () => (await countAtXdp("198.51.100.53", 5)) >= 5);
  });
});
