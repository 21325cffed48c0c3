// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { listNewCheckWarnings } from "../../../../../src/features/zones/changes/findings.ts";
import { recordOf, soaLine, viewOf, zoneOfLines } from "../../../../support/zones/transfers.ts";

const HEAD = [soaLine(1), "@ 300 NS ns.example.", "sub 300 NS ns.example."];

function findingsAfter(added: readonly string[], ignored?: string): readonly string[] {
  const views = [viewOf(zoneOfLines(HEAD)), viewOf(zoneOfLines([...HEAD, ...added]))] as const;
  const owners = added.map((line) => recordOf(line).owner);
  return listNewCheckWarnings(
    views,
    owners,
    () => [],
    ignored === undefined ? undefined : recordOf(ignored),
  );
}

test("the findings about an ignored RRset are left out, and those about others stay", () => {
  const added = ["a.sub 300 TXT a", "b.sub 300 TXT b"];
  const all = findingsAfter(added);
  assert.equal(all.length, 2);
  assert.deepEqual(findingsAfter(added, added[0]), [all[1]]);
});

test("missing glue is reported for an ignored RRset too", () => {
  const delegation = "own 300 NS ns.own";
  assert.match(findingsAfter([delegation], delegation).join(), /has neither A nor AAAA/);
});
