// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import {
  encodeStoredZone,
  type StoredZone,
  ZONES_SCOPE,
} from "../../../../src/reconciler/desired/stored-zone-rows.ts";
import { createStoredZones } from "../../../../src/reconciler/desired/stored-zones.ts";
import { openStoreReader } from "../../../../src/state/store/reader.ts";
import { openStoreWriter } from "../../../../src/state/store/writer.ts";
import { NOTHING_DESIRED } from "../../../../src/steering/planning/state.ts";
import { remoteFromAddressId } from "../../../../src/steering/resource/address-remote.ts";
import { diffZones } from "../../../../src/steering/resource/changes.ts";
import type { DesiredState } from "../../../../src/steering/resource/types.ts";
import { createFolder } from "../../../support/control.ts";
import { NO_TRANSFER } from "../../../support/zones/no-transfer.ts";
import { saveZone, versionOfText } from "../../../support/zones/saved-zones.ts";

const PRIMARY: StoredZone = { settings: {}, attributes: {} };
const ofFiles = { apex: "b.", file: "b", steered: [], transfer: NO_TRANSFER };
const files: DesiredState = { ...NOTHING_DESIRED, zones: [ofFiles] };
const apexesOf = ({ zones }: DesiredState): string => zones.map(({ apex }) => apex).join("");

function createBench(t: TestContext) {
  const stateFolder = createFolder(t).folder;
  const [reader, writer] = [openStoreReader(stateFolder), openStoreWriter(stateFolder, false)];
  t.after(() => [reader.close(), writer.close()]);
  const trouble = { isUnreadable: false };
  return {
    trouble,
    start: (more = {}) =>
      createStoredZones({
        ...more,
        stateFolder,
        reader: () => (trouble.isUnreadable ? assert.fail("no descriptors") : reader),
        log: { error: () => {} } as never,
        served: () => ["a.", "b.", "old."],
      }),
    /** Gives the changes. */
    put(key: string, row: StoredZone | null) {
      const base = reader.head().version;
      const value = row && encodeStoredZone(row);
      writer.apply([
        { base, reads: [], writes: [{ kind: "put", scope: ZONES_SCOPE, key, value }] },
      ]);
      return reader.changes(base, 10);
    },
  };
}

test("work-per-row: a changed row changes one zone, and the others stay the same objects", (t) => {
  const { start, put } = createBench(t);
  const zones = start();
  assert.equal(zones.extend(files), files);
  for (const apex of ["c.", "a."]) assert.ok(zones.take(put(apex, PRIMARY)));
  const before = zones.extend(files);
  assert.deepEqual([apexesOf(before), zones.extend(files) === before], ["a.b.c.", true]);
  zones.take([...put("a.", null), ...put("d.", PRIMARY)]);
  const after = zones.extend(files);
  assert.deepEqual(diffZones(before, after), { removed: ["a."], put: [after.zones[2]] });
  assert.equal(zones.take(null), false, "a copy with the same rows changes nothing");
  assert.deepEqual(start().extend(files), after);
});

test("files-own-settings: settings from the files win as long as the files name the zone", (t) => {
  const { start, put } = createBench(t);
  put("b.", PRIMARY);
  const zones = start();
  assert.deepEqual([zones.extend(files).zones, [...zones.unsettled.keys()]], [[ofFiles], ["b."]]);
  assert.deepEqual(
    [zones.extend(NOTHING_DESIRED).zones[0]!.isFromApi, zones.unsettled.size],
    [true, 0],
  );
  zones.take(put("b.", { settings: null, attributes: { kind: "Native" } }));
  assert.deepEqual(zones.extend(NOTHING_DESIRED).zones, []);
});

test("changed defaults and remotes apply to stored zones, and a missing remote is a warning", (t) => {
  const { start, put } = createBench(t);
  put("a.", { settings: { allowTransfer: ["ns2"] }, attributes: {} });
  const zones = start();
  const remotes = [{ ...remoteFromAddressId("192.0.2.2:53")!, id: "ns2" }];
  const [zone] = zones.extend({ ...files, remotes, zoneDefaults: { notify: ["ns2"] } }).zones;
  assert.deepEqual([zone!.transfer.allowTransfer.length, zone!.transfer.notify], [1, ["ns2"]]);
  assert.deepEqual(zones.warnings(), []);
  assert.deepEqual(zones.extend(files).zones[0]!.transfer.allowTransfer, []);
  assert.match(zones.warnings().join(), /: 1, such as a\. \(there is no remote "ns2"\)/);
});

test("unreadable-keeps-zones: while the store is unreadable, the table's zones stay, with access closed", (t) => {
  const { start, put, trouble } = createBench(t);
  put("a.", PRIMARY);
  trouble.isUnreadable = true;
  const zones = start();
  const open = { ...files, zoneDefaults: { allowTransfer: ["any"] } };
  assert.equal(apexesOf(zones.extend(open)), "a.b.old.");
  assert.deepEqual(
    [zones.extend(open).zones[0]!.transfer.allowTransfer, zones.unsettled.size],
    [[], 0],
  );
  assert.equal(zones.take([]), false);
  trouble.isUnreadable = false;
  assert.equal(zones.take([]), true);
  assert.equal(apexesOf(zones.extend(open)), "a.b.");
  assert.equal(zones.extend(open).zones[0]!.transfer.allowTransfer.length, 1);
});

test("a private zone keeps the clients of the table while the store cannot be read", (t) => {
  const { start, trouble } = createBench(t);
  trouble.isUnreadable = true;
  const zones = start({
    readServedClients: (apex) => (apex === "old." ? undefined : ["10.0.0.0/8"]),
  });

  const lists = Array.from(
    zones.extend(files).zones,
    ({ transfer }) => transfer.allowQuery?.[0].prefix,
  );
  assert.deepEqual(lists, ["10.0.0.0/8", "10.0.0.0/8", undefined]);
});

test("fresh-copy: the copy of a former secondary is discarded, even if the server was down meanwhile", (t) => {
  const { start, put } = createBench(t);
  const secondary = (copy: string) => ({
    settings: { primaries: ["192.0.2.1"] },
    attributes: {},
    copy,
  });
  put("a.", secondary("1"));
  const zones = start();
  const fileNow = (of = zones): string => of.extend(files).zones[0]!.file;
  const first = fileNow();
  zones.take(put("a.", secondary("2")));
  const second = fileNow();
  assert.deepEqual([zones.handedOn(), first === second], [[first], false]);
  for (const file of [first, second]) saveZone(file, versionOfText("a 60 TXT a"));
  const later = start();
  assert.deepEqual([fileNow(later), later.handedOn()], [second, [first]]);
});
