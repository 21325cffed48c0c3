// SPDX-License-Identifier: Apache-2.0
/**
 * Puts the changes that were made by API into the sections of an exported azimuth.yaml: zones,
 * steering resources and TSIG keys. It works on the parsed YAML, and read-export.ts turns the
 * result into text.
 */

import { nameFromText } from "../../dns/protocol/names.ts";
import { type StoredConfiguration } from "../../reconciler/desired/stored-steering.ts";
import { isSame } from "../../state/merge/fields.ts";
import { changedFields } from "../../state/merge/settings/zone-row.ts";
import type { Merged } from "../../state/merge/steering/merge.ts";
import { addressToRemoteId, EXPORTED_REMOTES } from "../../steering/resource/address-remote.ts";
import { findResource } from "../../steering/resource/changes.ts";
import { canonicalName } from "../../steering/resource/decode/decode-rows.ts";
import { steeredOwnerText } from "../../steering/resource/decode/owners.ts";
import { resourceKeyFromText } from "../../steering/resource/overlay/keys.ts";
import { lacksLoad } from "../../steering/resource/overlay/lists.ts";
import { valueAt } from "../../steering/resource/place.ts";
import type { TsigKey } from "../../steering/resource/types.ts";
import { isMapping, type Written, writtenSections } from "../../steering/resource/written.ts";
import { hasPrimaries, type ZoneSettings } from "../../steering/resource/zone-settings.ts";

/** The sections of the configuration while they are edited. The parsed original is not modified. */
export interface Draft {
  /**
   * Sets fields in the entry of a zone, and creates the entry if there is none. An undefined value
   * removes its field.
   */
  setZone(apex: string, fields: Written): void;
  /** The present entry of a zone; empty if it has none. */
  zoneRow(apex: string): Written;
  removeZone(apex: string): void;
  /**
   * `text` is an address or the id of a remote. For an address, returns the id of a remote with
   * this address and key, and adds the remote if there is none. An id is returned unchanged.
   */
  remoteFor(text: string, key: string | undefined): string;
  /** Replaces a section. An undefined value removes it. */
  set(section: string, value: unknown): void;
  result(): Written;
}

export function createDraft(raw: Written): Draft {
  const sections = new Map(Object.entries(raw));
  const zones = new Map<string, unknown>(Object.entries(raw["zones"] ?? {}));
  const remotes = new Map<string, unknown>(Object.entries(raw["remotes"] ?? {}));
  // The name of each zone as the file spells it, by apex.
  const writtenNames = new Map([...zones.keys()].map((key) => [canonicalName(key), key]));
  // The ids of the remotes that this export has added, by the `addressToRemoteId` of their address and key.
  const addedRemotes = new Map<string, string>();
  const zoneRow = (apex: string): Written =>
    (zones.get(writtenNames.get(apex) ?? "") ?? {}) as Written;

  return {
    zoneRow,
    removeZone: (apex) => void zones.delete(writtenNames.get(apex) ?? ""),
    setZone(apex, fields) {
      const row = { ...zoneRow(apex), ...fields };
      if (!writtenNames.has(apex)) writtenNames.set(apex, apex === "." ? apex : apex.slice(0, -1));
      const entries = Object.entries(row).filter(([, value]) => value !== undefined);
      zones.set(writtenNames.get(apex)!, Object.fromEntries(entries));
    },
    remoteFor(text, key) {
      // Null if `text` is not an address, but the id of a remote.
      const addressKey = remotes.has(text) ? null : addressToRemoteId(text, key);
      if (addressKey === null || addedRemotes.has(addressKey))
        return addedRemotes.get(addressKey ?? "") ?? text;

      const stem = `${EXPORTED_REMOTES}${addressKey.replaceAll(/[^\w.]+/g, "-").slice(0, 50)}`;
      const row = { addresses: [text], ...(key !== undefined && { key }) };
      let id = stem;
      // An equal remote from an earlier export is reused. A different one with this id makes the id
      // get a number.
      for (let count = 2; remotes.has(id) && !isSame(remotes.get(id), row); count += 1)
        id = `${stem}-${count}`;
      remotes.set(id, row);
      addedRemotes.set(addressKey, id);
      return id;
    },
    set: (section, value) =>
      value === undefined ? sections.delete(section) : sections.set(section, value),
    result() {
      if (writtenNames.size > 0) sections.set("zones", Object.fromEntries(zones));
      if (addedRemotes.size > 0) sections.set("remotes", Object.fromEntries(remotes));
      return Object.fromEntries(sections);
    },
  };
}

/**
 * Applies the zones that the API has created, changed or deleted. Returns false if there are none.
 * `hasUpdates` means that `zoneDefaults` has `allowUpdate`.
 */
export function addZones(draft: Draft, stored: StoredConfiguration, hasUpdates: boolean): boolean {
  let hasAny = stored.deleted.length > 0;
  for (const apex of stored.deleted) draft.removeZone(apex);

  for (const { apex, isFromApi } of stored.state.zones) {
    // A zone of the API gets a whole entry. One that was exported earlier gets only the fields that
    // the API has changed since.
    const exported = stored.exportedOf(apex);
    if (isFromApi) draft.setZone(apex, settingsToRow(draft, stored.settingsOf(apex)!, hasUpdates));
    const fields = changedFields(exported);
    for (const field of fields) {
      draft.setZone(apex, { [field]: settingsToRow(draft, exported!.settings, hasUpdates)[field] });
    }
    hasAny ||= isFromApi || fields.length > 0;
  }
  return hasAny;
}

/**
 * Converts the settings of a zone to its entry in the file, where other servers are named by the
 * ids of remotes.
 */
function settingsToRow(draft: Draft, settings: ZoneSettings, hasUpdates: boolean): Written {
  const { key, primaries, notify, ...rest } = settings;
  const toRemoteIds = (list?: readonly string[]) => list?.map((text) => draft.remoteFor(text, key));
  // A secondary cannot take the updates that `zoneDefaults` allows.
  const noUpdates = hasPrimaries(settings) && hasUpdates ? { allowUpdate: [] } : {};
  const primariesField = hasPrimaries(settings) ? { primaries: toRemoteIds(primaries) } : {};
  return { ...primariesField, ...noUpdates, ...rest, notify: toRemoteIds(notify) };
}

/** Writes the merged steering sections, and the changed steered names of each zone. */
export function addSteering(draft: Draft, merged: Merged): void {
  addSteeringSections(draft, merged);

  const names = [...merged.view.names].map(([text, value]) => ({
    ...resourceKeyFromText(text),
    value,
  }));
  for (const [apex, zoneNames] of Map.groupBy(names, ({ parent }) => parent))
    addSteeredNames(draft, apex, zoneNames);
}

/** Writes each section as `view` has it: the files with the changes by API. */
function addSteeringSections(draft: Draft, { files, view, parts }: Merged): void {
  for (const section of writtenSections) {
    if (view.sections[section].size + files.sections[section].size === 0) continue;
    const rows = [...view.sections[section]].map(([id, value]) => {
      const row = value as Written;
      // A policy may omit its map only while there is exactly one.
      if (section === "policies" && view.sections.maps.size > 1) {
        return [id, { map: findResource(parts.policies, id)!.map, ...row }];
      }
      // A pool loses its field `load` if that names a resource that does not exist.
      const { load: _load, ...rest } = row;
      return [id, section === "pools" && lacksLoad(view, row) ? rest : row];
    });
    draft.set(section, Object.fromEntries(rows));
  }
}

/**
 * Writes changed names into the field `steer` of their zone. A null value removes its name. A name
 * without `types` is written in the short form, as only the id of its policy.
 */
function addSteeredNames(
  draft: Draft,
  apex: string,
  zoneNames: readonly { readonly id: string; readonly value: unknown }[],
): void {
  const steer = new Map<string, unknown>(
    Object.entries(valueAt(draft.zoneRow(apex), ["steer"]) ?? {}),
  );

  const origin = nameFromText(apex)!;
  // The file may spell one name in several ways. The first spelling is kept.
  const spellings = Map.groupBy(steer.keys(), (written) => steeredOwnerText(written, origin));
  for (const { id, value } of zoneNames) {
    const [written = shortenOwner(id, apex), ...others] = spellings.get(id) ?? [];
    for (const other of others) steer.delete(other);
    if (value === null) steer.delete(written);
    else steer.set(written, isMapping(value) && !("types" in value) ? value["policy"] : value);
  }

  draft.setZone(apex, { steer: steer.size === 0 ? undefined : Object.fromEntries(steer) });
}

/**
 * Adds the TSIG keys of the API by name, because the files must define the keys that their zones
 * use. The secrets stay in the store, and the returned warning says so.
 */
export function addKeys(draft: Draft, raw: Written, keys: readonly TsigKey[]): readonly string[] {
  const rows = keys
    .filter((key) => key.isFromApi)
    .map(({ id, name }) => [id, { name, fromApi: true }]);
  if (rows.length === 0) return [];
  draft.set("keys", { ...Object.fromEntries(rows), ...(raw["keys"] ?? {}) });
  return ["TSIG keys that were made by API (fromApi) are exported without their secrets"];
}

/** Returns the owner relative to the apex if that is one plain label, and otherwise absolute. */
function shortenOwner(owner: string, apex: string): string {
  if (owner === apex) return "@";
  const label = owner.slice(0, -apex.length - 1);
  return apex !== "." && /^[\w*-]+$/.test(label) ? label : owner;
}
