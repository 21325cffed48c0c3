// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createAsker } from "../../../../../src/features/dnssec/stepping/ask.ts";
import { createSecondaries } from "../../../../../src/features/dnssec/stepping/secondaries.ts";
import { freePort } from "../../../../support/ports.ts";

test("a secondary that is given by its address is awaited too", async (t) => {
  const name = `127.0.0.1:${await freePort()}`;
  const state = { remotes: [], keys: [] };
  const configuration = { state: { loaded: { state } }, desired: () => state };
  const host = { configuration, data: { node: { listen: [] } } };
  const zoneOf = () => ({ transfer: { notify: [name] } });
  const secondaries = createSecondaries({ host, zoneOf }, createAsker(Date.now));
  t.after(secondaries.close);
  assert.deepEqual(await secondaries.behind("a.example.", 1), [{ name, isPresent: false }]);
});
