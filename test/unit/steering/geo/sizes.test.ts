// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { addRegionSizes, createUsedLeafTest } from "../../../../src/steering/geo/sizes.ts";

const region = (name: string) => ({ name, location: "", latitude: null, longitude: null });

test("a region's size counts its addresses in 256ths, and is never zero", () => {
  const leaf = (index: number, length: number): number => index | (length << 16) | (2 << 24);
  const regions = addRegionSizes({
    regions: [region("default"), region("EU/DE"), region("EU/FR")],
    v4Starts: Uint32Array.of(0, 0x0a000000, 0x0a010000, 0x0a010080),
    v4Leaves: Uint32Array.of(leaf(1, 16), leaf(1, 24), leaf(2, 25), leaf(1, 22)),
    v6High: Uint32Array.of(),
    v6Low: Uint32Array.of(),
    v6Leaves: Uint32Array.of(),
  });
  assert.deepEqual(
    regions.map(({ addresses }) => addresses),
    [1, 256 + 1 + 4, 1],
  );
});

test("space that no database knows has no clients, unless there is no database", () => {
  const [unknown, country, own, local] = [0, 2 << 24, 6 << 24, 7 << 24] as const;
  assert.deepEqual(
    [unknown, country, own, local].map(createUsedLeafTest([[unknown, country, own]])),
    [...[false, true, true, false]],
  );
  assert.deepEqual([unknown, own, local].map(createUsedLeafTest([[unknown, own]])), [
    true,
    true,
    false,
  ]);
});
