// SPDX-License-Identifier: Apache-2.0
/**
 * Carries out the effect `compile-zones`, which normally means queueing the zones. A start may have a million, so
 * two kinds bypass the queue: those that are unchanged in the saved table (known-zones.ts), and the
 * ordinary zones of a start without a table (first-packs.ts). Most of these get no objects of their
 * own, and are passed on as `ZoneColumns`: one array for each field.
 */

import type { ReadyZone } from "../../serving/table/packed-zone.ts";
import { apexOf } from "../../steering/resource/changes.ts";
import { hasOwnFile } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { ZoneColumns } from "../compile/stamp-rows.ts";
import { packFirstZones } from "./first-packs.ts";
import type { LoopState, UnchangedZone, UnchangedZones } from "./loop-state.ts";
import { queueLatestRows, queueRowsOfNewZones } from "./wanted-rows.ts";

export function readZones(loop: LoopState, wanted: readonly Zone[]): void {
  if (loop.hasReadZones) queueRowsOfNewZones(loop, wanted);
  else queueLatestRows(loop);
  // The zones that another server signs are received, and not compiled.
  const zones = loop.received.take(wanted, (zone) => loop.signing.orderOf(zone).kind === "receive");

  const isStart = !loop.hasReadZones;
  loop.hasReadZones = true;
  if (isStart && loop.known !== undefined) readZonesOfStart(loop, loop.known, zones);
  else queueOutdatedZones(loop, zones);
}

function readZonesOfStart(loop: LoopState, known: UnchangedZones, zones: readonly Zone[]): void {
  loop.filesRead.zones.reserve(zones);
  let unchangedCount = 0;
  // The search for unchanged zones takes several turns. A zone that was changed, removed or handed
  // to its signer meanwhile is left to that change.
  const isStillUnhandled = ({ apex }: Zone): boolean =>
    loop.core.zones.compiling.has(apex) && !loop.queue.isReplaced(apex) && !loop.received.has(apex);
  const onKnown = (unchanged: readonly UnchangedZone[]): void => {
    unchangedCount += unchanged.length;
    const unhandled = unchanged.filter(({ zone }) => isStillUnhandled(zone));
    acceptUnchangedZones(loop, unhandled);
  };

  known.take(zones, onKnown, (others) => {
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
  const { simple = [], others = [] } = Object.groupBy(known, (zone) =>
    fitsColumns(zone) ? "simple" : "others",
  );
  acceptColumns(loop, {
    zones: simple.map(({ zone }) => zone),
    stamps: simple.map(({ files }) => files[0]!.stamp),
    endsLine: simple.map(({ files }) => files[0]!.endsLine!),
    digests: simple.map(({ digest }) => digest),
    owners: simple.map(({ owners }) => owners),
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

/** Columns keep the digest of a zone's header for all later saves. That of a steered zone changes with the steering. */
function fitsColumns({ zone, files, basis, faults }: UnchangedZone): boolean {
  const hasOneFile = hasOwnFile(zone) && files.length === 1 && files[0]!.endsLine !== undefined;
  return hasOneFile && basis === undefined && faults.length === 0 && zone.steered.length === 0;
}

/** `built` has the versions to publish, unless the table has them. */
function acceptColumns(loop: LoopState, columns: ZoneColumns, built?: readonly ReadyZone[]): void {
  const { zones, owners } = columns;
  if (zones.length === 0) return;
  loop.filesRead.zones.setColumns(columns);
  loop.known?.keep(columns);
  // "rows-known" is "zones-known" for zones in columns, and has nothing to do with the store.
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
