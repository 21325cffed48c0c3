// SPDX-License-Identifier: Apache-2.0
/**
 * Passes events to the core (src/reconciler/core/core.ts), and carries out the effects that come
 * back: compiling, publishing and logging. It also does the periodic work of a tick. The invariants
 * of loop.ts apply.
 */

import { setTimeout as pause } from "node:timers/promises";
import { isHidden } from "../../base/common/alias-id.ts";
import type { Fault } from "../../base/common/faults.ts";
import { isTransient, TRANSIENT_RETRY_MS } from "../../base/common/reason.ts";
import { lacksMemory } from "../../base/system/budget/room.ts";
import { lacksSpareRows, reclaimAll, renewSharedRows } from "../../runtime/dataplane/publisher.ts";
import { peekSavedZone } from "../../state/store/saved-zones.ts";
import type { NoteEffect } from "../../steering/planning/effect.ts";
import { buildPlansChange } from "../../steering/planning/plan-contents.ts";
import { isSecondary } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { MapJob } from "../compile/map.ts";
import { step } from "../core/core.ts";
import type { ControlEffect, PublishEffect } from "../core/effect.ts";
import type { ControlEvent } from "../core/event.ts";
import { MEMORY_RETRY_MS } from "./build-results.ts";
import { logFaults } from "./log-faults.ts";
import type { LoopState } from "./loop-state.ts";
import { freeRemovedMaps, type PublicationReport, publishTable } from "./publish.ts";
import { readZones } from "./read-zones.ts";
import { retryZonesAwaitingRevision } from "./served-rows.ts";

/** Passes an event to the core, and carries out its effects. */
export function feed(loop: LoopState, event: ControlEvent): void {
  if (loop.isClosed) return;
  if (event.kind === "zone-compiled" || event.kind === "zone-signed")
    loop.onZone?.(event.apex, event.built?.policies ?? []);
  if (event.kind === "configured") freeRemovedMaps(loop.core, event.state);

  for (const effect of step(loop.core, event, loop.failover.steer)) {
    carryOut(loop, effect);
    if (event.kind === "configured" && effect.kind === "compile-zones")
      expireOldCopies(loop, effect.zones);
  }

  if (event.kind === "configured") {
    loop.compilers.retainMaps(loop.core.maps);
    loop.signing.configured();
  }
  // No publication is scheduled any more, so the signing reviews that have waited for one can go on.
  if (event.kind === "turn-ended" && !loop.core.isPublishScheduled) loop.queue.afterPublication();

  if (event.kind === "tick" || event.kind === "publication-tick") runPeriodicWork(loop);
}

function runPeriodicWork(loop: LoopState): void {
  reclaimAll(loop.publisher);
  if (loop.core.policies.size > 0 && lacksSpareRows(loop.publisher)) renewPlanRows(loop);
  loop.bases.floors.save();
  retryZonesAwaitingRevision(loop);
  loop.signing.tick();
  loop.queue.tick(loop.now());
}

/**
 * Lays out the plan rows anew, because the spare ones have run out. A plan row is the memory that
 * holds the plan of one region, and not a row of the store. A save may hold the memory that this
 * needs, and then the next tick tries again.
 */
function renewPlanRows(loop: LoopState): void {
  const noteEffects: NoteEffect[] = [];
  const result = renewSharedRows(loop.publisher, {
    plans: buildPlansChange(loop.core),
    fill: (layout) =>
      noteEffects.push(...loop.failover.steer({ kind: "tick", now: loop.now() }, layout)),
  });

  for (const notes of noteEffects) recordTransitions(loop, notes);
  const isRenewed = "epoch" in result;
  if (isRenewed) loop.onTableChanged();
  else logFaults(loop.log, "plan rows were not renewed", result);
}

/**
 * Marks each secondary as expired that is not in the table yet, and whose copy on disk has expired.
 * Otherwise that copy would be served until the transfer thread reports the expiry.
 */
function expireOldCopies(loop: LoopState, zones: readonly Zone[]): void {
  for (const { apex, file } of zones.filter(isSecondary)) {
    if (loop.core.zones.get(apex)?.inForce !== false) continue;
    const savedCopy = peekSavedZone(file);
    if (savedCopy === null || savedCopy.timers.expiresAt > Date.now()) continue;
    feed(loop, { kind: "zone-expired", now: loop.now(), apex, expired: true });
  }
}

function carryOut(loop: LoopState, effect: ControlEffect): void {
  const endTurn = (): void => feed(loop, { kind: "turn-ended", now: loop.now() });
  switch (effect.kind) {
    case "compile-zones":
      readZones(loop, effect.zones);
      break;
    case "compile-map":
      void compileMap(loop, { map: effect.map, pops: effect.pops, bounds: loop.bounds?.() });
      break;
    case "publish":
      publishAndReport(loop, effect);
      break;
    case "call-again":
      // A zero timer would make a single edit wait a millisecond.
      if (effect.afterMs > 0) setTimeout(endTurn, effect.afterMs);
      else setImmediate(endTurn);
      break;
    case "note":
      recordTransitions(loop, effect);
      break;
  }
}

async function compileMap(loop: LoopState, job: MapJob): Promise<void> {
  loop.tracer?.()?.compiling(`map ${job.map.id}`);
  const isWithoutDatabases = loop.core.maps.get(job.map.id)?.bare === true;
  const result = await loop.compilers.map(job);
  if (result === null || loop.isClosed) return;
  const { id, built, regions, latencies, faults, files } = result;

  loop.last.compilations += 1;
  // A job without the map's unusable databases has not read them. They stay watched, so that their repair is noticed.
  if (!isWithoutDatabases) {
    const readBefore = loop.filesRead.maps.get(id) ?? [];
    loop.filesRead.maps.set(id, files);
    loop.onFiles(files, readBefore);
  }

  logFaults(loop.log, `map ${id}`, faults);
  loop.tracer?.()?.compiled(`map ${id}`, built === null ? (faults[0]?.detail ?? "refused") : "");
  feed(loop, { kind: "map-compiled", now: loop.now(), id, built, regions, latencies, faults });
  await retryMapIfTransient(loop, id, faults);
}

/** After a passing failure, such as a lack of descriptors, the file is the same, so the watcher reports nothing. */
async function retryMapIfTransient(loop: LoopState, id: string, faults: readonly Fault[]) {
  const isShortOfMemory = faults.some(lacksMemory);
  const mayPass = isShortOfMemory || faults.some(({ detail }) => isTransient(detail));
  if (!mayPass || loop.retriedMaps.has(id)) return;

  loop.retriedMaps.add(id);
  await pause(isShortOfMemory ? MEMORY_RETRY_MS : TRANSIENT_RETRY_MS, null, { ref: false });
  loop.retriedMaps.delete(id);
  feed(loop, { kind: "files-changed", now: loop.now(), zones: [], maps: [id] });
}

/** Publishes the effect, reports the result to the core, and after a success informs the other parts. */
function publishAndReport(loop: LoopState, effect: PublishEffect): void {
  const { core } = loop;
  const { remove, hold: placeholders, steering } = effect;
  const removedOrPut = [...remove, ...(core.publishing?.put.map(({ zone }) => zone.apex) ?? [])];
  // With a `keep` list, the publication also removes every zone that is not in it.
  const dropsUnlistedZones = effect.keep !== null;
  if (remove.length > 0 || dropsUnlistedZones) forgetZones(loop, remove);
  // A serial must be on disk before it is served, or a start after a crash could use it for other records.
  loop.bases.floors.save();

  const report = publishWithPlans(loop, effect);
  feed(loop, { kind: "publication-done", now: loop.now(), ...report });
  loop.queue.wake(removedOrPut);
  if (report.faults.length > 0) return;

  if (steering !== null && !report.unchanged) loop.adviser.published(core);
  const changed = [...removedOrPut, ...placeholders];
  loop.bases.published(changed);
  // The tracker of ALIAS records reads the policies of these zones from the table, so none are passed.
  for (const apex of changed) loop.onZone?.(apex, []);
  // New steering concerns every zone with signed steered answers.
  loop.signing.published(
    steering === null ? removedOrPut : [...removedOrPut, ...core.signedVersions.keys()],
  );
}

/** The plans of new steering are written before the new table comes into force. */
function publishWithPlans(loop: LoopState, effect: PublishEffect): PublicationReport {
  const noteEffects: NoteEffect[] = [];
  const publish = () =>
    publishTable(loop, effect, (layout) => {
      noteEffects.push(...loop.failover.steer({ kind: "commit", now: loop.now() }, layout));
    });

  const tracer = loop.tracer?.();
  const report = tracer
    ? tracer.publish(publish, ({ faults }) => faults[0]?.detail ?? "")
    : publish();
  for (const notes of noteEffects) recordTransitions(loop, notes);
  return report;
}

function forgetZones(loop: LoopState, removed: readonly string[]): void {
  loop.queue.cancel(removed);
  loop.received.forget(removed);
  // Only zones that are still configured, and have not expired, can be edited.
  loop.edits.retain((apex) => loop.core.zones.get(apex)?.expired === false);
  const unread = loop.filesRead.zones.forget(removed);
  if (unread.length > 0) loop.onFiles([], unread);
}

/** Adds the notes to the history of transitions, except those about hidden ALIAS resources. */
export function recordTransitions(
  { transitions, now }: LoopState,
  { notes, at }: NoteEffect,
): void {
  // `at` is a time of the loop's own clock, and is converted to UNIX time.
  const atMs = Date.now() - (at === undefined ? 0 : Math.round(now() - at));
  for (const { subject: about, name: subject, from, to, reason } of notes) {
    const kind = about === "configuration" || about === "table" ? "server" : about;
    if (!isHidden(subject)) transitions.record({ atMs, kind, subject, from, to, reason });
  }
}
