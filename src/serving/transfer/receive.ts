// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the messages of an incoming transfer, one by one. The result is a whole zone, the steps
 * from our version to the newest, or the information that ours is the newest.
 *
 *   AXFR   SOA, all other records, SOA                                       RFC 5936 §2.2
 *   IXFR   newest SOA, then for each step: old SOA, removed records, new SOA, added records;
 *          newest SOA. Or the newest SOA alone, or the form of AXFR.         RFC 1995 §4
 *
 * The second record of an IXFR shows its form, so nothing is decided before that record has
 * arrived.
 *
 * Invariants
 *   R1  The result does not depend on how records are divided into messages.
 *   R2  Only data of class IN is accepted, and an SOA only at the apex. Records outside of the zone
 *       are passed on: the zone check leaves them out and reports them, as for a file. The same
 *       holds for records with invalid RDATA. But steps that refer to such a record FAIL, and the
 *       whole zone is transferred.
 *   R3  After DONE or FAILED nothing is accepted. Data that would exceed a limit FAILS before it is
 *       stored. Records that were handed on before FAILED mean nothing.
 *
 * Signatures of messages were checked before (RFC 8945 §5.3.1).
 */
import {
  Class,
  EdnsOption,
  isMetaType,
  Opcode,
  Rcode,
  rcodeText,
  Type,
  typeText,
} from "../../dns/protocol/iana.ts";
import {
  isMessage,
  lendAnswers,
  type Message,
  type ReadRun,
  type ResourceRecord,
} from "../../dns/protocol/message.ts";
import { equalName, lowerInPlace, lowerName, nameToText } from "../../dns/protocol/names.ts";
import { servesAsOpaque, validRdata } from "../../dns/protocol/rdata.ts";
import { get32 } from "../../dns/protocol/sink.ts";
import { TTL_MAX } from "../../dns/zone/records.ts";
import { serialNewer, soaSerial } from "../../dns/zone/serial.ts";

/** One record of a transfer; owner in lower case. */
export interface TransferRecord {
  readonly owner: Uint8Array;
  readonly type: number;
  readonly ttl: number;
  readonly rdata: Uint8Array;
}

/** From one version to the next. The SOA of each is among neither list. */
export interface TransferStep {
  readonly from: TransferRecord;
  readonly to: TransferRecord;
  readonly removed: TransferRecord[];
  readonly added: TransferRecord[];
}

export interface ReceiverOptions {
  /** Lower case. */
  readonly apex: Uint8Array;
  readonly type: typeof Type.AXFR | typeof Type.IXFR;
  /** Of the query. */
  readonly id: number;
  /** The serial that an IXFR asked from; ignored for AXFR. */
  readonly serial: number;
  readonly recordsMax: number;
  /** Of all messages together. */
  readonly octetsMax: number;
  /**
   * Takes the records of a whole zone but the last SOA, as they come, the SOA first. The octets of all
   * others may be overwritten after the call.
   */
  readonly onRecord: (record: TransferRecord) => void;
  /** May take records of a whole zone in the place of `onRecord`, but only those that R2 accepts, and no SOA. */
  readonly readRun?: ReadRun | undefined;
}

export type Receipt =
  | { readonly kind: "more" }
  | {
      readonly kind: "failed";
      readonly reason: string;
      readonly rcode: number;
      /** A reused connection has ended in the middle of the answer. */
      readonly isCutShort?: true;
    }
  /** All records of a zone were handed to onRecord. */
  | { readonly kind: "whole"; readonly serial: number; readonly left?: number | null }
  | {
      readonly kind: "steps";
      readonly steps: readonly TransferStep[];
      readonly left?: number | null;
    }
  /** The server has nothing newer; or, over UDP, the answer did not fit (RFC 1995 §4). */
  | { readonly kind: "current"; readonly serial: number; readonly left?: number | null };

type Phase = "first" | "second" | "whole" | "removing" | "adding" | "ended";

export interface Receiver {
  readonly options: ReceiverOptions;
  phase: Phase;
  /** Seconds for which the server trusts its zone, of EXPIRE (RFC 7314 §4); null if it is silent. */
  left: number | null;
  /** The SOA of the newest version. */
  newest: TransferRecord | null;
  readonly steps: TransferStep[];
  records: number;
  octets: number;
  messages: number;
}

export function createReceiver(options: ReceiverOptions): Receiver {
  return {
    options,
    phase: "first",
    newest: null,
    steps: [],
    records: 0,
    octets: 0,
    messages: 0,
    left: null,
  };
}

const MORE: Receipt = { kind: "more" };

/** Takes the next message. Anything but MORE is final. */
export function takeMessage(r: Receiver, octets: Uint8Array): Receipt {
  r.octets += octets.length;
  if (r.octets > r.options.octetsMax)
    return failed(r, `the transfer has more than ${r.options.octetsMax} bytes`);
  let reason = null as string | null;
  const take = (record: ResourceRecord): void => {
    reason ??= takeRecord(r, record);
  };
  const readRun: ReadRun = (_, at, left) => {
    const isOpen = reason === null && r.phase === "whole";
    const countMax = isOpen ? Math.min(left, r.options.recordsMax - r.records) : 0;
    const run = r.options.readRun?.(octets, at, countMax) ?? { count: 0, end: at };
    r.records += run.count;
    return run;
  };
  const message = lendAnswers(octets, r.phase === "whole" ? { take, readRun } : null);
  if (!isMessage(message)) return failed(r, `malformed: ${message.error}`);
  const wrong = checkHead(r, message);
  if (wrong !== null) return failed(r, wrong, message.rcode);
  r.messages += 1;
  const expire = message.edns?.options.find(({ code }) => code === EdnsOption.EXPIRE);
  if (expire?.data.length === 4) r.left = get32(expire.data, 0);
  for (const record of message.answers) take(record);
  if (reason !== null) return failed(r, reason);
  if (r.messages === 1 && message.answers.length === 0) return failed(r, "the answer has no SOA");
  return receiptOf(r);
}

function receiptOf(r: Receiver): Receipt {
  if (r.phase === "ended") {
    if (r.steps.length > 0) return { kind: "steps", steps: r.steps };
    return { kind: "whole", serial: serialOf(r.newest!) };
  }
  // A SOA alone in the first message says that there is nothing newer: nobody sends less at once.
  if (r.phase === "second" && r.options.type === Type.IXFR && r.messages === 1) {
    const serial = serialOf(r.newest!);
    if (!serialNewer(serial, r.options.serial)) return { kind: "current", serial };
  }
  return MORE;
}

function failed(r: Receiver, reason: string, rcode: number = Rcode.NOERROR): Receipt {
  r.phase = "ended";
  return { kind: "failed", reason, rcode };
}

/** RFC 5936 §2.2.1, §2.2.2; null if all is as it should be. */
function checkHead(r: Receiver, m: Message): string | null {
  const { apex, type, id } = r.options;
  if (m.id !== id) return "the answer belongs to another query";
  if (!m.qr || m.opcode !== Opcode.QUERY) return "the message is not an answer to a query";
  if (m.rcode !== Rcode.NOERROR) return `the server returned ${rcodeText(m.rcode)}`;
  if (m.tc) return "the message is truncated";
  const [question] = m.questions;
  // Only the first message must repeat the question.
  if (question === undefined)
    return r.messages === 0 ? "the answer does not repeat the question" : null;
  const same = equalName(lowerName(question.name), apex) && question.type === type;
  return m.questions.length === 1 && same ? null : "the answer is for another question";
}

/** Null if the record is as it should be. */
function takeRecord(r: Receiver, given: ResourceRecord): string | null {
  const { apex, recordsMax } = r.options;
  if (r.phase === "ended") return "there are records after the last SOA";
  r.records += 1;
  if (r.records > recordsMax) return `the transfer has more than ${recordsMax} records`;
  const { owner } = given;
  lowerInPlace(owner, 0, owner.length);
  const record = { owner, type: given.type, ttl: ttlOf(given.ttl), rdata: given.rdata };
  if (given.class !== Class.IN || isMetaType(given.type))
    return "a record does not belong to the zone";
  const isSoa = given.type === Type.SOA;
  if (isSoa && !equalName(owner, apex))
    return `there is an SOA below the apex, at ${nameToText(owner)}`;
  if (isSoa && given.rdata.length < 22) return "the SOA is invalid";
  return isSoa ? takeSoa(r, record) : takeOther(r, record);
}

function takeSoa(r: Receiver, soa: TransferRecord): string | null {
  const step = r.steps.at(-1);
  switch (r.phase) {
    case "first":
      r.newest = soa;
      r.phase = "second";
      return null;
    case "second":
      if (serialOf(soa) === serialOf(r.newest!)) {
        // A zone of nothing but a SOA.
        r.options.onRecord(r.newest!);
        r.phase = "ended";
        return null;
      }
      if (r.options.type === Type.AXFR) return "the transfer has two different SOAs";
      if (serialOf(soa) !== r.options.serial)
        return "the IXFR differences do not begin at our serial";
      return beginStep(r, soa);
    case "whole":
      if (serialOf(soa) !== serialOf(r.newest!)) return "the transfer has two different SOAs";
      r.phase = "ended";
      return null;
    case "removing":
      r.steps[r.steps.length - 1] = { ...step!, to: soa };
      r.phase = "adding";
      return null;
    case "adding":
      if (serialOf(soa) !== serialOf(step!.to)) return "the differences are not consecutive";
      if (serialOf(soa) !== serialOf(r.newest!)) return beginStep(r, soa);
      r.phase = "ended";
      return null;
    default:
      return "there are records after the last SOA";
  }
}

function beginStep(r: Receiver, from: TransferRecord): null {
  r.steps.push({ from, to: from, removed: [], added: [] });
  r.phase = "removing";
  return null;
}

function takeOther(r: Receiver, record: TransferRecord): string | null {
  if (r.phase === "first") return "the first record is not an SOA";
  if (r.phase === "second") {
    r.options.onRecord(r.newest!);
    r.phase = "whole";
  }
  if (r.phase === "whole") {
    r.options.onRecord(record);
    return null;
  }
  const { owner, type, rdata } = record;
  if (!validRdata(type, rdata) && !servesAsOpaque(type, rdata)) {
    return `the differences have a malformed record, ${nameToText(owner)} ${typeText(type)}`;
  }
  if (r.phase === "removing") r.steps.at(-1)!.removed.push(record);
  else r.steps.at(-1)!.added.push(record);
  return null;
}

function serialOf({ rdata }: TransferRecord): number {
  return soaSerial(rdata);
}

/** RFC 2181 §8. */
function ttlOf(ttl: number): number {
  return ttl > TTL_MAX ? 0 : ttl;
}
