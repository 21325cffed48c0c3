// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  createAccessKeeper,
  digestAccessSettings,
  readSavedAccess,
} from "../../../../src/reconciler/reload/saved-access.ts";
import { createSite } from "../../../support/daemon.ts";

test("from a changed list until a table with it is saved, the folder vouches for none", (t) => {
  const { folder } = createSite(t, {});
  const configuration = { state: { zones: [], remotes: [] }, digest: "" };
  const keeper = createAccessKeeper(folder, () => true, console);

  assert.equal(keeper.configured(configuration, 0), true);
  keeper.take()();
  assert.equal(readSavedAccess(folder), digestAccessSettings(configuration));
  assert.equal(keeper.configured(configuration, 0), false);

  // The API changes a list while an older table is being saved.
  keeper.configured(configuration, 1);
  const finishOlderSave = keeper.take();
  keeper.configured(configuration, 2);
  finishOlderSave();
  assert.equal(readSavedAccess(folder), "");

  keeper.take()();
  assert.equal(readSavedAccess(folder), digestAccessSettings(configuration));
});
