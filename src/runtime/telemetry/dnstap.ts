// SPDX-License-Identifier: Apache-2.0
/**
 * Encodes samples of queries and answers for dnstap: protocol buffers of the schema `dnstap.proto`.
 *
 * Written by hand, because the schema is two messages with a dozen fields. A general library would
 * be loaded in each thread that answers.
 */
import { TRANSPORT_HTTPS, TRANSPORT_TCP, TRANSPORT_TLS } from "../../base/layout/gen/enums.ts";

/** A sampled request with its answer. */
export interface QuerySample {
  readonly transport: number;
  readonly family: number;
  /** As in a slot: 16 octets, the first 4 if IPv4. */
  readonly client: Uint8Array;
  readonly port: number;
  /** This and `answeredAt` are Unix time in milliseconds, with fractions. */
  readonly receivedAt: number;
  readonly query: Uint8Array;
  readonly answeredAt: number;
  /** Null if there was no answer, or if it was left to the slow path. */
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

export interface DnstapSource {
  readonly identity: string;
  readonly version: string;
}

/**
 * Encodes one message for the query, and one for the answer if there is one. The numbers are the
 * field numbers of dnstap.proto.
 */
export function dnstapMessages({ identity, version }: DnstapSource, sample: QuerySample): Buffer[] {
  const { query, answer, family, client, port, transport, receivedAt, answeredAt } = sample;
  const isUpdate = (((query[2] ?? 0) >> 3) & 0xf) === OPCODE_UPDATE;
  // socket_family, socket_protocol, query_address, query_port and query_time.
  const commonFields = [
    encodeNumber(2, family === 4 ? 1 : 2),
    encodeNumber(3, PROTOCOLS[transport] ?? 1),
    encodeOctets(4, client.subarray(0, family === 4 ? 4 : 16)),
    encodeNumber(6, port),
    ...encodeTime(8, receivedAt),
  ];

  const encodeMessage = (type: number, ...rest: readonly Uint8Array[]): Buffer =>
    Buffer.concat([
      encodeOctets(1, Buffer.from(identity)),
      encodeOctets(2, Buffer.from(version)),
      encodeOctets(14, Buffer.concat([encodeNumber(1, type), ...commonFields, ...rest])),
      encodeNumber(15, 1),
    ]);

  const queryMessage = encodeMessage(isUpdate ? UPDATE_QUERY : AUTH_QUERY, encodeOctets(10, query));
  if (answer === null) return [queryMessage];
  const type = isUpdate ? UPDATE_RESPONSE : AUTH_RESPONSE;
  return [
    queryMessage,
    encodeMessage(type, ...encodeTime(12, answeredAt), encodeOctets(14, answer)),
  ];
}

/** Wire types of protocol buffers. */
const VARINT = 0;
const LENGTH = 2;
const FIXED32 = 5;

/** All fields have numbers below 16, so that a tag is one octet. */
function encodeNumber(field: number, value: number): Buffer {
  return Buffer.from([(field << 3) | VARINT, ...encodeVarint(value)]);
}

function encodeOctets(field: number, value: Uint8Array): Buffer {
  return Buffer.concat([
    Buffer.from([(field << 3) | LENGTH, ...encodeVarint(value.length)]),
    value,
  ]);
}

/** Encodes a time as seconds in `field`, and nanoseconds in the next field. */
function encodeTime(field: number, ms: number): readonly Buffer[] {
  const secs = Math.floor(ms / 1000);
  const nanos = Buffer.alloc(5);
  nanos[0] = ((field + 1) << 3) | FIXED32;
  nanos.writeUInt32LE(Math.floor((ms - secs * 1000) * 1e6), 1);
  return [encodeNumber(field, secs), nanos];
}

function encodeVarint(value: number): number[] {
  const list: number[] = [];
  let rest = value;
  for (; rest > 0x7f; rest = Math.floor(rest / 128)) list.push((rest % 128) | 0x80);
  return [...list, rest];
}
