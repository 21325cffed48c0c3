// SPDX-License-Identifier: Apache-2.0
/**
 * Version 0.3.0 deletes the settings and the records of a zone of the API when an export takes it over, so a
 * rollback would have nothing to return to. This restores both from the files, while these are in force.
 *
 * They are deleted by two transactions, and in a mixed cluster either version may commit each of them.
 */
import { reasonOf } from "../../base/reason.ts";
import { createPool } from "../../compile/pool.ts";
import { hasFilePast, settleHome } from "../../desired/exported-zones.ts";
import type { Prepared, StoreChanges } from "../../desired/store.ts";
import { putStoredZone, ZONES_SCOPE } from "../../desired/stored-zone-rows.ts";
import { exportedSettings } from "../../desired/zone-fields.ts";
import { Type } from "../../dns/iana.ts";
import { nameFromText } from "../../dns/names.ts";
import type { Host } from "../../host/service.ts";
import { zoneAt, zoneChanges } from "../../resource/changes.ts";
import { savedFile } from "../../resource/decode-zones.ts";
import type { Zone } from "../../resource/types.ts";
import type { Write } from "../../store/transaction.ts";
import { EXPORTED_FOLDER } from "../../store/zone-export.ts";
import { hasTakenRows } from "../../store/zone-past.ts";
import { apexOfScope, FILE_KEY, readZoneHead, rowKey, zoneScope } from "../../store/zone-rows.ts";

/** Zones that are checked in one tick. */
const BATCH_MAX = 500;
/** After a failure, as without a majority. Milliseconds. */
const RETRY_MS = 1000;

export interface HandoverRepair {
  note(changes: StoreChanges): void;
  tick(): void;
}

/** Null unless this server is a voter. */
export function createHandoverRepair(host: Host): HandoverRepair | null {
  const { configuration, store, data, log, now } = host;
  if (!data.node.cluster || "follow" in data.node.cluster) return null;
  /** Apexes. Null: all that have or had a row. */
  let unchecked: Set<string> | null = null;
  let files = configuration.state.loaded.state;
  let nextAt = 0;
  const run = async (): Promise<void> => {
    unchecked ??= new Set(store.reader.keysBetween(ZONES_SCOPE, "", 0));
    const { state } = configuration.state.loaded;
    if (state !== files) for (const { apex } of zoneChanges(files, state).put) unchecked.add(apex);
    files = state;
    const batch = [...unchecked.values().take(BATCH_MAX)];
    for (const apex of batch) unchecked.delete(apex);
    const zones = batch.filter((apex) => lossOf(host, apex) !== null);
    if (zones.length === 0) return;
    const result = await store.commit(() => prepare(host, zones));
    if (result.kind === "unavailable") throw new Error(result.reason);
    if (result.kind !== "done") return;
    const fields = { count: zones.length, zones: zones.slice(0, 20) };
    log.warn(fields, "zones exported under version 0.3.0 can return to the API again");
  };
  const retry = (error: unknown): void => {
    log.debug({ reason: reasonOf(error) }, "exported zones cannot be repaired yet");
    unchecked = null;
    nextAt = now() + RETRY_MS;
  };
  return {
    note(changes) {
      if (changes === null) unchecked = null;
      for (const { scope, key } of changes ?? []) {
        const apex = scope === ZONES_SCOPE ? key : key === FILE_KEY && apexOfScope(scope);
        if (apex) unchecked?.add(apex);
      }
    },
    tick() {
      const { isConfigured, isRefused } = configuration.state;
      if (now() < nextAt || !isConfigured || isRefused) return;
      nextAt = Number.POSITIVE_INFINITY;
      run().then(() => void (nextAt = 0), retry);
    },
  };
}

interface Loss {
  readonly zone: Zone;
  /** The one that has taken the zone over. */
  readonly revision: number;
  readonly lacksSettings: boolean;
  readonly lacksRecords: boolean;
}

/** Deleted rows show that the zone was made by this cluster's API. The files alone may come from another cluster. */
function lossOf(
  { configuration, storedZones, store: { reader } }: Host,
  apex: string,
): Loss | null {
  const zone = zoneAt(configuration.state.loaded.state, apex);
  if (!zone?.file.endsWith(savedFile(EXPORTED_FOLDER, apex))) return null;
  const [row, scope] = [storedZones.rowOf(apex), zoneScope(apex)];
  const lacksSettings = row === undefined || (row.settings === null && !hasFilePast(row));
  const lacksRecords = !hasTakenRows(reader, scope);
  if (!(lacksSettings || lacksRecords) || !reader.get({ scope: ZONES_SCOPE, key: apex }))
    return null;
  const { file, fileVersion } = readZoneHead(reader, scope);
  const owner = nameFromText(apex)!;
  const rows = [Type.SOA, Type.NS].map((type) =>
    reader.get({ scope, key: rowKey({ owner, type }) }),
  );
  // R3 of zone-rows.ts. The API may have written one of them since. Those of a deleted zone are older than `file`.
  const isTakenOver =
    rows.every((one) => one !== null && one.version >= fileVersion) &&
    rows.some((one) => one!.value === null && one!.version === fileVersion);
  if (!isTakenOver || file?.revision === undefined) return null;
  return { zone, revision: file.revision, lacksSettings, lacksRecords };
}

async function prepare(host: Host, apexes: readonly string[]): Promise<Prepared<null>> {
  const { configuration, storedZones, entries, stateFolder } = host;
  const { state, revision = 0 } = configuration.state.loaded;
  const losses = apexes.flatMap((apex) => lossOf(host, apex) ?? []);
  const pool = createPool(entries.compiler);
  const writesOf = async ({ zone, ...loss }: Loss): Promise<Write[]> => {
    const records: Write[] = loss.lacksRecords
      ? await pool.run({ stateFolder, zone }, { name: "exportedPast" })
      : [];
    // Without its records the zone could not be served.
    if (!loss.lacksSettings || (loss.lacksRecords && records.length === 0)) return records;
    const row = {
      attributes: {},
      ...storedZones.rowOf(zone.apex),
      settings: exportedSettings(state, zone),
    };
    const settled = settleHome({ ...state, revision: loss.revision }, zone.apex, row);
    return [...records, putStoredZone(zone.apex, settled)];
  };
  const writes = (await Promise.all(losses.map(writesOf)).finally(() => pool.destroy())).flat();
  if (writes.length === 0) return { declined: null };
  const reads = apexes.map((apex) => ({ scope: zoneScope(apex), key: FILE_KEY }));
  return { transaction: { reads, writes, revision, isIndivisible: true } };
}
