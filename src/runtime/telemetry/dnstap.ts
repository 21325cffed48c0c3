// SPDX-License-Identifier: Apache-2.0
/**
 * Encodes samples of queries and answers for dnstap: protocol buffers of the schema `dnstap.proto`.
 *
 * Written by hand, because the schema is two messages with a dozen fields. A general library would
 * be loaded in each thread that answers.
 */
import { TRANSPORT_HTTPS, TRANSPORT_TCP, TRANSPORT_TLS } from "../../base/layout/gen/enums.ts";

/** A request with its answer, as a thread that answers has seen them. */
export interface QuerySample {
  readonly transport: number;
  readonly family: number;
  /** As in a slot: 16 octets, the first 4 if IPv4. */
  readonly client: Uint8Array;
  readonly port: number;
  /** UNIX time in milliseconds, with fractions; so for the next. */
  readonly receivedAt: number;
  readonly query: Uint8Array;
  readonly answeredAt: number;
  /** Null if there was none, or none at once. */
  readonly answer: Uint8Array | null;
}

export const DNSTAP_CONTENT_TYPE = "protobuf:dnstap.Dnstap";

const AUTH_QUERY = 1;
const AUTH_RESPONSE = 2;
const UPDATE_QUERY = 13;
const UPDATE_RESPONSE = 14;
const OPCODE_UPDATE = 5;

/** SocketProtocol, by transport; UDP is 1. */
const PROTOCOLS: Readonly<Record<number, number>> = {
  [TRANSPORT_TCP]: 2,
  [TRANSPORT_TLS]: 3,
  [TRANSPORT_HTTPS]: 4,
};

/** The identity of the server in each message. */
export interface DnstapSource {
  readonly identity: string;
  readonly version: string;
}

/** One message for the query, and one for the answer if there is one. */
export function dnstapMessages({ identity, version }: DnstapSource, sample: QuerySample): Buffer[] {
  const { query, answer, family, client, port, transport, receivedAt, answeredAt } = sample;
  const isUpdate = (((query[2] ?? 0) >> 3) & 0xf) === OPCODE_UPDATE;
  const about = [
    number(2, family === 4 ? 1 : 2),
    number(3, PROTOCOLS[transport] ?? 1),
    octets(4, client.subarray(0, family === 4 ? 4 : 16)),
    number(6, port),
    ...time(8, receivedAt),
  ];
  const wrap = (type: number, ...rest: readonly Uint8Array[]): Buffer =>
    Buffer.concat([
      octets(1, Buffer.from(identity)),
      octets(2, Buffer.from(version)),
      octets(14, Buffer.concat([number(1, type), ...about, ...rest])),
      number(15, 1),
    ]);
  const asked = wrap(isUpdate ? UPDATE_QUERY : AUTH_QUERY, octets(10, query));
  if (answer === null) return [asked];
  const type = isUpdate ? UPDATE_RESPONSE : AUTH_RESPONSE;
  return [asked, wrap(type, ...time(12, answeredAt), octets(14, answer))];
}

/** Wire types of protocol buffers. */
const VARINT = 0;
const LENGTH = 2;
const FIXED32 = 5;

/** All fields have numbers below 16, so that a tag is one octet. */
function number(field: number, value: number): Buffer {
  return Buffer.from([(field << 3) | VARINT, ...varint(value)]);
}

function octets(field: number, value: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from([(field << 3) | LENGTH, ...varint(value.length)]), value]);
}

/** Seconds in one field, nanoseconds in the next. */
function time(field: number, ms: number): readonly Buffer[] {
  const secs = Math.floor(ms / 1000);
  const nanos = Buffer.alloc(5);
  nanos[0] = ((field + 1) << 3) | FIXED32;
  nanos.writeUInt32LE(Math.floor((ms - secs * 1000) * 1e6), 1);
  return [number(field, secs), nanos];
}

function varint(value: number): number[] {
  const list: number[] = [];
  let rest = value;
  for (; rest > 0x7f; rest = Math.floor(rest / 128)) list.push((rest % 128) | 0x80);
  return [...list, rest];
}
