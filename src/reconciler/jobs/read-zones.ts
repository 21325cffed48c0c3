// SPDX-License-Identifier: Apache-2.0
/**
 * Carries out the effect `compile-zones`. At a start, zones that are unchanged in the saved table
 * (known-zones.ts) are reported to the core without a job. So are the ordinary zones of a start
 * without a table (first-packs.ts).
 */

import type { ReadyZone } from "../../serving/table/packed-zone.ts";
import { apexOf } from "../../steering/resource/changes.ts";
import { hasOwnFile } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { ZoneColumns } from "../compile/stamp-rows.ts";
import { packFirstZones } from "./first-packs.ts";
import type { LoopState, UnchangedZone } from "./loop-state.ts";
import { queueRowsOfNewZones } from "./wanted-rows.ts";

/**
 * Routes each zone that is to be compiled: it is received from its signer, kept as the saved table
 * has it, or queued.
 */
export function readZones(loop: LoopState, wanted: readonly Zone[]): void {
  queueRowsOfNewZones(loop, wanted, !loop.hasReadZones);
  const zones = loop.received.take(wanted, (zone) => loop.signing.orderOf(zone).kind === "receive");

  const isFirst = !loop.hasReadZones;
  loop.hasReadZones = true;
  // Only the zones of the start are compared with the saved table.
  if (!isFirst || loop.known === undefined) return void queueOutdatedZones(loop, zones);

  loop.filesRead.zones.reserve(zones);
  let unchangedCount = 0;
  // The search for unchanged zones takes several turns. A zone that was changed, removed or handed
  // to its signer meanwhile is left to that change.
  const isStillUnhandled = ({ apex }: Zone): boolean =>
    loop.core.zones.compiling.has(apex) && !loop.queue.isReplaced(apex) && !loop.received.has(apex);
  const onKnown = (unchanged: readonly UnchangedZone[]): void => {
    unchangedCount += unchanged.length;
    acceptUnchangedZones(
      loop,
      unchanged.filter(({ zone }) => isStillUnhandled(zone)),
    );
  };

  loop.known.take(zones, onKnown, (others) => {
    const text = "zone files are as they were when the saved table was built";
    if (unchangedCount > 0) loop.log.info({ zones: unchangedCount }, text);
    packFirstZones(
      loop,
      others,
      (columns, built) => acceptColumns(loop, columns, built),
      (rest) => queueOutdatedZones(loop, rest.filter(isStillUnhandled)),
    );
  });
}

function acceptUnchangedZones(loop: LoopState, known: readonly UnchangedZone[]): void {
  if (loop.isClosed) return;
  const { rows = [], others = [] } = Object.groupBy(known, (zone) =>
    fitsRow(zone) ? "rows" : "others",
  );
  acceptColumns(loop, {
    zones: rows.map(({ zone }) => zone),
    stamps: rows.map(({ files }) => files[0]!.stamp),
    endsLine: rows.map(({ files }) => files[0]!.endsLine!),
    digests: rows.map(({ digest }) => digest),
    owners: rows.map(({ owners }) => owners),
  });
  if (others.length === 0) return;

  const zones = others.map(({ zone: { apex }, files, basis, owners, faults }) => {
    if (basis !== undefined) loop.bases.serve(apex, basis);
    loop.filesRead.zones.set(apex, files);
    loop.onFiles(files, []);
    return { apex, owners, faults };
  });
  loop.feed({ kind: "zones-known", now: loop.now(), zones });
  loop.queue.wake(zones.map(({ apex }) => apex));
}

/** The digest of a steered zone depends on the steering, so it is looked up for each save. */
function fitsRow({ zone, files, basis, faults }: UnchangedZone): boolean {
  const hasOneFile = hasOwnFile(zone) && files.length === 1 && files[0]!.endsLine !== undefined;
  return hasOneFile && basis === undefined && faults.length + zone.steered.length === 0;
}

/** `built` has the versions to publish, unless the table has them. */
function acceptColumns(loop: LoopState, columns: ZoneColumns, built?: readonly ReadyZone[]): void {
  const { zones, owners } = columns;
  if (zones.length === 0) return;
  loop.filesRead.zones.setColumns(columns);
  loop.known?.keep(columns);
  loop.feed({ kind: "rows-known", now: loop.now(), zones, owners, built });
  loop.queue.wake(zones.map(apexOf));
  // This may report changed files, so it comes last.
  loop.onColumns?.(columns);
}

function queueOutdatedZones(loop: LoopState, zones: readonly Zone[]): void {
  const tracer = loop.tracer?.();
  if (tracer) for (const { apex } of zones) tracer.compiling(`zone ${apex}`);
  loop.queue.outdate(zones.map(apexOf));
}
