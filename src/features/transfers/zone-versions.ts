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
 *   V3  Of a zone that has never changed only the serial is kept: there may be a million.
 *   V4  No difference begins at a serial that has had two contents, since a secondary may have either.
 */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { sameOctets } from "../../base/common/octets.ts";
import {
  COUNTER_JOURNAL_APPENDED,
  COUNTER_JOURNAL_DAMAGED,
  COUNTER_JOURNAL_RESTARTED,
} from "../../base/layout/gen/counters.ts";
import { ZONE_SERIAL } from "../../base/layout/gen/table.ts";
import { sha256 } from "../../base/system/digest.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { serialNewer } from "../../dns/zone/serial.ts";
import { JOURNAL_FOLDER, type WantedZone } from "../../runtime/dataplane/transfer-link.ts";
import type { TransferContext, WantedChanges } from "../../runtime/threads/transfer/context.ts";
import {
  changedZones,
  findZoneHeader,
  hasData,
  headerWord,
} from "../../serving/table/find-zone.ts";
import { hasOwnSignatures, isWholeInTable } from "../../serving/table/flattened.ts";
import { readZoneHeader, type ZoneHeader } from "../../serving/table/table-image.ts";
import { differenceOf, haveSameRecords } from "../../serving/transfer/difference.ts";
import { MARK_SIZE } from "../../serving/transfer/journal.ts";
import {
  type JournalBounds,
  journalPath,
  openJournal,
  sweepJournals,
  type ZoneJournal,
} from "../../state/files/journal-file.ts";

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

interface State {
  readonly context: TransferContext;
  readonly folder: string;
  readonly onSerial: (apex: string, serial: number) => void;
  /** By apex, for all zones that are followed: of the version that was seen last; null before. */
  readonly serials: Map<string, number | null>;
  /** V3: those that have a file, or have had one. */
  readonly journals: Map<string, ZoneJournal>;
  /**
   * By apex: the mark of a later version that has the same records as the end of its journal. Variants
   * come and go in a signed zone without a change of what is transferred.
   */
  readonly sameAsEnd: Map<string, Uint8Array>;
  /** V4: the apexes whose records have changed under their present serial. */
  readonly ambiguous: Set<string>;
}

export function createZoneVersions(
  context: TransferContext,
  onSerial: State["onSerial"],
): ZoneVersions {
  const { watch, memory } = context;
  const folder = join(context.stateFolder, JOURNAL_FOLDER);
  const s: State = {
    context,
    folder,
    onSerial,
    serials: new Map(),
    journals: new Map(),
    sameAsEnd: new Map(),
    ambiguous: new Set(),
  };
  const { serials } = s;

  const checkChanged = (before: number, now: number): void => {
    for (const name of changedZones(memory.table, before, now)) {
      const apex = nameToText(name);
      if (serials.has(apex)) compare(s, apex, before, now);
    }
  };

  const checkNew = (root: number, among: readonly WantedZone[]): void => {
    for (const { apex } of among) if (serials.get(apex) === null) compare(s, apex, 0, root);
  };

  return {
    wanted({ removed, put, isWhole }) {
      for (const apex of removed) {
        dropJournal(s, apex);
        serials.delete(apex);
      }
      const hasFiles = existsSync(folder);
      for (const zone of put) take(s, zone, hasFiles);
      if (isWhole) sweepJournals(folder, [...s.journals.keys()]);
      // New zones are seen for the first time: with the root in force, as at the start.
      if (serials.size > 0) watch.read((root) => checkNew(root, put));
    },
    published() {
      if (serials.size === 0) watch.release();
      else watch.advance(checkChanged);
    },
    serialOf: (apex) => serials.get(apex) ?? null,
    journalOf: (apex) => journalOf(s, apex),
  };
}

/** Keeps what a zone needs now; the journal of one that needs none any more is removed. */
function take(s: State, zone: WantedZone, hasFiles: boolean): void {
  const { serials, journals, folder } = s;
  const { apex } = zone;
  if (!concerns(zone)) serials.delete(apex);
  else if (!serials.has(apex)) serials.set(apex, null);
  if (!keepsJournal(zone)) dropJournal(s, apex);
  else if (hasFiles && !journals.has(apex) && existsSync(journalPath(folder, apex))) {
    journals.set(apex, journalFor(s.context, folder, apex));
  }
}

function dropJournal({ journals, sameAsEnd, ambiguous }: State, apex: string): void {
  ambiguous.delete(apex);
  sameAsEnd.delete(apex);
  journals.get(apex)?.restart();
  journals.delete(apex);
}

/** An empty one if the zone has not changed yet; null if it keeps none. */
function journalOf({ context, folder, journals }: State, apex: string): ZoneJournal | null {
  const zone = context.zoneOf(apex);
  if (zone === undefined || !keepsJournal(zone)) return null;
  return journals.get(apex) ?? journalFor(context, folder, apex);
}

function compare(s: State, apex: string, before: number, now: number): void {
  const { table } = s.context.memory;
  const name = nameFromText(apex)!;
  const ref = findZoneHeader(table, now, name);
  const refBefore = findZoneHeader(table, before, name);
  const seen = s.serials.get(apex) ?? null;
  // A zone without data has no serial; what it had goes on when it is back.
  if (ref === 0 || (ref === refBefore && seen !== null) || !hasData(table, ref)) return;
  const journal = s.journals.get(apex);
  if (seen !== null && refBefore !== 0 && hasData(table, refBefore)) {
    follow(s, apex, readZoneHeader(table, refBefore), readZoneHeader(table, ref));
  } else if (journal !== undefined && !leadsTo(s, apex, journal, readZoneHeader(table, ref))) {
    restart(s, apex);
  }
  const serial = headerWord(table, ref, ZONE_SERIAL);
  s.serials.set(apex, serial);
  if (seen !== serial) s.onSerial(apex, serial);
}

function follow(s: State, apex: string, old: ZoneHeader, now: ZoneHeader): void {
  const journal = sameOctets(markOf(old), markOf(now)) ? null : journalOf(s, apex);
  if (journal === null) return;
  const { table } = s.context.memory;
  // Unless they are signed, steered names and hints change where the table does not.
  const goesOn = isWholeInTable(old) && isWholeInTable(now) && leadsTo(s, apex, journal, old);
  const mayBeSame =
    now.serial === old.serial && hasOwnSignatures(now) && journal.entries.length > 0;
  if (goesOn && mayBeSame && haveSameRecords(table, old, now)) {
    s.sameAsEnd.set(apex, markOf(now));
    return;
  }
  s.sameAsEnd.delete(apex);

  if (now.serial === old.serial && goesOn && !haveSameRecords(table, old, now))
    s.ambiguous.add(apex);
  const wasAmbiguous = now.serial !== old.serial && s.ambiguous.delete(apex);
  const hasStep = goesOn && !wasAmbiguous && serialNewer(now.serial, old.serial);
  const step = hasStep ? differenceOf(table, old, now) : null;
  if (step === null) {
    restart(s, apex);
    return;
  }
  s.journals.set(apex, journal);
  journal.append(step, markOf(now));
  s.context.count(COUNTER_JOURNAL_APPENDED);
}

function restart({ context, journals }: State, apex: string): void {
  const journal = journals.get(apex);
  if (journal === undefined || journal.entries.length === 0) return;
  context.count(COUNTER_JOURNAL_RESTARTED);
  journal.restart();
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

function keepsJournal({ transfer, steered }: WantedZone): boolean {
  return transfer.allowTransfer.length > 0 && (!steered || transfer.steered === "flatten");
}

/** Whether a journal is empty or ends with this version (V1). */
function leadsTo(
  { sameAsEnd }: State,
  apex: string,
  journal: ZoneJournal,
  header: ZoneHeader,
): boolean {
  const last = journal.entries.at(-1);
  if (last === undefined) return true;
  return last.to === header.serial && sameOctets(sameAsEnd.get(apex) ?? last.mark, markOf(header));
}

/** Equal for versions whose records are equal. */
function markOf({ shardDigests, denialDigests }: ZoneHeader): Uint8Array {
  return sha256(Buffer.concat([shardDigests, denialDigests])).subarray(0, MARK_SIZE);
}
