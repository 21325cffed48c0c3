// SPDX-License-Identifier: Apache-2.0
/**
 * The client side of a secondary zone: queries a primary for the SOA, and fetches the zone by AXFR
 * or IXFR.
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
  /** Called after each message of a transfer except the last. It may throw to end the transfer. */
  readonly onProgress?: (receiver: Readonly<Receiver>) => void;
  /**
   * A fast reader that may take runs of records of a whole zone, which then do not reach
   * `onRecord`.
   */
  readonly readRun?: ReadRun | undefined;
}

export const CLIENT_LIMITS: ClientLimits = {
  connectMs: 5000,
  idleMs: 30_000,
  /**
   * An hour is enough for 500 MB at 1 Mbit/s. A longer transfer would block one of the few slots
   * for transfers.
   */
  wholeMs: 3_600_000,
  // The most that a zone in memory, and the table, can hold.
  recordsMax: 100_000_000,
  octetsMax: 4 * 1024 ** 3,
};

export type SoaAnswer =
  | {
      readonly kind: "soa";
      readonly serial: number;
      readonly record: TransferRecord;
      /**
       * Seconds until the server's copy expires, from the EXPIRE option (RFC 7314); null if it
       * sends none.
       */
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

/**
 * A server without EDNS answers a query that has it with one of these codes, and is asked again
 * without EDNS (RFC 6891 §7).
 */
function indicatesNoEdns(rcode: number | undefined): boolean {
  return rcode === Rcode.FORMERR || rcode === Rcode.NOTIMP;
}

function readExpireOption({ edns }: Message): number | null {
  const option = edns?.options.find(({ code }) => code === EdnsOption.EXPIRE);
  return option?.data.length === 4 ? get32(option.data, 0) : null;
}

export async function askSoa(
  server: ZoneServer,
  apex: Uint8Array,
  limits: ClientLimits = CLIENT_LIMITS,
): Promise<SoaAnswer> {
  const answer = await askSoaOnce(server, apex, ASKS_EXPIRE, limits);
  const shouldRetry = answer.kind === "failed" && indicatesNoEdns(answer.rcode);
  return shouldRetry ? askSoaOnce(server, apex, null, limits) : answer;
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
    answer = readSoaAnswer(octets, id, apex);
    return true;
  });
  return failure === null ? answer : { kind: "failed", reason: failure.reason };
}

function readSoaAnswer(octets: Uint8Array, id: number, apex: Uint8Array): SoaAnswer {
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
  // The shortest SOA data has 22 octets: two root names and five numbers of 32 bits.
  if (soa === undefined || soa.rdata.length < 22) return failed("the answer has no SOA");

  const { ttl, rdata } = soa;
  return {
    kind: "soa",
    serial: soaSerial(rdata),
    record: { owner: apex, type: Type.SOA, ttl, rdata },
    left: readExpireOption(message),
  };
}

/**
 * Fetches a zone: by IXFR from the version with the SOA `currentSoa`, or by AXFR if that is null.
 * The records of a whole zone are passed to `onRecord` as they arrive. It must copy any that it
 * keeps, except the SOA.
 */
export async function fetchZone(
  server: ZoneServer,
  apex: Uint8Array,
  currentSoa: TransferRecord | null,
  onRecord: (record: TransferRecord) => void,
  limits: ClientLimits = CLIENT_LIMITS,
): Promise<Receipt> {
  let hasBegun = false;
  const passRecord = (record: TransferRecord): void => {
    hasBegun = true;
    onRecord(record);
  };

  const receipt = await fetchOnce(server, apex, currentSoa, ASKS_EXPIRE, passRecord, limits);
  // The records of a second attempt would be added to those of the first.
  const shouldRetry = !hasBegun && receipt.kind === "failed" && indicatesNoEdns(receipt.rcode);
  return shouldRetry ? fetchOnce(server, apex, currentSoa, null, onRecord, limits) : receipt;
}

async function fetchOnce(
  server: ZoneServer,
  apex: Uint8Array,
  currentSoa: TransferRecord | null,
  edns: Edns | null,
  onRecord: (record: TransferRecord) => void,
  limits: ClientLimits,
): Promise<Receipt> {
  const id = randomInt(0x1_0000);
  const type = currentSoa === null ? Type.AXFR : Type.IXFR;
  const serial = currentSoa === null ? 0 : soaSerial(currentSoa.rdata);
  const { recordsMax, octetsMax, readRun } = limits;
  const options = { apex, type, id, serial, recordsMax, octetsMax, onRecord, readRun };
  const receiver = createReceiver(options);

  let receipt: Receipt = { kind: "more" };
  const failure = await exchange(
    server,
    composeTransferQuery(apex, type, id, currentSoa, edns),
    limits,
    (octets) => {
      receipt = takeMessage(receiver, octets);
      if (receipt.kind === "more") limits.onProgress?.(receiver);
      return receipt.kind === "failed" ? "unwanted" : receipt.kind !== "more";
    },
  );

  // The assignment in the callback is not seen by the compiler's flow analysis.
  const lastReceipt = receipt as Receipt;
  if (failure !== null) {
    const { kind, reason } = failure;
    return {
      kind: "failed",
      reason,
      rcode: Rcode.NOERROR,
      ...(kind === "cut-short" && { isCutShort: true }),
    };
  }
  if (lastReceipt.kind === "more")
    return { kind: "failed", reason: "the transfer ended early", rcode: Rcode.NOERROR };
  return lastReceipt.kind === "failed" ? lastReceipt : { ...lastReceipt, left: receiver.left };
}

/** For IXFR, the current SOA goes into the authority section (RFC 1995 §3). */
function composeTransferQuery(
  apex: Uint8Array,
  type: number,
  id: number,
  currentSoa: TransferRecord | null,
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
    authorities: currentSoa === null ? [] : [{ ...currentSoa, class: Class.IN }],
  });
}
