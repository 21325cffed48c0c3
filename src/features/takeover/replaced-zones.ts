// SPDX-License-Identifier: Apache-2.0
/**
 * Merges the zones of a replaced store, the one that a server had before it joined a cluster, into
 * the cluster's store. Zones made by API that the cluster lacks are copied whole. Zones that both
 * have get the changed RRsets that do not conflict. The rest is listed for the operator.
 */
import { setImmediate as turn } from "node:timers/promises";
import { serialNewer } from "../../dns/zone/serial.ts";
import { createPool, runInPool } from "../../reconciler/compile/pool.ts";
import type { ReplacedRows, ReplacedRowsJob } from "../../reconciler/compile/replaced-rows.ts";
import {
  decodeStoredZone,
  putStoredZone,
  ZONES_SCOPE,
} from "../../reconciler/desired/stored-zone-rows.ts";
import { FILES_KEY, PAST_KEYS } from "../../state/merge/past.ts";
import { laterSerial } from "../../state/merge/records/zone-file.ts";
import { readCatalogStates } from "../../state/store/catalog-rows.ts";
import type { LiveRow } from "../../state/store/reader.ts";
import { decodeCounter, nextCount, type Write } from "../../state/store/transaction.ts";
import {
  apexOfScope,
  LAST_SERIALS_SCOPE,
  notesScope,
  ownerKeys,
  putFile,
  putRRset,
  putSerial,
  readRRsetRows,
  readZoneHead,
  SERIAL_KEY,
  writesOfRemovedZone,
  ZONE_SCOPES,
  zoneScope,
} from "../../state/store/zone-rows.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { batchMergeSteps, commitMergeStep, type Merge, noteLost, type Step } from "./merge.ts";
import { formatUnmergedRRset } from "./unmerged.ts";

const PAGE_ROWS = 1000;

/** The past of a zone is dated by the versions of its store. The serial is written last. */
const isOfOldStore = (key: string): boolean =>
  key === SERIAL_KEY || key === FILES_KEY || key.startsWith(PAST_KEYS);

/** `state` has the zones of the cluster. */
export async function takeZones(merging: Merge, state: DesiredState): Promise<void> {
  const copied = await copyZones(merging, state);

  const { host, old, name, loaded } = merging;
  const catalogs = readCatalogStates(old);
  const pool = createPool(host.entries.compiler);
  try {
    for (const scope of old.scopes(ZONE_SCOPES)) {
      const apex = apexOfScope(scope) ?? "";
      const isCatalog = (catalogs.get(apex)?.phase ?? "removed") !== "removed";
      // Skip the zones that were copied whole, the produced catalogs, which have a step of their
      // own, and zones without stored records.
      if (copied.has(apex) || isCatalog || readZoneHead(old, scope).file === null) continue;

      const zone = findZoneByApex(state, apex);
      // The cluster is not the primary of this zone, so all its changes are only listed.
      if (zone === undefined || !isPrimary(zone)) {
        for (const row of readRRsetRows(old, scope)) merging.lost.push(formatUnmergedRRset(row));
        await turn();
        continue;
      }

      const { stateFolder } = host;
      const job: ReplacedRowsJob = { stateFolder, name, zone, revision: loaded.revision ?? 0 };
      await takeRecords(
        merging,
        apex,
        await runInPool(pool, "replacedRows", job, `the merge of ${apex}`),
      );
      // Progress extends the time for which this server keeps serving its former table.
      host.joining.progressed();
    }
  } finally {
    await pool.destroy();
  }
}

/**
 * Copies the zones made by API that the cluster lacks, and returns their apexes. They need no
 * check: a zone that was valid here is valid anywhere.
 */
async function copyZones(merging: Merge, state: DesiredState): Promise<ReadonlySet<string>> {
  const { reader } = merging.host.store;
  // A store has a `position` in the log of a cluster only if it was once that cluster's.
  const hasCommonPast = merging.old.head().position > 0;
  const copied = new Set<string>();

  // Whether the row may be written: the cluster never had it, or has deleted it (`value` null). If
  // the old store was once that of the cluster, a deleted row must not return.
  const isFree = (row: LiveRow): boolean => {
    const present = reader.get(row);
    return present === null || (present.value === null && !hasCommonPast);
  };

  function* generateSteps(): Generator<Step> {
    for (const row of merging.old.list(ZONES_SCOPE)) {
      const { scope, key: apex, value } = row;
      const exists =
        findZoneByApex(state, apex) || state.catalogs?.some((catalog) => catalog.apex === apex);
      // What the row notes about earlier files belongs to the past of the old store.
      const { exported: _, isDeleted: __, wasInFiles: ___, ...own } = decodeStoredZone(value);
      const isZone = own.settings !== null;
      // A row with settings defines a zone, which must not exist yet. A row without them belongs to
      // a zone that must exist. So `isZone` and `exists` must differ.
      if (merging.isFollower || !isFree(row) || isZone === Boolean(exists)) {
        noteLost(merging, scope, apex);
        continue;
      }

      const reads = [{ scope, key: apex }];
      if (isZone) for (const writes of generateCopyWrites(merging, apex)) yield { reads, writes };
      // The zone's own row comes last, so that it is served only when it is complete.
      yield { reads, writes: [putStoredZone(apex, own)] };
      if (isZone) copied.add(apex);
    }
  }

  for (const step of batchMergeSteps(generateSteps())) {
    await commitMergeStep(merging, () => {
      const isTaken = step.reads.some((key) => "key" in key && reader.get(key)?.value);
      if (isTaken)
        throw new Error("one of these zones was created in the cluster at the same time");
      return step;
    });
  }
  return copied;
}

/**
 * Clears the zone's rows in the cluster, and copies the old ones. The serial continues above that
 * of a deleted zone of this name.
 */
function* generateCopyWrites({ host, old }: Merge, apex: string): Generator<readonly Write[]> {
  const { reader } = host.store;
  yield writesOfRemovedZone(apex);

  const oldHead = readZoneHead(old, zoneScope(apex));
  for (const scope of [zoneScope(apex), notesScope(apex)]) {
    // Copy the rows in pages, until one is not full.
    for (let after = "", size = PAGE_ROWS; size === PAGE_ROWS; ) {
      const page = old.list(scope, "", { after, limit: PAGE_ROWS });
      for (const { key, value } of page) {
        if (scope !== zoneScope(apex) || !isOfOldStore(key))
          yield [{ kind: "put", scope, key, value }];
      }
      [after, size] = [page.at(-1)?.key ?? "", page.length];
    }
  }

  if (oldHead.file === null) return;
  const last = reader.get({ scope: LAST_SERIALS_SCOPE, key: apex })?.value;
  const serial = last
    ? laterSerial(oldHead.serial, nextCount(decodeCounter(last)))
    : oldHead.serial;
  yield [putSerial(zoneScope(apex), serial)];
}

/**
 * Writes the changed RRsets of a zone that both stores have. `owners` has the rows to write,
 * grouped by name, and `lost` those that conflict. `served` is the zone's file in the cluster, or
 * null if that is signed and takes no rows. `base` is the version of the store that they were
 * compared with.
 */
async function takeRecords(
  merging: Merge,
  apex: string,
  replacedRows: ReplacedRows,
): Promise<void> {
  const { base, served, owners, lost } = replacedRows;
  const scope = zoneScope(apex);
  const oldSerial = readZoneHead(merging.old, scope).serial;

  for (const row of merging.isFollower ? [...lost, ...owners.flat()] : lost)
    merging.lost.push(formatUnmergedRRset(row));
  if (served === null) return;
  // A follower cannot write, so it asks the cluster for a higher serial.
  if (merging.isFollower) {
    if (!serialNewer(served.serial, oldSerial)) merging.serials.set(apex, oldSerial);
    return;
  }

  // Raise the serial above the old one, because this server has used the numbers up to it for other
  // records.
  await commitMergeStep(merging, () => {
    const { file, serial } = readZoneHead(merging.host.store.reader, scope);
    // If the store has nothing of the zone yet, it needs the row of the file first.
    const first =
      file === null ? [putFile(scope, { ...served, revision: merging.loaded.revision })] : [];
    const next = laterSerial(file === null ? served.serial : serial, nextCount(oldSerial));
    const isSame = file !== null && next === serial;
    return { reads: [], writes: isSame ? [] : [...first, putSerial(scope, next)] };
  });

  const steps = owners.map((rows) => ({
    reads: [{ scope, prefix: ownerKeys(rows[0]!.owner) }],
    writes: rows.map((row) => putRRset(scope, row)),
  }));
  const increment: Write = { kind: "increment", scope, key: SERIAL_KEY };
  for (const { reads, writes } of batchMergeSteps(steps)) {
    await commitMergeStep(merging, () => ({ base, reads, writes: [...writes, increment] }));
  }
}
