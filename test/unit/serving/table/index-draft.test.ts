// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { buildEmptyZone } from "../../../../src/serving/table/build/build-zone.ts";
import { findZone, nameHashOf } from "../../../../src/serving/table/table-image.ts";
import { applied, digest, name, newImage } from "../../../support/table/tables.ts";

test("apexes with the same hash are distinguished, within a change and after it", () => {
  const seen = new Map<number, Uint8Array>();
  let pair: Uint8Array[] = [];
  for (let i = 1; pair.length === 0; i += 1) {
    const apex = name(`${(Math.imul(i, 2654435761) >>> 0).toString(36)}.`);
    const other = seen.get(nameHashOf(apex));
    if (other === undefined) seen.set(nameHashOf(apex), apex);
    else pair = [other, apex];
  }
  const put = pair.map((apex) => buildEmptyZone(apex, digest));
  const [image, reversed] = [newImage(), newImage()];
  const patch = applied(image, { revision: 1, put, hold: pair });
  assert.equal(image.zoneCount, 2);
  assert.deepEqual(applied(reversed, { revision: 1, put: put.toReversed() }).digest, patch.digest);
  applied(image, { revision: 2, remove: pair.slice(0, 1) });
  assert.deepEqual(
    pair.map((apex) => findZone(image, apex)?.apex),
    [undefined, pair[1]],
  );
});
