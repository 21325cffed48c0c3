// SPDX-License-Identifier: Apache-2.0
/** Groups the net difference of a journal by owner and type, beside the RRsets of the zone file. */
import { sameOctets } from "../../base/common/octets.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { soaWithSerial } from "../../dns/zone/serial.ts";
import type { TransferRecord, TransferStep } from "../../serving/transfer/receive.ts";
import { listFileRRsetsAt, type ScannedFile } from "../../state/merge/records/zone-file.ts";
import type { OwnerChanges } from "./merge-owner.ts";

export function groupChangesByOwner(file: ScannedFile, net: TransferStep): OwnerChanges[] {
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

/** An SOA gets serial 0, as in rows. */
function copyRdata(type: number, rdata: Uint8Array): Uint8Array {
  const copy = new Uint8Array(rdata);
  return type === Type.SOA ? soaWithSerial(copy, 0) : copy;
}
