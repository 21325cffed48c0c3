// SPDX-License-Identifier: Apache-2.0
/**
 * Encodes DNS messages from objects: queries for probes and tests, and the responses of the slow
 * path.
 *
 * Name compression looks up whole suffixes in a map, by their hash. The kernel
 * (`src/serving/answer`) has its own method, based on prepared RRsets.
 *
 * RFC 1035 §4.1, §4.1.4; RFC 3597 §4 no compression in newer types; RFC 6891 §6.1.2; RFC 7871 §6.
 */

import { addressFromText } from "../../base/common/address.ts";
import { assert } from "../../base/common/assert.ts";
import { hashLabel } from "../../base/common/hash.ts";
import { Class, EdnsOption, Type, typeNumber } from "./iana.ts";
import {
  type ClientSubnet,
  type Edns,
  type EdnsOptionValue,
  type Message,
  optionsSize,
  type ResourceRecord,
} from "./message.ts";
import { equalSpan, lowerName, nameFromText } from "./names.ts";
import { rdataNames } from "./rdata.ts";
import { createSink, put8, put16, put32, reserve, type Sink } from "./sink.ts";

/** The parts of a query. All except name and type have a default. */
export interface QueryOptions {
  /** Wire format or text. An invalid text fails an assertion. */
  readonly name: Uint8Array | string;
  /** Number, or mnemonic. */
  readonly type: number | string;
  /** IN unless given. */
  readonly class?: number;
  /** Zero unless given. */
  readonly id?: number;
  /** False by default, because the queries go to authoritative servers. */
  readonly rd?: boolean;
  readonly cd?: boolean;
  readonly opcode?: number;
  /** EDNS with these fields; the payload is 1232 octets, the version 0 unless given. */
  readonly edns?: Partial<Edns> | undefined;
  /** A client subnet, `192.0.2.0/24` or in parts. Turns EDNS on. */
  readonly ecs?: ClientSubnet | string | undefined;
}

/** The UDP payload size that avoids fragments nearly everywhere (RFC 9715). */
const PAYLOAD_DEFAULT = 1232;

export function composeQuery(query: QueryOptions): Uint8Array {
  const name = typeof query.name === "string" ? nameFromText(query.name) : query.name;
  const type = typeof query.type === "string" ? typeNumber(query.type) : query.type;
  assert(name !== null, typeof query.name === "string" ? `not a name: ${query.name}` : "");
  assert(type >= 0, `not a type: ${query.type}`);

  const options: EdnsOptionValue[] = [...(query.edns?.options ?? [])];
  if (query.ecs !== undefined) {
    options.push({ code: EdnsOption.ECS, data: encodeClientSubnet(parseClientSubnet(query.ecs)) });
  }
  const { payload = PAYLOAD_DEFAULT, version = 0, dnssecOk = false } = query.edns ?? {};
  const edns: Edns | null =
    query.edns === undefined && query.ecs === undefined
      ? null
      : { payload, version, dnssecOk, options };

  return composeMessage({
    id: query.id ?? 0,
    qr: false,
    opcode: query.opcode ?? 0,
    aa: false,
    tc: false,
    rd: query.rd ?? false,
    ra: false,
    ad: false,
    cd: query.cd ?? false,
    rcode: 0,
    questions: [{ name, type, class: query.class ?? Class.IN }],
    answers: [],
    authorities: [],
    additionals: [],
    edns,
  });
}

function parseClientSubnet(ecs: ClientSubnet | string): ClientSubnet {
  if (typeof ecs !== "string") return ecs;
  const [text, bits] = ecs.split("/");
  const address = addressFromText(text!);
  assert(address !== null && /^\d+$/.test(bits ?? ""), `not a subnet: ${ecs}`);
  // The address family numbers of IANA: 1 is IPv4, 2 is IPv6.
  const family = address.length === 4 ? 1 : 2;
  return { family, source: Number(bits), scope: 0, address };
}

/**
 * Encodes the ECS option: only the address octets that the source prefix needs, with the spare bits
 * zeroed.
 */
function encodeClientSubnet(ecs: ClientSubnet): Uint8Array {
  const size = Math.ceil(ecs.source / 8);
  const data = new Uint8Array(4 + size);
  // The family has two octets. The source and scope prefix lengths follow.
  data.set([0, ecs.family, ecs.source, ecs.scope]);
  data.set(ecs.address.subarray(0, size), 4);
  const spareBits = size * 8 - ecs.source;
  if (size > 0) data[3 + size]! &= 0xff << spareBits;
  return data;
}

/** A suffix of a name that was written, in lower case. */
interface Suffix {
  /** It is the end of this name, from the offset `from` on. */
  readonly name: Uint8Array;
  readonly from: number;
  /** Its offset in the message. */
  readonly at: number;
}

/** By the hash of the suffix. */
type Suffixes = Map<number, Suffix>;

/** All messages are written here, and then copied out. Its origin, the root, is not used. */
const scratch = createSink(new Uint8Array(1), 512);

/** A pointer has 14 bits. */
const POINTER_MAX = 0x3fff;

/**
 * Writes labels until the rest of the name is one that was written before, and then a pointer to
 * that (0xc000 marks a pointer). Each new suffix is added to `suffixes`.
 */
function putName(sink: Sink, name: Uint8Array, suffixes: Suffixes): void {
  const lower = lowerName(name);
  let offset = 0;
  while (name[offset] !== 0) {
    const rest = name.length - offset;
    const key = hashLabel(0, lower, offset, rest);
    const known = suffixes.get(key);
    const isKnown =
      known !== undefined &&
      known.name.length - known.from === rest &&
      equalSpan(known.name, known.from, lower, offset, rest);
    if (isKnown) {
      put16(sink, 0xc000 | known.at);
      return;
    }

    if (sink.at <= POINTER_MAX) suffixes.set(key, { name: lower, from: offset, at: sink.at });
    const size = 1 + name[offset]!;
    for (let i = offset; i < offset + size; i += 1) put8(sink, name[i]!);
    offset += size;
  }
  put8(sink, 0);
}

function putRecord(sink: Sink, record: ResourceRecord, suffixes: Suffixes): void {
  const { owner, type, rdata } = record;
  reserve(sink, owner.length + rdata.length + 16);
  putName(sink, owner, suffixes);
  put16(sink, type);
  put16(sink, record.class);
  put32(sink, record.ttl);

  // RDLENGTH is filled in at the end, when the compressed size is known.
  const sizeAt = sink.at;
  put16(sink, 0);
  // The RDATA is copied up to this offset. It is copied unchanged, except for the names that may be
  // compressed.
  let from = 0;
  for (const { at, size, compressible } of rdataNames(type, rdata)) {
    if (!compressible) continue;
    for (; from < at; from += 1) put8(sink, rdata[from]!);
    putName(sink, rdata.subarray(at, at + size), suffixes);
    from = at + size;
  }
  for (; from < rdata.length; from += 1) put8(sink, rdata[from]!);

  const size = sink.at - sizeAt - 2;
  sink.octets[sizeAt] = size >> 8;
  sink.octets[sizeAt + 1] = size;
}

/** Writes the OPT record, which also carries the upper bits of the RCODE. */
function putOpt(sink: Sink, edns: Edns, rcode: number): void {
  const size = optionsSize(edns.options);
  reserve(sink, size + 16);
  // The owner is the root, and the class holds the payload size. The TTL holds the upper eight bits
  // of the RCODE, the version and the DO bit.
  put8(sink, 0);
  put16(sink, Type.OPT);
  put16(sink, edns.payload);
  put32(sink, ((rcode >> 4) << 24) | (edns.version << 16) | (edns.dnssecOk ? 0x8000 : 0));
  put16(sink, size);
  for (const { code, data } of edns.options) {
    put16(sink, code);
    put16(sink, data.length);
    sink.octets.set(data, sink.at);
    sink.at += data.length;
  }
}

/** The octets of an OPT record, with the upper bits of this RCODE. */
export function composeOpt(edns: Edns, rcode: number): Uint8Array {
  scratch.at = 0;
  putOpt(scratch, edns, rcode);
  return scratch.octets.slice(0, scratch.at);
}

/** Encodes a message, with compressed names. It is the inverse of `readMessage`. */
export function composeMessage(message: Message): Uint8Array {
  const sink = scratch;
  sink.at = 0;
  const suffixes: Suffixes = new Map();
  const { additionals, edns } = message;
  const flags =
    (message.qr ? 0x8000 : 0) |
    ((message.opcode & 15) << 11) |
    (message.aa ? 0x0400 : 0) |
    (message.tc ? 0x0200 : 0) |
    (message.rd ? 0x0100 : 0) |
    (message.ra ? 0x0080 : 0) |
    (message.ad ? 0x0020 : 0) |
    (message.cd ? 0x0010 : 0) |
    (message.rcode & 15);

  put16(sink, message.id);
  put16(sink, flags);
  put16(sink, message.questions.length);
  put16(sink, message.answers.length);
  put16(sink, message.authorities.length);
  put16(sink, additionals.length + (edns === null ? 0 : 1));

  for (const question of message.questions) {
    reserve(sink, question.name.length + 4);
    putName(sink, question.name, suffixes);
    put16(sink, question.type);
    put16(sink, question.class);
  }
  for (const section of [message.answers, message.authorities, additionals]) {
    for (const record of section) putRecord(sink, record, suffixes);
  }
  if (edns !== null) putOpt(sink, edns, message.rcode);
  return sink.octets.slice(0, sink.at);
}
