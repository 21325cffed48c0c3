// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ZoneInForce } from "../../../src/compile/zone-source.ts";
import { createZoneUpdates } from "../../../src/compile/zone-updates.ts";
import { findZone, readZoneHeader } from "../../../src/table/table-image.ts";
import { diffZones } from "../../../src/zone/diff.ts";
import { indexZone } from "../../../src/zone/owner-index.ts";
import { apexText, applied, builtZone, name, newImage, zoneValue } from "../../support/tables.ts";

const HOSTS = "$GENERATE 0-1999 h$ 60 A 192.0.2.1\n";
const textOf = (serial: number, more: string): string => apexText(serial) + HOSTS + more;

function differ(before: string, after: string) {
  const [a, b] = [before, after].map((text) => zoneValue("example.org.", text));
  return diffZones(a!, b!, indexZone(a!), indexZone(b!));
}

test("U1, U2: updates in a row cost the shards that they touch, and give the zone of the file", () => {
  const updates = createZoneUpdates();
  const image = newImage();
  const inForce = (): ZoneInForce => {
    const entry = findZone(image, name("example.org."))!;
    const header = readZoneHeader(image.views, entry.header.ref);
    return { views: image.views, header, policies: [] };
  };
  const texts = ["", "_acme.a.b 60 TXT x\n", "c 60 CNAME h1\n", "", "*.w 60 MX 1 h2\n"];
  const versions = texts.map((more, i) => textOf(i + 1, more));
  applied(image, { revision: 1, put: [builtZone("example.org.", versions[0]!)] });
  for (const [i, text] of versions.entries()) {
    if (i === 0) continue;
    const diff = differ(versions[i - 1]!, text);
    const update = { apex: "example.org.", base: inForce().header.shardDigests.slice(), diff };
    const built = updates.put(update, inForce())!;
    assert.deepEqual(built.shards.digests, builtZone("example.org.", text).shards.digests);
    assert.ok(built.shards.at.at(-1)! > 0);
    applied(image, { revision: i + 1, put: [built] });
    assert.equal(updates.put(update, inForce()), null, "it was made for another version");
    assert.equal(updates.put(update, null), null);
  }
  updates.retain(() => false);
});

test("U3: the base is that of the last result, and none once an update is on top", () => {
  const updates = createZoneUpdates();
  const built = builtZone("example.org.", textOf(1, ""));
  const result = { apex: "example.org.", built };
  const base = new Uint8Array(32);
  assert.equal(updates.baseOf("example.org."), null);
  updates.note({ ...result, base });
  assert.deepEqual(updates.baseOf("example.org."), { file: base, shards: built.shards.digests });
  updates.note(result);
  assert.equal(updates.baseOf("example.org."), null);
  updates.note({ ...result, base });
  updates.retain(() => false);
  assert.equal(updates.baseOf("example.org."), null);
});
