// SPDX-License-Identifier: Apache-2.0
/** Private zones: both kernels refuse the same clients with equal octets, and XDP leaves such zones to them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { addressText } from "../../src/base/common/address.ts";
import {
  PACKET_SLOT_ROOM,
  PACKET_SLOT_SIZE,
  PACKET_SLOT_SIZE_OUT,
} from "../../src/base/layout/gen/slab.ts";
import { UDP_SIZE_MAX } from "../../src/base/layout/limits.ts";
import { transports } from "../../src/base/layout/slab.ts";
import { composeQuery } from "../../src/dns/protocol/compose.ts";
import { Rcode } from "../../src/dns/protocol/iana.ts";
import { readMessage } from "../../src/dns/protocol/message.ts";
import { nameFromText } from "../../src/dns/protocol/names.ts";
import { publish } from "../../src/runtime/dataplane/publisher.ts";
import { currentRoot } from "../../src/serving/table/publish.ts";
import { apexKey, findHeaderRef } from "../../src/serving/table/table-image.ts";
import { decodeAccess, encodeAccess } from "../../src/serving/table/zone-access.ts";
import { contains, printPrefix, truncateToPrefix } from "../../src/steering/geo/prefix.ts";
import { zoneText } from "../support/daemon.ts";
import { signWorld } from "../support/dnssec/signed-world.ts";
import { askBoth, createPair } from "../support/kernel/parity.ts";
import { askXdp, openXdpWorld, xdpReason } from "../support/kernel/xdp.ts";
import { rounds } from "../support/long.ts";
import { nativeForTests } from "../support/native.ts";
import { createPrng, nextRandom } from "../support/prng.ts";
import { createWorld, putRequest } from "../support/world.ts";
import { one } from "../support/zones/random-zone.ts";

const { addon, reason } = nativeForTests();
const STRIDE = PACKET_SLOT_SIZE + UDP_SIZE_MAX;
const SECRET_ADDRESS = Buffer.from([10, 99, 98, 97]);
const PRIVATE = ["in.t.", "signed.", "empty."];
const privateText = zoneText(1, "db A 10.99.98.97", "* A 10.99.98.97", "@ MX 1 db");
const zones = {
  "t.": zoneText(
    1,
    ...["www A 192.0.2.1", "in NS ns1", "alias CNAME db.in", "*.any CNAME db.signed."],
    ...["tree DNAME in.t.", "@ MX 1 db.in", "_s._tcp SRV 1 1 1 db.signed.", "void CNAME x.empty."],
  ),
  "in.t.": privateText,
  "signed.": privateText,
};
const INSIDE = ["db.in.t.", "in.t.", "x.in.t.", "db.signed.", "signed.", "x.empty."];
const OUTSIDE = ["www.t.", "t.", "alias.t.", "x.any.t.", "db.tree.t.", "_s._tcp.t.", "void.t."];

function restrict(world, rules) {
  const entries = PRIVATE.map((text) => nameFromText(text)!).map((apex) => [
    apexKey(apex),
    { apex, list: encodeAccess(rules) },
  ]);
  const revision = world.publisher.image.revision + 1;
  const result = publish(world.publisher, { revision, access: new Map(entries) });
  assert.ok("epoch" in result, JSON.stringify(result));
  world.kernel.root = currentRoot(world.memory.control);
  return world;
}

const createZones = (memory?) =>
  signWorld(createWorld({ zones, hold: ["empty."], memory }), {
    "signed.": { denial: "nsec3" },
    "t.": { denial: "nsec" },
  });

test("both kernels answer only the clients on a random allow list, and reveal nothing to others", {
  skip: reason,
}, () => {
  const random = createPrng(85);
  const below = (count: number): number => nextRandom(random) % count;
  const drawAddress = () => Uint8Array.from({ length: one(random, [4, 16]) }, () => below(256));
  const world = createZones();
  const seen = { admitted: 0, refused: 0 };

  for (let list = 0; list < rounds(40, 1000); list += 1) {
    const networks = Array.from({ length: below(4) }, () => {
      const octets = drawAddress();
      const prefix = truncateToPrefix(
        { family: octets.length === 4 ? 4 : 6, octets },
        below(octets.length * 8 + 1),
      );
      return {
        prefix: below(10) === 0 ? null : prefix,
        key: below(6) ? null : "k",
        tls: !below(4),
      };
    });
    restrict(
      world,
      networks.map((row) => ({ ...row, prefix: row.prefix && printPrefix(row.prefix) })),
    );
    const pair = createPair(addon!, world.memory, world.kernel.root, STRIDE);

    for (let i = 0; i < 100; i += 1) {
      // One changed bit of a listed network lies just inside of it or just outside.
      const listed = networks[below(4)]?.prefix?.octets ?? drawAddress();
      const client = listed.slice();
      client[below(client.length)] ^= 1 << below(8);
      const transport = one(random, Object.values(transports));
      const isAdmitted = networks.some(
        ({ prefix, key, tls }) =>
          key === null &&
          (!tls || transport >= transports.TLS) &&
          (prefix === null || contains(prefix, client)),
      );

      const name = one(random, [...INSIDE, ...OUTSIDE]);
      const type = one(random, ["A", "A", "MX", "SOA", "SRV", "ANY", "DS"]);
      const query = composeQuery({
        name,
        type,
        ...(below(2) === 0 && { edns: { dnssecOk: true } }),
        ...(below(2) === 0 && { ecs: `${addressText(listed)}/${listed.length * 8}` }),
      });
      putRequest(world.slab, query, { client: addressText(client), transport });
      world.slab.u32[PACKET_SLOT_ROOM >> 2] = UDP_SIZE_MAX;
      askBoth(pair, world.slab, STRIDE, 1, `list ${list}, question ${i}`);

      const size = world.slab.u32[PACKET_SLOT_SIZE_OUT >> 2]!;
      const reply = Buffer.from(world.slab.u8.slice(PACKET_SLOT_SIZE, PACKET_SLOT_SIZE + size));
      const { rcode, answers, authorities } = readMessage(reply);
      const story = `${name} ${type} from ${addressText(client)} with ${JSON.stringify(networks)}`;
      // The DS of a child is a record of its public parent.
      const isInside = INSIDE.includes(name) && !(name === "in.t." && type === "DS");
      assert.equal(rcode === Rcode.REFUSED, isInside && !isAdmitted, story);
      if (rcode === Rcode.REFUSED) assert.equal(answers.length + authorities.length, 0, story);
      if (!isAdmitted) assert.ok(!reply.includes(SECRET_ADDRESS), story);
      if (isAdmitted && type === "A" && name === "alias.t.")
        assert.ok(reply.includes(SECRET_ADDRESS), story);
      seen[isAdmitted ? "admitted" : "refused"] += 1;
    }
  }
  assert.ok(seen.admitted > 300 && seen.refused > 300, JSON.stringify(seen));
});

test("a zone that is made public again has the digest that it had before", () => {
  const world = createZones();
  const { digest } = world.publisher.image.directory!;
  assert.notDeepEqual(restrict(world, []).publisher.image.directory.digest, digest);
  assert.deepEqual(restrict(world, undefined).publisher.image.directory.digest, digest);
});

test("the rules without a key can be read back from the table", () => {
  const rules = [
    { prefix: "10.0.0.0/9", key: null, tls: false },
    { prefix: "2001:db8::1/128", key: null, tls: true },
    { prefix: null, key: "k", tls: false },
    { prefix: null, key: null, tls: true },
  ];
  const { image } = restrict(createZones(), rules).publisher;
  const read = (apex: string) =>
    decodeAccess(image.views, findHeaderRef(image, nameFromText(apex)!));

  const written = [
    { prefix: "10.0.0.0/9", tls: false },
    { prefix: "2001:db8::1/128", tls: true },
    { tls: true },
  ];
  assert.deepEqual([read("signed."), read("t.")], [written, undefined]);
});

test("XDP passes on every query that leads to a private zone", {
  skip: xdpReason(addon, reason),
}, (t) => {
  const rules = [{ prefix: "11.0.0.0/8", key: null, tls: false }];
  const xdp = openXdpWorld(addon!, (memory) => restrict(createZones(memory), rules));
  t.after(() => xdp.close());

  for (const client of [Uint8Array.of(11, 0, 0, 1), Uint8Array.of(12, 0, 0, 1)]) {
    const isAnswered = (name: string): boolean =>
      askXdp(xdp, client, composeQuery({ name, type: "A" }), 0);
    // The program remembers the zone of the last question.
    const names = ["www.t.", ...INSIDE, "db.signed.", "db.signed.", "alias.t.", "www.t."];
    assert.deepEqual(names.filter(isAnswered), ["www.t.", "www.t."]);
  }
});
