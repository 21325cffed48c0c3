// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps all secondary zones of this server up to date. Each zone has a state machine without I/O
 * (src/serving/transfer/secondary.ts). This file feeds it with events (ticks, NOTIFY), and
 * secondary-steps.ts carries out its effects: SOA queries, transfers and expiry.
 *
 * A received zone is checked like a zone file, and saved in the state folder (saved-zones.ts). After a
 * restart the control thread compiles it from there, so it is served before any primary is
 * queried. Differences of a large zone are appended to the saved version, and put into the table
 * without a compilation (transfer-in.ts).
 *
 * Invariants
 *   S1  A received version or a confirmation by a primary takes effect even if it cannot be saved
 *       (saved-zones.ts).
 *   S2  An IXFR is requested only if the table has the version that was received last. The table
 *       may still have the data of a former role of the zone, under the same serial.
 *   S3  Each address of a primary has its own places (permits to run a job, see places.ts), for
 *       transfers and for queries.
 *   S4  A running transfer is dropped if its zone is removed or gets other primaries. The zone
 *       keeps the version that it had. A change of other settings does not interrupt it.
 *   S5  A new version replaces the present one only after it has passed all zone checks
 *       (transfer-in.ts).
 *   S6  Intervals use the monotonic clock, so setting the system clock delays no refresh and no
 *       expiry. Only stored and displayed times are UNIX time.
 *   S7  A zone without a version is copied from the cluster when its primaries fail
 *       (cluster-copies.ts). A copy and a transfer of one zone never run together.
 */

import { join } from "node:path";
import type { CopyQuestion, NotifiedZones } from "../../runtime/dataplane/transfer-link.ts";
import type { WantedZone } from "../../runtime/dataplane/transfer-wanted.ts";
import type { TransferContext, WantedChanges } from "../../runtime/threads/transfer/context.ts";
import { createSecondary } from "../../serving/transfer/secondary-state.ts";
import { SAVED_ZONES_FOLDER } from "../../state/config/load-sections.ts";
import { apexOf } from "../../steering/resource/changes.ts";
import { isSecondary } from "../../steering/resource/roles.ts";
import { createAgenda } from "./agenda.ts";
import { readCopyPiece } from "./cluster-copies.ts";
import { createPlaces } from "./places.ts";
import { listZonePrimaries } from "./primaries.ts";
import { SavedZones } from "./saved-zones.ts";
import { reportIfTableDiffers, reportNotified, reportStatus } from "./secondary-reports.ts";
import { abandonZone, createZoneEntry, type State, type ZoneEntry } from "./secondary-state.ts";
import { copyWaitingZones, stepZone } from "./secondary-steps.ts";
import { machineToTimers, readInitialData, steadyNow } from "./secondary-timers.ts";
import type { TransferEnd } from "./transfer-in.ts";

/**
 * The concurrent transfers, and queries, to one primary address (S3). BIND sends ten transfers at a
 * time, to all its clients together.
 */
const PLACES_PER_PRIMARY = 8;
/** The concurrent transfers in all. Each may fill a socket's buffers, and the disk. */
const TRANSFERS_MAX = 64;
const QUERIES_MAX = 256;
/**
 * The concurrent copies from the cluster. A voter accepts 16 requests at a time from one follower,
 * or from all followers behind one relay.
 */
const COPIES_MAX = 4;
const TICK_MS = 500;
const PURGE_MS = 3_600_000;

export interface Secondaries {
  /** Applies a change of the configuration. `wanted` of the context already has the new one. */
  wanted(changes: WantedChanges): void;
  /**
   * Handles an authorized NOTIFY. `primary` is the index of the primary that sent it
   * (primaries.ts), or −1 for another sender. No refresh starts if the zone is not a secondary.
   */
  notified(apex: string, primary: number, serial: number | null): void;
  /**
   * Handles the NOTIFY messages that another server of the cluster has passed on. Unlike those of
   * `notified`, they are not reported back.
   */
  wake(zones: NotifiedZones): void;
  /** Removes the saved versions of zones that are no longer configured. */
  forget(files: readonly string[]): void;
  /**
   * Starts a refresh for the operator, or an AXFR if `whole` is set. It does nothing if the zone is
   * not a secondary.
   */
  ask(apex: string, whole: boolean): void;
  /**
   * Returns the seconds until a secondary zone expires (RFC 7314 §3.2), or null if it is not a
   * secondary or has no data.
   */
  expireOf(apex: string): number | null;
  /**
   * Reads a piece of a saved zone for another server (S7). Returns null if there is no valid
   * version on disk.
   */
  readCopy(question: CopyQuestion): Uint8Array | null;
  close(): void;
}

export function createSecondaries(
  context: TransferContext,
  keyById: State["keyById"],
): Secondaries {
  const state: State = {
    context,
    keyById,
    zones: new Map(),
    changed: new Set(),
    notified: new Map(),
    agenda: createAgenda(TICK_MS, steadyNow()),
    kept: new SavedZones({
      log: context.log,
      report: context.report,
      expectsMore: () => state.transfers.waiting() + state.checking.size > 0,
      onLost: (apex) => refetch(apex),
    }),
    transfers: createPlaces(PLACES_PER_PRIMARY, TRANSFERS_MAX),
    queries: createPlaces(PLACES_PER_PRIMARY, QUERIES_MAX),
    copies: createPlaces(COPIES_MAX, COPIES_MAX),
    answered: new Set(),
    unreachable: new Set(),
    checking: new Set(),
  };
  const { zones, kept } = state;
  const dispatch = (apex: string, result: TransferEnd): void => {
    const entry = zones.get(apex);
    if (entry !== undefined) stepZone(state, entry, result);
  };
  const refetch = (apex: string): void => {
    context.log.warn({ zone: apex }, "the saved zone is lost, so it is transferred again");
    dispatch(apex, { kind: "outdated" });
  };

  const timer = setInterval(() => {
    for (const entry of state.agenda.take(steadyNow())) stepZone(state, entry, { kind: "tick" });
    kept.retry();
    copyWaitingZones(state);
    reportNotified(state);
    reportStatus(state);
  }, TICK_MS);
  const purgeTimer = setInterval(() => {
    const used = new Set(zones.values().map(({ zone }) => zone.file));
    kept.purge(join(context.stateFolder, SAVED_ZONES_FOLDER), (file) => used.has(file));
  }, PURGE_MS);

  return {
    wanted({ removed, put }) {
      kept.flush();
      const nonSecondaries = put.filter((zone) => !isSecondary(zone)).map(apexOf);
      for (const apex of [...removed, ...nonSecondaries]) {
        abandonZone(state, apex);
        kept.drop(apex);
      }
      const entries = put.filter(isSecondary).map((zone) => addOrUpdateZone(state, zone));
      void reportIfTableDiffers(state, entries, refetch);
      reportStatus(state);
    },
    notified(apex, primary, serial) {
      // The other servers may lack a version that this one has, so a known serial is reported too.
      const isOther = state.notified.has(apex) && state.notified.get(apex) !== serial;
      state.notified.set(apex, isOther ? null : serial);
      dispatch(apex, { kind: "notified", primary, serial });
    },
    wake(notified) {
      for (const [apex, serial] of notified)
        dispatch(apex, { kind: "notified", primary: -1, serial });
    },
    forget: (files) => kept.forget(files),
    ask: (apex, whole) => dispatch(apex, { kind: "asked", whole }),
    expireOf(apex) {
      const expiresAt = zones.get(apex)?.machine.expiresAt ?? null;
      return expiresAt === null ? null : Math.max(0, Math.floor((expiresAt - steadyNow()) / 1000));
    },
    readCopy(question) {
      const entry = zones.get(question.apex);
      // `insists` means that this server's version is unusable.
      if (entry === undefined || entry.machine.insists) return null;
      const timers = kept.isUnsaved(question.apex) ? null : machineToTimers(entry.machine);
      return timers && readCopyPiece(entry.zone, timers, question);
    },
    close() {
      clearInterval(timer);
      clearInterval(purgeTimer);
      for (const apex of zones.keys()) abandonZone(state, apex);
      kept.close();
    },
  };
}

/**
 * Adds a secondary zone, or applies its new settings. A zone with other primaries gets a new entry,
 * which drops its running requests (S4).
 */
function addOrUpdateZone(state: State, zone: WantedZone): ZoneEntry {
  const { context, zones } = state;
  const { apex } = zone;
  const primaries = listZonePrimaries(context, zone);
  const existing = zones.get(apex);
  // An entry with another file belongs to an earlier zone of this name, and is not continued.
  const before = existing?.zone.file === zone.file ? existing : undefined;
  if (before === undefined) state.kept.drop(apex);

  // A change of `dropsSignatures` needs an AXFR. So does a new entry with that option, because a
  // version saved before the start may have signatures.
  let needsWhole = zone.dropsSignatures !== before?.zone.dropsSignatures;
  let entry = before;
  if (entry === undefined || JSON.stringify(entry.primaries) !== JSON.stringify(primaries)) {
    // If the old state machine held its version unusable (`insists`), the new one must too.
    needsWhole ||= entry?.machine.insists === true;
    const machine = createSecondary(
      primaries.length,
      before?.machine ?? readInitialData(state, zone),
    );
    abandonZone(state, apex);
    entry = createZoneEntry(zone, primaries, machine);
  }

  entry.zone = zone;
  zones.set(apex, entry);
  state.changed.add(apex);
  // The control thread may have been restarted, and then lacks a version that is only in memory.
  state.kept.reportUnsaved(apex);
  // The event "outdated" makes the state machine fetch the whole zone.
  stepZone(state, entry, { kind: needsWhole ? "outdated" : "tick" });
  return entry;
}
