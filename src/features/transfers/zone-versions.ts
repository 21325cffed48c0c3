// SPDX-License-Identifier: Apache-2.0
/**
 * Follows each publication: for each zone that is transferred or announced, appends the difference
 * from the previous version to its journal, and passes a new serial to `onSerial`.
 *
 * Invariants
 *   V1  A journal leads to the version in force, byte for byte, or it is empty. It begins again
 *       after a change without a newer serial, after a change that this thread has missed, and
 *       after one that is too large.
 *   V2  `onSerial` is called when a zone is first seen with data, and whenever its serial differs.
 */

import { join } from "node:path";
import { sameOctets } from "../../base/octets.ts";
import { JOURNAL_FOLDER, type WantedZone } from "../../dataplane/transfer-link.ts";
import { nameFromText, nameToText } from "../../dns/names.ts";
import {
  COUNTER_JOURNAL_APPENDED,
  COUNTER_JOURNAL_DAMAGED,
  COUNTER_JOURNAL_RESTARTED,
} from "../../layout/gen/counters.ts";
import { apexOf } from "../../resource/changes.ts";
import {
  type JournalBounds,
  journalPath,
  openJournal,
  sweepJournals,
  type ZoneJournal,
} from "../../state/journal-file.ts";
import { sha256 } from "../../system/digest.ts";
import { changedZones, findZoneHeader } from "../../table/find-zone.ts";
import { readZoneHeader, type ZoneHeader } from "../../table/table-image.ts";
import type { TransferContext, WantedChanges } from "../../threads/transfer/context.ts";
import { differenceOf } from "../../transfer/difference.ts";
import { MARK_SIZE } from "../../transfer/journal.ts";
import { serialNewer } from "../../zone/serial.ts";

/** A secondary that was away for so many edits fetches the whole zone. */
const JOURNAL_BOUNDS: JournalBounds = { octetsMax: 16 * 1024 * 1024, versionsMax: 256 };

export interface ZoneVersions {
  /** What is wanted has changed. */
  wanted(changes: WantedChanges): void;
  /** Something may have been published. */
  published(): void;
  /** The journal of a zone; null if it keeps none. */
  journalOf(apex: string): ZoneJournal | null;
  /** The serial that was seen last; null before, or without data. */
  serialOf(apex: string): number | null;
}

interface TrackedZone {
  readonly apex: Uint8Array;
  journal: ZoneJournal | null;
  /** Of the version that was seen last; null before. */
  serial: number | null;
}

export function createZoneVersions(
  context: TransferContext,
  onSerial: (apex: string, serial: number) => void,
): ZoneVersions {
  const { watch, memory, count } = context;
  const folder = join(context.stateFolder, JOURNAL_FOLDER);
  const zones = new Map<string, TrackedZone>();

  const restart = (tracked: TrackedZone): void => {
    if (tracked.journal === null || tracked.journal.entries.length === 0) return;
    count(COUNTER_JOURNAL_RESTARTED);
    tracked.journal.restart();
  };

  const append = (tracked: TrackedZone, before: ZoneHeader, now: ZoneHeader): void => {
    const { journal } = tracked;
    if (journal === null) return;
    // Filled in hints may change where the table does not (src/layout/table.ts T6).
    const hinted = before.hinted || now.hinted;
    const step = hinted ? null : differenceOf(memory.table, before, now);
    if (step === null) restart(tracked);
    else {
      journal.append(step, markOf(now));
      count(COUNTER_JOURNAL_APPENDED);
    }
  };

  const compare = (apex: string, tracked: TrackedZone, before: number, now: number): void => {
    const { table } = memory;
    const ref = findZoneHeader(table, now, tracked.apex);
    const refBefore = findZoneHeader(table, before, tracked.apex);
    if (ref === 0 || (ref === refBefore && tracked.serial !== null)) return;
    const header = readZoneHeader(table, ref);
    // A zone without data has no serial; what it had goes on when it is back.
    if (header.negativeSoa.length === 0) return;
    const old = refBefore === 0 ? null : readZoneHeader(table, refBefore);
    const same = old !== null && sameOctets(markOf(old), markOf(header));
    const seen = tracked.serial;
    if (seen === null || old === null || old.negativeSoa.length === 0) {
      if (!leadsTo(tracked.journal, header)) restart(tracked);
    } else if (!same) {
      if (serialNewer(header.serial, old.serial) && leadsTo(tracked.journal, old)) {
        append(tracked, old, header);
      } else restart(tracked);
    }
    tracked.serial = header.serial;
    if (seen !== header.serial) onSerial(apex, header.serial);
  };

  const checkChanged = (before: number, now: number): void => {
    for (const name of changedZones(memory.table, before, now)) {
      const apex = nameToText(name);
      const tracked = zones.get(apex);
      if (tracked !== undefined) compare(apex, tracked, before, now);
    }
  };

  const checkNew = (root: number, among: readonly WantedZone[]): void => {
    for (const { apex } of among) {
      const tracked = zones.get(apex);
      if (tracked?.serial === null) compare(apex, tracked, 0, root);
    }
  };

  return {
    wanted({ removed, put, isWhole }) {
      for (const apex of removed) {
        zones.get(apex)?.journal?.restart();
        zones.delete(apex);
      }
      for (const zone of put) take(zones, zone, () => journalFor(context, folder, zone.apex));
      if (isWhole) sweepJournals(folder, put.filter(keepsJournal).map(apexOf));
      // New zones are seen for the first time: with the root in force, as at the start.
      if (zones.size > 0) watch.read((root) => checkNew(root, put));
    },
    published() {
      if (zones.size === 0) watch.release();
      else watch.advance(checkChanged);
    },
    serialOf: (apex) => zones.get(apex)?.serial ?? null,
    journalOf: (apex) => zones.get(apex)?.journal ?? null,
  };
}

/** Keeps what a zone needs now; the journal of one that needs none any more is removed. */
function take(zones: Map<string, TrackedZone>, zone: WantedZone, open: () => ZoneJournal): void {
  const { apex } = zone;
  const before = zones.get(apex);
  if (!keepsJournal(zone)) before?.journal?.restart();
  if (!concerns(zone)) zones.delete(apex);
  else {
    const journal = keepsJournal(zone) ? (before?.journal ?? open()) : null;
    zones.set(apex, { apex: nameFromText(apex)!, serial: null, ...before, journal });
  }
}

function journalFor({ count, log }: TransferContext, folder: string, apex: string): ZoneJournal {
  return openJournal(journalPath(folder, apex), JOURNAL_BOUNDS, (reason) => {
    count(COUNTER_JOURNAL_DAMAGED);
    log.warn({ zone: apex }, `journal: ${reason}`);
  });
}

function concerns({ transfer }: WantedZone): boolean {
  const { allowTransfer, notify, notifyNs } = transfer;
  return allowTransfer.length > 0 || notify.length > 0 || notifyNs !== undefined;
}

/** Steered names change without a serial: such a zone is always transferred as a whole. */
function keepsJournal({ transfer, steered }: WantedZone): boolean {
  return transfer.allowTransfer.length > 0 && !steered;
}

/** Whether a journal is empty or ends with this version (V1). */
function leadsTo(journal: ZoneJournal | null, header: ZoneHeader): boolean {
  const last = journal?.entries.at(-1);
  if (last === undefined) return true;
  return last.to === header.serial && sameOctets(last.mark, markOf(header));
}

/** Equal for versions whose records are equal. */
function markOf({ shardDigests, denialDigests }: ZoneHeader): Uint8Array {
  return sha256(Buffer.concat([shardDigests, denialDigests])).subarray(0, MARK_SIZE);
}
