// SPDX-License-Identifier: Apache-2.0
/**
 * Asks other name servers for the SOA of a zone, and for the whole zone.
 *
 * It always uses TCP, or TLS if configured (RFC 9103): a secondary asks rarely, a transfer needs
 * TCP anyway, and over UDP an attacker could guess the id.
 */
import { randomInt } from "node:crypto";
import { composeMessage, composeQuery } from "../../dns/protocol/compose.ts";
import { Class, EdnsOption, Rcode, rcodeText, Type } from "../../dns/protocol/iana.ts";
import {
  type Edns,
  isMessage,
  type Message,
  type ReadRun,
  readMessage,
} from "../../dns/protocol/message.ts";
import { equalName, lowerName } from "../../dns/protocol/names.ts";
import { get32 } from "../../dns/protocol/sink.ts";
import { soaSerial } from "../../dns/zone/serial.ts";
import {
  createReceiver,
  type Receipt,
  type Receiver,
  type TransferRecord,
  takeMessage,
} from "../../serving/transfer/receive.ts";
import { type Deadlines, exchange, type ZoneServer } from "./exchange.ts";

export interface ClientLimits extends Deadlines {
  readonly recordsMax: number;
  readonly octetsMax: number;
  /** Called after each message of a transfer that goes on. It may throw to end the transfer. */
  readonly onProgress?: (receiver: Readonly<Receiver>) => void;
  /** As in the options of a receiver. */
  readonly readRun?: ReadRun | undefined;
}

export const CLIENT_LIMITS: ClientLimits = {
  // An hour is enough for 500 MB at 1 Mbit/s; what takes longer keeps one of few places from others.
  connectMs: 5000,
  idleMs: 30_000,
  wholeMs: 3_600_000,
  // As many as a zone value can hold, and the table.
  recordsMax: 100_000_000,
  octetsMax: 4 * 1024 ** 3,
};

export type SoaAnswer =
  | {
      readonly kind: "soa";
      readonly serial: number;
      readonly record: TransferRecord;
      /** Seconds, of EXPIRE (RFC 7314); null if the server sends none. */
      readonly left: number | null;
    }
  | { readonly kind: "failed"; readonly reason: string; readonly rcode?: number };

/** An empty EXPIRE option asks a server when its copy expires (RFC 7314 §4). */
const ASKS_EXPIRE: Edns = {
  payload: 1232,
  version: 0,
  dnssecOk: false,
  options: [{ code: EdnsOption.EXPIRE, data: new Uint8Array(0) }],
};

/** A server without EDNS refuses it, and is asked again without (RFC 6891 §7). */
function knowsNoEdns(rcode: number | undefined): boolean {
  return rcode === Rcode.FORMERR || rcode === Rcode.NOTIMP;
}

function leftOf({ edns }: Message): number | null {
  const option = edns?.options.find(({ code }) => code === EdnsOption.EXPIRE);
  return option?.data.length === 4 ? get32(option.data, 0) : null;
}

/** The serial that the server has. */
export async function askSoa(
  server: ZoneServer,
  apex: Uint8Array,
  limits: ClientLimits = CLIENT_LIMITS,
): Promise<SoaAnswer> {
  const answer = await askSoaOnce(server, apex, ASKS_EXPIRE, limits);
  const again = answer.kind === "failed" && knowsNoEdns(answer.rcode);
  return again ? askSoaOnce(server, apex, null, limits) : answer;
}

async function askSoaOnce(
  server: ZoneServer,
  apex: Uint8Array,
  edns: Edns | null,
  limits: ClientLimits,
): Promise<SoaAnswer> {
  const id = randomInt(0x1_0000);
  const query = composeQuery({
    name: apex,
    type: Type.SOA,
    id,
    ...(edns === null ? {} : { edns }),
  });
  let answer: SoaAnswer = { kind: "failed", reason: "no answer" };
  const failure = await exchange(server, query, limits, (octets) => {
    answer = soaOf(octets, id, apex);
    return true;
  });
  return failure === null ? answer : { kind: "failed", reason: failure.reason };
}

function soaOf(octets: Uint8Array, id: number, apex: Uint8Array): SoaAnswer {
  const failed = (reason: string, rcode: number = Rcode.NOERROR): SoaAnswer => {
    return { kind: "failed", reason, rcode };
  };
  const message = readMessage(octets);
  if (!isMessage(message)) return failed(`malformed: ${message.error}`);
  if (message.id !== id || !message.qr) return failed("the answer is for another query");
  const { rcode } = message;
  if (rcode !== Rcode.NOERROR) return failed(`the server returned ${rcodeText(rcode)}`, rcode);
  if (!message.aa) return failed("the server is not authoritative for the zone");
  const soa = message.answers.find(
    ({ owner, type }) => type === Type.SOA && equalName(lowerName(owner), apex),
  );
  if (soa === undefined || soa.rdata.length < 22) return failed("the answer has no SOA");
  const { ttl, rdata } = soa;
  return {
    kind: "soa",
    serial: soaSerial(rdata),
    record: { owner: apex, type: Type.SOA, ttl, rdata },
    left: leftOf(message),
  };
}

/**
 * Fetches a zone: as steps from the version whose SOA is `have`, or, without, as a whole. Records of
 * a whole zone are handed to `onRecord` as they come; it must copy what it keeps, except for the SOA.
 */
export async function fetchZone(
  server: ZoneServer,
  apex: Uint8Array,
  have: TransferRecord | null,
  onRecord: (record: TransferRecord) => void,
  limits: ClientLimits = CLIENT_LIMITS,
): Promise<Receipt> {
  let hasBegun = false;
  const take = (record: TransferRecord): void => {
    hasBegun = true;
    onRecord(record);
  };
  const receipt = await fetchOnce(server, apex, have, ASKS_EXPIRE, take, limits);
  // The records of a second attempt would be added to those of the first.
  const again = !hasBegun && receipt.kind === "failed" && knowsNoEdns(receipt.rcode);
  return again ? fetchOnce(server, apex, have, null, onRecord, limits) : receipt;
}

async function fetchOnce(
  server: ZoneServer,
  apex: Uint8Array,
  have: TransferRecord | null,
  edns: Edns | null,
  onRecord: (record: TransferRecord) => void,
  limits: ClientLimits,
): Promise<Receipt> {
  const id = randomInt(0x1_0000);
  const type = have === null ? Type.AXFR : Type.IXFR;
  const serial = have === null ? 0 : soaSerial(have.rdata);
  const { recordsMax, octetsMax, readRun } = limits;
  const options = { apex, type, id, serial, recordsMax, octetsMax, onRecord, readRun };
  const receiver = createReceiver(options);
  let receipt: Receipt = { kind: "more" };
  const failure = await exchange(
    server,
    transferQuery(apex, type, id, have, edns),
    limits,
    (octets) => {
      receipt = takeMessage(receiver, octets);
      if (receipt.kind === "more") limits.onProgress?.(receiver);
      return receipt.kind === "failed" ? "unwanted" : receipt.kind !== "more";
    },
  );
  // The assignment in the callback is not seen by the compiler's flow analysis.
  const last = receipt as Receipt;
  if (failure !== null) {
    const { kind, reason } = failure;
    return {
      kind: "failed",
      reason,
      rcode: Rcode.NOERROR,
      ...(kind === "cut-short" && { isCutShort: true }),
    };
  }
  if (last.kind === "more")
    return { kind: "failed", reason: "the transfer ended early", rcode: Rcode.NOERROR };
  return last.kind === "failed" ? last : { ...last, left: receiver.left };
}

/** RFC 1995 §3: the SOA that we have stands in the authority section. */
function transferQuery(
  apex: Uint8Array,
  type: number,
  id: number,
  have: TransferRecord | null,
  edns: Edns | null,
): Uint8Array {
  return composeMessage({
    id,
    qr: false,
    opcode: 0,
    aa: false,
    tc: false,
    rd: false,
    ra: false,
    ad: false,
    cd: false,
    rcode: 0,
    edns,
    answers: [],
    additionals: [],
    questions: [{ name: apex, type, class: Class.IN }],
    authorities: have === null ? [] : [{ ...have, class: Class.IN }],
  });
}
