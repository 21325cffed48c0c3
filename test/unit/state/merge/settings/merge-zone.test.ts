// SPDX-License-Identifier: Apache-2.0
/** One zone that the API has created, through exports, edits and rollbacks. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { propertiesShape } from "../../../../../src/features/zones/schemas.ts";
import { putStoredZone } from "../../../../../src/reconciler/desired/stored-zone-rows.ts";
import { createStoredZones } from "../../../../../src/reconciler/desired/stored-zones.ts";
import {
  buildShownSettings,
  inheritPast,
  recordDeletion,
  recordSettingsEdit,
} from "../../../../../src/state/merge/settings/zone-row.ts";
import { findZoneByApex } from "../../../../../src/steering/resource/changes.ts";
import { decodeApiZoneSettings } from "../../../../../src/steering/resource/zone-settings.ts";
import { loadFiles } from "../../../steering/resource/overlay/support.ts";
import { openTestStore } from "../store.ts";

const APEX = "a.example.";
const STRICT = { strict: true };
const group = (name: string) => ({ strict: true, catalogGroups: [name] });
const remotes = { old: { addresses: ["192.0.2.8"] }, next: { addresses: ["192.0.2.9"] } };

/** The API has created the zone with `first`, and export 1 has brought it into the files. */
function openExportedZone(t, first: object = STRICT) {
  const store = openTestStore(t);
  const zones = createStoredZones({
    reader: () => store.reader,
    stateFolder: store.folder,
    log: { error: assert.fail },
    served: () => [],
  });
  const points = new Map<number, string>();
  let [files, revision, overridden] = [null, 0, []];

  const commit = (writes, ...history): void => {
    const { version } = store.reader.head();
    store.write(writes, ...history);
    zones.take(store.reader.changes(version, 100));
  };
  const zone = {
    /** The settings that a client gets; "files" for a zone that only they have, and null if there is none. */
    read() {
      const [served, row] = [findZoneByApex(zones.extend(files), APEX), zones.rowOf(APEX)];
      if (served === undefined) return null;
      return row?.exported
        ? buildShownSettings(files, served, row.exported)
        : (row?.settings ?? "files");
    },
    isOfApi: () => findZoneByApex(zones.extend(files), APEX)?.isFromApi === true,
    overridden: () => overridden.join(),
    /** Null deletes the zone. */
    set(settings): void {
      const [shown, row] = [zone.read(), zones.rowOf(APEX)];
      const edit = () =>
        recordSettingsEdit(files, findZoneByApex(files, APEX), row.exported, [shown, settings]);
      const kept =
        row?.exported && settings
          ? { ...row, exported: edit() }
          : { settings, ...inheritPast(row) };
      const put = putStoredZone(APEX, {
        ...kept,
        ...(settings === null && recordDeletion(row)),
        attributes: {},
      });
      const former = { properties: shown && { settings: shown }, tag: settings && "tag" };
      commit([...zones.listMergeWrites(() => true), put], { by: "", apex: APEX, zone: former });
    },
    /** An export is written when its number is first used. 0 stands for files without an export line. */
    export: (number: number) => points.has(number) || points.set(number, store.point()),
    load(number: number, fields, more = {}) {
      if (number > 0) zone.export(number);
      const { state } = loadFiles({
        remotes,
        zones: { [APEX]: fields && { ...(!fields.primaries && { file: "a" }), ...fields } },
      });
      files = {
        ...state,
        fileDigest: JSON.stringify([number, fields]),
        exportPoint: points.get(number),
        revision: ++revision,
        ...more,
      };
      const before = zone.read();
      overridden = [...zones.unsettled.values().flatMap((merged) => merged.overridden)];
      commit(zones.listMergeWrites(() => true));
      assert.deepEqual(
        [zone.read(), zones.unsettled.size],
        [before, 0],
        "storing the merge changes nothing",
      );
      return before;
    },
    rollBack: (number: number, fields) => zone.load(number, fields, { restores: 1 }),
  };
  zone.load(0, null);
  zone.set(first);
  zone.load(1, first);
  return zone;
}

test("an exported zone returns to the API with earlier files, and ends with an edit of the export", (t) => {
  const zone = openExportedZone(t);
  assert.equal(zone.isOfApi(), false);
  assert.equal(zone.load(1, null), null);
  assert.deepEqual([zone.rollBack(0, null), zone.isOfApi()], [STRICT, true]);
  assert.deepEqual([zone.rollBack(1, STRICT), zone.isOfApi()], [STRICT, false]);
  assert.equal(zone.rollBack(1, null), null);
});

test("the settings of an exported zone are merged by field", (t) => {
  const zone = openExportedZone(t);
  zone.set(group("ours"));
  assert.deepEqual([zone.load(1, {}), zone.overridden()], [{ catalogGroups: ["ours"] }, ""]);
  assert.deepEqual(zone.load(1, group("theirs")), group("theirs"));
  assert.match(zone.overridden(), /^catalogGroups of the zone a/);
});

test("a deleted zone stays deleted in all files that have not seen that", (t) => {
  const all = [
    [0, null],
    [1, STRICT],
    [2, STRICT],
  ];
  for (const at of all) {
    const zone = openExportedZone(t);
    zone.load(2, STRICT);
    zone.rollBack(...at);
    zone.set(null);
    for (const next of [...all, ...all.toReversed()]) assert.equal(zone.rollBack(...next), null);
  }
});

test("a deleted zone can be written into the files again once they have dropped it", (t) => {
  const zone = openExportedZone(t);
  zone.set(null);
  assert.equal(zone.load(1, group("edited")), null);
  zone.load(1, null);
  assert.equal(zone.load(1, group("new")), "files");
});

test("the export of a deleted zone does not replace a new one that was exported too", (t) => {
  const zone = openExportedZone(t);
  zone.set(null);
  zone.set(group("new"));
  zone.load(2, group("new"));
  assert.deepEqual([zone.rollBack(1, STRICT), zone.isOfApi()], [group("new"), true]);
});

test("a setting of the API stays between two exports that differ in it", (t) => {
  const zone = openExportedZone(t);
  zone.set(group("a"));
  zone.load(2, group("a"));
  zone.set(group("b"));
  assert.deepEqual(zone.rollBack(1, STRICT), group("b"));
  zone.set(group("c"));
  for (const files of [
    [2, group("a")],
    [0, null],
    [1, STRICT],
  ])
    assert.deepEqual([zone.rollBack(...files), zone.overridden()], [group("c"), ""]);
  assert.deepEqual(zone.load(2, group("theirs")), group("theirs"));
});

test("a setting that was changed after the second export outlasts the return of the first", (t) => {
  const zone = openExportedZone(t);
  zone.rollBack(0, null);
  zone.export(2);
  zone.set(group("later"));
  for (const files of [
    [2, STRICT],
    [0, null],
    [1, STRICT],
  ])
    assert.deepEqual(zone.load(...files), group("later"));
});

test("an exported setting is named when the edit of an earlier export overrides it", (t) => {
  const zone = openExportedZone(t);
  zone.set(group("ours"));
  zone.load(2, group("ours"));
  zone.load(1, group("theirs"));
  assert.match(zone.overridden(), /^catalogGroups/);
});

test("settings from the files are shown, and do not become those of the API by another change", (t) => {
  const edits = {
    allowTransfer: ["192.0.2.0/24", { prefix: "2001:db8::/32", tls: true }, "next"],
    allowNotify: ["any"],
    catalogGroups: ["a"],
    transferSteered: "flatten",
    dnssec: "on",
  };
  const zone = openExportedZone(t);
  const shown = zone.load(1, { ...edits, notifyNs: true });
  assert.partialDeepStrictEqual(shown, edits);

  const { settings } = propertiesShape.parse({ settings: shown, attributes: {} });
  const { state } = loadFiles({
    remotes,
    zones: { [APEX]: { file: "a", ...edits, notifyNs: true } },
  });
  assert.deepEqual(decodeApiZoneSettings(settings, state).transfer, state.zones[0]!.transfer);
  zone.set({ ...settings, catalogGroups: ["b"] });
  assert.deepEqual(zone.rollBack(0, null), group("b"));
});

test("a change and its undo do not protect an edit from a rollback", (t) => {
  const zone = openExportedZone(t);
  zone.load(1, group("edit"));
  zone.set(group("ours"));
  zone.set(group("edit"));
  assert.deepEqual(zone.rollBack(0, null), STRICT);
});

test("primaries set by the files are reverted by a rollback, even after another change", (t) => {
  const zone = openExportedZone(t, { primaries: ["old"] });
  zone.set({ ...zone.load(1, { primaries: ["next"] }), allowTransfer: ["any"] });
  assert.deepEqual(zone.rollBack(0, null), { primaries: ["old"], allowTransfer: ["any"] });
});
