// SPDX-License-Identifier: Apache-2.0
/**
 * Reports the versions and the status of secondary zones, and their NOTIFY messages, to the control
 * thread.
 */
import { nameFromText } from "../../dns/protocol/names.ts";
import { soaSerial } from "../../dns/zone/serial.ts";
import type { SecondaryStatus } from "../../runtime/dataplane/transfer-link.ts";
import { readSoaInForce } from "../../runtime/threads/transfer/served-soa.ts";
import { sourceZone } from "../../serving/table/zone-records.ts";
import { busyWith } from "../../serving/transfer/secondary-state.ts";
import { hasDamagedPieces } from "../../state/store/saved-zones.ts";
import type { State, ZoneEntry } from "./secondary-state.ts";
import { readClockOffsetMs } from "./secondary-timers.ts";

/**
 * Reports the saved versions again of which the table has another serial. The control thread learns
 * of a version only by a report. That report is lost if this thread ends, and during an upgrade the
 * old server may save a zone after the new one has compiled it.
 * A version that cannot be read goes to `onLost`, since a primary would only confirm its serial.
 */
export async function reportIfTableDiffers(
  { context, zones, kept }: State,
  entries: readonly ZoneEntry[],
  onLost: (apex: string) => void,
): Promise<void> {
  const differs = (entry: ZoneEntry): boolean => {
    const { zone, machine } = entry;
    if (zones.get(zone.apex) !== entry || machine.serial === null || machine.expired) return false;
    const soa = readSoaInForce(context, nameFromText(zone.apex)!, sourceZone);
    return soa === null || soaSerial(soa.rdata) !== machine.serial;
  };

  // One question at a time is enough, since most zones are published while it waits.
  for (const entry of entries) {
    if (!differs(entry)) continue;
    const { apex } = entry.zone;
    await context.isServed(apex);
    if (!differs(entry) || kept.isUnsaved(apex)) continue;
    if (hasDamagedPieces(entry.zone.file)) onLost(apex);
    else context.report({ kind: "zones-saved", apexes: [apex] });
  }
}

export function reportNotified({ context, notified }: State): void {
  if (notified.size > 0) context.report({ kind: "notified", zones: [...notified] });
  notified.clear();
}

/** Sends the status of the zones in `changed`, and empties it. */
export function reportStatus({ context, zones, changed, kept }: State): void {
  if (changed.size === 0) return;
  // A status must not arrive before the version that it describes.
  kept.flush();
  const list = [...changed].flatMap((apex) => zones.get(apex) ?? []).map(buildStatus);
  const removed = [...changed].filter((apex) => !zones.has(apex));
  changed.clear();
  context.report({ kind: "secondaries", list, removed });
}

/** Whether the zone has no version, and the last request to each primary has failed. */
export function isUnavailable({ machine, failing, primaries }: ZoneEntry): boolean {
  return machine.serial === null && failing.length === primaries.length;
}

function buildStatus(entry: ZoneEntry): SecondaryStatus {
  const { zone, primaries, machine } = entry;
  const { serial, expired, lastError, confirmedAt, nextAt, expiresAt } = machine;
  const offsetMs = readClockOffsetMs();
  // A time of 0 means "at once", and stays 0.
  const toUnixTime = (steadyMs: number): number => (steadyMs === 0 ? 0 : steadyMs + offsetMs);

  return {
    apex: zone.apex,
    serial,
    busy: busyWith(machine),
    expired,
    lastError,
    ...(isUnavailable(entry) && entry.copy !== "due" && { isUnavailable: true }),
    nextAt: toUnixTime(nextAt),
    primary: primaries[machine.transfer?.primary ?? machine.primary]!.id,
    confirmedAt: confirmedAt === null ? null : toUnixTime(confirmedAt),
    expiresAt: expiresAt === null ? null : toUnixTime(expiresAt),
  };
}
