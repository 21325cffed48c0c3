// SPDX-License-Identifier: Apache-2.0
/**
 * The zones of the configuration: which must be compiled, and what results and expiry do to their
 * records. The invariants are those of core.ts.
 */

import { mainFault } from "../../base/common/faults.ts";
import type { ListChanges } from "../../base/common/sorted-list.ts";
import type { TransitionNote } from "../../steering/planning/effect.ts";
import { noteEffect } from "../../steering/planning/effect.ts";
import { isSecondary } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { ControlEffect } from "./effect.ts";
import type { Configured, ZoneCompiled, ZoneExpired, ZoneSigned, ZonesKnown } from "./event.ts";
import { callAgain } from "./publication.ts";
import type { ControlCore, ZoneRecord } from "./state.ts";
import { dropZone, isSameZone, putForwarded, putZone } from "./zone-table.ts";

/**
 * Compiles zones that are new or steered differently. The caller watches their files.
 * `hasOtherSteering`: the same change has brought new steering.
 */
export function wantZones(
  core: ControlCore,
  { removed, put }: ListChanges<Zone>,
  inForce: Configured["zonesInForce"],
  hasOtherSteering = false,
): ControlEffect[] {
  for (const apex of removed) {
    dropZone(core.zones, apex);
    core.removed.add(apex);
    core.signingFaults.delete(apex);
  }
  for (const { apex } of put) core.removed.delete(apex);
  const wanted = put.filter((zone) => {
    const old = core.zones.get(zone.apex);
    if (old === undefined || !isSameZone(old.zone, zone)) return true;
    if (old.zone !== zone) putZone(core.zones, zone.apex, { ...old, zone });
    return false;
  });
  const own = wanted.filter((zone) => !putForwarded(core, zone));
  // whole-changes: the version in force may name a policy that a later change removes.
  const isWithSteering = (old?: ZoneRecord): boolean =>
    hasOtherSteering || (old !== undefined && old.zone.steered.length > 0);
  return compileZones(core, own, inForce, isWithSteering);
}

/** whole-changes: all that is being compiled waits for the new steering. A zone that proves unchanged is free again. */
export function joinSteering({ zones }: ControlCore): void {
  for (const record of zones.compiling.values())
    putZone(zones, record.zone.apex, { ...record, isWithSteering: true });
}

export function compileZones(
  core: ControlCore,
  zones: readonly Zone[],
  inForce?: Configured["zonesInForce"],
  isWithSteering: (old?: ZoneRecord) => boolean = () => false,
): ControlEffect[] {
  if (zones.length === 0) return [];
  for (const zone of zones) {
    const old = core.zones.get(zone.apex);
    const served = old === undefined ? inForce?.get(zone.apex) : undefined;
    // expired-has-no-data
    const expired = old?.expired === true && isSecondary(zone);
    putZone(core.zones, zone.apex, {
      zone,
      phase: old === undefined || old.expired !== expired ? "loading" : old.phase,
      serial: old?.serial ?? served ?? 0,
      owners: old?.owners ?? 0,
      faults: old?.faults ?? [],
      waiting: old?.waiting ?? null,
      compiling: true,
      isWithSteering: old?.isWithSteering === true || isWithSteering(old),
      inForce: old?.inForce ?? served !== undefined,
      held: old?.held ?? false,
      expired,
      loadedAt: old?.loadedAt ?? null,
    });
  }
  return [{ kind: "compile-zones", zones }];
}

export function onZoneCompiled(core: ControlCore, event: ZoneCompiled): readonly ControlEffect[] {
  const old = core.zones.get(event.apex);
  if (old === undefined || old.zone.forward !== undefined) return [];
  const { built, now, updated = false } = event;
  const faults = updated ? old.faults : event.faults;
  // expired-has-no-data
  if (old.expired) {
    putZone(core.zones, event.apex, { ...old, faults, compiling: false });
    return callAgain(core);
  }
  // An edit is not the answer to a later change of the files.
  const compiling = old.compiling && (updated || event.isSuperseded === true);
  const next: ZoneRecord =
    built === null
      ? { ...old, phase: servesOld(old) ? "stale" : "failed", faults, compiling }
      : {
          ...old,
          phase: updated && old.phase === "stale" ? "stale" : "loaded",
          faults,
          waiting: built,
          compiling,
          isWithSteering: old.isWithSteering && (compiling || event.isAsSaved !== true),
          loadedAt: now,
        };
  putZone(core.zones, event.apex, next);
  // One that came without data is news for the table as well (placeholders).
  if (next.phase === "failed" && !next.held) core.zonesDirty = true;
  const notes: TransitionNote[] =
    old.phase === next.phase && compiledSerial(old) === compiledSerial(next)
      ? []
      : [
          {
            subject: "zone",
            name: event.apex,
            from: `${old.phase} ${compiledSerial(old)}`,
            to: `${next.phase} ${compiledSerial(next)}`,
            reason: mainFault(event.faults)?.detail ?? (updated ? "updated" : "compiled"),
          },
        ];
  return [...noteEffect(notes), ...callAgain(core)];
}

export function onZoneSigned(core: ControlCore, event: ZoneSigned): readonly ControlEffect[] {
  const { apex, built, fault } = event;
  const old = core.zones.get(apex);
  if (fault === null || old === undefined) core.signingFaults.delete(apex);
  else core.signingFaults.set(apex, fault);
  if (old !== undefined && !old.expired && built !== null) {
    putZone(core.zones, apex, { ...old, waiting: built });
  }
  return callAgain(core);
}

export function onZonesKnown(
  core: ControlCore,
  { now, zones }: ZonesKnown,
): readonly ControlEffect[] {
  for (const { apex, owners, faults } of zones) {
    const old = core.zones.get(apex);
    if (old === undefined || !old.compiling) continue;
    const found = { ...old, owners, faults, compiling: false };
    // expired-has-no-data
    putZone(core.zones, apex, old.expired ? found : { ...found, phase: "loaded", loadedAt: now });
  }
  return callAgain(core);
}

/** Of the version that waits, else of the one that serves. */
function compiledSerial(zone: ZoneRecord): number {
  return zone.waiting?.serial ?? zone.serial;
}

/** An older version serves, or will as soon as it is published. */
function servesOld(zone: ZoneRecord): boolean {
  return zone.inForce || zone.waiting !== null;
}

/** expired-has-no-data. */
export function onZoneExpired(core: ControlCore, event: ZoneExpired): readonly ControlEffect[] {
  const { apex, expired } = event;
  const old = core.zones.get(apex);
  if (old === undefined || old.expired === expired || !isSecondary(old.zone)) return [];
  const phase = expired ? "expired" : "loading";
  const reason = expired
    ? "no primary has confirmed the zone before its expire time"
    : "a primary has confirmed the zone";
  const note = { subject: "zone", name: apex, from: old.phase, to: phase, reason } as const;
  if (!expired) {
    putZone(core.zones, apex, { ...old, expired, phase });
    return [...noteEffect([note]), ...compileZones(core, [old.zone])];
  }
  putZone(core.zones, apex, { ...old, expired, phase, waiting: null, inForce: false, held: false });
  core.zonesDirty = true;
  core.mayHaveUnwanted = true;
  return [...noteEffect([note]), ...callAgain(core)];
}
