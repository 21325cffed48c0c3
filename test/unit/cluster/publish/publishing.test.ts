// SPDX-License-Identifier: Apache-2.0
/** ../follow/run.test.ts follows whole clusters. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createFollowersForEtcd } from "../../../../src/cluster/publish/publishing.ts";

test("a long follower list in etcd is rewritten rarely for store changes, and at once for a revision", (t) => {
  let [now, revision, version] = [0, 1, 1];
  t.mock.method(performance, "now", () => now);
  const followers = () =>
    Array.from({ length: 1000 }, (_, i) => {
      const store = { version, digest: "", isShared: true };
      return {
        name: `e${i}`,
        follows: "",
        revision,
        sinceMs: 0,
        generation: "",
        reasons: [],
        store,
      };
    });
  const lists = createFollowersForEtcd({ followers, absent: () => [] });
  const seen = (): number => lists().present[0]!.store!.version;
  assert.equal(seen(), 1);
  [now, version] = [1000, 2];
  assert.equal(seen(), 1);
  now = 30_000;
  assert.equal(seen(), 2);
  [revision, version] = [2, 3];
  assert.equal(seen(), 3);
});
