// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which of the configured zones must be compiled, and applies results and expiry to their
 * records in the core. In a record, `waiting` is a compiled version that is not published yet,
 * `inForce` means that the table has data of the zone, and `held` that it has a placeholder. Labels
 * such as whole-changes refer to the invariants of core.ts.
 */

import { mainFault } from "../../base/common/faults.ts";
import type { ListChanges } from "../../base/common/sorted-list.ts";
import type { TransitionNote } from "../../steering/planning/effect.ts";
import { noteEffect } from "../../steering/planning/effect.ts";
import { isSecondary } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { ControlEffect } from "./effect.ts";
import type { Configured, ZoneCompiled, ZoneExpired, ZoneSigned, ZonesKnown } from "./event.ts";
import { schedulePublication } from "./publication.ts";
import type { ControlCore, ZoneRecord } from "./state.ts";
import { dropZone, isSameZone, putForwarded, putZone } from "./zone-table.ts";

/**
 * Drops removed zones, and requests the compilation of those in `put` that are new or have other
 * settings. The caller watches their files. `inForce` has the serials of a table that already
 * serves at a start. `hasOtherSteering` is true if the same change has brought new steering.
 */
export function applyZoneListChanges(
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

  // A zone whose new settings give the same compiled zone only gets them stored, and is not
  // compiled.
  const changed = put.filter((zone) => {
    const old = core.zones.get(zone.apex);
    if (old === undefined || !isSameZone(old.zone, zone)) return true;
    if (old.zone !== zone) putZone(core.zones, zone.apex, { ...old, zone });
    return false;
  });

  // `putForwarded` records a forwarded zone and returns true for it. Such a zone has nothing to
  // compile.
  const toCompile = changed.filter((zone) => !putForwarded(core, zone));
  // A zone goes with new steering if this change brings some, or if it had steered names: the
  // version in force may name a policy that a later change removes (whole-changes).
  const isWithSteering = (old?: ZoneRecord): boolean =>
    hasOtherSteering || (old !== undefined && old.zone.steered.length > 0);
  return compileZones(core, toCompile, inForce, isWithSteering);
}

/**
 * Ties all zones that are being compiled to the new steering (whole-changes). A zone that turns out
 * to be unchanged is released again.
 */
export function tieCompilingZonesToSteering({ zones }: ControlCore): void {
  for (const record of zones.compiling.values())
    putZone(zones, record.zone.apex, { ...record, isWithSteering: true });
}

/**
 * Marks the zones as compiling, and returns the effect for them. `inForce` has the serials of a
 * table that already serves at a start. `isWithSteering` tells, from the zone's previous record,
 * whether the result must be published together with new steering.
 */
export function compileZones(
  core: ControlCore,
  zones: readonly Zone[],
  inForce?: Configured["zonesInForce"],
  isWithSteering: (old?: ZoneRecord) => boolean = () => false,
): ControlEffect[] {
  if (zones.length === 0) return [];

  for (const zone of zones) {
    const old = core.zones.get(zone.apex);
    const servedSerial = old === undefined ? inForce?.get(zone.apex) : undefined;
    // An expired secondary stays expired when it is compiled again (expired-has-no-data).
    const expired = old?.expired === true && isSecondary(zone);
    putZone(core.zones, zone.apex, {
      zone,
      /** A new zone is "loading", and so is one that was expired or forwarded and no longer is. */
      phase: old === undefined || old.expired !== expired ? "loading" : old.phase,
      serial: old?.serial ?? servedSerial ?? 0,
      owners: old?.owners ?? 0,
      faults: old?.faults ?? [],
      waiting: old?.waiting ?? null,
      compiling: true,
      isWithSteering: old?.isWithSteering === true || isWithSteering(old),
      inForce: old?.inForce ?? servedSerial !== undefined,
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

  // `updated`: the version is the served one plus record updates. The file was not read, so its
  // faults stay.
  const { built, now, updated = false } = event;
  const faults = updated ? old.faults : event.faults;
  // The result for an expired zone is not published (expired-has-no-data).
  if (old.expired) {
    putZone(core.zones, event.apex, { ...old, faults, compiling: false });
    return schedulePublication(core);
  }

  // The zone still counts as compiling if this result is not the requested one: it is only a record
  // update, or was made with settings that have changed since.
  const compiling = old.compiling && (updated || event.isSuperseded === true);
  // Without a result the zone is "stale" or "failed". With one it is "loaded", except that a record
  // update does not repair a stale file. The tie to new steering ends if the final result equals
  // the zone in the saved table (`isAsSaved`).
  const next: ZoneRecord =
    built === null
      ? { ...old, phase: hasOlderVersion(old) ? "stale" : "failed", faults, compiling }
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

  // A failed zone that has no placeholder yet needs one. `zonesDirty` makes the next publication
  // add it.
  if (next.phase === "failed" && !next.held) core.zonesDirty = true;

  const notes = describeZoneTransition(old, next, event);
  return [...noteEffect(notes), ...schedulePublication(core)];
}

/** Returns a note for the log if the phase or the serial of the zone has changed. */
function describeZoneTransition(
  old: ZoneRecord,
  next: ZoneRecord,
  { apex, faults, updated }: ZoneCompiled,
): TransitionNote[] {
  if (old.phase === next.phase && compiledSerial(old) === compiledSerial(next)) return [];

  return [
    {
      subject: "zone",
      name: apex,
      from: `${old.phase} ${compiledSerial(old)}`,
      to: `${next.phase} ${compiledSerial(next)}`,
      reason: mainFault(faults)?.detail ?? (updated ? "updated" : "compiled"),
    },
  ];
}

/**
 * Records or clears the signing fault. A version that was signed again replaces the one that waits.
 */
export function onZoneSigned(core: ControlCore, event: ZoneSigned): readonly ControlEffect[] {
  const { apex, built, fault } = event;
  const old = core.zones.get(apex);
  if (fault === null || old === undefined) core.signingFaults.delete(apex);
  else core.signingFaults.set(apex, fault);

  if (old !== undefined && !old.expired && built !== null) {
    putZone(core.zones, apex, { ...old, waiting: built });
  }
  return schedulePublication(core);
}

/** Ends the compilation of zones whose served version was built from their current files. */
export function onZonesKnown(
  core: ControlCore,
  { now, zones }: ZonesKnown,
): readonly ControlEffect[] {
  for (const { apex, owners, faults } of zones) {
    const old = core.zones.get(apex);
    if (old === undefined || !old.compiling) continue;
    const record = { ...old, owners, faults, compiling: false };
    // An expired zone keeps its phase (expired-has-no-data).
    putZone(core.zones, apex, old.expired ? record : { ...record, phase: "loaded", loadedAt: now });
  }
  return schedulePublication(core);
}

/** The serial of the waiting version, or else of the served one. */
function compiledSerial(zone: ZoneRecord): number {
  return zone.waiting?.serial ?? zone.serial;
}

/** Whether an older version is served, or will be as soon as it is published. */
function hasOlderVersion(zone: ZoneRecord): boolean {
  return zone.inForce || zone.waiting !== null;
}

/**
 * Replaces an expired secondary with a placeholder, or compiles it again when it has become valid
 * (expired-has-no-data).
 */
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

  // The next publication removes the zone's data, and puts a placeholder in its place.
  putZone(core.zones, apex, { ...old, expired, phase, waiting: null, inForce: false, held: false });
  core.zonesDirty = true;
  core.mayHaveUnwanted = true;
  return [...noteEffect([note]), ...schedulePublication(core)];
}
