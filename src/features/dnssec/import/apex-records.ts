// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the records at a zone's apex that show how it is signed (`TYPES` and their RRSIGs), for
 * `azimuth dnssec import`. They come from the former signer by DNS, or from the text of a signed
 * zone.
 */
import { randomInt } from "node:crypto";
import { errorsOf, mainFault } from "../../../base/common/faults.ts";
import { composeQuery } from "../../../dns/protocol/compose.ts";
import { Rcode, rcodeText, Type } from "../../../dns/protocol/iana.ts";
import { isMessage, type Message, readMessage } from "../../../dns/protocol/message.ts";
import { equalName, lowerName } from "../../../dns/protocol/names.ts";
import { get16 } from "../../../dns/protocol/sink.ts";
import { recordOwner, recordRdata, recordTtl, recordType } from "../../../dns/zone/records.ts";
import { scanZone } from "../../../dns/zone/scan.ts";
import { soaSerial } from "../../../dns/zone/serial.ts";
import type { ZoneValue } from "../../../dns/zone/value.ts";
import { exchange } from "../../../runtime/net/exchange.ts";
import { CLIENT_LIMITS } from "../../../runtime/net/zone-client.ts";
import type { ServerAddress } from "../../../steering/resource/server-address.ts";
import { readFileHead } from "./key-files.ts";

export interface ApexRecord {
  readonly owner: Uint8Array;
  readonly type: number;
  readonly ttl: number;
  readonly rdata: Uint8Array;
}

const TYPES: readonly number[] = [Type.SOA, Type.DNSKEY, Type.CDS, Type.CDNSKEY, Type.NSEC3PARAM];
const LIMITS = { ...CLIENT_LIMITS, idleMs: 5000, wholeMs: 5000 };
/** How much of a zone file is read to find its SOA, which comes first. Bytes. */
const HEAD_SIZE = 16 * 1024;

function isWanted({ owner, type, rdata }: ApexRecord, apex: Uint8Array): boolean {
  const coveredType = type === Type.RRSIG ? get16(rdata, 0) : type;
  return TYPES.includes(coveredType) && equalName(lowerName(owner), apex);
}

function listApexRecords(zone: ZoneValue): ApexRecord[] {
  const records: ApexRecord[] = [];
  for (let i = 0; i < zone.recordCount; i += 1) {
    const [owner, type] = [recordOwner(zone, i), recordType(zone, i)];
    const record = { owner, type, ttl: recordTtl(zone, i), rdata: recordRdata(zone, i) };
    if (isWanted(record, zone.apex)) records.push(record);
  }
  return records;
}

/**
 * Parses the text of a zone. A string result is the error. It quotes nothing, because a private key
 * may have been given by mistake.
 */
export function parseApexRecords(apex: Uint8Array, text: Uint8Array): ApexRecord[] | string {
  if (text[0] === 0 && text[1] === 0) {
    return "it is in the raw format of BIND: name the server, or convert it with named-compilezone";
  }

  const { value, faults } = scanZone(text, { apex, file: "" });
  const error = mainFault(errorsOf(faults));
  return error
    ? `line ${error.place.line} is not valid in a zone file (${error.key})`
    : listApexRecords(value);
}

/**
 * Queries a server, over TCP so that no answer is truncated. A string result is the reason for a
 * failure.
 */
export async function queryApexRecords(
  apex: Uint8Array,
  address: ServerAddress,
): Promise<ApexRecord[] | string> {
  const remote = { id: "", addresses: [address], key: null, source: null, tls: null };
  const records: ApexRecord[] = [];

  for (const type of TYPES) {
    const id = randomInt(0x1_0000);
    const query = composeQuery({ name: apex, type, id, edns: { dnssecOk: true } });
    let reply = null as Message | null;
    const failure = await exchange({ remote, key: null }, query, LIMITS, (octets) => {
      const message = readMessage(octets);
      if (isMessage(message) && message.id === id) reply = message;
      return true;
    });

    if (reply === null) return failure?.reason ?? "its answer is malformed";
    if (reply.rcode !== Rcode.NOERROR) return `it returns ${rcodeText(reply.rcode)} for the zone`;
    if (!reply.aa) return "it is not authoritative for the zone";
    records.push(...reply.answers.filter((record) => isWanted(record, apex)));
  }
  return records;
}

/**
 * Reads the serial of an unsigned zone file. Null if it cannot be found, or if the file is signed,
 * because that file will not be the one that is used.
 */
export function readSourceSerial(apex: Uint8Array, file: string): number | null {
  try {
    const head = readFileHead(file, HEAD_SIZE);
    const lines = head.length < HEAD_SIZE ? head : head.subarray(0, head.lastIndexOf("\n") + 1);
    const records = listApexRecords(scanZone(lines, { apex, file }).value);
    const soa = records.find(({ type }) => type === Type.SOA);
    return soa && records.every(({ type }) => type !== Type.RRSIG) ? soaSerial(soa.rdata) : null;
  } catch {
    return null;
  }
}
