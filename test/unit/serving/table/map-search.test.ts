// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { leafLayers } from "../../../../src/base/layout/table.ts";
import { sha256 } from "../../../../src/base/system/digest.ts";
import { buildMap } from "../../../../src/serving/table/build/build-map.ts";
import { findLargestNetwork, regionNames } from "../../../../src/serving/table/map-search.ts";
import { tableViews } from "../../../../src/serving/table/reader.ts";
import { printPrefix } from "../../../../src/steering/geo/prefix.ts";

const leaf = (region: number, length: number, layer: number = leafLayers.COUNTRY): number =>
  region | (length << 16) | (layer << 24);

test("the largest public network of some regions is found, of IPv6 if there is no other", () => {
  const names = ["a", "b", "c", "d"];
  const { octets } = buildMap(
    "world",
    {
      regions: names.map((name) => ({ name, location: "", latitude: null, longitude: null })),
      v4Starts: Uint32Array.of(0, 0x8000_0000, 0x8000_0100, 0x8000_0200, 0xc801_0000),
      v4Leaves: Uint32Array.of(
        leaf(0, 1, leafLayers.PRIVATE),
        leaf(1, 24),
        leaf(0, 24),
        leaf(1, 23),
        leaf(0, 16),
      ),
      v6High: Uint32Array.of(0, 0x2001_0db8),
      v6Low: Uint32Array.of(0, 0x0001_0000),
      v6Leaves: Uint32Array.of(leaf(0, 3), leaf(2, 48)),
    },
    sha256,
  );
  const table = tableViews(new Uint8Array(octets).buffer);
  assert.deepEqual(regionNames(table, 0), names);
  const found = [[0], [1], [1, 0], [2], [3], []].map((some) => findLargestNetwork(table, 0, some));
  assert.deepEqual(
    found.map((one) => one && printPrefix(one)),
    ["200.1.0.0/16", "128.0.2.0/23", "200.1.0.0/16", "2001:db8:1::/48", null, null],
  );
});
