// SPDX-License-Identifier: Apache-2.0
/** Where the real program sends its answers, on machines of several shapes. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { addressFromText } from "../../../../../src/base/common/address.ts";
import { composeQuery } from "../../../../../src/dns/protocol/compose.ts";
import { planDoors } from "../../../../../src/runtime/dataplane/xdp/doors.ts";
import { queryFrame, readFrame } from "../../../../support/kernel/frames.ts";
import { openXdpWorld, xdpReason } from "../../../../support/kernel/xdp.ts";
import {
  DOOR_SETTINGS,
  LOCAL_ROUTES,
  link,
  NETWORK,
  neighbour,
  ROUTER,
  route,
} from "../../../../support/kernel/xdp-network.ts";
import { nativeForTests } from "../../../../support/native.ts";
import { createWorld } from "../../../../support/world.ts";

const { addon, reason } = nativeForTests();
const skip = xdpReason(addon, reason);
const zones = {
  "example.org.": "@ 300 SOA ns h 1 7200 1800 259200 120\n@ NS ns\nns A 192.0.2.53\n",
};
const world = skip ? null : openXdpWorld(addon, (memory) => createWorld({ zones, memory }));
after(() => world?.close());

const station = (last) => [2, 0, 0, 0, 0, last];
const routed = (...routes) => ({ routes: [...LOCAL_ROUTES, ...routes] });
const VLAN = "81000007";

/** The last bytes of the answer's hardware addresses, and its tag. The query goes from 2 to 1. */
function reply(frame = {}, client = "198.51.100.7") {
  const query = composeQuery({ name: "ns.example.org.", type: "A" });
  const out = new Uint8Array(2048);
  const { action, size } = world.program.run(
    queryFrame(addressFromText(client), query, frame),
    out,
  );
  if (action === "pass") return "passed";
  const { fromStation, toStation, tag = "" } = readFrame(out.subarray(0, size));
  return `${fromStation[5]} to ${toStation[5]} ${tag}`.trim();
}

test("only addresses that the machine has and listens on are answered", { skip }, () => {
  world.setNetwork({}, { listen: [] });
  assert.equal(reply(), "passed");
  world.setNetwork();
  assert.equal(reply(), "1 to 2");
  world.setNetwork({ routes: [route("0.0.0.0/0", [1, ROUTER])] });
  assert.equal(reply(), "passed");
});

test("an answer goes to the gateway, not to a balancer that sent the query", { skip }, () => {
  world.setNetwork();
  assert.equal(reply({ fromStation: station(9) }), "1 to 2");
  assert.equal(reply({ fromStation: station(9) }, "2001:db8::7"), "1 to 2");

  world.setNetwork(routed(), { replyTo: "sender" });
  assert.equal(reply({ fromStation: station(9), tag: VLAN }), `1 to 9 ${VLAN}`);
  for (const client of ["192.0.2.53", "224.0.0.1"]) assert.equal(reply({}, client), "passed");
});

test("of equal gateways, the one that sent the query gets the answer", { skip }, () => {
  const neighbours = [neighbour(1, ROUTER), neighbour(1, "fe80::3", station(3))];
  world.setNetwork({ ...routed(route("0.0.0.0/0", [1, ROUTER], [1, "fe80::3"])), neighbours });
  assert.deepEqual([reply(), reply({ fromStation: station(3) })], ["1 to 2", "1 to 3"]);
});

test("an answer has the tag of its route, whatever the query had", { skip }, () => {
  world.setNetwork(routed(route("0.0.0.0/0", [2, ROUTER]), route("::/0", [1, ROUTER])));
  for (const tag of ["", VLAN, "8100a007", "88a80064"]) {
    assert.equal(reply({ tag }), `1 to 2 ${VLAN}`);
    assert.equal(reply({ tag }, "2001:db8::7"), "1 to 2");
  }
});

test("in generic mode a stripped tag is not added twice", { skip }, () => {
  world.setNetwork(routed(route("0.0.0.0/0", [2, ROUTER])), { mode: "generic" });
  assert.equal(reply(), "1 to 2");
  assert.equal(reply({ fromStation: station(9) }), "passed");
  assert.equal(reply({ fromStation: station(9), tag: VLAN }), `1 to 2 ${VLAN}`);
});

test("another card, an unknown gateway and an unknown neighbour are left to the sockets", {
  skip,
}, () => {
  world.setNetwork({
    interfaces: [link(1, "eth0"), link(2, "eth1")],
    neighbours: [...NETWORK.neighbours, neighbour(1, "192.0.2.7")],
    ...routed(
      route("0.0.0.0/0", [1, ROUTER]),
      route("10.0.0.0/8", [2, ROUTER]),
      route("10.1.0.0/16", [1, ROUTER]),
      route("172.16.0.0/12", [1, "fe80::9"]),
      route("192.0.2.0/24", [1]),
    ),
  });
  for (const client of ["10.1.0.1", "192.0.2.7"]) assert.equal(reply({}, client), "1 to 2");
  for (const client of ["10.2.0.1", "172.16.0.1", "192.0.2.8", "2001:db8::7"]) {
    assert.equal(reply({}, client), "passed", client);
  }
  assert.equal(reply({ fromStation: station(9) }, "192.0.2.7"), "passed");
});

test("a VLAN on a bond is answered on the bond's ports", { skip }, () => {
  const interfaces = [
    link(1, "eth0", { master: 5, hardware: "020000000008" }),
    link(5, "bond0", { kind: "bond" }),
    link(2, "bond0.7", { kind: "vlan", parent: 5, tag: VLAN }),
  ];
  world.setNetwork({ interfaces }, { interfaces: ["bond0"] });
  assert.equal(reply({ tag: VLAN, fromStation: station(9) }), `1 to 2 ${VLAN}`);
});

test("a port of a bridge answers only gateways that are behind it", { skip }, () => {
  const interfaces = [link(1, "eth0", { master: 2 }), link(2, "br0", { kind: "bridge" })];
  world.setNetwork({ interfaces, ...routed(route("0.0.0.0/0", [2, ROUTER])) });
  assert.deepEqual([reply(), reply({ fromStation: station(9) })], ["1 to 2", "passed"]);
});

test("stale and unknown gateways are probed", () => {
  const neighbours = [neighbour(1, ROUTER), { ...neighbour(2, ROUTER), isStale: true }];
  const { unconfirmed } = planDoors({ ...NETWORK, neighbours }, DOOR_SETTINGS);
  assert.deepEqual(
    unconfirmed.map(({ interfaceIndex }) => interfaceIndex),
    [2, 3],
  );
});
