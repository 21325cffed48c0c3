// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { PACK_ZONES_MIN } from "../../../../src/reconciler/compile/batches.ts";
import { loadNativeZones } from "../../../../src/reconciler/compile/native-zones.ts";
import { QUICK_SIZE_MAX } from "../../../../src/reconciler/compile/zone-job.ts";
import { PackedZone } from "../../../../src/serving/table/packed-zone.ts";
import { openCompilers } from "../../../support/compilers.ts";
import { createFolder } from "../../../support/control.ts";
import { zoneText } from "../../../support/daemon.ts";
import { workerEntry } from "../../../support/program.ts";
import { NO_TRANSFER } from "../../../support/zones/no-transfer.ts";

test("errors-go-alone: among many zones the plain ones are packed, and each zone gets one result", async (t) => {
  const { write } = createFolder(t);
  const { buildAll } = openCompilers(t, workerEntry("compiler"));
  const plain = { file: write("plain", zoneText(1)), steered: [], transfer: NO_TRANSFER };
  const warned = { file: write("warned", zoneText(1, "ns1 A 127.0.0.1")) };
  const special = {
    "warned.": warned,
    "strict.": { ...warned, strict: true },
    "broken.": { file: write("broken", "nonsense\n") },
    "missing.": { file: `${plain.file}.none` },
    "including.": { file: write("including", "$INCLUDE plain\n") },
    "steered.": { steered: [{ owner: "www.steered.", types: ["A"], policy: "p" }] },
    "alias.": { file: write("alias", zoneText(1, "@ ALIAS x.")) },
  };
  const zones = [
    ...Array.from({ length: PACK_ZONES_MIN }, (_, i) => ({ ...plain, apex: `z${i}.` })),
    ...Object.entries(special).map(([apex, more]) => ({ ...plain, apex, ...more })),
  ];
  const results = await buildAll(zones);
  assert.deepEqual(results.map(({ apex }) => apex).sort(), zones.map(({ apex }) => apex).sort());
  const of = (name: string) => {
    const { built, faults, files } = results.find(({ apex }) => apex === name)!;
    return [built instanceof PackedZone, built?.serial, faults.at(-1)?.key, files.length];
  };
  assert.deepEqual(of("z7."), [true, 1, undefined, 1]);
  assert.deepEqual(of("warned."), [true, 1, "ZONE_DUPLICATE", 1]);
  assert.deepEqual(of("strict."), [false, undefined, "ZONE_STRICT", 1]);
  assert.deepEqual(of("broken.").slice(0, 2), [false, undefined]);
  assert.deepEqual(of("missing."), [false, undefined, "FILE_UNREADABLE", 1]);
  assert.deepEqual(of("including."), [false, 1, undefined, 2]);
  assert.deepEqual(of("steered."), [false, 1, undefined, 1]);
  assert.deepEqual(of("alias."), [false, 1, undefined, 1]);
});

test("the addon compiles the ordinary zones of a small change", {
  skip: loadNativeZones() === null,
}, async (t) => {
  const { write } = createFolder(t);
  const { buildAll } = openCompilers(t, workerEntry("compiler"));
  const texts = { plain: zoneText(1), warned: zoneText(1, "ns1 A 127.0.0.1") };
  const zones = Object.entries(texts).map(([name, text]) => {
    return { apex: `${name}.`, file: write(name, text), steered: [], transfer: NO_TRANSFER };
  });
  const results = await buildAll(zones, { ownSizeMax: QUICK_SIZE_MAX });
  assert.deepEqual(
    results.map(({ built, faults }) => [
      built instanceof PackedZone,
      built?.serial,
      faults.at(-1)?.key,
    ]),
    [
      [true, 1, undefined],
      [false, 1, "ZONE_DUPLICATE"],
    ],
  );
});

test("small received zones wait for each other while the pool is busy, and a large one does not", async (t) => {
  const { write } = createFolder(t);
  const { build } = openCompilers(t, workerEntry("compiler"));
  const file = write("zone", zoneText(1));
  const transfer = { ...NO_TRANSFER, primaries: [{}] };
  const begun: string[] = [];
  const jobOf = (zone) => {
    begun.push(zone.apex);
    return { apex: zone.apex, file, steered: [], known: null };
  };
  const sizes = { "first.": 100, "a.": 100, "large.": 100_000, "b.": 100 };
  const results = Object.entries(sizes).map(([apex, size]) => {
    const check = { version: { wire: new Uint8Array(size) } };
    return build({ apex, file, steered: [], transfer, check }, { jobOf });
  });
  assert.deepEqual(
    (await Promise.all(results)).map(({ apex }) => apex),
    Object.keys(sizes),
  );
  assert.deepEqual(begun, ["first.", "large.", "a.", "b."]);
});
