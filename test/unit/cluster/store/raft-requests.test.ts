// SPDX-License-Identifier: Apache-2.0
/** The limits of the wait for a batch; `../store-backend.test.ts` runs whole clusters. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { decode } from "@msgpack/msgpack";
import { createRequests } from "../../../../src/cluster/store/raft-requests.ts";
import { CHECK_MS, RESULT_MS } from "../../../../src/cluster/store/waiting.ts";

test("a committed batch may take long to write, even without a leader", async (t) => {
  t.mock.timers.enable({ apis: ["setInterval"] });
  const clock = t.mock.method(performance, "now", () => 0);
  const ids: string[] = [];
  let leader = "ns1";
  const requests = createRequests({
    leadership: {
      leader: () => leader,
      read: async () => 0,
      trouble: () => "",
      proposeBatch: async (_, [entry]) =>
        ids.push((decode(entry!) as { store: { id: string } }).store.id) > 0,
    },
    origin: () => ({ term: 1, seen: 0, revision: 0 }),
    reach: async () => {},
    hasDiskTrouble: () => false,
  });
  const [agreed, lost] = [1, 2].map(() => requests.apply(Uint8Array.of(0)));
  await turn();
  requests.onAgreed(ids[0]!);
  leader = "";
  clock.mock.mockImplementation(() => RESULT_MS + 1);
  t.mock.timers.tick(CHECK_MS);
  await assert.rejects(lost!, /may still be made/);
  requests.onResults(ids[0]!, [{ kind: "conflict" }]);
  assert.deepEqual(await agreed, [{ kind: "conflict" }]);
});
