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
 *       are passed on, and so are those of a whole zone with invalid RDATA: the zone check leaves
 *       them out and reports them, as for a file. Invalid RDATA in a step fails the transfer, and
 *       the whole zone is transferred instead.
 *   R3  After the end or a failure nothing is accepted. A transfer that would exceed a limit fails
 *       before the data is stored. Records that were handed on before a failure must be discarded.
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
  type Message,
  type ReadRun,
  type ResourceRecord,
  readMessageStreamingAnswers,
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

/**
 * One step of an IXFR. `from` and `to` are the SOAs of the old and the new version; neither is in
 * `removed` or `added`.
 */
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
  /** The message id of the query. */
  readonly id: number;
  /** The serial that an IXFR asked from; ignored for AXFR. */
  readonly serial: number;
  readonly recordsMax: number;
  /** The limit for all messages together. */
  readonly octetsMax: number;
  /**
   * Receives the records of a whole zone as they arrive: the first SOA and all others, but not the
   * closing SOA. Except for the SOA, their octets may be overwritten after the call.
   */
  readonly onRecord: (record: TransferRecord) => void;
  /**
   * A fast path for a whole zone: it reads several consecutive records (a "run") straight from the
   * message, in place of `onRecord`. It must take only valid records (R2), and no SOA.
   */
  readonly readRun?: ReadRun | undefined;
}

/**
 * The result of one message. `left` is the number of seconds until the server's zone expires; the
 * caller adds it from `Receiver.left`.
 */
export type Receipt =
  | { readonly kind: "more" }
  | {
      readonly kind: "failed";
      readonly reason: string;
      /** The RCODE of the server's answer; NOERROR if the failure has another cause. */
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

/**
 * `first`, `second`: the first or the second record comes next. `whole`: the transfer has the form
 * of AXFR. `removing`, `adding`: within a step of an IXFR. `ended`: it is complete, or has failed.
 */
type Phase = "first" | "second" | "whole" | "removing" | "adding" | "ended";

export interface Receiver {
  readonly options: ReceiverOptions;
  phase: Phase;
  /**
   * The seconds until the server's zone expires, from its EXPIRE option (RFC 7314 §4); null if it
   * sent none.
   */
  left: number | null;
  /** The SOA of the newest version. */
  newest: TransferRecord | null;
  readonly steps: TransferStep[];
  /** How many records, octets and messages were received so far. */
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

/** Reads the next message. Any result but "more" is final. */
export function takeMessage(receiver: Receiver, octets: Uint8Array): Receipt {
  receiver.octets += octets.length;
  if (receiver.octets > receiver.options.octetsMax)
    return failTransfer(receiver, `the transfer has more than ${receiver.options.octetsMax} bytes`);

  // Why the first refused record was refused. Later records are then ignored.
  let reason = null as string | null;
  const take = (record: ResourceRecord): void => {
    reason ??= takeRecord(receiver, record);
  };
  // Lets the fast path take records, as many as the message has left and the limit allows. After a
  // refusal or the last SOA it may take none.
  const readRun: ReadRun = (_, at, recordsLeft) => {
    const isAccepting = reason === null && receiver.phase === "whole";
    const countMax = isAccepting
      ? Math.min(recordsLeft, receiver.options.recordsMax - receiver.records)
      : 0;
    const run = receiver.options.readRun?.(octets, at, countMax) ?? { count: 0, end: at };
    receiver.records += run.count;
    return run;
  };

  // Within a whole zone, records are taken while the message is read, and `message.answers` stays
  // empty. Otherwise they are taken from that list below.
  const message = readMessageStreamingAnswers(
    octets,
    receiver.phase === "whole" ? { take, readRun } : null,
  );
  if (!isMessage(message)) return failTransfer(receiver, `malformed: ${message.error}`);
  const headProblem = checkHead(receiver, message);
  if (headProblem !== null) return failTransfer(receiver, headProblem, message.rcode);

  receiver.messages += 1;
  const expire = message.edns?.options.find(({ code }) => code === EdnsOption.EXPIRE);
  if (expire?.data.length === 4) receiver.left = get32(expire.data, 0);

  for (const record of message.answers) take(record);
  if (reason !== null) return failTransfer(receiver, reason);
  if (receiver.messages === 1 && message.answers.length === 0)
    return failTransfer(receiver, "the answer has no SOA");
  return buildReceipt(receiver);
}

/**
 * The result after a valid message: the transfer is complete, our version is current, or more must
 * follow.
 */
function buildReceipt(receiver: Receiver): Receipt {
  if (receiver.phase === "ended") {
    if (receiver.steps.length > 0) return { kind: "steps", steps: receiver.steps };
    return { kind: "whole", serial: serialOf(receiver.newest!) };
  }
  // A first message with only an SOA that is not newer than ours ends an IXFR. If that SOA is
  // newer, the rest is still to come.
  if (
    receiver.phase === "second" &&
    receiver.options.type === Type.IXFR &&
    receiver.messages === 1
  ) {
    const serial = serialOf(receiver.newest!);
    if (!serialNewer(serial, receiver.options.serial)) return { kind: "current", serial };
  }
  return MORE;
}

function failTransfer(receiver: Receiver, reason: string, rcode: number = Rcode.NOERROR): Receipt {
  receiver.phase = "ended";
  return { kind: "failed", reason, rcode };
}

/** Checks header and question (RFC 5936 §2.2.1, §2.2.2). Returns the problem, or null. */
function checkHead(receiver: Receiver, message: Message): string | null {
  const { apex, type, id } = receiver.options;
  if (message.id !== id) return "the answer belongs to another query";
  if (!message.qr || message.opcode !== Opcode.QUERY)
    return "the message is not an answer to a query";
  if (message.rcode !== Rcode.NOERROR) return `the server returned ${rcodeText(message.rcode)}`;
  if (message.tc) return "the message is truncated";

  const [question] = message.questions;
  // Only the first message must repeat the question.
  if (question === undefined)
    return receiver.messages === 0 ? "the answer does not repeat the question" : null;
  const same = equalName(lowerName(question.name), apex) && question.type === type;
  return message.questions.length === 1 && same ? null : "the answer is for another question";
}

/** Returns why the record is refused, or null. */
function takeRecord(receiver: Receiver, received: ResourceRecord): string | null {
  const { apex, recordsMax } = receiver.options;
  if (receiver.phase === "ended") return "there are records after the last SOA";
  receiver.records += 1;
  if (receiver.records > recordsMax) return `the transfer has more than ${recordsMax} records`;

  const { owner } = received;
  lowerInPlace(owner, 0, owner.length);
  const record = {
    owner,
    type: received.type,
    ttl: normalizeTtl(received.ttl),
    rdata: received.rdata,
  };
  if (received.class !== Class.IN || isMetaType(received.type))
    return "a record does not belong to the zone";

  const isSoa = received.type === Type.SOA;
  if (isSoa && !equalName(owner, apex))
    return `there is an SOA below the apex, at ${nameToText(owner)}`;
  // Two root names and five 32-bit numbers are the shortest SOA.
  if (isSoa && received.rdata.length < 22) return "the SOA is invalid";
  return isSoa ? takeSoa(receiver, record) : takeOther(receiver, record);
}

/**
 * What a SOA means depends on the phase. The first is that of the newest version. As the second
 * record, it ends an empty zone or begins the first step. In a whole zone it is the end. While
 * `removing`, it is the step's new version. While `adding`, it must repeat that version, and then
 * begins the next step or, if it is the newest, ends the transfer.
 */
function takeSoa(receiver: Receiver, soa: TransferRecord): string | null {
  const step = receiver.steps.at(-1);
  switch (receiver.phase) {
    case "first":
      receiver.newest = soa;
      receiver.phase = "second";
      return null;
    case "second":
      if (serialOf(soa) === serialOf(receiver.newest!)) {
        // A zone of nothing but a SOA.
        receiver.options.onRecord(receiver.newest!);
        receiver.phase = "ended";
        return null;
      }
      if (receiver.options.type === Type.AXFR) return "the transfer has two different SOAs";
      if (serialOf(soa) !== receiver.options.serial)
        return "the IXFR differences do not begin at our serial";
      return beginStep(receiver, soa);
    case "whole":
      if (serialOf(soa) !== serialOf(receiver.newest!))
        return "the transfer has two different SOAs";
      receiver.phase = "ended";
      return null;
    case "removing":
      receiver.steps[receiver.steps.length - 1] = { ...step!, to: soa };
      receiver.phase = "adding";
      return null;
    case "adding":
      if (serialOf(soa) !== serialOf(step!.to)) return "the differences are not consecutive";
      if (serialOf(soa) !== serialOf(receiver.newest!)) return beginStep(receiver, soa);
      receiver.phase = "ended";
      return null;
    default:
      return "there are records after the last SOA";
  }
}

function beginStep(receiver: Receiver, from: TransferRecord): null {
  // `to` is replaced when the step's second SOA arrives.
  receiver.steps.push({ from, to: from, removed: [], added: [] });
  receiver.phase = "removing";
  return null;
}

/** Takes a record that is no SOA. Returns why it is refused, or null. */
function takeOther(receiver: Receiver, record: TransferRecord): string | null {
  if (receiver.phase === "first") return "the first record is not an SOA";
  // A second record that is no SOA shows the form of AXFR, so the first SOA is handed on now.
  if (receiver.phase === "second") {
    receiver.options.onRecord(receiver.newest!);
    receiver.phase = "whole";
  }
  if (receiver.phase === "whole") {
    receiver.options.onRecord(record);
    return null;
  }

  const { owner, type, rdata } = record;
  // Some types are served as plain data if their RDATA has another form than ours.
  if (!validRdata(type, rdata) && !servesAsOpaque(type, rdata)) {
    return `the differences have a malformed record, ${nameToText(owner)} ${typeText(type)}`;
  }
  if (receiver.phase === "removing") receiver.steps.at(-1)!.removed.push(record);
  else receiver.steps.at(-1)!.added.push(record);
  return null;
}

function serialOf({ rdata }: TransferRecord): number {
  return soaSerial(rdata);
}

/** A TTL with the highest bit set counts as 0 (RFC 2181 §8). */
function normalizeTtl(ttl: number): number {
  return ttl > TTL_MAX ? 0 : ttl;
}
