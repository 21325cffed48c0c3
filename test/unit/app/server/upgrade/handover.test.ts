// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { duplexPair } from "node:stream";
import { test } from "node:test";
import {
  createLink,
  type ToPredecessor,
  type ToSuccessor,
} from "../../../../../src/app/server/upgrade/handover.ts";

test("each side receives the other's messages, early or late, and notices its exit", async () => {
  const [one, other] = duplexPair();
  const old = createLink<ToSuccessor, ToPredecessor>(one);
  const next = createLink<ToPredecessor, ToSuccessor>(other);
  const prepared = old.next("prepared");
  await next.send({ kind: "prepared", version: "0.2.0" });
  assert.deepEqual(await prepared, { kind: "prepared", version: "0.2.0" });
  // Several in one piece, of which one is of a later version.
  one.write('{"kind":"later"}\n{"kind":"yours","counts":{}}\n{"kind":"ended",');
  one.write('"counts":{"udp-0":{"queriesUdp":1}}}\n');
  assert.deepEqual(await next.next("ended"), {
    kind: "ended",
    counts: { "udp-0": { queriesUdp: 1 } },
  });
  assert.deepEqual(await next.next("yours"), { kind: "yours", counts: {} });
  const serving = old.next("serving");
  next.close();
  one.destroy();
  assert.equal(await serving, null);
  assert.equal(await old.next("failed"), null);
  await old.send({ kind: "yours", counts: {} });
});
