// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  listUpstreamStatuses,
  type UpstreamStatus,
} from "../../../../src/state/documents/upstreams.ts";

const zone = (...hosts: readonly string[]) => {
  const upstreams = hosts.map((host) => ({ host, port: 53 }));
  return { zone: { forward: { upstreams, allow: [] } } };
};
const failed: UpstreamStatus = {
  ...{ upstream: "10.0.0.1:53", state: "open", answered: 1, failed: 5, error: "it did not answer" },
};

test("each configured resolver is listed once, with its reported state", () => {
  const gone = { ...failed, upstream: "10.0.0.9:53" };
  const all = listUpstreamStatuses(
    [zone("10.0.0.1", "fd00::1"), zone("10.0.0.1"), { zone: {} }],
    [failed, gone],
  );
  assert.deepEqual(
    all.map(({ upstream, state }) => [upstream, state]),
    [
      ["10.0.0.1:53", "open"],
      ["[fd00::1]:53", "closed"],
    ],
  );
});
