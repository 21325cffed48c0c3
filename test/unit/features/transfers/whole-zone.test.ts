// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { WholeZone } from "../../../../src/features/transfers/whole-zone.ts";
import { compileZone } from "../../../../src/reconciler/compile/zone.ts";
import type { ZoneJob } from "../../../../src/reconciler/compile/zone-job.ts";
import { textOfVersion } from "../../../support/zones/saved-zones.ts";
import { recordOf, soaLine } from "../../../support/zones/transfers.ts";

const ZONE = { apex: "example.org.", file: "zone" };
const MIB = 2 ** 20;
const TEXT = recordOf(`@ 60 TXT ${`"${"a".repeat(255)}" `.repeat(20)}`);
/** Somewhat more than 2 MiB. */
const LARGE = Array.from({ length: 420 }, (_, i) => ({
  ...TEXT,
  owner: recordOf(`t${i} 60 TXT a`).owner,
}));

function receive(lines: readonly string[], others = LARGE) {
  const reports: unknown[] = [];
  const whole = new WholeZone({ report: (report) => reports.push(report) });
  const head = [soaLine(1), "@ 60 NS ns.invalid."].map(recordOf);
  for (const record of [...head, ...others, ...lines.map(recordOf)]) whole.write(record);
  return { received: whole.end(), reports };
}

/** Compiles a zone from its records and from its text, and compares the results. */
function compileBoth(lines: readonly string[], variant: Partial<ZoneJob> = {}): string {
  const { received } = receive(lines);
  const job = { ...ZONE, steered: [], known: null, isSecondary: true, ...variant };
  const got = compileZone({ ...job, received });
  const wanted = compileZone({ ...job, octets: Buffer.from(textOfVersion(received)) });
  assert.deepEqual(got.faults, wanted.faults);
  assert.deepEqual(
    [...(got.built?.shards.digests ?? [])],
    [...(wanted.built?.shards.digests ?? [])],
  );
  return got.faults.at(-1)?.key ?? "built";
}

test("the records of a large zone give the digests and findings of its text", () => {
  assert.equal(compileBoth([]), "built");
  assert.equal(compileBoth(["t1 61 TXT b"], { strict: true }), "ZONE_STRICT");
  assert.equal(compileBoth(["t1 60 CNAME t2"]), "ZONE_CNAME_NOT_ALONE");
  assert.equal(compileBoth(["other.invalid. 60 A 192.0.2.1"]), "ZONE_OUTSIDE");
  assert.notEqual(compileBoth(["a 60 A \\# 1 00"]), "built");
});

test("a zone that does not fit into the table is refused", () => {
  const job = { ...ZONE, steered: [], known: null, tableOctets: 1.5 * MIB, ...receive([]) };
  const { built, faults } = compileZone(job);
  assert.deepEqual([built, faults[0]!.key], [null, "ZONE_TOO_LARGE"]);
});

test("a zone keeps its records while its memory grows", () => {
  const [head, once, fivefold] = [0, 1, 5].map(
    (count) => receive([], Array(count).fill(LARGE).flat()).received.wire,
  );
  const records = once!.subarray(head!.length);
  assert.ok(fivefold!.buffer instanceof SharedArrayBuffer);
  assert.ok(Buffer.concat([head!, ...Array(5).fill(records)]).equals(fivefold!));
});

test("only a large zone is announced ahead of its check", () => {
  assert.deepEqual(receive([], []).reports, []);
  assert.deepEqual(receive([]).reports, [{ kind: "receiving-large" }]);
});
