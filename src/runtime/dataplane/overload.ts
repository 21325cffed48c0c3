// SPDX-License-Identifier: Apache-2.0
/**
 * Overload memory (src/base/layout/overload.ts). The control thread writes the regular networks, and reads the
 * samples that the threads that answer write. Twin: native/src/overload.hh.
 */
import { mixHash } from "../../base/common/hash.ts";
import { readMs, toStep } from "../../base/common/wrapping.ts";
import * as at from "../../base/layout/gen/overload.ts";
import * as slot from "../../base/layout/gen/slab.ts";
import {
  HEADER_SIZE,
  REGULAR_FILTER_WORDS,
  SAMPLES_MAX,
  WORKERS_MAX,
} from "../../base/layout/limits.ts";
import type { TableViews } from "../../serving/table/reader.ts";

const FILTER_WORD = at.OVERLOAD_HEAD_SIZE >> 2;
const RING_SIZE = at.SAMPLE_RING_SIZE + SAMPLES_MAX * at.QUERY_SAMPLE_SIZE;
const NAME_SIZE = at.QUERY_SAMPLE_SIZE - at.QUERY_SAMPLE_NAME;
const ringAt = (reader: number): number =>
  (FILTER_WORD + REGULAR_FILTER_WORDS) * 4 + reader * RING_SIZE;

export const OVERLOAD_MEMORY_SIZE = ringAt(WORKERS_MAX);

/** The 24 bits of an IPv4 /24, or the 48 bits of an IPv6 /48 plus `V6_NETWORKS`. */
export type Network = number;
export const V6_NETWORKS = 2 ** 48;

export interface QuerySample {
  readonly network: Network;
  readonly isNoerror: boolean;
  /** For how many it stands, in proportion to the other samples of its reader. */
  readonly queries: number;
  /** Any octets; a sound query has its name there. A view, which a later sample overwrites. */
  readonly name: Uint8Array;
}

/** `xdpRate` is in queries per second of a processor; 0 has it measured. */
export function writePriority(words: Uint32Array, hasPriority: boolean, xdpRate: number): void {
  Atomics.store(words, at.OVERLOAD_HEAD_HAS_PRIORITY >> 2, hasPriority ? 1 : 0);
  Atomics.store(words, at.OVERLOAD_HEAD_XDP_RATE >> 2, xdpRate);
}

/**
 * Replaces the regular networks; those that stay are never missing meanwhile. The first call makes
 * `random` the key of the hash.
 */
export function writeRegulars(
  words: Uint32Array,
  networks: Iterable<Network>,
  random: number,
): void {
  Atomics.compareExchange(words, at.OVERLOAD_HEAD_KEY >> 2, 0, random | 1);
  const key = words[at.OVERLOAD_HEAD_KEY >> 2]!;
  const filter = new Uint32Array(REGULAR_FILTER_WORDS);
  for (const network of networks) {
    const hash = hashOf(key, network);
    const bits = (1 << (hash >>> 16)) | (1 << (hash >>> 21)) | (1 << (hash >>> 26));
    filter[hash % REGULAR_FILTER_WORDS]! |= bits;
  }
  for (let i = 0; i < REGULAR_FILTER_WORDS; i += 1) {
    // Pages that were never written stay so.
    if (words[FILTER_WORD + i] !== filter[i]) Atomics.store(words, FILTER_WORD + i, filter[i]!);
  }
}

function hashOf(key: number, network: Network): number {
  if (network < V6_NETWORKS) return mixHash(mixHash((network << 8) ^ key) ^ 4);
  const high = Math.floor((network - V6_NETWORKS) / 2 ** 16);
  return mixHash(mixHash(high ^ key) ^ ((network << 16) | 6));
}

/**
 * Gives a function that is called with each slot that was answered, and takes samples of them.
 * Twin: native/src/udp/sampler.hh, whose invariant holds here too.
 */
export function createSampler(
  words: Uint32Array,
  reader: number,
): (slab: TableViews, slotAt: number) => void {
  const ring = ringAt(reader);
  const countWord = (ring + at.SAMPLE_RING_COUNT) >> 2;
  const stepWord = (ring + at.SAMPLE_RING_TAKEN_AT) >> 2;
  const octets = new Uint8Array(words.buffer, words.byteOffset, words.byteLength);
  return (slab, slotAt) => {
    const step = toStep(readMs(slab.i32, slotAt + slot.PACKET_SLOT_NOW_MS), 1);
    const count = words[countWord]!;
    const isNew = step !== words[stepWord] || count === 0;
    const place = isNew ? count : count - 1;
    const start = ring + at.SAMPLE_RING_SIZE + (place % SAMPLES_MAX) * at.QUERY_SAMPLE_SIZE;
    const queriesWord = (start + at.QUERY_SAMPLE_QUERIES) >> 2;
    const queries = isNew ? 1 : words[queriesWord]! + 1;
    words[queriesWord] = queries;
    const random = mixHash(slab.i32[(slotAt + slot.PACKET_SLOT_RANDOM) >> 2]!) >>> 0;
    if (random * queries >= 2 ** 32) return;
    fillSample(words, octets, start, slab, slotAt);
    words[stepWord] = step;
    Atomics.store(words, countWord, place + 1);
  };
}

function fillSample(
  words: Uint32Array,
  octets: Uint8Array,
  start: number,
  { u8, u32 }: TableViews,
  slotAt: number,
): void {
  const client = slotAt + slot.PACKET_SLOT_CLIENT;
  const high = (u8[client]! << 24) | (u8[client + 1]! << 16) | (u8[client + 2]! << 8);
  const low = (u8[client + 4]! << 24) | (u8[client + 5]! << 16);
  const isV4 = u8[slotAt + slot.PACKET_SLOT_FAMILY] === 4;
  words[(start + at.QUERY_SAMPLE_HIGH) >> 2] = isV4 ? high : high | u8[client + 3]!;
  words[(start + at.QUERY_SAMPLE_LOW) >> 2] = isV4 ? 4 : low | 6;
  const message = slotAt + slot.PACKET_SLOT_SIZE;
  const isAnswered = u32[(slotAt + slot.PACKET_SLOT_SIZE_OUT) >> 2] !== 0;
  // Neither TC nor an RCODE.
  const isNoerror = isAnswered && ((u8[message + 2]! & 0x02) | (u8[message + 3]! & 0x0f)) === 0;
  words[(start + at.QUERY_SAMPLE_IS_NOERROR) >> 2] = isNoerror ? 1 : 0;
  const size = Math.min(u32[(slotAt + slot.PACKET_SLOT_SIZE_IN) >> 2]! - HEADER_SIZE, NAME_SIZE);
  const name = start + at.QUERY_SAMPLE_NAME;
  // No label is that long: what has no question gets no name from an earlier sample.
  octets[name] = 0xff;
  for (let i = 0; i < size; i += 1) octets[name + i] = u8[message + HEADER_SIZE + i]!;
}

/** Gives a function that returns the new samples of a reader: the last ones, `most` at most. */
export function followSamples(
  words: Uint32Array,
  reader: number,
): (most: number) => readonly QuerySample[] {
  const ring = ringAt(reader);
  const countNow = (): number => Atomics.load(words, (ring + at.SAMPLE_RING_COUNT) >> 2);
  let seen = countNow();
  return (most) => {
    const count = countNow();
    // The oldest ones are about to be overwritten.
    const length = Math.min((count - seen) >>> 0, most, SAMPLES_MAX - 8);
    seen = count;
    return Array.from({ length }, (_, i) => {
      const place = ((count - length + i) >>> 0) % SAMPLES_MAX;
      return sampleAt(words, ring + at.SAMPLE_RING_SIZE + place * at.QUERY_SAMPLE_SIZE);
    });
  };
}

function sampleAt(words: Uint32Array, start: number): QuerySample {
  const high = words[(start + at.QUERY_SAMPLE_HIGH) >> 2]!;
  const low = words[(start + at.QUERY_SAMPLE_LOW) >> 2]!;
  return {
    network: low === 4 ? high >>> 8 : V6_NETWORKS + high * 2 ** 16 + (low >>> 16),
    isNoerror: words[(start + at.QUERY_SAMPLE_IS_NOERROR) >> 2] !== 0,
    queries: words[(start + at.QUERY_SAMPLE_QUERIES) >> 2]!,
    name: new Uint8Array(words.buffer, words.byteOffset + start + at.QUERY_SAMPLE_NAME, NAME_SIZE),
  };
}
