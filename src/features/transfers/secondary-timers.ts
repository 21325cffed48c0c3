// SPDX-License-Identifier: Apache-2.0
/**
 * Saves and restores the timers of a secondary zone. They run on the monotonic clock, and are
 * stored in UNIX time. The invariants are listed in secondaries.ts.
 */
import { nameFromText } from "../../dns/protocol/names.ts";
import type { WantedZone } from "../../runtime/dataplane/transfer-wanted.ts";
import { readSoaInForce } from "../../runtime/threads/transfer/served-soa.ts";
import { sourceZone } from "../../serving/table/zone-records.ts";
import { type Secondary, type SecondaryData } from "../../serving/transfer/secondary-state.ts";
import { computeZoneExpiry } from "../../serving/transfer/secondary-times.ts";
import type { ZoneTimers, ZoneVersion } from "../../state/store/saved-zones.ts";
import type { State, ZoneEntry } from "./secondary-state.ts";
import { readSoaTimes } from "./transfer-in.ts";

/**
 * The monotonic time in milliseconds, counted from the UNIX time at which the thread began (S6).
 */
export const steadyNow = (): number => Math.round(performance.timeOrigin + performance.now());
/** The offset from `steadyNow` to the system clock, which may have been set since. */
export const readClockOffsetMs = (): number => Date.now() - steadyNow();

/**
 * Returns the data with which the state machine of a new entry starts: the saved timers, if there
 * are any.
 */
export function readInitialData({ context, kept }: State, zone: WantedZone): SecondaryData {
  const saved = kept.read(zone.file);
  if (saved !== null) return timersToMachineData(saved);

  // The data of a former role is served until the first transfer, but not beyond its expire time.
  const soa = readSoaInForce(context, nameFromText(zone.apex)!, sourceZone);
  const expiresAt =
    soa === null ? null : computeZoneExpiry(steadyNow(), readSoaTimes(soa.rdata), null, null);
  return { serial: null, times: null, confirmedAt: null, expiresAt };
}

/**
 * Saves the timers, so that a restart counts the time to expiry from the last confirmation (B2 in
 * src/serving/transfer/secondary.ts). A new `version` is saved with them.
 */
export function saveZone({ kept }: State, entry: ZoneEntry, version?: ZoneVersion): void {
  const timers = machineToTimers(entry.machine);
  if (timers === null) return;
  entry.savedUntil = entry.machine.expiresAt!;
  kept.save(entry.zone, timers, version);
}

/** Returns the timers of a state machine in UNIX time (S6), or null if it has no version. */
export function machineToTimers({
  serial,
  times,
  confirmedAt,
  expiresAt,
}: Secondary): ZoneTimers | null {
  if (serial === null || times === null || confirmedAt === null || expiresAt === null) return null;
  const offsetMs = readClockOffsetMs();
  return { serial, times, confirmedAt: confirmedAt + offsetMs, expiresAt: expiresAt + offsetMs };
}

/** Converts saved timers from UNIX time to the monotonic clock (S6). */
export function timersToMachineData(saved: ZoneTimers): SecondaryData {
  const offsetMs = readClockOffsetMs();
  return {
    ...saved,
    confirmedAt: saved.confirmedAt - offsetMs,
    expiresAt: saved.expiresAt - offsetMs,
  };
}
