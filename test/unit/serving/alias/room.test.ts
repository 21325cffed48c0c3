// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createAliasRoom } from "../../../../src/serving/alias/room.ts";

const ids = (targets: string) => [...targets].flatMap((one) => [`A ${one}`, `AAAA ${one}`]);

test("equal records count once, and a zone that is refused keeps what it had", () => {
  const room = createAliasRoom(3);
  assert.equal(room.take("a.", ids("xy")), null);
  assert.equal(room.take("b.", ids("yz")), null);
  assert.match(room.take("b.", ids("uv"))!, /with b\. all zones have 4 different/);
  assert.match(room.take("c.", ids("u"))!, /maximum is 3/);
  assert.equal(room.take("b.", ids("u")), null);
  room.set("a.", []);
  assert.equal(room.take("c.", ids("vw")), null);
  room.set("d.", ids("pq"));
  assert.equal(room.take("d.", ids("pr")), null, "beyond the limit, what does not grow fits");
});
