// SPDX-License-Identifier: Apache-2.0
/** Forced states of discovered endpoints that are gone. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createGoneFinder, GONE_MS } from "../../../../src/features/discovery/gone.ts";

test("only forced states of discovered endpoints end, and only after a continuous absence", () => {
  const find = createGoneFinder();
  const ids = ["www/eu:a", "www/eu:b", "www/written", "new/us:a"];
  const at = (now: number, ...present: string[]) => {
    const core = {
      forced: ids.map((id) => ({ scope: "endpoint", id })),
      endpoints: { at: new Map(present.map((id) => [id, 0])) },
      desired: { pools: [{ id: "new", isPending: true }, { id: "www" }] },
    };
    return find(core as never, now).map(({ id }) => id);
  };
  assert.deepEqual([at(0), at(1, "www/eu:b"), at(GONE_MS)], [[], [], ["www/eu:a"]]);
});
