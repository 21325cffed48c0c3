// SPDX-License-Identifier: Apache-2.0
/**
 * Serves the journal of a released version on top of a zone, until src/features/takeover has put it into
 * the store. On a read-only disk, without a majority and on a follower that may take long.
 */

import { sameOctets } from "../../base/common/octets.ts";
import { sha256 } from "../../base/system/digest.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { soaSerial, soaWithSerial } from "../../dns/zone/serial.ts";
import { condense } from "../../serving/transfer/difference.ts";
import type { TransferRecord, TransferStep } from "../../serving/transfer/receive.ts";
import { readUpdates, serialWithUpdates, type UpdateLog } from "../../serving/transfer/updates.ts";
import { readUpdatesFile } from "../../state/files/updates-file.ts";
import { isSignedFile, rrsetsAt, type ScannedFile } from "../../state/merge/records/judge.ts";
import type { OwnerChanges } from "../../state/store/journal-merge.ts";
import {
  type FoundJournal,
  type JournalMark,
  markOf,
  stepsTaken,
} from "../../state/store/journal-rows.ts";
import type { StoreReader } from "../../state/store/reader.ts";

export interface ReadJournal {
  readonly log: UpdateLog;
  readonly octets: Uint8Array;
  readonly mark: JournalMark;
}

/** Null if there is none; a text if it is damaged. Throws errors of the file system. */
export function readJournal(path: string): ReadJournal | string | null {
  const octets = readUpdatesFile(path);
  if (octets === null) return null;
  const log = readUpdates(octets, sha256);
  if (typeof log === "string") return log;
  return { log, octets, mark: markOf(octets, log.size, log.steps.length) };
}

/** `file.digest`: as in a FileRow. Throws if the store cannot be read. */
export function restOfJournal(
  reader: StoreReader,
  { log, octets, mark }: ReadJournal,
  file: ScannedFile & { readonly apex: string; readonly digest: string },
): FoundJournal {
  const { apex, digest } = file;
  const steps = log.steps.slice(stepsTaken(reader, apex, octets));
  const soa = rrsetsAt(file, file.value.apex).find(({ type }) => type === Type.SOA);
  const digestOctets = Buffer.from(digest, "hex");
  const isFlushed = log.flushed !== null && sameOctets(log.flushed, digestOctets);
  // The check of the zone reports a missing SOA.
  if (steps.length === 0 || isFlushed || soa === undefined) return { mark, rest: null };
  const inFile = { digest, serial: soaSerial(soa.rdatas[0]!), isSigned: isSignedFile(file) };
  const serial = serialWithUpdates(log, digestOctets, inFile.serial);
  return { mark, rest: { apex, file: inFile, serial, owners: ownersOf(file, condense(steps)) } };
}

function ownersOf(file: ScannedFile, net: TransferStep): OwnerChanges[] {
  const [from, to] = [net.from, net.to].map(plain) as [TransferRecord, TransferRecord];
  const isSameSoa = from.ttl === to.ttl && sameOctets(from.rdata, to.rdata);
  const records = [
    ...[...net.removed, ...(isSameSoa ? [] : [from])].map((one) => ({
      ...plain(one),
      isAdded: false,
    })),
    ...[...net.added, ...(isSameSoa ? [] : [to])].map((one) => ({ ...plain(one), isAdded: true })),
  ];
  return [...Map.groupBy(records, ({ owner }) => nameToText(owner)).values()].map((own) => {
    const { owner } = own[0]!;
    const inFile = rrsetsAt(file, owner).map(({ type, ttl, rdatas }) => {
      return { owner, type, ttl, rdatas: rdatas.map((rdata) => copyOf(type, rdata)) };
    });
    const changes = [...Map.groupBy(own, ({ type }) => type)].map(([type, all]) => ({
      type,
      removed: all.filter(({ isAdded }) => !isAdded).map(({ rdata }) => rdata),
      added: all.filter(({ isAdded }) => isAdded).map(({ rdata }) => rdata),
      ttl: all.findLast(({ isAdded }) => isAdded)?.ttl ?? null,
    }));
    return { owner, inFile, changes };
  });
}

function plain({ owner, type, ttl, rdata }: TransferRecord): TransferRecord {
  return { owner: new Uint8Array(owner), type, ttl, rdata: copyOf(type, rdata) };
}

/** A view would take all of its buffer to the control thread. Rows have no serial. */
function copyOf(type: number, rdata: Uint8Array): Uint8Array {
  const copy = new Uint8Array(rdata);
  return type === Type.SOA ? soaWithSerial(copy, 0) : copy;
}
