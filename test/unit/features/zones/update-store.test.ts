// SPDX-License-Identifier: Apache-2.0
/** test/e2e/update-journal.test.ts has a server keep journals; here is what a first update costs. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { compileZone } from "../../../../src/compile/zone.ts";
import type { UpdateBase } from "../../../../src/dataplane/transfer-link.ts";
import { createUpdateStore } from "../../../../src/features/zones/update-store.ts";
import { updatesPath } from "../../../../src/state/updates-file.ts";
import { findZone, readZoneHeader } from "../../../../src/table/table-image.ts";
import type { TransferContext } from "../../../../src/threads/transfer/context.ts";
import { createFolder } from "../../../support/control.ts";
import { zoneText } from "../../../support/daemon.ts";
import { applied, name, newImage } from "../../../support/tables.ts";
import { wantedZone } from "../../../support/transfer-thread.ts";

const APEX = "example.org.";
const NOTHING = { removed: [], added: [] };

test("a journal begins on what control has had compiled, and the zone is not compiled again", async (t) => {
  const { folder, write } = createFolder(t);
  const file = write("example.org.zone", zoneText(1, "a A 192.0.2.1"));
  const { built, base } = compileZone({
    ...{ apex: APEX, file, steered: [] },
    known: null,
    updatable: true,
  });
  const image = newImage();
  applied(image, { revision: 1, put: [built!] });
  const header = readZoneHeader(image.views, findZone(image, name(APEX))!.header.ref);
  let known: UpdateBase | null = null;
  const log = { error() {} };
  const context = { memory: { table: image.views }, stateFolder: folder, log, count() {} };
  let isBusy = false;
  const baseOf = () => (isBusy ? new Promise(() => {}) : Promise.resolve(known));
  const store = createUpdateStore({ ...context, baseOf } as unknown as TransferContext);
  // Whoever compiles it finds no file.
  const zone = { ...wantedZone(APEX), file: "/nowhere" };
  await store.prepare(zone);
  assert.match(String(store.waiting(zone, header)), /has errors/);
  known = { file: base!, shards: new Uint8Array(header.shardDigests.length) };
  await store.prepare(zone);
  assert.match(String(store.waiting(zone, header)), /has errors/, "it is another version");
  known = { file: base!, shards: header.shardDigests };
  isBusy = true;
  await store.prepare(zone);
  assert.match(String(store.waiting(zone, header)), /has errors/, "control has not answered");
  isBusy = false;
  await store.prepare(zone);
  assert.deepEqual(store.waiting(zone, header), NOTHING);
  assert.ok(existsSync(updatesPath(folder, APEX)));
  // It stands on the file as the compilers see it.
  const updates = updatesPath(folder, APEX);
  const again = compileZone({ ...{ apex: APEX, file, steered: [] }, known: null, updates });
  assert.deepEqual([again.faults, again.base], [[], base]);
});
