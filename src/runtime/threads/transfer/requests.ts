// SPDX-License-Identifier: Apache-2.0
/**
 * Dispatches the requests that the table cannot answer (the slow requests): it checks their TSIG
 * signatures, passes them to the handler for their kind, and signs the replies.
 *
 * Signatures are checked before anything else, so no handler can forget it. A handler gets only the
 * key that signed the request (RFC 8945 §5.2).
 */

import { TRANSPORT_UDP } from "../../../base/layout/gen/enums.ts";
import { TCP_SIZE_MAX, UDP_PLAIN_SIZE_MAX } from "../../../base/layout/limits.ts";
import { composeMessage } from "../../../dns/protocol/compose.ts";
import { EdnsOption, Opcode, Rcode, Type } from "../../../dns/protocol/iana.ts";
import {
  type Edns,
  HEADER_SIZE,
  isMessage,
  type Message,
  readMessage,
} from "../../../dns/protocol/message.ts";
import { get16 } from "../../../dns/protocol/sink.ts";
import {
  createSigner,
  signError,
  type TsigCheck,
  TsigError,
  type TsigKey,
  tsigSize,
  verifyRequest,
} from "../../../dns/protocol/tsig.ts";
import { tsigCrypto } from "../../net/tsig.ts";
import { padReply, type ReplyEdns, wantsPadding } from "./reply-edns.ts";
import type { ReplyLimit } from "./reply-limit.ts";
import type { SlowHandler, SlowJob } from "./slow-jobs.ts";

/** A request that was read, and whose signature is good if it has one. */
export interface Asked {
  /** The raw request, and the means to reply to it. */
  readonly job: SlowJob;
  /** The request without its signature. */
  readonly octets: Uint8Array;
  readonly message: Message;
  /** Null if it was not signed. */
  readonly key: TsigKey | null;
  /** The most octets of one reply, excluding its signature. */
  readonly room: number;
  /** The EDNS for the first reply; null if the request has none. */
  edns(): Edns | null;
  /** Sends one reply; the last one ends the request. False if the client is gone. */
  reply(octets: Uint8Array, last?: boolean): Promise<boolean>;
  /**
   * Ends the request with an RCODE, and with an extended error (RFC 8914) if it has EDNS. `text` is
   * left out if it does not fit.
   */
  refuse(rcode: number, extended?: number | null, text?: string): Promise<boolean>;
}

export type Handler = (asked: Asked) => Promise<void>;

/**
 * Gets a request signed with a key that this server lacks, and must not act on it itself. Resolves
 * to true if it has replied.
 */
export type UnknownKeyHandler = (job: SlowJob, keyName: Uint8Array) => Promise<boolean>;

export interface Handlers {
  /** AXFR and IXFR. */
  readonly transfer: Handler;
  readonly notify: Handler;
  readonly update: Handler;
  /** All other requests, such as signed and forwarded queries. */
  readonly query: (asked: Asked) => ReturnType<SlowHandler>;
}

export interface RequestHandlerOptions {
  readonly handlers: Handlers;
  readonly onUnknownKey?: UnknownKeyHandler;
  /** Builds the EDNS of a reply. */
  readonly ednsOf: ReplyEdns;
  readonly isOverLimit: ReplyLimit;
  keyOf(name: Uint8Array): TsigKey | null;
  nowSecs(): number;
  /** The largest datagram that this server sends. */
  readonly udpSizeMax: number;
  /** Called for bad signatures; the error of RFC 8945, or 0 for a malformed record. */
  onBadSignature(error: number): void;
}

export function createRequestHandler(options: RequestHandlerOptions): SlowHandler {
  return (job) => {
    const { octets } = job.request;
    const now = options.nowSecs();
    const check = verifyRequest(octets, options.keyOf, now, tsigCrypto);
    if (check.status === "failed") return refuseSignature(options, job, check, now);
    if (check.status === "malformed") options.onBadSignature(0);

    const asked = check.status === "malformed" ? null : parseRequest(options, job, check);
    // A request that cannot be parsed gets FORMERR, and an EDNS version above 0 gets BADVERS.
    if (asked === null) void job.send(buildBareReply(octets, Rcode.FORMERR), true);
    else if ((asked.message.edns?.version ?? 0) > 0) void asked.refuse(Rcode.BADVERS);
    else return chooseHandler(options.handlers, asked.message)(asked);
    return null;
  };
}

async function refuseSignature(
  options: RequestHandlerOptions,
  job: SlowJob,
  check: TsigCheck & { status: "failed" },
  now: number,
): Promise<void> {
  const isUnknown = check.error === TsigError.BADKEY;
  if (isUnknown && (await options.onUnknownKey?.(job, check.record.keyName))) return;

  options.onBadSignature(check.error);
  const reply = buildBareReply(job.request.octets.subarray(0, check.record.at), Rcode.NOTAUTH);
  await job.send(signError(reply, check, now, tsigCrypto), true);
}

function parseRequest(
  options: RequestHandlerOptions,
  job: SlowJob,
  check: TsigCheck & { status: "none" | "good" },
): Asked | null {
  const octets =
    check.status === "good" ? stripSignature(job.request.octets, check) : job.request.octets;
  const message = readMessage(octets);
  if (!isMessage(message)) return null;

  const key = check.status === "good" ? check.key : null;
  const limit = job.request.transport === TRANSPORT_UDP ? udpLimit(message, options) : TCP_SIZE_MAX;
  const signer = check.status === "good" ? createReplySigner(check) : null;

  let replyEdns: Edns | null = null;
  const edns = (): Edns | null => {
    if (message.edns !== null) replyEdns ??= options.ednsOf(job.request, octets);
    return replyEdns;
  };

  const room = limit - (key === null ? 0 : tsigSize(key));
  // Only the first message of an answer is padded.
  let padsNextReply = wantsPadding(message, job.request.transport);
  const reply: Asked["reply"] = (unpadded, last = true) => {
    if (key === null && options.isOverLimit(job.request, unpadded.length))
      return job.send(composeTruncated(message, edns()), last);

    const outgoing = padsNextReply ? padReply(unpadded, room) : unpadded;
    padsNextReply = false;
    return job.send(signer === null ? outgoing : signer.sign(outgoing, options.nowSecs()), last);
  };

  return {
    job,
    octets,
    message,
    key,
    edns,
    reply,
    room,
    refuse(rcode, extended = null, text = "") {
      const withText = composeRefusal(message, edns(), rcode, extended, text);
      return reply(
        withText.length <= room ? withText : composeRefusal(message, edns(), rcode, extended),
      );
    },
  };
}

function createReplySigner({
  key,
  record,
}: TsigCheck & { status: "good" }): ReturnType<typeof createSigner> {
  return createSigner(key, record.mac, tsigCrypto);
}

/**
 * The size that the client offers, up to this server's limit; 512 without EDNS (RFC 6891 §6.2.3).
 */
function udpLimit({ edns }: Message, { udpSizeMax }: RequestHandlerOptions): number {
  if (edns === null) return UDP_PLAIN_SIZE_MAX;
  return Math.min(Math.max(edns.payload, UDP_PLAIN_SIZE_MAX), udpSizeMax);
}

/** Removes the TSIG record from a request, and decrements ARCOUNT. */
function stripSignature(
  octets: Uint8Array,
  { record }: TsigCheck & { status: "good" },
): Uint8Array {
  const out = octets.slice(0, record.at);
  // ARCOUNT is octets 10 and 11 of the header.
  const count = get16(octets, 10) - 1;
  out[10] = count >> 8;
  out[11] = count & 0xff;
  return out;
}

function chooseHandler(handlers: Handlers, { opcode, questions }: Message): Handlers["query"] {
  if (opcode === Opcode.NOTIFY) return handlers.notify;
  if (opcode === Opcode.UPDATE) return handlers.update;
  const type = questions[0]?.type;
  return type === Type.AXFR || type === Type.IXFR ? handlers.transfer : handlers.query;
}

/**
 * Composes a reply to `message` that has only an RCODE, and optionally an extended error
 * (RFC 8914).
 */
export function composeRefusal(
  message: Message,
  edns: Edns | null,
  rcode: number,
  extended: number | null,
  text = "",
): Uint8Array {
  // Two octets of error code, of which the first is always 0 here, and then the text.
  const data = new Uint8Array([0, extended ?? 0, ...Buffer.from(text)]);
  const errorOptions = extended === null ? [] : [{ code: EdnsOption.EDE, data }];
  return composeMessage({
    ...message,
    qr: true,
    aa: false,
    tc: false,
    ra: false,
    ad: false,
    rcode,
    answers: [],
    authorities: [],
    additionals: [],
    edns: edns === null ? null : { ...edns, options: [...edns.options, ...errorOptions] },
  });
}

function composeTruncated(message: Message, edns: Edns | null): Uint8Array {
  const octets = composeRefusal(message, edns, Rcode.NOERROR, null);
  // TC is in octet 2.
  octets[2]! |= 0x02;
  return octets;
}

/**
 * Builds an error reply to a request that cannot be parsed, or whose signature is bad. It has the
 * header, and the question if that is readable.
 */
export function buildBareReply(octets: Uint8Array, rcode: number): Uint8Array {
  const questionEndOffset = findQuestionEnd(octets);
  const out = octets.slice(0, questionEndOffset < 0 ? HEADER_SIZE : questionEndOffset);
  // Set QR, and keep opcode and RD.
  out[2] = 0x80 | (octets[2]! & 0x79);
  out[3] = rcode & 15;
  // Clears the four section counts. Octet 5 is the low octet of QDCOUNT.
  out.fill(0, 4, HEADER_SIZE);
  if (questionEndOffset >= 0) out[5] = 1;
  return out;
}

/**
 * Returns the end of a message's only question, or -1 if it has none, several or a malformed one.
 */
function findQuestionEnd(octets: Uint8Array): number {
  // QDCOUNT is at offset 4.
  if (octets.length < HEADER_SIZE || get16(octets, 4) !== 1) return -1;
  for (let offset = HEADER_SIZE; offset < octets.length; offset += 1 + octets[offset]!) {
    // The root label ends the name, and four octets of type and class follow. A length above 63 is
    // not a label.
    if (octets[offset] === 0) return offset + 5 <= octets.length ? offset + 5 : -1;
    if (octets[offset]! > 63) return -1;
  }
  return -1;
}
