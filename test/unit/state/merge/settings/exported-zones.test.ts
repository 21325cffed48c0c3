// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { propertiesShape } from "../../../../../src/features/zones/schemas.ts";
import {
  settleHome,
  withChangesAfterExport,
} from "../../../../../src/state/merge/settings/exported-zones.ts";
import {
  buildShownSettings,
  recordSettingsEdit,
} from "../../../../../src/state/merge/settings/field-changes.ts";
import {
  changedFields,
  recordZoneDeletion,
  type ZoneHome,
  zoneOfFiles,
} from "../../../../../src/state/merge/settings/home.ts";
import { listOverriddenSettings } from "../../../../../src/state/merge/settings/lost-settings.ts";
import { decodeApiZoneSettings } from "../../../../../src/steering/resource/zone-settings.ts";
import { loadFiles } from "../../../steering/resource/overlay/support.ts";

const APEX = "a.example.";

function files(exportNumber: number, fields: object | null) {
  return {
    ...loadFiles({ zones: { [APEX]: fields && { file: "a", ...fields } } }).state,
    exportNumber,
  };
}

const first = files(1, { strict: true });
const taken = settleHome<ZoneHome>(first, APEX, { settings: { strict: true } });

test("an exported zone returns with earlier files, and ends with an edit of the export", () => {
  assert.deepEqual(settleHome(files(0, null), APEX, taken).settings, { strict: true });
  const removed = settleHome(files(1, null), APEX, taken);
  assert.deepEqual([removed.settings, removed.exported], [null, undefined]);
  const rollBack = (to: ReturnType<typeof files>) =>
    settleHome({ ...to, restores: 1 }, APEX, removed);
  assert.deepEqual(rollBack(files(0, null)).settings, { strict: true });
  assert.deepEqual(rollBack(first).exported, taken.exported);
  assert.equal(rollBack(files(1, null)), removed);
  // Files that have only lost their number, and a new zone of that name.
  assert.equal(settleHome(files(0, null), APEX, removed).settings, null);
  assert.equal(settleHome(first, APEX, removed).exported, undefined);
});

test("a zone removed only by a rollback belongs to the API again with a copy of its export", () => {
  const second = files(2, { strict: true });
  const exported = settleHome(second, APEX, taken);
  const removed = settleHome({ ...files(1, null), restores: 2 }, APEX, exported);
  assert.deepEqual(settleHome(second, APEX, removed).exported, exported.exported);
  assert.equal(settleHome(files(3, {}), APEX, removed).exported, undefined);
});

test("the settings of an exported zone are merged by field", () => {
  const ours = { catalogGroups: ["ours"] };
  const edit = [{ strict: true }, { strict: true, ...ours }] as const;
  const row = {
    ...taken,
    exported: recordSettingsEdit(first, first.zones[0]!, taken.exported!, edit),
  };
  const lenient = files(1, {});
  assert.equal(settleHome(lenient, APEX, row), row);
  assert.deepEqual(buildShownSettings(lenient, lenient.zones[0]!, taken.exported!), {});
  assert.match(
    listOverriddenSettings(files(1, { catalogGroups: ["theirs"] }), APEX, row).join(),
    /^catalogGroups of the zone a/,
  );
  const again = settleHome(files(2, ours), APEX, row);
  assert.deepEqual(changedFields(again.exported), []);
  assert.deepEqual(changedFields(settleHome(first, APEX, again).exported), ["catalogGroups"]);
});

test("a deleted zone can be written into the files again once they have dropped it", () => {
  const row = { settings: null, deletedUntil: 1 };
  assert.equal(zoneOfFiles(first, APEX, settleHome(files(2, null), APEX, row)), undefined);
  assert.ok(zoneOfFiles(first, APEX, settleHome(files(1, null), APEX, row)));
});

test("a deleted zone stays deleted through a rollback and a roll forward", () => {
  const row: ZoneHome = { settings: null, deletedUntil: 1 };
  const back = settleHome(files(0, null), APEX, row);
  assert.equal(zoneOfFiles(first, APEX, back), undefined);
  assert.equal(settleHome(first, APEX, back).deletedUntil, 1);
  assert.ok(zoneOfFiles(files(0, {}), APEX, back), "written into the older files by hand");
  const dropped = settleHome(files(1, null), APEX, row);
  assert.equal(zoneOfFiles({ ...first, restores: 1 }, APEX, dropped), undefined);
});

test("settings changed by API since the export survive a rollback and a roll forward", () => {
  const edit = [{ strict: true }, { strict: true, catalogGroups: ["ours"] }] as const;
  const row = {
    ...taken,
    exported: recordSettingsEdit(first, first.zones[0]!, taken.exported!, edit),
  };
  const back = settleHome<ZoneHome>(files(0, null), APEX, row);
  assert.deepEqual(settleHome(first, APEX, back), row);
  const changed = { ...back, settings: { catalogGroups: ["later"] } };
  const forward = settleHome(first, APEX, changed);
  assert.deepEqual(changedFields(forward.exported), ["catalogGroups", "strict"]);
  assert.deepEqual(listOverriddenSettings(first, APEX, changed), []);
  const edited = files(1, { strict: true, catalogGroups: ["theirs"] });
  assert.match(
    listOverriddenSettings(edited, APEX, changed).join(),
    /^catalogGroups of the zone a/,
  );
});

test("a setting of the API stays between two exports that differ in it", () => {
  const set = (row: ZoneHome, at: typeof first, group: string): ZoneHome => {
    const { settings } = row.exported!;
    const edit = [settings, { ...settings, catalogGroups: [group] }] as const;
    return { ...row, exported: recordSettingsEdit(at, at.zones[0]!, row.exported!, edit) };
  };
  const second = files(2, { strict: true, catalogGroups: ["a"] });
  const back = settleHome(
    first,
    APEX,
    set(settleHome(second, APEX, set(taken, first, "a")), second, "b"),
  );
  assert.deepEqual(changedFields(back.exported), ["catalogGroups"]);
  const changed = set(back, first, "c");
  assert.deepEqual(changedFields(settleHome(second, APEX, changed).exported), ["catalogGroups"]);
  const edited = files(2, { strict: true, catalogGroups: ["theirs"] });
  assert.deepEqual(changedFields(settleHome(edited, APEX, changed).exported), []);
});

test("a deletion covers all exports that have had the zone", () => {
  const all = [files(0, null), first, files(2, { strict: true })];
  for (const at of all) {
    const before = settleHome(at, APEX, settleHome(all[2]!, APEX, taken));
    const deleted = settleHome(at, APEX, { settings: null, ...recordZoneDeletion(at, before) });
    for (const between of all) {
      const row = settleHome(between, APEX, deleted);
      for (const next of all) assert.equal(zoneOfFiles(next, APEX, row), undefined);
    }
  }
});

test("settings from the files are shown, and do not become those of the API by another change", () => {
  const edits = {
    allowTransfer: ["192.0.2.0/24", { prefix: "2001:db8::/32", tls: true }],
    allowNotify: ["any"],
    catalogGroups: ["a"],
    transferSteered: "flatten",
    dnssec: "on",
  };
  const edited = files(1, { ...edits, notifyNs: true });
  const shown = buildShownSettings(edited, edited.zones[0]!, taken.exported!);
  assert.partialDeepStrictEqual(shown, edits);
  const { settings } = propertiesShape.parse({ settings: shown, attributes: {} });
  assert.deepEqual(decodeApiZoneSettings(settings, edited).transfer, edited.zones[0]!.transfer);
  const next = recordSettingsEdit(edited, edited.zones[0]!, taken.exported!, [
    shown,
    { ...settings, catalogGroups: ["b"] },
  ]);
  assert.deepEqual(next.settings, { strict: true, catalogGroups: ["b"] });
});

test("the export of a deleted zone does not replace a new one that was exported too", () => {
  const deleted = settleHome(files(0, null), APEX, { settings: null, deletedUntil: 1 });
  const settings = { catalogGroups: ["new"] };
  const second = settleHome(files(2, settings), APEX, { ...deleted, settings });
  assert.deepEqual(settleHome({ ...first, restores: 1 }, APEX, second).settings, settings);
});

test("a setting that was changed after the second export outlasts the return of the first", () => {
  const second = files(2, { strict: true });
  const changed = { ...settleHome(files(0, null), APEX, taken), settings: { strict: false } };
  const row = withChangesAfterExport(second, changed, {
    settings: { strict: true },
    wasDeleted: false,
  });
  const back = settleHome(files(0, null), APEX, settleHome(second, APEX, row));
  assert.deepEqual(changedFields(settleHome(first, APEX, back).exported), ["strict"]);
});

test("an exported setting is named when the edit of an earlier export overrides it", () => {
  const settings = { strict: true, catalogGroups: ["ours"] };
  const changed = { ...settleHome(files(0, null), APEX, taken), settings };
  const row = settleHome(files(2, settings), APEX, changed);
  assert.match(
    listOverriddenSettings(files(1, { catalogGroups: ["theirs"] }), APEX, row).join(),
    /^catalogGroups/,
  );
});

test("a change and its undo do not protect an edit from a rollback", () => {
  const [edit, ours] = [{ allowTransfer: ["any"] }, { allowTransfer: ["192.0.2.4"] }];
  const edited = files(1, edit);
  const changed = recordSettingsEdit(edited, edited.zones[0]!, taken.exported!, [edit, ours]);
  const undone = recordSettingsEdit(edited, edited.zones[0]!, changed, [ours, edit]);
  assert.deepEqual(
    [changed, undone].map(
      (exported) => settleHome(files(0, null), APEX, { ...taken, exported }).settings,
    ),
    [{ strict: true, ...ours }, { strict: true }],
  );
});

test("a rule of the files that names a remote is shown by that name", () => {
  const zones = { [APEX]: { file: "a", allowTransfer: ["second"] } };
  const { state } = loadFiles({ remotes: { second: { addresses: ["192.0.2.9"] } }, zones });
  assert.deepEqual(buildShownSettings(state, state.zones[0]!, taken.exported!).allowTransfer, [
    "second",
  ]);
});

test("a setting survives a rollback to files that happen to have it, and the roll forward", () => {
  const [theirs, ours] = [{ allowTransfer: ["any"] }, { allowTransfer: ["192.0.2.4"] }];
  const edited = files(1, theirs);
  let row = {
    ...taken,
    exported: recordSettingsEdit(edited, edited.zones[0], taken.exported, [theirs, ours]),
  };
  for (const fields of [ours, theirs])
    row = settleHome({ ...files(1, fields), restores: 1 }, APEX, row);
  assert.deepEqual(changedFields(row.exported), ["allowTransfer"]);
});

test("primaries set by the files are reverted by a rollback, even after another change", () => {
  const remotes = { old: { addresses: ["192.0.2.8"] }, next: { addresses: ["192.0.2.9"] } };
  const shown = { primaries: ["next"] };
  const { state } = loadFiles({ remotes, zones: { [APEX]: shown } });
  const exported = { exportNumber: 1, settings: { primaries: ["old"] }, changes: [] };
  const edit = [shown, { ...shown, allowTransfer: ["any"] }];
  assert.deepEqual(recordSettingsEdit(state, state.zones[0], exported, edit).settings.primaries, [
    "old",
  ]);
});
