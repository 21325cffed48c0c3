// SPDX-License-Identifier: Apache-2.0
/**
 * The sink: a growing output buffer to which the field codecs write RDATA, with a slot for their
 * error.
 *
 * Codecs write directly into the pool of the zone value and not into arrays of their own, since a
 * million small arrays would cost more than the parsing. Space is reserved once per record, so
 * codecs need not request it. Fields of fixed size just write; fields whose size depends on the
 * text compare with `limit`.
 *
 * Invariants
 *   S1  Between `begin` and the end of the record at least RDATA_SIZE_MAX + SINK_SLACK octets are
 *       free from `start` on.
 *   S2  Octets before `start` are never written again.
 */

/** RDLENGTH has 16 bits (RFC 1035 §3.2.1). */
export const RDATA_SIZE_MAX = 65_535;
/** The largest fixed-size piece that may be written past the limit before the size is checked. */
const SINK_SLACK = 512;

export interface Sink {
  octets: Uint8Array;
  /** Where the next octet goes. */
  at: number;
  /** The offset of the RDATA that is being written. */
  start: number;
  /** `start` + RDATA_SIZE_MAX. */
  limit: number;
  /** Completes relative names; case as written. */
  origin: Uint8Array;
  /** The error message; empty if there is no error. */
  error: string;
  /** The index of the token that caused the error. */
  errorToken: number;
}

export function createSink(origin: Uint8Array, room = 4096): Sink {
  return {
    octets: new Uint8Array(room),
    at: 0,
    start: 0,
    limit: 0,
    origin,
    error: "",
    errorToken: 0,
  };
}

/** Makes room for one RDATA at the sink's end, and clears the error. */
export function beginRdata(sink: Sink): void {
  sink.start = sink.at;
  sink.limit = sink.at + RDATA_SIZE_MAX;
  sink.error = "";
  reserve(sink, RDATA_SIZE_MAX + SINK_SLACK);
}

/**
 * Makes room for `size` more octets. The buffer at least doubles, so that copying takes linear time
 * overall.
 */
export function reserve(sink: Sink, size: number): void {
  const need = sink.at + size;
  if (need <= sink.octets.length) return;
  const next = new Uint8Array(Math.max(need, sink.octets.length * 2));
  next.set(sink.octets.subarray(0, sink.at));
  sink.octets = next;
}

/** Records an error and returns -1, which every codec passes on to its caller. */
export function refuse(sink: Sink, token: number, error: string): -1 {
  sink.error = error;
  sink.errorToken = token;
  return -1;
}

export function put8(sink: Sink, value: number): void {
  sink.octets[sink.at] = value;
  sink.at += 1;
}

export function put16(sink: Sink, value: number): void {
  const { octets, at } = sink;
  octets[at] = value >>> 8;
  octets[at + 1] = value;
  sink.at = at + 2;
}

export function put32(sink: Sink, value: number): void {
  const { octets, at } = sink;
  octets[at] = value >>> 24;
  octets[at + 1] = value >>> 16;
  octets[at + 2] = value >>> 8;
  octets[at + 3] = value;
  sink.at = at + 4;
}

export function get16(octets: Uint8Array, at: number): number {
  return (octets[at]! << 8) | octets[at + 1]!;
}

export function get32(octets: Uint8Array, at: number): number {
  return ((get16(octets, at) << 16) | get16(octets, at + 2)) >>> 0;
}
