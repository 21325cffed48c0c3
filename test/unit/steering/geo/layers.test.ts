// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { REGIONS_MAX } from "../../../../src/base/layout/limits.ts";
import { leafLayers } from "../../../../src/base/layout/table.ts";
import {
  geoLayers,
  leafValue,
  REGION_COUNT_MAX,
  regionFromLeaf,
} from "../../../../src/steering/geo/layers.ts";

test("the copied layer constants equal those of the table layout", () => {
  assert.deepEqual(geoLayers, leafLayers);
  assert.equal(REGION_COUNT_MAX, REGIONS_MAX);
});

test("a leaf has region, prefix length and layer", () => {
  const leaf = leafValue(65534, geoLayers.PRIVATE) | (128 << 16);
  assert.equal(leaf, 0x0780fffe);
  assert.equal(regionFromLeaf(leaf), 65534);
  assert.ok(leafValue(0, 7) > 0);
});
