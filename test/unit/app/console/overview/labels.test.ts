// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { fitCamera, type Size, toPixels } from "../../../../../src/app/console/overview/camera.ts";
import { overlap, placeMarks, type Spot } from "../../../../../src/app/console/overview/labels.ts";
import { project } from "../../../../../src/app/console/overview/projection.ts";
import { countries } from "../../../../../src/base/common/countries.ts";
import { SIXTY } from "../../../../console/places.ts";

const DESKTOP = { width: 870, height: 420 };
const PHONE = { width: 364, height: 256 };

/** Places the POPs of which every `nth` is dead, checks L1 and L2, and returns the marks. */
function placed(codes: readonly string[], size: Size, nth: number) {
  const points = codes.map((code) =>
    project(countries.get(code)!.latitude, countries.get(code)!.longitude),
  );
  const camera = fitCamera(points, size);
  const spots = points
    .map((point, i): Spot => {
      const isUrgent = i % nth === 0;
      return { ...toPixels(camera, size, point), isUrgent, kind: String(isUrgent) };
    })
    .sort((a, b) => Number(b.isUrgent) - Number(a.isUrgent));
  const marks = placeMarks(spots, size, ([first, more]) =>
    first!.isUrgent
      ? { radius: 11, width: 80, height: 22 }
      : { radius: more ? 11 : 5, width: more ? 46 : 26, height: 15 },
  );
  assert.equal(new Set(marks.flatMap((mark) => mark.spots)).size, spots.length);
  const boxes = marks.flatMap(({ x, y, radius, label }) => [
    label,
    { x, y, width: 2 * radius, height: 2 * radius },
  ]);
  for (const [i, box] of boxes.entries()) {
    assert.ok(!boxes.some((other, j) => j < i && overlap(box, other)), "nothing is covered");
    assert.ok(box.x >= box.width / 2 && box.x <= size.width - box.width / 2);
    assert.ok(box.y >= box.height / 2 && box.y <= size.height - box.height / 2);
  }
  return marks;
}

test("each POP has its own label: nine on a phone, sixty on a desktop", () => {
  assert.equal(placed("DE GB PL IE US BR SG JP AU".split(" "), PHONE, 5).length, 9);
  const marks = placed(SIXTY, DESKTOP, 25);
  assert.equal(marks.length, 60);
  assert.ok(marks.some(({ hasLine }) => hasLine));
});

test("among hundreds of POPs, healthy ones share marks and dead ones keep their own", () => {
  const marks = placed([...countries.keys()], DESKTOP, 25);
  assert.equal(marks.filter(({ spots }) => spots[0]!.isUrgent).length, 10);
  assert.ok(marks.some(({ spots }) => spots.length > 1));
});

test("dead POPs that cannot fit share marks only with each other", () => {
  for (const { spots } of placed(SIXTY, PHONE, 2)) {
    assert.equal(new Set(spots.map(({ kind }) => kind)).size, 1);
  }
});
