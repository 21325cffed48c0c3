// SPDX-License-Identifier: Apache-2.0
/** The zones of a replaced store: those that the cluster lacks are copied, and the others get the RRsets that fit. */
import { setImmediate as turn } from "node:timers/promises";
import { serialNewer } from "../../dns/zone/serial.ts";
import { createPool, runInPool } from "../../reconciler/compile/pool.ts";
import type { ReplacedRows, ReplacedRowsJob } from "../../reconciler/compile/replaced-rows.ts";
import { decodeStoredZone, ZONES_SCOPE } from "../../reconciler/desired/stored-zone-rows.ts";
import { laterSerial } from "../../state/merge/records/judge.ts";
import { readStates } from "../../state/store/catalog-rows.ts";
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
import { zoneAt } from "../../steering/resource/changes.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { batched, type Merge, noteLost, type Step, write } from "./merge.ts";
import { rrsetLines } from "./unmerged.ts";

const PAGE_ROWS = 1000;

/** `state`: the zones that the cluster has. */
export async function takeZones(m: Merge, state: DesiredState): Promise<void> {
  const copied = await copyZones(m, state);
  const { host, old, name, loaded } = m;
  const catalogs = readStates(old);
  const pool = createPool(host.entries.compiler);
  try {
    for (const scope of old.scopes(ZONE_SCOPES)) {
      const apex = apexOfScope(scope) ?? "";
      const isCatalog = (catalogs.get(apex)?.phase ?? "removed") !== "removed";
      if (copied.has(apex) || isCatalog || readZoneHead(old, scope).file === null) continue;
      const zone = zoneAt(state, apex);
      if (zone === undefined || !isPrimary(zone)) {
        for (const row of readRRsetRows(old, scope)) m.lost.push(rrsetLines(row));
        await turn();
        continue;
      }
      const { stateFolder } = host;
      const job: ReplacedRowsJob = { stateFolder, name, zone, revision: loaded.revision ?? 0 };
      await takeRecords(
        m,
        apex,
        await runInPool(pool, "replacedRows", job, `the merge of ${apex}`),
      );
      host.joining.progressed();
    }
  } finally {
    await pool.destroy();
  }
}

/** Gives the zones that were copied. They were valid here, and are so anywhere. */
async function copyZones(m: Merge, state: DesiredState): Promise<ReadonlySet<string>> {
  const { reader } = m.host.store;
  const hasCommonPast = m.old.head().position > 0;
  const copied = new Set<string>();
  const isFree = (row: LiveRow): boolean => {
    const present = reader.get(row);
    return present === null || (present.value === null && !hasCommonPast);
  };
  function* steps(): Generator<Step> {
    for (const row of m.old.list(ZONES_SCOPE)) {
      const { scope, key: apex, value } = row;
      const exists = zoneAt(state, apex) || state.catalogs?.some((one) => one.apex === apex);
      const isZone = decodeStoredZone(value).settings !== null;
      if (m.isFollower || !isFree(row) || isZone === Boolean(exists)) {
        noteLost(m, scope, apex);
        continue;
      }
      const reads = [{ scope, key: apex }];
      if (isZone) for (const writes of writesOfCopy(m, apex)) yield { reads, writes };
      // Last, so that a zone is served only when it is whole.
      yield { reads, writes: [{ kind: "put", scope, key: apex, value }] };
      if (isZone) copied.add(apex);
    }
  }
  for (const step of batched(steps())) {
    await write(m, () => {
      const isTaken = step.reads.some((key) => "key" in key && reader.get(key)?.value);
      if (isTaken)
        throw new Error("one of these zones was created in the cluster at the same time");
      return step;
    });
  }
  return copied;
}

function* writesOfCopy({ host, old }: Merge, apex: string): Generator<readonly Write[]> {
  const { reader } = host.store;
  yield writesOfRemovedZone(apex);
  const own = readZoneHead(old, zoneScope(apex));
  for (const scope of [zoneScope(apex), notesScope(apex)]) {
    for (let after = "", size = PAGE_ROWS; size === PAGE_ROWS; ) {
      const page = old.list(scope, "", { after, limit: PAGE_ROWS });
      for (const { key, value } of page) {
        if (scope !== zoneScope(apex) || key !== SERIAL_KEY)
          yield [{ kind: "put", scope, key, value }];
      }
      [after, size] = [page.at(-1)?.key ?? "", page.length];
    }
  }
  if (own.file === null) return;
  const last = reader.get({ scope: LAST_SERIALS_SCOPE, key: apex })?.value;
  const serial = last ? laterSerial(own.serial, nextCount(decodeCounter(last))) : own.serial;
  yield [putSerial(zoneScope(apex), serial)];
}

async function takeRecords(m: Merge, apex: string, found: ReplacedRows): Promise<void> {
  const { base, served, owners, lost } = found;
  const scope = zoneScope(apex);
  const own = readZoneHead(m.old, scope).serial;
  for (const row of m.isFollower ? [...lost, ...owners.flat()] : lost) m.lost.push(rrsetLines(row));
  if (served === null) return;
  if (m.isFollower) return void (serialNewer(served.serial, own) || m.serials.set(apex, own));
  // This server has used the numbers up to its own for other records.
  await write(m, () => {
    const { file, serial } = readZoneHead(m.host.store.reader, scope);
    const first = file === null ? [putFile(scope, { ...served, revision: m.loaded.revision })] : [];
    const next = laterSerial(file === null ? served.serial : serial, nextCount(own));
    const isSame = file !== null && next === serial;
    return { reads: [], writes: isSame ? [] : [...first, putSerial(scope, next)] };
  });
  const steps = owners.map((rows) => ({
    reads: [{ scope, prefix: ownerKeys(rows[0]!.owner) }],
    writes: rows.map((row) => putRRset(scope, row)),
  }));
  const increment: Write = { kind: "increment", scope, key: SERIAL_KEY };
  for (const { reads, writes } of batched(steps)) {
    await write(m, () => ({ base, reads, writes: [...writes, increment] }));
  }
}
