// SPDX-License-Identifier: Apache-2.0
/**
 * Maintains the journals for IXFR, and detects new serials for NOTIFY. After each publication of
 * the table, it compares each changed zone that allows transfers or sends NOTIFY with its previous
 * version. It appends the difference to the zone's journal, and passes a new serial to `onSerial`.
 *
 * Invariants
 *   V1  A journal leads to the version in force, byte for byte, or it is empty. It begins again
 *       after a change without a newer serial, after a change that this thread has missed, and
 *       after one that is too large.
 *   V2  `onSerial` is called when a zone is first seen with data, and whenever its serial differs.
 *   V3  For a zone that has never changed only the serial is kept, because there may be a million
 *       zones.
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
import { JOURNAL_FOLDER } from "../../runtime/dataplane/transfer-link.ts";
import type { WantedZone } from "../../runtime/dataplane/transfer-wanted.ts";
import type { TransferContext, WantedChanges } from "../../runtime/threads/transfer/context.ts";
import {
  findZoneHeader,
  hasData,
  headerWord,
  listChangedZones,
} from "../../serving/table/find-zone.ts";
import { hasOwnSignatures, isWholeInTable } from "../../serving/table/flattened.ts";
import { readZoneHeader, type ZoneHeader } from "../../serving/table/table-image.ts";
import { computeZoneDifference, haveSameRecords } from "../../serving/transfer/difference.ts";
import { MARK_SIZE } from "../../serving/transfer/journal.ts";
import {
  type JournalBounds,
  journalPath,
  openJournal,
  sweepJournals,
  type ZoneJournal,
} from "../../state/files/journal-file.ts";

/** The limits of one journal. A secondary that has missed more changes fetches the whole zone. */
const JOURNAL_BOUNDS: JournalBounds = { octetsMax: 16 * 1024 * 1024, versionsMax: 256 };

export interface ZoneVersions {
  /** Applies a change of the configuration. */
  wanted(changes: WantedChanges): void;
  /** Processes the publications since the last call, if there were any. */
  published(): void;
  /** The journal of a zone; null if it keeps none. */
  journalOf(apex: string): ZoneJournal | null;
  /** Returns the serial that was seen last, or null if the zone has not been seen with data. */
  serialOf(apex: string): number | null;
}

interface State {
  readonly context: TransferContext;
  readonly folder: string;
  readonly onSerial: (apex: string, serial: number, isFirst: boolean) => void;
  /**
   * The serial that was seen last, by apex, for every tracked zone. It is null until the zone is
   * seen with data.
   */
  readonly serials: Map<string, number | null>;
  /** The journals that have a file, or have had one (V3). */
  readonly journals: Map<string, ZoneJournal>;
  /**
   * By apex: the mark (digest) of a later version that has the same records as the last version in
   * the journal. In a signed zone, the signed variants of steered answers come and go without
   * changing what is transferred.
   */
  readonly sameAsEnd: Map<string, Uint8Array>;
  /** The apexes whose records have changed without a new serial (V4). */
  readonly ambiguous: Set<string>;
}

export function createZoneVersions(
  context: TransferContext,
  onSerial: State["onSerial"],
): ZoneVersions {
  const { watch, memory } = context;
  const folder = join(context.stateFolder, JOURNAL_FOLDER);
  const state: State = {
    context,
    folder,
    onSerial,
    serials: new Map(),
    journals: new Map(),
    sameAsEnd: new Map(),
    ambiguous: new Set(),
  };
  const { serials } = state;

  const checkChanged = (oldRoot: number, newRoot: number): void => {
    for (const name of listChangedZones(memory.table, oldRoot, newRoot)) {
      const apex = nameToText(name);
      if (serials.has(apex)) compareVersions(state, apex, oldRoot, newRoot);
    }
  };

  // Reads the first version of each zone that has not been seen with data. The root 0 stands for no
  // earlier table.
  const checkNew = (root: number, zones: readonly WantedZone[]): void => {
    for (const { apex } of zones)
      if (serials.get(apex) === null) compareVersions(state, apex, 0, root);
  };

  return {
    wanted({ removed, put, isWhole }) {
      for (const apex of removed) {
        dropJournal(state, apex);
        serials.delete(apex);
      }

      const hasFiles = existsSync(folder);
      for (const zone of put) trackZone(state, zone, hasFiles);
      // `isWhole` means that `put` has all zones, so any other journal file is left over.
      if (isWhole) sweepJournals(folder, [...state.journals.keys()]);
      // New zones are read from the current table, as at the start.
      if (serials.size > 0) watch.read((root) => checkNew(root, put));
    },
    published() {
      // `advance` passes the table of the last call and the present one. If no zone is tracked, the
      // old table need not be held.
      if (serials.size === 0) watch.release();
      else watch.advance(checkChanged);
    },
    serialOf: (apex) => serials.get(apex) ?? null,
    journalOf: (apex) => findJournal(state, apex),
  };
}

/**
 * Starts or stops tracking a zone, as its settings require. Its journal is opened if it has a file,
 * or removed if it is no longer needed.
 */
function trackZone(state: State, zone: WantedZone, hasFiles: boolean): void {
  const { serials, journals, folder } = state;
  const { apex } = zone;
  if (!isTransferredOrNotified(zone)) serials.delete(apex);
  else if (!serials.has(apex)) serials.set(apex, null);

  if (!keepsJournal(zone)) dropJournal(state, apex);
  else if (hasFiles && !journals.has(apex) && existsSync(journalPath(folder, apex))) {
    journals.set(apex, openZoneJournal(state.context, folder, apex));
  }
}

function dropJournal({ journals, sameAsEnd, ambiguous }: State, apex: string): void {
  ambiguous.delete(apex);
  sameAsEnd.delete(apex);
  journals.get(apex)?.restart();
  journals.delete(apex);
}

/**
 * Returns the journal of a zone, which is empty if the zone has not changed yet, or null if it
 * keeps none.
 */
function findJournal({ context, folder, journals }: State, apex: string): ZoneJournal | null {
  const zone = context.zoneOf(apex);
  if (zone === undefined || !keepsJournal(zone)) return null;
  return journals.get(apex) ?? openZoneJournal(context, folder, apex);
}

/**
 * Compares a zone in two versions of the table, updates its journal, and reports a new serial (V2).
 * An `oldRoot` of 0 means that there is no earlier version.
 */
function compareVersions(state: State, apex: string, oldRoot: number, newRoot: number): void {
  const { table } = state.context.memory;
  const name = nameFromText(apex)!;
  // The offsets of the zone's header in the two tables; 0 if a table lacks the zone.
  const ref = findZoneHeader(table, newRoot, name);
  const refBefore = findZoneHeader(table, oldRoot, name);
  const lastSerial = state.serials.get(apex) ?? null;

  // A zone without data has no serial. Its last serial and its journal are kept until it has data
  // again.
  if (ref === 0 || (ref === refBefore && lastSerial !== null) || !hasData(table, ref)) return;

  const journal = state.journals.get(apex);
  // With the previous version at hand, the journal gets the step. Without it, the journal stays
  // only if it already ends with the new version.
  if (lastSerial !== null && refBefore !== 0 && hasData(table, refBefore)) {
    extendJournal(state, apex, readZoneHeader(table, refBefore), readZoneHeader(table, ref));
  } else if (
    journal !== undefined &&
    !journalEndsAt(state, apex, journal, readZoneHeader(table, ref))
  ) {
    restartJournal(state, apex);
  }

  const serial = headerWord(table, ref, ZONE_SERIAL);
  state.serials.set(apex, serial);
  if (lastSerial !== serial) state.onSerial(apex, serial, lastSerial === null);
}

/**
 * Appends the step between two versions to the journal, or empties the journal if no valid step
 * exists (V1, V4).
 */
function extendJournal(state: State, apex: string, old: ZoneHeader, current: ZoneHeader): void {
  // Nothing is to do if the versions are equal, or the zone keeps no journal.
  const journal = sameOctets(computeMark(old), computeMark(current))
    ? null
    : findJournal(state, apex);
  if (journal === null) return;

  const { table } = state.context.memory;
  // The records of steered names and hints can change without a change of the table, unless they
  // are signed. A journal cannot follow such a zone.
  const canContinue =
    isWholeInTable(old) && isWholeInTable(current) && journalEndsAt(state, apex, journal, old);
  // A signed zone can get a new mark under the same serial although its transferred records stay.
  // The journal then stays valid; see `sameAsEnd`.
  const mayBeSame =
    current.serial === old.serial && hasOwnSignatures(current) && journal.entries.length > 0;
  if (canContinue && mayBeSame && haveSameRecords(table, old, current)) {
    state.sameAsEnd.set(apex, computeMark(current));
    return;
  }
  state.sameAsEnd.delete(apex);

  // Other records under the same serial make that serial ambiguous. The step from it to the next
  // serial is left out too (V4).
  const mayDiffer = () =>
    canContinue ? !haveSameRecords(table, old, current) : !isWholeInTable(old);
  if (current.serial === old.serial && mayDiffer()) state.ambiguous.add(apex);
  const wasAmbiguous = current.serial !== old.serial && state.ambiguous.delete(apex);
  const hasStep = canContinue && !wasAmbiguous && serialNewer(current.serial, old.serial);
  const step = hasStep ? computeZoneDifference(table, old, current) : null;
  if (step === null) {
    restartJournal(state, apex);
    return;
  }

  state.journals.set(apex, journal);
  journal.append(step, computeMark(current));
  state.context.count(COUNTER_JOURNAL_APPENDED);
}

function restartJournal({ context, journals }: State, apex: string): void {
  const journal = journals.get(apex);
  if (journal === undefined || journal.entries.length === 0) return;
  context.count(COUNTER_JOURNAL_RESTARTED);
  journal.restart();
}

function openZoneJournal(
  { count, log }: TransferContext,
  folder: string,
  apex: string,
): ZoneJournal {
  return openJournal(journalPath(folder, apex), JOURNAL_BOUNDS, (reason) => {
    count(COUNTER_JOURNAL_DAMAGED);
    log.warn({ zone: apex }, `journal: ${reason}`);
  });
}

function isTransferredOrNotified({ transfer }: WantedZone): boolean {
  const { allowTransfer, notify, notifyNs } = transfer;
  return allowTransfer.length > 0 || notify.length > 0 || notifyNs !== undefined;
}

function keepsJournal({ transfer, steered }: WantedZone): boolean {
  return transfer.allowTransfer.length > 0 && (!steered || transfer.steered === "flatten");
}

/** Whether a journal is empty or ends with this version (V1). */
function journalEndsAt(
  { sameAsEnd }: State,
  apex: string,
  journal: ZoneJournal,
  header: ZoneHeader,
): boolean {
  const last = journal.entries.at(-1);
  if (last === undefined) return true;
  return (
    last.to === header.serial && sameOctets(sameAsEnd.get(apex) ?? last.mark, computeMark(header))
  );
}

/** Computes the mark of a version: a short digest that is equal for versions with equal records. */
function computeMark({ shardDigests, denialDigests }: ZoneHeader): Uint8Array {
  return sha256(Buffer.concat([shardDigests, denialDigests])).subarray(0, MARK_SIZE);
}
