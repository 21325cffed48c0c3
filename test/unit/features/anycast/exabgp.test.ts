// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import { connectExabgp, createExabgp } from "../../../../src/features/anycast/exabgp.ts";

const PREFIXES = [
  { family: 4, text: "198.51.100.0/24" },
  { family: 6, text: "2001:db8:53::/48" },
] as const;

/** A pipe with the replies of an ExaBGP that has one neighbour at each of these addresses. */
function pipe(neighbors: readonly string[], replies: Readonly<Record<string, string>> = {}) {
  const input = new PassThrough();
  const orders: string[] = [];
  const configuration = neighbors.map((one) => `neighbor ${one} {\n  adj-rib-out true;\n}\n`);
  const ask = connectExabgp(input, (text) => {
    const command = text.trim();
    if (!command.startsWith("show")) orders.push(command);
    if (command === "show neighbor configuration") input.write(configuration.join(""));
    input.write(replies[command] ?? "done\n");
  });
  return { ask, orders, input };
}

test("an IPv6 prefix without a next hop goes to the neighbours over IPv6 only", async () => {
  const { ask, orders } = pipe(["192.0.2.1", "2001:db8::1", "2001:db8::2"]);
  const route = createExabgp({ prefixes: PREFIXES }, ask);
  await route.set(true);
  await route.set(false);
  assert.deepEqual(orders, [
    "announce route 198.51.100.0/24 next-hop self",
    "neighbor 2001:db8::1 , neighbor 2001:db8::2 announce route 2001:db8:53::/48 next-hop self",
    "withdraw route 198.51.100.0/24 next-hop self",
    "withdraw route 2001:db8:53::/48 next-hop ::",
  ]);
});

test("a session over IPv4 needs nextHopV6, and gets its IPv4 prefix without it", async () => {
  const { ask, orders } = pipe(["192.0.2.1"]);
  await assert.rejects(createExabgp({ prefixes: PREFIXES }, ask).set(true), /nextHopV6/);
  assert.deepEqual(orders, ["announce route 198.51.100.0/24 next-hop self"]);
  await createExabgp({ prefixes: PREFIXES, nextHopV6: "2001:db8::53" }, ask).set(true);
  assert.equal(orders.at(-1), "announce route 2001:db8:53::/48 next-hop 2001:db8::53");
});

test("the state comes from ExaBGP's route list, and a refusal or its exit is an error", async () => {
  const { ask, input } = pipe(["192.0.2.1"], {
    "show adj-rib out extensive":
      "neighbor 192.0.2.1 local-ip 192.0.2.53 local-as 64512 peer-as 64500 router-id 192.0.2.53 " +
      "family-allowed in-open ipv4 unicast 198.51.100.0/24 next-hop self\ndone\n",
    "announce route 198.51.100.0/24 next-hop self": "error\n",
  });
  assert.equal(await createExabgp({ prefixes: PREFIXES }, ask).read(), "some");
  const route = createExabgp({ prefixes: [PREFIXES[0]] }, ask);
  assert.equal(await route.read(), "all");
  await assert.rejects(route.set(true), /ExaBGP has refused "announce route 198/);
  await new Promise((done) => input.once("end", done).end());
  await assert.rejects(route.read(), /ExaBGP has ended/);
});
