// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import { isMessage, readMessage } from "../../../../src/dns/protocol/message.ts";
import { createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import { createPublisher, publish } from "../../../../src/runtime/dataplane/publisher.ts";
import { findZone, readZoneHeader } from "../../../../src/serving/table/table-image.ts";
import { listTransferRecords, recordKey } from "../../../../src/serving/transfer/difference.ts";
import { createPacker } from "../../../../src/serving/transfer/pack.ts";
import { axfrMessages } from "../../../../src/serving/transfer/wire.ts";
import { apexText, builtZone, name } from "../../../support/table/tables.ts";

for (const apex of ["example.org.", "."]) {
  for (const room of [700, 65_535]) {
    test(`all records of ${apex} are sent as the table has them, in messages of ${room} octets`, () => {
      const memory = createMemory(64);
      const publisher = createPublisher(memory);
      const many = Array.from(
        { length: 3000 },
        (_, i) => `h${i % 1000} A 192.0.${i >> 8}.${i % 256}`,
      );
      const odd = [
        "m MX 1 h1",
        "m MX 2 Mail.Other.NET.",
        "*.w TXT x",
        "s SRV 1 2 3 h1",
        "c CNAME m",
      ];
      const text = `${apexText(1)}${[...many, ...odd].join("\n")}\n`;
      assert.ok("epoch" in publish(publisher, { revision: 1, put: [builtZone(apex, text)] }));
      const entry = findZone(publisher.image, name(apex))!;
      const header = readZoneHeader(memory.table, entry.header.ref);
      const all = [...listTransferRecords(memory.table, header)];
      const soa = all.find(({ type }) => type === Type.SOA)!;
      const packer = createPacker({ id: 1, rd: false, apex: name(apex), type: Type.AXFR, room });
      const whole = { views: memory.table, zone: header, soa, flattened: [] };
      const messages = [...axfrMessages(whole, packer)];
      assert.equal(packer.records(), all.length + 1);
      messages.push(packer.end()!);
      const got = messages.flatMap((octets) => {
        assert.ok(octets.length <= room);
        const message = readMessage(octets);
        assert.ok(isMessage(message), JSON.stringify(message));
        return message.answers.map(recordKey);
      });
      assert.deepEqual(got.toSorted(), [...all, soa].map(recordKey).sort());
      assert.equal(got[0], recordKey(soa));
      assert.equal(got.at(-1), recordKey(soa));
    });
  }
}
