// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { beginWholeZone } from "../../../../src/features/transfers/whole-zone.ts";
import { createMemoryDraft } from "../../../../src/features/transfers/zone-draft.ts";
import { compileZone } from "../../../../src/reconciler/compile/zone.ts";
import type { ZoneJob } from "../../../../src/reconciler/compile/zone-job.ts";
import type { TransferContext } from "../../../../src/runtime/threads/transfer/context.ts";
import { recordOf, soaLine } from "../../../support/zones/transfers.ts";

const ZONE = { apex: "example.org.", file: "zone" };
const MIB = 2 ** 20;
const TEXT = recordOf(`@ 60 TXT ${`"${"a".repeat(255)}" `.repeat(20)}`);
/** Somewhat more than 2 MiB of text. */
const LARGE = Array.from({ length: 420 }, (_, i) => ({
  ...TEXT,
  owner: recordOf(`t${i} 60 TXT a`).owner,
}));

function receive(lines: readonly string[], others = LARGE, tableSize = 64 * MIB) {
  const reports: unknown[] = [];
  const context = {
    memory: { table: { u8: { length: tableSize } } },
    report: (one: unknown) => reports.push(one),
  } as unknown as TransferContext;
  const draft = createMemoryDraft();
  const whole = beginWholeZone(context, ZONE, draft);
  const head = [soaLine(1), "@ 60 NS ns.invalid."].map(recordOf);
  for (const record of [...head, ...others, ...lines.map(recordOf)]) whole.write(record);
  const value = whole.end();
  return { value, reports, octets: draft.finish() as Uint8Array, release: whole.release };
}

/** Compiles a zone from its value and from its text, and compares the results. */
function compileBoth(lines: readonly string[], ...variants: readonly Partial<ZoneJob>[]): string[] {
  const { value, octets, release } = receive(lines);
  release();
  assert.ok(value !== undefined);
  return variants.map((variant) => {
    const job = { ...ZONE, steered: [], known: null, octets, ...variant };
    const [got, wanted] = [compileZone({ ...job, received: value }), compileZone(job)];
    assert.deepEqual(got.faults, wanted.faults);
    assert.deepEqual(got.built?.shards.digests, wanted.built?.shards.digests);
    assert.equal(got.source === null, wanted.source === null);
    return got.built === null ? got.faults.at(-1)!.key : "built";
  });
}

test("the value of a large zone gives the digests and findings of its text", () => {
  const small = { tableOctets: 1.5 * MIB };
  assert.deepEqual(compileBoth([], {}), ["built"]);
  assert.ok(compileBoth([], small)[0] !== "built");
  assert.deepEqual(compileBoth(["t1 61 TXT b"], { strict: true }), ["ZONE_STRICT"]);
  assert.deepEqual(compileBoth(["t1 60 CNAME t2"], {}), ["ZONE_CNAME_NOT_ALONE"]);
});

test("a zone is left to the scanner if it is small, or if the scanner has a finding", () => {
  const small = receive([], []);
  assert.deepEqual([small.value, small.reports], [undefined, []]);
  small.release();
  for (const line of ["a 60 A \\# 1 00", "other.invalid. 60 A 192.0.2.1"]) {
    const { value, reports } = receive([line]);
    assert.deepEqual([value, reports], [undefined, [{ kind: "receiving-large" }]]);
  }
});

test("W1: transfers share the memory, and give it back", () => {
  const [first, second] = [receive([], LARGE, 3 * MIB), receive([], LARGE, 3 * MIB)];
  assert.deepEqual([first.value?.zone.recordCount, second.value], [422, undefined]);
  assert.deepEqual(second.octets, first.octets);
  first.release();
  const third = receive([], LARGE, 3 * MIB);
  assert.ok(third.value !== undefined);
  third.release();
});
