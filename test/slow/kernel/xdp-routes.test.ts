// SPDX-License-Identifier: Apache-2.0
/** The next hops that XDP derives from drawn rules and routes, against those of `ip route get`. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import fc from "fast-check";
import { readNetwork } from "../../../src/runtime/dataplane/xdp/network.ts";
import { PrefixTable, parseRoutePrefix } from "../../../src/runtime/dataplane/xdp/prefix.ts";
import { classifySource, listNextHops } from "../../../src/runtime/dataplane/xdp/routes.ts";
import { rounds } from "../../support/long.ts";
import { nativeForTests } from "../../support/native.ts";
import { isAlone, netnsReason, runAlone } from "../../support/netns.ts";
import "../../support/seeded.ts";

const { addon, reason } = nativeForTests();

const FAMILIES = {
  4: {
    sources: ["198.51.100.53", "198.51.100.54"],
    networks: ["0.0.0.0/0", "10.0.0.0/8", "10.1.0.0/16", "10.1.1.0/25", "10.2.0.0/15"],
    clients: ["203.0.113.1", "10.9.0.1", "10.1.9.1", "10.1.1.1", "10.3.0.1", "198.51.100.54"],
    gateways: ["192.0.2.2", "192.0.2.3", "inet6 2001:db8::2"],
  },
  6: {
    sources: ["2001:db8:53::53", "2001:db8:53::54"],
    networks: ["::/0", "fd00::/16", "fd00:1::/32", "fd00:1:1::/49", "fd00:2::/31"],
    clients: ["fc00::1", "fd00:9::1", "fd00:1:9::1", "fd00:1:1::1", "fd00:3::1", "2001:db8:53::54"],
    gateways: ["2001:db8::2", "2001:db8::3", "fe80::2"],
  },
};

const ip = (family, lines) =>
  spawnSync("ip", [`-${family}`, "-json", "-force", "-batch", "-"], {
    input: `${lines.join("\n")}\n`,
    encoding: "utf8",
  });
const read = (needsRoutes = true) =>
  readNetwork((...request) => new addon.Xdp().askNetlink(...request), needsRoutes);
const joined = (...parts) =>
  fc.tuple(...parts.map((words) => fc.constantFrom(...words))).map((words) => words.join(" "));

function drawCommands({ sources, networks, gateways }) {
  const vias = gateways.map((gateway) => `via ${gateway} dev eth0`);
  const table = [
    ["table main", "table 7", "table 1000"],
    ["proto 99 metric 5", "proto 99 metric 9"],
  ];
  const routes = fc.oneof(
    {
      weight: 4,
      arbitrary: joined(["route add"], networks, ...table, [
        ...vias,
        `nexthop ${vias[0]} nexthop ${vias[1]}`,
      ]),
    },
    joined(["route add"], ["throw", "blackhole"], networks, ...table),
  );
  const rules = joined(
    ["rule add protocol 99"],
    ["", ...sources.map((source) => `from ${source}`)],
    ["", ...networks.map((network) => `to ${network}`)],
    ["", "", "", "", "iif eth0", "iif lo", "oif eth0", "fwmark 1", "not"],
    ["lookup 7", "lookup 1000", "lookup 7 suppress_prefixlength 8", "prohibit", "goto 32766"],
  );
  return fc
    .tuple(fc.array(routes, { minLength: 6 }), fc.array(rules, { maxLength: 3 }))
    .map((both) => both.flat());
}

/** Gives the number of clients that have a next hop. */
function compare(family, source, isExact) {
  const { clients } = FAMILIES[family];
  const network = read();
  const table = new PrefixTable();
  for (const entry of listNextHops(network, classifySource(network, parseRoutePrefix(source))))
    table.set(...entry);
  const findGateways = (client) =>
    (table.find(parseRoutePrefix(client)) ?? []).map(({ gateway }) => gateway);

  for (const mark of [0, 1]) {
    const { stdout, stderr } = ip(
      family,
      clients.map((client) => `route get ${client} from ${source} mark ${mark} fibmatch`),
    );
    const found = stdout.split("\n").filter((line) => line.includes("dst"));
    for (const [i, client] of clients.entries()) {
      const [route] = stderr.includes(`failed -:${i + 1}\n`) ? [{}] : JSON.parse(found.shift());
      const expected = (route.nexthops ?? [route])
        .flatMap((hop) => hop.gateway ?? hop.via?.host ?? [])
        .map(parseRoutePrefix);
      const gateways = findGateways(client);
      if (isExact) assert.deepEqual(gateways.sort(), expected.sort(), `${client} from ${source}`);
      else if (expected.length > 0)
        assert.ok(
          gateways.every((gateway) => expected.includes(gateway)),
          client,
        );
    }
  }
  return clients.filter((client) => findGateways(client).length > 0).length;
}

if (isAlone) {
  ip(4, [
    "link add eth0 type veth peer name eth1",
    "link set eth0 up",
    "link set eth1 up",
    "address add 192.0.2.1/24 dev eth0",
  ]);
  ip(6, ["address add 2001:db8::1/64 dev eth0 nodad"]);

  for (const family of [4, 6]) {
    test(`IPv${family} next hops match those of ip route get`, () => {
      let routed = 0;
      const property = fc.property(drawCommands(FAMILIES[family]), (commands) => {
        ip(family, ["route flush table all proto 99"]);
        ip(family, ["rule flush protocol 99"]);
        ip(family, commands);
        const isExact = !/fwmark|not|goto/.test(commands.join());
        for (const source of FAMILIES[family].sources) routed += compare(family, source, isExact);
      });
      fc.assert(property, { numRuns: rounds(40, 500) });
      assert.ok(routed > 100, `${routed} clients had a route`);
    });
  }

  test("IPv6 routes have a preference, and expire", async () => {
    ip(6, ["route flush table all proto 99"]);
    ip(6, ["rule flush protocol 99"]);
    ip(6, [
      "route add default via 2001:db8::2 metric 1 expires 1",
      "route add default dev eth1 pref low",
      "route append default via 2001:db8::3 pref high",
    ]);
    await pause(1500);
    const [{ gateway }] = listNextHops(read(), "6").get(parseRoutePrefix("::/0"));
    assert.equal(gateway, parseRoutePrefix("2001:db8::3"));
    compare(6, FAMILIES[6].sources[0], true);
  });

  test("answers that IPsec would encrypt have no next hop", () => {
    for (const family of [4, 6]) {
      const { sources, networks, clients, gateways } = FAMILIES[family];
      const all = `src ${networks[0]} dst ${networks[0]}`;
      ip(family, ["route flush table all proto 99"]);
      ip(family, ["rule flush protocol 99"]);
      const { stderr } = ip(family, [
        `route add ${networks[1]} via ${gateways[0]}`,
        `xfrm policy add src ${sources[0]} dst ${networks[2]} dir out tmpl proto esp`,
        `xfrm policy add ${all} dir out mark 7 tmpl proto esp`,
        `xfrm policy add ${all} dir out priority 9`,
      ]);
      // A kernel without IPsec encrypts nothing.
      const encryptedHops = /not supported/.test(stderr) ? 1 : 0;

      const network = read();
      const counts = sources.flatMap((source) => {
        const table = new PrefixTable();
        for (const entry of listNextHops(
          network,
          classifySource(network, parseRoutePrefix(source)),
        ))
          table.set(...entry);
        return clients.slice(1, 3).map((client) => table.find(parseRoutePrefix(client)).length);
      });
      assert.deepEqual(counts, [1, encryptedHops, 1, 1], stderr);
    }
  });

  test("a full table is refused with its remedy, which works", () => {
    const add = (_, i) => `route add 100.${i >> 16}.${(i >> 8) & 255}.${i & 255} via 192.0.2.2`;
    ip(4, ["rule flush protocol 99"]);
    ip(4, Array.from({ length: 90_000 }, add));
    assert.throws(read, /too many routes.*replyTo: sender/);
    const { routes } = read(false);
    assert.ok(routes.length < 50);
    for (const { sources } of Object.values(FAMILIES))
      assert.ok(routes.some(({ to }) => to === parseRoutePrefix(sources[0])));
  });
} else {
  test("XDP routes an answer as Linux does", { skip: reason || netnsReason() }, async (t) => {
    const sources = Object.values(FAMILIES).flatMap((family) => family.sources);
    const { code, text } = await runAlone(t, import.meta.filename, sources);
    assert.equal(code, 0, text);
  });
}
