// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import { createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import { loadNativePacker } from "../../../../src/runtime/dataplane/native-packer.ts";
import { createPublisher, publish } from "../../../../src/runtime/dataplane/publisher.ts";
import { findZone, readZoneHeader } from "../../../../src/serving/table/table-image.ts";
import { zoneSoa } from "../../../../src/serving/table/zone-records.ts";
import { createPacker } from "../../../../src/serving/transfer/pack.ts";
import { type PackShard, packShard } from "../../../../src/serving/transfer/pack-shard.ts";
import { axfrMessages } from "../../../../src/serving/transfer/wire.ts";
import { nativeForTests } from "../../../support/native.ts";
import { apexText, builtZone, name } from "../../../support/table/tables.ts";

const { reason: skip } = nativeForTests();

const OWNERS = ["@", "a", "b.a", "*.w", `${"l".repeat(63)}.${"m".repeat(63)}`];
const DATA = [
  "A 192.0.2.$",
  "MX $ mail",
  "MX $ a",
  "MX $ x$.Mail.Other.NET.",
  "SRV 1 2 $ host$.mail",
  "SRV 1 2 $ mail",
  `TXT "$" "${"x".repeat(250)}"`,
  "HTTPS $ . alpn=h2 ipv4hint=auto",
  "HTTPS $ a alpn=h3",
];

test("S1: both packers write the same octets, whatever the records and the room", { skip }, () => {
  const native = loadNativePacker();
  assert.ok(native !== null);
  const sets = fc.uniqueArray(fc.tuple(fc.constantFrom(...OWNERS), fc.constantFrom(...DATA)), {
    minLength: 1,
    maxLength: 20,
    selector: (pair) => pair.join(" "),
  });
  const rooms = fc.integer({ min: 700, max: 65_535 });
  fc.assert(
    fc.property(sets, fc.integer({ min: 1, max: 90 }), rooms, (pairs, count, room) => {
      const lines = pairs.flatMap(([owner, data]) =>
        Array.from({ length: count }, (_, i) => `${owner} ${data.replaceAll("$", String(i + 1))}`),
      );
      const publisher = createPublisher(createMemory(16));
      const zone = builtZone("example.org.", `${apexText(1)}${lines.join("\n")}\n`);
      assert.ok("epoch" in publish(publisher, { revision: 1, put: [zone] }));
      const { table: views } = publisher.memory;
      const place = readZoneHeader(
        views,
        findZone(publisher.image, name("example.org."))!.header.ref,
      );
      const { owner, ttl, rdatas } = zoneSoa(views, place);
      const whole = {
        ...{ views, zone: place, flattened: [] },
        soa: { owner, type: Type.SOA, ttl, rdata: rdatas[0]! },
      };
      const messagesOf = (pack: PackShard): Uint8Array[] => {
        const packer = createPacker({ id: 1, rd: false, apex: owner, type: Type.AXFR, room });
        return [...axfrMessages(whole, packer, pack), packer.end()!];
      };
      const [ours, theirs] = [messagesOf(packShard), messagesOf(native)];
      assert.equal(theirs.length, ours.length);
      for (const [i, octets] of ours.entries()) assert.deepEqual(theirs[i], octets);
    }),
    { numRuns: 40 },
  );
});
