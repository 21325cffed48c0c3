// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and writes the overload memory (src/base/layout/overload.ts), which lets an overloaded
 * server prefer its regular resolvers. The threads that answer write samples of queries to it, each
 * in its own ring buffer. The control thread reads them, and writes the networks of the regular
 * resolvers as a Bloom filter. Twin: native/src/overload.hh.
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

/**
 * The memory holds a head, the filter, and then one ring for each reader (a thread that answers).
 * This is the index of the filter's first word.
 */
const FILTER_WORD = at.OVERLOAD_HEAD_SIZE >> 2;
const RING_SIZE = at.SAMPLE_RING_SIZE + SAMPLES_MAX * at.QUERY_SAMPLE_SIZE;
/** The octets that a sample has for the name. */
const NAME_SIZE = at.QUERY_SAMPLE_SIZE - at.QUERY_SAMPLE_NAME;
const ringOffset = (reader: number): number =>
  (FILTER_WORD + REGULAR_FILTER_WORDS) * 4 + reader * RING_SIZE;

export const OVERLOAD_MEMORY_SIZE = ringOffset(WORKERS_MAX);

/** The 24 bits of an IPv4 /24, or the 48 bits of an IPv6 /48 plus `V6_NETWORKS`. */
export type Network = number;
export const V6_NETWORKS = 2 ** 48;

export interface QuerySample {
  readonly network: Network;
  /** The query was answered with NOERROR, and not truncated. */
  readonly isNoerror: boolean;
  /**
   * The number of queries that the sample represents, relative to the other samples of its reader.
   */
  readonly queries: number;
  /**
   * The octets after the header, which hold the name if the query is well-formed. A later sample
   * overwrites this view.
   */
  readonly name: Uint8Array;
}

/**
 * Sets whether regular resolvers have priority. `xdpRate` is in queries per second per CPU; with 0
 * it is measured.
 */
export function writePriority(words: Uint32Array, hasPriority: boolean, xdpRate: number): void {
  Atomics.store(words, at.OVERLOAD_HEAD_HAS_PRIORITY >> 2, hasPriority ? 1 : 0);
  Atomics.store(words, at.OVERLOAD_HEAD_XDP_RATE >> 2, xdpRate);
}

/**
 * Rewrites the filter of regular networks. A network in both the old and the new set matches
 * throughout. On the first call, `random` becomes the key of the hash.
 */
export function writeRegulars(
  words: Uint32Array,
  networks: Iterable<Network>,
  random: number,
): void {
  // A key of 0 means that none is set yet, so `| 1` keeps the key from being 0.
  Atomics.compareExchange(words, at.OVERLOAD_HEAD_KEY >> 2, 0, random | 1);
  const key = words[at.OVERLOAD_HEAD_KEY >> 2]!;

  const filter = new Uint32Array(REGULAR_FILTER_WORDS);
  for (const network of networks) {
    const hash = hashNetwork(key, network);
    // A network sets three bits of one word. Each is chosen by 5 bits of the hash, because `<<`
    // uses only the low 5 bits of its count.
    const bits = (1 << (hash >>> 16)) | (1 << (hash >>> 21)) | (1 << (hash >>> 26));
    filter[hash % REGULAR_FILTER_WORDS]! |= bits;
  }

  for (let i = 0; i < REGULAR_FILTER_WORDS; i += 1) {
    // Writing only changed words keeps untouched pages from taking memory.
    if (words[FILTER_WORD + i] !== filter[i]) Atomics.store(words, FILTER_WORD + i, filter[i]!);
  }
}

/** Hashes the two words that `fillSample` stores for a network. The 4 and the 6 are its family. */
function hashNetwork(key: number, network: Network): number {
  if (network < V6_NETWORKS) return mixHash(mixHash((network << 8) ^ key) ^ 4);
  const high = Math.floor((network - V6_NETWORKS) / 2 ** 16);
  return mixHash(mixHash(high ^ key) ^ ((network << 16) | 6));
}

/**
 * Returns a function to call with each answered slot. It keeps one randomly chosen query for each
 * step of time, which is 2 ms. Twin: native/src/udp/sampler.hh, whose invariant holds here too.
 */
export function createSampler(
  words: Uint32Array,
  reader: number,
): (slab: TableViews, slotAt: number) => void {
  const ring = ringOffset(reader);
  const countWord = (ring + at.SAMPLE_RING_COUNT) >> 2;
  const stepWord = (ring + at.SAMPLE_RING_TAKEN_AT) >> 2;
  const octets = new Uint8Array(words.buffer, words.byteOffset, words.byteLength);

  return (slab, slotAt) => {
    const step = toStep(readMs(slab.i32, slotAt + slot.PACKET_SLOT_NOW_MS), 1);
    const count = words[countWord]!;
    const isNewStep = step !== words[stepWord] || count === 0;
    // A new step begins a new sample. Within a step, the latest sample is updated.
    const sampleNumber = isNewStep ? count : count - 1;
    const start = ring + at.SAMPLE_RING_SIZE + (sampleNumber % SAMPLES_MAX) * at.QUERY_SAMPLE_SIZE;

    const queriesWord = (start + at.QUERY_SAMPLE_QUERIES) >> 2;
    const queries = isNewStep ? 1 : words[queriesWord]! + 1;
    words[queriesWord] = queries;

    // Reservoir sampling: the nth query of a step replaces the sample with probability 1/n.
    const random = mixHash(slab.i32[(slotAt + slot.PACKET_SLOT_RANDOM) >> 2]!) >>> 0;
    if (random * queries >= 2 ** 32) return;

    fillSample(words, octets, start, slab, slotAt);
    words[stepWord] = step;
    Atomics.store(words, countWord, sampleNumber + 1);
  };
}

/**
 * Copies the query in the slot to the sample at offset `start`. The client's network takes two
 * words. IPv4: `high` has the 24 bits and a zero octet, and `low` is 4. IPv6: `high` has the first
 * 32 bits, and `low` has the next 16 in its upper half and 6 in its lower half.
 */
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
  // The answer has neither TC (0x02 of header octet 2) nor an RCODE (low 4 bits of octet 3).
  const isNoerror = isAnswered && ((u8[message + 2]! & 0x02) | (u8[message + 3]! & 0x0f)) === 0;
  words[(start + at.QUERY_SAMPLE_IS_NOERROR) >> 2] = isNoerror ? 1 : 0;

  const size = Math.min(u32[(slotAt + slot.PACKET_SLOT_SIZE_IN) >> 2]! - HEADER_SIZE, NAME_SIZE);
  const name = start + at.QUERY_SAMPLE_NAME;
  // 0xff is no valid label length, so a message without a question does not inherit an earlier
  // sample's name.
  octets[name] = 0xff;
  for (let i = 0; i < size; i += 1) octets[name + i] = u8[message + HEADER_SIZE + i]!;
}

/**
 * Returns a function that returns a reader's samples since the previous call, at most the latest
 * `countMax`.
 */
export function followSamples(
  words: Uint32Array,
  reader: number,
): (most: number) => readonly QuerySample[] {
  const ring = ringOffset(reader);
  const loadCount = (): number => Atomics.load(words, (ring + at.SAMPLE_RING_COUNT) >> 2);
  let lastCount = loadCount();

  return (countMax) => {
    const count = loadCount();
    // The 8 oldest samples of a full ring are left out, because the reader is about to overwrite
    // them.
    const length = Math.min((count - lastCount) >>> 0, countMax, SAMPLES_MAX - 8);
    lastCount = count;
    return Array.from({ length }, (_, i) => {
      const ringIndex = ((count - length + i) >>> 0) % SAMPLES_MAX;
      return readSample(words, ring + at.SAMPLE_RING_SIZE + ringIndex * at.QUERY_SAMPLE_SIZE);
    });
  };
}

function readSample(words: Uint32Array, start: number): QuerySample {
  const high = words[(start + at.QUERY_SAMPLE_HIGH) >> 2]!;
  const low = words[(start + at.QUERY_SAMPLE_LOW) >> 2]!;
  return {
    /** The two words are described at `fillSample`. A `low` of 4 means IPv4. */
    network: low === 4 ? high >>> 8 : V6_NETWORKS + high * 2 ** 16 + (low >>> 16),
    isNoerror: words[(start + at.QUERY_SAMPLE_IS_NOERROR) >> 2] !== 0,
    queries: words[(start + at.QUERY_SAMPLE_QUERIES) >> 2]!,
    name: new Uint8Array(words.buffer, words.byteOffset + start + at.QUERY_SAMPLE_NAME, NAME_SIZE),
  };
}
