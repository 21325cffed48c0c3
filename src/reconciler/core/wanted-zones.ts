// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which of the configured zones must be compiled, and applies results and expiry to their
 * records in the core (`ZoneRecord` of state.ts).
 *
 * A zone is "tied" to new steering if both must be published together (whole-changes). Example: a
 * reload steers www.example.org with a new policy, and removes the old one. The new zone cannot be
 * served without the new policy, nor the old zone without the old one.
 */

import { type Fault, mainFault } from "../../base/common/faults.ts";
import type { ListChanges } from "../../base/common/sorted-list.ts";
import type { TransitionNote } from "../../steering/planning/effect.ts";
import { noteEffect } from "../../steering/planning/effect.ts";
import { isSecondary } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { ControlEffect } from "./effect.ts";
import type {
  Configured,
  RowsKnown,
  ZoneCompiled,
  ZoneExpired,
  ZoneSigned,
  ZonesKnown,
} from "./event.ts";
import { schedulePublication } from "./publication.ts";
import type { ControlCore, ZoneRecord } from "./state.ts";
import { sameSettings } from "./zone-key.ts";
import { dropZone, finishZonesInBulk, putZone } from "./zone-table.ts";

/** By apex: the zones in a table that already serves at a start. */
type SavedZones = Configured["zonesInForce"];

/**
 * Drops removed zones, and requests the compilation of those in `put` that are new or have other
 * settings. The caller watches their files.
 */
export function applyZoneListChanges(
  core: ControlCore,
  { removed, put }: ListChanges<Zone>,
  savedZones: SavedZones,
  bringsNewSteering = false,
): ControlEffect[] {
  for (const apex of removed) {
    dropZone(core.zones, apex);
    core.removed.add(apex);
    core.signingFaults.delete(apex);
  }
  for (const { apex } of put) core.removed.delete(apex);

  const toCompile: Zone[] = [];
  for (const zone of put) {
    const old = core.zones.get(zone.apex);
    if (old !== undefined && compilesTheSame(old, zone)) {
      if (old.zone !== zone) putZone(core.zones, zone.apex, { ...old, zone });
    } else if (zone.forward !== undefined) {
      putForwardedZone(core, zone);
    } else {
      // A zone that is no longer forwarded starts as a new one.
      if (old?.zone.forward !== undefined) dropZone(core.zones, zone.apex);
      toCompile.push(zone);
    }
  }

  const mustTie = (old?: ZoneRecord): boolean => bringsNewSteering || hadSteeredNames(old);
  return compileZones(core, toCompile, savedZones, mustTie);
}

function compilesTheSame(old: ZoneRecord, zone: Zone): boolean {
  if (!sameSettings(old.zone, zone)) return false;

  // An unsigned file that replaces a signed one is refused with ZONE_BOGUS. Setting `dnssec`, for
  // example to `off`, allows it, so the file is compiled again.
  const gainsDnssec = old.zone.dnssec === undefined && zone.dnssec !== undefined;
  const mayAdmitFile = gainsDnssec && old.faults.some(({ key }) => key === "ZONE_BOGUS");
  return !mayAdmitFile;
}

/** There is nothing to compile: a placeholder in the table sends the queries to the transfer thread. */
function putForwardedZone(core: ControlCore, zone: Zone): void {
  const noData = { serial: 0, owners: 0, faults: [], waiting: null, loadedAt: null };
  // `expired` makes the core keep a placeholder for the zone, as for an expired secondary.
  const state = { phase: "loaded", compiling: false, inForce: false, expired: true } as const;
  putZone(core.zones, zone.apex, { zone, ...noData, ...state, held: false, isWithSteering: false });
  core.needsPlaceholders = true;
  core.mayHaveUnwantedData = true;
}

/**
 * Such a zone is tied even if its change brings no steering. Until it is replaced, its served
 * version names its old policies, so the next change must not remove them before that.
 */
function hadSteeredNames(old: ZoneRecord | undefined): boolean {
  return old !== undefined && old.zone.steered.length > 0;
}

/**
 * At a start with other steering, it is not known yet which zones have changed with it. So all are
 * tied, and each is released if it turns out to equal its version in the saved table.
 */
export function tieCompilingZonesToSteering({ zones }: ControlCore): void {
  for (const record of zones.compiling.values())
    putZone(zones, record.zone.apex, { ...record, isWithSteering: true });
}

/** Marks the zones as compiling, and returns the effect for them. */
export function compileZones(
  core: ControlCore,
  zones: readonly Zone[],
  savedZones?: SavedZones,
  mustTie: (old?: ZoneRecord) => boolean = () => false,
): ControlEffect[] {
  if (zones.length === 0) return [];

  for (const zone of zones) {
    const old = core.zones.get(zone.apex);
    const saved = old === undefined ? savedZones?.get(zone.apex) : undefined;
    // An expired secondary stays expired when it is compiled again (expired-has-no-data).
    const expired = old?.expired === true && isSecondary(zone);
    const startsAfresh = old === undefined || old.expired !== expired;
    putZone(core.zones, zone.apex, {
      zone,
      phase: startsAfresh ? "loading" : old.phase,
      serial: old?.serial ?? saved?.serial ?? 0,
      owners: old?.owners ?? saved?.owners ?? 0,
      faults: old?.faults ?? [],
      waiting: old?.waiting ?? null,
      compiling: true,
      isWithSteering: old?.isWithSteering === true || mustTie(old),
      inForce: old?.inForce ?? saved !== undefined,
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

  // A record update does not read the file, so the faults of the file stay.
  const faults = event.updated ? old.faults : event.faults;
  // The result for an expired zone is not published (expired-has-no-data).
  if (old.expired) {
    putZone(core.zones, event.apex, { ...old, faults, compiling: false });
    return schedulePublication(core);
  }

  const next = applyResult(old, event, faults);
  putZone(core.zones, event.apex, next);

  const hasPlaceholder = next.held;
  if (next.phase === "failed" && !hasPlaceholder) core.needsPlaceholders = true;

  // A secondary that waits for its first transfer has not failed.
  const isUnreceived = next.phase === "failed" && core.zones.unreceived.has(event.apex);
  const notes = isUnreceived ? [] : describeZoneTransition(old, next, event);
  return [...noteEffect(notes), ...schedulePublication(core)];
}

/** Returns the record of the zone after a compilation or a record update. */
function applyResult(old: ZoneRecord, event: ZoneCompiled, faults: readonly Fault[]): ZoneRecord {
  const { built, now, updated: isRecordUpdate = false } = event;
  const isRequestedResult = !isRecordUpdate && event.isSuperseded !== true;
  const compiling = old.compiling && !isRequestedResult;
  if (built === null)
    return { ...old, phase: hasOlderVersion(old) ? "stale" : "failed", faults, compiling };

  const isFileStillBroken = isRecordUpdate && old.phase === "stale";
  const isUnchangedSinceRestart = !compiling && event.isAsSaved === true;
  return {
    ...old,
    phase: isFileStillBroken ? "stale" : "loaded",
    faults,
    waiting: built,
    compiling,
    isWithSteering: old.isWithSteering && !isUnchangedSinceRestart,
    loadedAt: now,
  };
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

/** Ends the compilation of zones that need no job. None of them is noted as a transition. */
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

export function onRowsKnown(core: ControlCore, event: RowsKnown): readonly ControlEffect[] {
  finishZonesInBulk(core.zones, event);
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

  putZone(core.zones, apex, { ...old, expired, phase, waiting: null, inForce: false, held: false });
  core.needsPlaceholders = true;
  core.mayHaveUnwantedData = true;
  return [...noteEffect([note]), ...schedulePublication(core)];
}
