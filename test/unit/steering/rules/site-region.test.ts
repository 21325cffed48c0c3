// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { listPolicyRegions } from "../../../../src/steering/rules/site-region.ts";
import { region } from "./world.ts";

const regions = [region("EU/DE", 51, 10), region("NA/US", 38, -91)];
const at = (location: string, latitude: number | null = null, longitude = latitude) => ({
  client: "site" as const,
  site: { location, latitude, longitude },
});

test("a policy that uses the site has an extra region at the server's location", () => {
  assert.equal(listPolicyRegions({ client: "ecs" }, regions), regions);
  const own = listPolicyRegions(at("NA/US", 40), regions);
  assert.deepEqual(own, [
    ...regions,
    { name: "site", location: "NA/US", latitude: 40, longitude: 40 },
  ]);
  assert.equal(listPolicyRegions(at("NA/US", 40), regions), own, "what is cached by it stays");
  assert.notEqual(listPolicyRegions(at("NA/US", 41), regions), own);
});

test("a location gets its coordinates from the map, else from its parent, else from its country", () => {
  const pointOf = (location: string) => {
    const { latitude, longitude } = listPolicyRegions(at(location), regions).at(-1)!;
    return [latitude, longitude];
  };
  assert.deepEqual(pointOf("NA/US/CA"), [38, -91]);
  assert.notDeepEqual(pointOf("AS/JP"), [null, null]);
  assert.deepEqual(pointOf(""), [null, null]);
});
