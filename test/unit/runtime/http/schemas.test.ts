// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { shapes } from "../../../../src/runtime/http/schemas.ts";
import { story, view, zone } from "../../app/api/sample.ts";

/** As another process gets it. */
const sent = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

test("the schemas take the documents that a server sends", () => {
  const v = view();
  const status = { ...v.status(), live: v.live(), ready: v.ready() };
  assert.deepEqual(shapes.Status.parse(sent(status)), status);
  assert.deepEqual(shapes.Zone.array().parse(sent([zone])), [zone]);
  assert.deepEqual(shapes.Endpoint.array().parse(sent(v.endpoints())), v.endpoints());
  assert.deepEqual(shapes.Transition.array().parse(sent(v.transitions(2))), v.transitions(2));
  assert.deepEqual(shapes.Explanation.parse(sent(story)), story);
  assert.deepEqual(shapes.Explanation.parse(sent({ ...story, steering: null }))?.steering, null);
  assert.deepEqual(shapes.Condition.parse({ ok: false, reasons: ["x"] }), {
    ok: false,
    reasons: ["x"],
  });
});

test("a key that is not known is kept, a key that is missing is refused", () => {
  const newer = { ...zone, colour: "blue" };
  assert.deepEqual(shapes.Zone.array().parse([newer]), [newer]);
  const { serial: _, ...without } = zone;
  assert.equal(shapes.Zone.array().safeParse([without]).success, false);
  assert.equal(shapes.Zone.array().safeParse({}).success, false);
  assert.equal(shapes.Status.safeParse(null).success, false);
});
