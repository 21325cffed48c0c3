// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the journal of dynamic updates that an earlier release has left beside a zone, so that its
 * changes are served on top of the zone file. Each update is one "step": the records removed and
 * added between two SOAs. This lasts until src/features/takeover has imported the journal into the
 * store, which may take long on a read-only disk, without a majority, or on a follower.
 */

import { sameOctets } from "../../base/common/octets.ts";
import { sha256 } from "../../base/system/digest.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { soaSerial, soaWithSerial } from "../../dns/zone/serial.ts";
import { condenseSteps } from "../../serving/transfer/difference.ts";
import type { TransferRecord, TransferStep } from "../../serving/transfer/receive.ts";
import { readUpdates, serialWithUpdates, type UpdateLog } from "../../serving/transfer/updates.ts";
import { readUpdatesFile } from "../../state/files/updates-file.ts";
import {
  isSignedFile,
  listFileRRsetsAt,
  type ScannedFile,
} from "../../state/merge/records/judge.ts";
import type { OwnerChanges } from "../../state/store/journal-merge.ts";
import {
  countImportedSteps,
  createJournalMark,
  type FoundJournal,
  type JournalMark,
} from "../../state/store/journal-rows.ts";
import type { StoreReader } from "../../state/store/reader.ts";

export interface ReadJournal {
  readonly log: UpdateLog;
  readonly octets: Uint8Array;
  /** Identifies the journal in the store, which records how much of it is imported. */
  readonly mark: JournalMark;
}

/**
 * Returns null if there is no journal, or the reason if it is damaged. Throws errors of the file
 * system.
 */
export function readJournal(path: string): ReadJournal | string | null {
  const octets = readUpdatesFile(path);
  if (octets === null) return null;

  const log = readUpdates(octets, sha256);
  if (typeof log === "string") return log;
  return { log, octets, mark: createJournalMark(octets, log.size, log.steps.length) };
}

/**
 * Returns in `rest` the changes of the journal that neither the store nor the file has yet, or null
 * if there are none. `file.digest` is the digest of the zone file in hex, as the store keeps it.
 * Throws if the store cannot be read.
 */
export function findUnimportedJournalChanges(
  reader: StoreReader,
  { log, octets, mark }: ReadJournal,
  file: ScannedFile & { readonly apex: string; readonly digest: string },
): FoundJournal {
  const { apex, digest } = file;
  const steps = log.steps.slice(countImportedSteps(reader, apex, octets));
  const soa = listFileRRsetsAt(file, file.value.apex).find(({ type }) => type === Type.SOA);
  const digestOctets = Buffer.from(digest, "hex");
  // A flush has written all updates into this very file.
  const isFlushed = log.flushed !== null && sameOctets(log.flushed, digestOctets);

  // Without an SOA there is no serial to go on from. The check of the zone reports that.
  if (steps.length === 0 || isFlushed || soa === undefined) return { mark, rest: null };

  const inFile = { digest, serial: soaSerial(soa.rdatas[0]!), isSigned: isSignedFile(file) };
  const serial = serialWithUpdates(log, digestOctets, inFile.serial);
  return {
    mark,
    rest: { apex, file: inFile, serial, owners: groupChangesByOwner(file, condenseSteps(steps)) },
  };
}

/**
 * Groups the net difference of the journal by owner and type, beside the RRsets that the file has
 * for each owner.
 */
function groupChangesByOwner(file: ScannedFile, net: TransferStep): OwnerChanges[] {
  // `from` and `to` are the SOA before and after. They count as a change only if they differ in
  // more than the serial, which the copies lack.
  const [from, to] = [net.from, net.to].map(copyRecord) as [TransferRecord, TransferRecord];
  const isSameSoa = from.ttl === to.ttl && sameOctets(from.rdata, to.rdata);

  const records = [
    ...[...net.removed, ...(isSameSoa ? [] : [from])].map((record) => ({
      ...copyRecord(record),
      isAdded: false,
    })),
    ...[...net.added, ...(isSameSoa ? [] : [to])].map((record) => ({
      ...copyRecord(record),
      isAdded: true,
    })),
  ];

  return [...Map.groupBy(records, ({ owner }) => nameToText(owner)).values()].map(
    (ownerRecords) => {
      const { owner } = ownerRecords[0]!;
      const inFile = listFileRRsetsAt(file, owner).map(({ type, ttl, rdatas }) => {
        return { owner, type, ttl, rdatas: rdatas.map((rdata) => copyRdata(type, rdata)) };
      });
      const changes = [...Map.groupBy(ownerRecords, ({ type }) => type)].map(
        ([type, typeRecords]) => ({
          type,
          removed: typeRecords.filter(({ isAdded }) => !isAdded).map(({ rdata }) => rdata),
          added: typeRecords.filter(({ isAdded }) => isAdded).map(({ rdata }) => rdata),
          ttl: typeRecords.findLast(({ isAdded }) => isAdded)?.ttl ?? null,
        }),
      );
      return { owner, inFile, changes };
    },
  );
}

function copyRecord({ owner, type, ttl, rdata }: TransferRecord): TransferRecord {
  return { owner: new Uint8Array(owner), type, ttl, rdata: copyRdata(type, rdata) };
}

/**
 * Copies the data, because a view would carry its whole buffer to the control thread. An SOA gets
 * serial 0, as in rows.
 */
function copyRdata(type: number, rdata: Uint8Array): Uint8Array {
  const copy = new Uint8Array(rdata);
  return type === Type.SOA ? soaWithSerial(copy, 0) : copy;
}
