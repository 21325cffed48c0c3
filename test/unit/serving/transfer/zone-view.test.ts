// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { RRset } from "../../../../src/dns/zone/records.ts";
import { createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import { createPublisher, publish } from "../../../../src/runtime/dataplane/publisher.ts";
import {
  findZone,
  readZoneHeader,
  type ZoneHeader,
} from "../../../../src/serving/table/table-image.ts";
import { readZoneRRsets } from "../../../../src/serving/table/zone-records.ts";
import { computeZoneDifference, recordKey } from "../../../../src/serving/transfer/difference.ts";
import { recordsOf } from "../../../../src/serving/transfer/outgoing.ts";
import { diffOfSteps, patchRRsets } from "../../../../src/serving/transfer/steps.ts";
import { viewForSteps } from "../../../../src/serving/transfer/zone-view.ts";
import { noSigner, signZone } from "../../../support/dnssec/sign.ts";
import { builtZone, name } from "../../../support/table/tables.ts";

const keysOf = (rrsets: Iterable<RRset>): string[] => [...recordsOf(rrsets)].map(recordKey).sort();

for (const denial of [{ nsec3: false }, { nsec3: true }, { nsec3: true, salt: "abcd" }]) {
  const form = JSON.stringify(denial);
  test(`steps of a signed zone fit it: ${form}`, { skip: noSigner }, (t) => {
    const folder = mkdtempSync(join(tmpdir(), "azimuth-view-"));
    t.after(() => rmSync(folder, { recursive: true }));
    const hosts = Array.from({ length: 40 }, (_, i) => `h${i} ${60 + (i % 2)} A 192.0.2.${i}`);
    const textOf = (serial: number, ...more: readonly string[]): string =>
      [
        "$TTL 300",
        `@ SOA ns h ${serial} 7200 1800 259200 120`,
        "@ NS ns",
        "ns A 192.0.2.53",
        ...more,
      ].join("\n");
    // Another key each time, so all signatures change, and the chain where names come and go.
    const texts = [
      textOf(1, ...hosts),
      textOf(2, ...hosts.slice(1), "new TXT x", "*.wild MX 1 h3", "h2 AAAA ::1"),
    ];
    const memory = createMemory(64);
    const publisher = createPublisher(memory);
    const [before, after] = texts.map((text, i): ZoneHeader => {
      const signed = signZone(join(folder, `${i}`), "example.org.", text, denial);
      const put = [builtZone("example.org.", signed.text)];
      assert.ok("epoch" in publish(publisher, { revision: i + 1, put }));
      const entry = findZone(publisher.image, name("example.org."))!;
      return readZoneHeader(memory.table, entry.header.ref);
    });
    const { table } = memory;
    const steps = [computeZoneDifference(table, before!, after!)!];
    const diff = diffOfSteps(viewForSteps(table, before!), steps);
    assert.ok(diff !== null);
    const patched = patchRRsets(readZoneRRsets(table, before!), diff);
    assert.deepEqual(keysOf(patched), keysOf(readZoneRRsets(table, after!)));
    assert.equal(diffOfSteps(viewForSteps(table, after!), steps), null, "of another zone");
  });
}
