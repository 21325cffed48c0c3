// SPDX-License-Identifier: Apache-2.0
/** The sections of azimuth.yaml with the steering resources and the zones of the API. */

import { nameFromText } from "../../dns/protocol/names.ts";
import { type Stored } from "../../reconciler/desired/stored-steering.ts";
import { changedFields } from "../../state/merge/settings/home.ts";
import type { Merged } from "../../state/merge/steering/merge.ts";
import { isSame } from "../../state/merge/steering/three-way.ts";
import { addressId, EXPORTED_REMOTES } from "../../steering/resource/address-remote.ts";
import { resourceOf } from "../../steering/resource/changes.ts";
import { canonicalName } from "../../steering/resource/decode/decode-rows.ts";
import { steeredOwnerText } from "../../steering/resource/decode/decode-zones.ts";
import { keyOf } from "../../steering/resource/overlay/keys.ts";
import { lacksLoad } from "../../steering/resource/overlay/lists.ts";
import { valueAt } from "../../steering/resource/place.ts";
import type { TsigKey } from "../../steering/resource/types.ts";
import { isMapping, type Written, writtenSections } from "../../steering/resource/written.ts";
import { hasPrimaries, type ZoneSettings } from "../../steering/resource/zone-settings.ts";

/** The sections while they are changed. Nothing of the original is modified. */
export interface Draft {
  /** Sets keys of the row of a zone, which is made if there is none. */
  setZone(apex: string, fields: Written): void;
  zoneRow(apex: string): Written;
  removeZone(apex: string): void;
  /** The id of a remote with this address and key, which is made if there is none. */
  remoteFor(text: string, key: string | undefined): string;
  set(section: string, value: unknown): void;
  result(): Written;
}

export function createDraft(raw: Written): Draft {
  const sections = new Map(Object.entries(raw));
  const zones = new Map<string, unknown>(Object.entries(raw["zones"] ?? {}));
  const remotes = new Map<string, unknown>(Object.entries(raw["remotes"] ?? {}));
  const keys = new Map([...zones.keys()].map((key) => [canonicalName(key), key]));
  const made = new Map<string, string>();
  const zoneRow = (apex: string): Written => (zones.get(keys.get(apex) ?? "") ?? {}) as Written;
  return {
    zoneRow,
    removeZone: (apex) => void zones.delete(keys.get(apex) ?? ""),
    setZone(apex, fields) {
      const row = { ...zoneRow(apex), ...fields };
      if (!keys.has(apex)) keys.set(apex, apex === "." ? apex : apex.slice(0, -1));
      const entries = Object.entries(row).filter(([, value]) => value !== undefined);
      zones.set(keys.get(apex)!, Object.fromEntries(entries));
    },
    remoteFor(text, key) {
      const described = remotes.has(text) ? null : addressId(text, key);
      if (described === null || made.has(described)) return made.get(described ?? "") ?? text;
      const stem = `${EXPORTED_REMOTES}${described.replaceAll(/[^\w.]+/g, "-").slice(0, 50)}`;
      const row = { addresses: [text], ...(key !== undefined && { key }) };
      let id = stem;
      // An earlier export may have made it.
      for (let count = 2; remotes.has(id) && !isSame(remotes.get(id), row); count += 1)
        id = `${stem}-${count}`;
      remotes.set(id, row);
      made.set(described, id);
      return id;
    },
    set: (section, value) =>
      value === undefined ? sections.delete(section) : sections.set(section, value),
    result() {
      if (keys.size > 0) sections.set("zones", Object.fromEntries(zones));
      if (made.size > 0) sections.set("remotes", Object.fromEntries(remotes));
      return Object.fromEntries(sections);
    },
  };
}

/** False if the API has made, changed and deleted no zone. */
export function addZones(draft: Draft, stored: Stored, hasUpdates: boolean): boolean {
  let hasAny = stored.deleted.length > 0;
  for (const apex of stored.deleted) draft.removeZone(apex);
  for (const { apex, isFromApi } of stored.state.zones) {
    const exported = stored.exportedOf(apex);
    if (isFromApi) draft.setZone(apex, rowOf(draft, stored.settingsOf(apex)!, hasUpdates));
    const fields = changedFields(exported);
    for (const field of fields) {
      draft.setZone(apex, { [field]: rowOf(draft, exported!.settings, hasUpdates)[field] });
    }
    hasAny ||= isFromApi || fields.length > 0;
  }
  return hasAny;
}

/** In a file, other servers are named by the ids of remotes. */
function rowOf(draft: Draft, settings: ZoneSettings, hasUpdates: boolean): Written {
  const { key, primaries, notify, ...rest } = settings;
  const ids = (list?: readonly string[]) => list?.map((text) => draft.remoteFor(text, key));
  // A secondary cannot take the updates that `zoneDefaults` allows.
  const closed = hasPrimaries(settings) && hasUpdates ? { allowUpdate: [] } : {};
  const from = hasPrimaries(settings) ? { primaries: ids(primaries) } : {};
  return { ...from, ...closed, ...rest, notify: ids(notify) };
}

export function addSteering(draft: Draft, { files, view, parts }: Merged): void {
  for (const section of writtenSections) {
    if (view.sections[section].size + files.sections[section].size === 0) continue;
    const rows = [...view.sections[section]].map(([id, value]) => {
      const row = value as Written;
      // The map may be left out only while there is exactly one.
      if (section === "policies" && view.sections.maps.size > 1) {
        return [id, { map: resourceOf(parts.policies, id)!.map, ...row }];
      }
      const { load: _load, ...rest } = row;
      return [id, section === "pools" && lacksLoad(view, row) ? rest : row];
    });
    draft.set(section, Object.fromEntries(rows));
  }
  const names = [...view.names].map(([text, value]) => ({ ...keyOf(text), value }));
  for (const [apex, own] of Map.groupBy(names, ({ parent }) => parent)) {
    const steer = new Map<string, unknown>(
      Object.entries(valueAt(draft.zoneRow(apex), ["steer"]) ?? {}),
    );
    const origin = nameFromText(apex)!;
    const spellings = Map.groupBy(steer.keys(), (written) => steeredOwnerText(written, origin));
    for (const { id, value } of own) {
      const [written = shortName(id, apex), ...others] = spellings.get(id) ?? [];
      for (const other of others) steer.delete(other);
      if (value === null) steer.delete(written);
      else steer.set(written, isMapping(value) && !("types" in value) ? value["policy"] : value);
    }
    draft.setZone(apex, { steer: steer.size === 0 ? undefined : Object.fromEntries(steer) });
  }
}

/** The files have to name the keys that their zones use. The secrets stay in the store: returns that warning. */
export function addKeys(draft: Draft, raw: Written, keys: readonly TsigKey[]): readonly string[] {
  const rows = keys
    .filter((key) => key.isFromApi)
    .map(({ id, name }) => [id, { name, fromApi: true }]);
  if (rows.length === 0) return [];
  draft.set("keys", { ...Object.fromEntries(rows), ...(raw["keys"] ?? {}) });
  return ["TSIG keys that were made by API (fromApi) are exported without their secrets"];
}

/** Relative where that cannot be misread. */
function shortName(owner: string, apex: string): string {
  if (owner === apex) return "@";
  const label = owner.slice(0, -apex.length - 1);
  return apex !== "." && /^[\w*-]+$/.test(label) ? label : owner;
}
