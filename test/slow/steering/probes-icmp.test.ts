// SPDX-License-Identifier: Apache-2.0
/** Real ICMP sockets between two network namespaces: with each kind of right, and with none. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { nativeForTests } from "../../support/native.ts";
import { createNet, netnsReason } from "../../support/netns.ts";

const skip = nativeForTests().reason || netnsReason();
const url = (path: string) => JSON.stringify(new URL(path, import.meta.url).href);

/** Pings all addresses at once; prints the reasons with their counts, and the sockets that it took. */
const PROGRAM = `
  import { readdirSync, statSync } from "node:fs";
  import { probeIcmp } from ${url("../../../src/steering/plugins/probe-icmp/index.ts")};
  import { probeTools, target } from ${url("../../unit/steering/plugins/servers.ts")};
  const runner = probeIcmp.start(probeTools());
  const ping = (address) => {
    const timeoutMs = address.endsWith("99") ? 200 : 20000;
    return runner.run(target(0, { kind: "icmp", timeoutMs }, address));
  };
  // Other descriptors come and go meanwhile, such as that of the listing itself.
  const isSocket = (fd) => statSync("/proc/self/fd/" + fd, { throwIfNoEntry: false })?.isSocket();
  const open = () => readdirSync("/proc/self/fd").filter(isSocket).length;
  await ping("127.0.0.1");
  // Its socket is closed after the answer.
  await new Promise((resolve) => setTimeout(resolve, 100));
  const before = open();
  const waiting = process.argv.slice(1).map(ping);
  await new Promise(setImmediate);
  const during = open() - before;
  const reasons = {};
  for (const { reason } of await Promise.all(waiting)) reasons[reason] = (reasons[reason] ?? 0) + 1;
  console.log(JSON.stringify({ reasons, during, after: open() - before }));
`;

test("ICMP probes work with ping sockets or raw sockets, and report when neither is allowed", {
  skip,
}, (t) => {
  const net = createNet(t);
  const run = (...command: string[]) => {
    const [program, args] = net.inside(net.server, ...command);
    return execFileSync(program, args, { encoding: "utf8", timeout: 120_000 });
  };
  const many = Array.from(
    { length: 1000 },
    (_, i) => `127.1.${i % 250}.${1 + Math.floor(i / 250)}`,
  );
  const unused = ["192.0.2.99", "2001:db8:53::99"];
  const addresses = [...unused, net.client.v4, net.client.v6, "::1", "198.51.100.1", ...many];
  const ping = (...before: string[]) =>
    JSON.parse(
      run(...before, process.execPath, "--input-type=module", "-e", PROGRAM, ...addresses),
    );
  const reasons = { "no answer within 200 ms": 2, "echo reply": 1003, "network unreachable": 1 };
  const withoutRaw = ["setpriv", "--bounding-set=-net_raw", "--inh-caps=-net_raw"];

  // A new namespace allows ping sockets to no group.
  assert.deepEqual(ping(), { reasons, during: 2, after: 0 });
  const why =
    "ICMP probes need a group in net.ipv4.ping_group_range, or the capability CAP_NET_RAW";
  assert.deepEqual(ping(...withoutRaw).reasons, { [why]: addresses.length });
  run("sh", "-c", "echo 0 0 > /proc/sys/net/ipv4/ping_group_range");
  assert.deepEqual(ping(...withoutRaw), { reasons, during: 2, after: 0 });
});
