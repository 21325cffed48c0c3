// SPDX-License-Identifier: Apache-2.0
/**
 * Commits a prepared change of steering resources, waits until it is served, and raises the serials
 * that secondaries need to get it.
 */

import { withHistory } from "../../state/store/history-rows.ts";
import type { Unserved } from "../../state/store/progress.ts";
import { STEERING_SCOPE } from "../../state/store/steering-rows.ts";
import type { Row } from "../../state/store/transaction.ts";
import { listReflattenedZones, listZonesStaleAtSecondaries } from "../desired/wanted-transfers.ts";
import { readServedNames } from "../review/served-names.ts";
import { warnOfStaleSecondaries } from "../review/zones.ts";
import type { Host } from "../service-host/service.ts";
import type { Checked, Present } from "./present.ts";
import { listFailures } from "./row-verdict.ts";
import { type Changed, type PreparedChange, type Refused, refused } from "./types.ts";

export type Prepare = () => PreparedChange | Refused;

/**
 * Commits a change and waits until it is served. The store calls `prepare` again after each
 * conflict.
 */
export async function commitChange(
  host: Host,
  prepare: Prepare,
  present: () => Present | null,
): Promise<Changed | Refused> {
  const { store, data } = host;
  let lastPrepared: PreparedChange | undefined;
  // If the change writes nothing, these are the stored rows that it repeats. The reply reports
  // whether they are served.
  let unchangedRows: readonly Row[] = [];

  // An attempt has four possible results: a refusal, a transaction, `repeats` (nothing to write,
  // but wait until these stored rows are served), or `declined: null` (nothing to write or to wait
  // for).
  const result = await store.commit<Refused | null>(() => {
    const prepared = prepare();
    if ("refusal" in prepared) return { declined: prepared };
    lastPrepared = prepared;

    const { reads, revision } = prepared;
    const historyWriter = `${data.node.name} steering`;
    const writes = withHistory(store.reader, historyWriter, prepared.writes);
    const scope = STEERING_SCOPE;
    if (writes.length > 0) {
      unchangedRows = [];
      return { transaction: { reads, writes, ...(revision !== undefined && { revision }) } };
    }

    unchangedRows = prepared.keys.flatMap((key) => store.reader.get({ scope, key }) ?? []);
    // Nothing is written, and the caller waits for the newest of these rows instead. If they were
    // written again, an export that has them would count as not having seen them. Version 0 means
    // that there is no such row.
    const version = unchangedRows.reduce((latest, row) => Math.max(latest, row.version), 0);
    return version === 0 ? { declined: null } : { repeats: { version, scopes: [scope] } };
  });

  if (result.kind === "unavailable") return refused(503, `The change failed: ${result.reason}.`);
  if (result.kind === "declined" && result.value !== null) return result.value;

  const { resources, warnings } = lastPrepared!;
  // The servers that do not serve the change, by their own reports.
  const reported = result.kind === "done" ? result.unserved : [];
  const unserved =
    unchangedRows.length > 0
      ? listUnservedForRepeat(host, present(), unchangedRows, reported)
      : reported;
  return { resources, warnings, unserved };
}

/**
 * For a change that only repeats stored `rows`: lists the servers that do not serve them. Servers
 * report only their latest failure, which may belong to other rows. So this server checks the rows
 * itself. If they fail here, this server alone is listed. Otherwise the result is `reported`,
 * without the failures of other rows.
 */
function listUnservedForRepeat(
  { data, loop }: Host,
  current: Present | null,
  rows: readonly Row[],
  reported: readonly Unserved[],
): readonly Unserved[] {
  const listRowFailures = (keys: Iterable<string>): readonly string[] =>
    listFailures(current?.merged ?? null, new Set(keys), loop.serving);

  const [reason] = listRowFailures(rows.map(({ key }) => key));
  if (reason !== undefined) return [{ name: data.node.name, reason, isAbsent: false }];
  // An absent server is unreachable or cannot use its disk, which is no failure of any rows.
  if (reported.every(({ isAbsent }) => isAbsent)) return reported;

  // A server that only reports the failure of other rows does serve these, so it is left out.
  const failuresOfOtherRows = new Set(listRowFailures(current!.overrides.rows.keys()));
  return reported.filter((server) => !failuresOfOtherRows.has(server.reason));
}

/**
 * Raises the serial of each zone whose secondaries get steered names as plain records, since they
 * transfer only for a newer serial. It runs after the wait for the rollout, so that no server that
 * has taken the change sends the old records with the new serial.
 */
export async function raiseSerials(
  { services, memory }: Host,
  states: Checked["states"],
  result: Changed,
): Promise<Changed> {
  const apexes = listReflattenedZones(...states);
  if (apexes.length === 0) return result;

  const late = [...(await services.raiseSerials(apexes))].map(
    ([apex, reason]) => `the serial of ${apex} has not risen yet: ${reason}`,
  );
  // A secondary zone has the serial of its primary, so its own secondaries keep the old records.
  const stale = warnOfStaleSecondaries(
    listZonesStaleAtSecondaries(...states),
    readServedNames(memory),
  );
  return { ...result, warnings: [...result.warnings, ...late, ...stale] };
}
