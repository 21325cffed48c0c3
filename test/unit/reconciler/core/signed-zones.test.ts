// SPDX-License-Identifier: Apache-2.0
/** test/unit/reconciler/jobs/signing.test.ts and test/slow/dnssec/stage.test.ts have these rules in a loop. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createCore } from "../../../../src/reconciler/core/core.ts";
import { coversServed } from "../../../../src/reconciler/core/signed-zones.ts";

test("covers-served: with unknown saved steering, a zone is renewed if it loses no answers", () => {
  const core = createCore();
  const zone = { apex: "example.org." };
  core.signedVersions.set(zone.apex, { web: ["a"] });
  const fits = (versions: object) =>
    coversServed(core, { zone, waiting: { signing: { facts: { versions } } } });
  const all = [{ web: ["a"] }, { web: ["a", "b"] }, { web: ["b"] }, { web: ["a"], cdn: ["c"] }];
  assert.deepEqual(all.map(fits), [true, true, false, false]);
});
