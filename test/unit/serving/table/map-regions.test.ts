// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import * as layout from "../../../../src/base/layout/gen/table.ts";
import { buildMap } from "../../../../src/serving/table/build/build-map.ts";
import { readMapRegions } from "../../../../src/serving/table/map-regions.ts";
import { viewsOf } from "../../../../src/serving/table/reader.ts";
import { addRegionSizes } from "../../../../src/steering/geo/sizes.ts";
import type { Region } from "../../../../src/steering/geo/types.ts";
import { digest, leaf, worldMap } from "../../../support/table/tables.ts";

const unplaced = { latitude: null, longitude: null };
const regions: readonly Region[] = [
  { name: "EU/DE", location: "EU/DE", latitude: 51.5, longitude: 10.25 },
  {
    ...{ name: "NA/US/CA/Los Angeles", location: "NA/US/CA/Los Angeles" },
    ...{ alias: "NA/US/California/Los Angeles", latitude: 34.05, longitude: -118.24 },
  },
  { name: "asn/cdn", location: "", ...unplaced },
  { name: "default", location: "EU", latitude: 50, longitude: 9 },
  {
    ...{ name: "net/octodns-8.0.0.0-8 NA/US/CA", location: "NA/US/CA" },
    ...{ alias: "NA/US/California", ...unplaced },
  },
  { name: "net/office", location: "EU/DE", ...unplaced },
];

test("a table gives back the regions that its map was built from", () => {
  const map = { ...worldMap(), regions, v4Leaves: Uint32Array.of(leaf(3, 0)) };
  const { octets } = buildMap("m", map, digest);
  assert.deepEqual(readMapRegions(viewsOf(octets), 0), addRegionSizes(map));
  // Of an earlier version: it ends behind the name.
  const earlier = octets.slice();
  const view = new DataView(earlier.buffer);
  const name = view.getUint32(layout.SEGMENT_SIZE + layout.MAP_NAME, true);
  view.setUint32(layout.SEGMENT_LENGTH, name + 8, true);
  assert.equal(readMapRegions(viewsOf(earlier), 0), null);
});
