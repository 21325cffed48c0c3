// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  IMAGE_HEADER_SIZE,
  type ImageHeader,
  readImageHeader,
} from "../../../../../src/serving/table/image.ts";
import { verifyImage } from "../../../../../src/serving/table/open/open-image.ts";
import { PLAN_ROW_SIZE } from "../../../../../src/serving/table/plans.ts";
import { tableViews } from "../../../../../src/serving/table/reader.ts";
import { soundTable } from "../../../../support/table/broken.ts";
import { imageParts } from "../../../../support/table/image-parts.ts";
import { loadImage } from "../../../../support/table/load-image.ts";
import { digest } from "../../../../support/table/tables.ts";

/** A steered table in memories of its own; its two policies name four rows. */
function memories() {
  const image = soundTable("steered");
  const plans = new Int32Array(10 * (PLAN_ROW_SIZE / 4));
  const file = Buffer.concat(imageParts({ image, plans, savedAtSecs: 5, digest }));
  const header = readImageHeader(file, file.length).value!;
  const views = tableViews(new ArrayBuffer(1 << 20));
  views.u8.set(file.subarray(IMAGE_HEADER_SIZE, IMAGE_HEADER_SIZE + header.used));
  return { header, views, plans };
}

test("F2: an image with a valid digest is still verified like any table, and so are its plans", () => {
  const { header, views, plans } = memories();
  assert.deepEqual(loadImage(header, views, plans, digest), []);
  assert.deepEqual(verifyImage(header, views, plans), []);
  const { root } = header;
  const elsewhere: ImageHeader = { ...header, root: (root + 16) as typeof root };
  assert.equal(verifyImage(elsewhere, views, plans)[0]?.key, "TABLE_SEGMENT");
  assert.equal(verifyImage({ ...header, planRows: 3 }, views, plans)[0]?.key, "TABLE_DIRECTORY");
  // An endpoint that no steering has.
  plans.fill(0x7fffffff);
  assert.ok(verifyImage(header, views, plans).length > 0);
});

test("F1: the size of the memories is checked first, then the digest", () => {
  const { header, views, plans } = memories();
  views.u8[header.root + 40]! ^= 1;
  assert.equal(loadImage(header, views, plans, digest)[0]?.key, "TABLE_IMAGE");
  const less = tableViews(views.u8.buffer.slice(0, header.used - 4));
  assert.equal(loadImage(header, less, plans, digest)[0]?.key, "TABLE_FULL");
});
