// SPDX-License-Identifier: Apache-2.0
/** Names with REFLECT records: both kernels give equal octets, and XDP leaves them to these. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { addressText } from "../../src/base/common/address.ts";
import { PACKET_SLOT_SIZE } from "../../src/base/layout/gen/slab.ts";
import { UDP_SIZE_MAX } from "../../src/base/layout/limits.ts";
import { composeQuery } from "../../src/dns/protocol/compose.ts";
import { signWorld } from "../support/dnssec/signed-world.ts";
import { askBoth, createPair } from "../support/kernel/parity.ts";
import { FAR_NAME, IDLE_NAMES, REFLECT_ZONE } from "../support/kernel/reflect.ts";
import { askXdp, openXdpWorld, xdpReason } from "../support/kernel/xdp.ts";
import { rounds } from "../support/long.ts";
import { nativeForTests } from "../support/native.ts";
import { createPrng, nextRandom } from "../support/prng.ts";
import { createWorld, putRequest } from "../support/world.ts";
import { one } from "../support/zones/random-zone.ts";

const { addon, reason } = nativeForTests();
const STRIDE = PACKET_SLOT_SIZE + UDP_SIZE_MAX;
const zones = { "t.": REFLECT_ZONE, "signed.": REFLECT_ZONE };
const NAMES = ["client", "resolver", "subnet", "both", "text", "x.any", "alias", "mixed", FAR_NAME];

test("both kernels give the same answers for REFLECT records", { skip: reason }, () => {
  const world = signWorld(createWorld({ zones }), { "signed.": { denial: "nsec3" } });
  const pair = createPair(addon!, world.memory, world.kernel.root, STRIDE);
  const random = createPrng(53);
  const below = (count: number): number => nextRandom(random) % count;
  // Half of the octets are zero, so that IPv6 has runs to shorten.
  const drawAddress = () =>
    Uint8Array.from({ length: one(random, [4, 16]) }, () => below(2) * below(256));

  for (let i = 0; i < rounds(3000, 100_000); i += 1) {
    const client = drawAddress();
    const subnet = below(4) === 0 ? client : drawAddress();
    const bits = one(random, [0, subnet.length * 8, below(subnet.length * 8)]);
    const query = composeQuery({
      name: `${one(random, [...NAMES, ...IDLE_NAMES])}.${one(random, ["t.", "t.", "signed."])}`,
      type: one(random, ["A", "AAAA", "TXT", "TXT", "MX", "ANY", "REFLECT"]),
      ...(below(2) === 0 && { edns: { dnssecOk: true } }),
      ...(below(2) === 0 && { ecs: `${addressText(subnet)}/${bits}` }),
    });

    putRequest(world.slab, query, { client: addressText(client) });
    askBoth(pair, world.slab, STRIDE, 1, `question ${i}`);
  }
});

test("XDP passes on REFLECT names, but no other negative answer", {
  skip: xdpReason(addon, reason),
}, (t) => {
  const xdp = openXdpWorld(addon!, (memory) => createWorld({ zones, memory }));
  t.after(() => xdp.close());
  const isAnswered = (name: string): boolean =>
    askXdp(xdp, Uint8Array.of(11, 0, 0, 1), composeQuery({ name: `${name}.t.`, type: "A" }), 0);

  assert.deepEqual(["client", "x.any", "alias", "mixed"].filter(isAnswered), []);
  assert.deepEqual(["high", "any", "ns1"].filter(isAnswered), ["high", "any", "ns1"]);
});
