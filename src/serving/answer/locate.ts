// SPDX-License-Identifier: Apache-2.0
/**
 * Looks a client's address up in a geographic map. The result is a leaf: one word with the region,
 * the prefix length of the matching network, and the layer (the kind of data that placed it).
 *
 * Why a direct index of the top 16 bits and then a binary search: a search in a country map reads
 * two or three cache lines, where a binary trie reads twenty. The number of steps has a constant
 * bound.
 *
 * Invariants
 *   C1  The networks of a map partition the address space, so there is exactly one leaf for every
 *       address. src/serving/table/open/open.ts verifies this once.
 *   C2  An IPv6 address that embeds an IPv4 address is looked up as that address, if the source
 *       prefix covers all bits before it. `scopeBase` is the number of those bits, and is added to
 *       the ECS scope.
 *
 * RFC 7871 §7.2; RFC 4291 §2.5.5.2, RFC 6052 §2.1, RFC 3056 §2, RFC 4380 §4, RFC 7915.
 * Twin: native/src/kernel/locate.cc. Reference for C2: test/support/kernel/embedded.ts.
 */
import {
  MAP_V4_BUCKETS,
  MAP_V4_KEYS,
  MAP_V4_LEAVES,
  MAP_V6_BUCKETS,
  MAP_V6_HIGH,
  MAP_V6_LEAVES,
  MAP_V6_LOW,
  SEGMENT_SIZE,
} from "../../base/layout/gen/table.ts";
import { MAP_SEARCH_STEPS_MAX } from "../../base/layout/limits.ts";
import { countSlices, countSliceWords, findSlice, SLICE_INDEX_AT } from "../table/map-slices.ts";
import type { TableViews } from "../table/reader.ts";
import type { Client } from "./scratch.ts";

/** Big-endian word of an address; signed. */
function readWord(octets: Uint8Array, at: number): number {
  return (octets[at]! << 24) | (octets[at + 1]! << 16) | (octets[at + 2]! << 8) | octets[at + 3]!;
}

/**
 * Loads an address of `family` 4 or 6 into `client`. Its first `bits` bits are known, and the rest
 * are zero. An IPv4 address embedded in IPv6 is extracted if `bits` reaches its start (C2).
 */
export function setClient(
  client: Client,
  octets: Uint8Array,
  at: number,
  family: number,
  bits: number,
): void {
  client.scopeBase = 0;
  client.high = readWord(octets, at);
  client.low = 0;
  client.family = family;
  if (family === 4) return;

  client.low = readWord(octets, at + 4);
  const high = client.high;
  // 6to4, 2002::/16: the IPv4 address follows the first 16 bits.
  if (high >>> 16 === 0x2002) {
    if (bits >= 16) useEmbeddedV4(client, (high << 16) | (client.low >>> 16), 16);
    return;
  }

  if (bits < 96) return;
  const third = readWord(octets, at + 8);
  const last = readWord(octets, at + 12);
  // `third` is signed, so −0x10000 is 0xffff0000.
  if (high === 0 && client.low === 0 && (third === 0xffff || third === -0x10000)) {
    // IPv4-mapped ::ffff:0:0/96 and IPv4-translated ::ffff:0:0:0/96.
    useEmbeddedV4(client, last, 96);
  } else if (high === 0x0064ff9b && client.low === 0 && third === 0) {
    // The NAT64 prefix 64:ff9b::/96.
    useEmbeddedV4(client, last, 96);
  } else if (high === 0x20010000) {
    // Teredo, 2001::/32, has the client's address with all bits inverted. `known` masks the bits of
    // the last word that the prefix covers; the others stay zero.
    const known = bits >= 128 ? -1 : bits === 96 ? 0 : -1 << (128 - bits);
    useEmbeddedV4(client, ~last & known, 96);
  }
}

function useEmbeddedV4(client: Client, address: number, base: number): void {
  client.family = 4;
  client.high = address;
  client.low = 0;
  client.scopeBase = base;
}

/** The leaf word of `client` in the map at absolute ref `map`. */
export function locate(table: TableViews, map: number, client: Client): number {
  return client.family === 4 ? locateV4(table, map, client.high) : locateV6(table, map, client);
}

function locateV4(table: TableViews, map: number, address: number): number {
  const header = map + SEGMENT_SIZE;
  const buckets = (map + table.u32[(header + MAP_V4_BUCKETS) >> 2]!) >> 2;
  const keys = (map + table.u32[(header + MAP_V4_KEYS) >> 2]!) >> 1;
  const leaves = (map + table.u32[(header + MAP_V4_LEAVES) >> 2]!) >> 2;
  const bucket = address >>> 16;
  const key = address & 0xffff;

  // A bucket is a /16. `buckets` counts the networks that begin before each one, and `keys` has the
  // low 16 bits of each network's start. The search is for the last network that begins at or
  // before the address. It is in [low, high], where `low` is the last that begins before the
  // bucket.
  let low = table.u32[buckets + bucket]! - 1;
  let high = table.u32[buckets + bucket + 1]! - 1;
  for (let step = 0; step < MAP_SEARCH_STEPS_MAX && low < high; step += 1) {
    const middle = (low + high + 1) >> 1;
    if (table.u16[keys + middle]! <= key) low = middle;
    else high = middle - 1;
  }
  return table.u32[leaves + low]!;
}

function locateV6(table: TableViews, map: number, client: Client): number {
  const header = map + SEGMENT_SIZE;
  const buckets = (map + table.u32[(header + MAP_V6_BUCKETS) >> 2]!) >> 2;
  const highs = (map + table.u32[(header + MAP_V6_HIGH) >> 2]!) >> 2;
  const lows = (map + table.u32[(header + MAP_V6_LOW) >> 2]!) >> 2;
  const leaves = (map + table.u32[(header + MAP_V6_LEAVES) >> 2]!) >> 2;
  const keyHigh = client.high >>> 0;
  const keyLow = client.low >>> 0;

  // A bucket is a /16. `counts` is the index of two adjacent words: the number of networks that
  // begin before the client's bucket, and the number up to its end. A bucket with many networks is
  // divided into slices, each of which has such a pair too.
  let counts = buckets + (keyHigh >>> 16);
  const first = table.u32[counts]!;
  const slices = countSlices(table.u32[counts + 1]! - first);
  // The index of slices is optional. A map without it has its IPv4 buckets at that offset.
  if (slices > 0 && table.u32[(header + MAP_V4_BUCKETS) >> 2]! > SLICE_INDEX_AT) {
    counts =
      ((map + SLICE_INDEX_AT) >> 2) + countSliceWords(first) + findSlice(client.high, slices);
  }

  // As for IPv4, search for the last network that begins at or before the address. `highs` and
  // `lows` are the first and second 32 bits of each network's start.
  let low = table.u32[counts]! - 1;
  let high = table.u32[counts + 1]! - 1;
  for (let step = 0; step < MAP_SEARCH_STEPS_MAX && low < high; step += 1) {
    const middle = (low + high + 1) >> 1;
    const middleHigh = table.u32[highs + middle]!;
    if (middleHigh < keyHigh || (middleHigh === keyHigh && table.u32[lows + middle]! <= keyLow))
      low = middle;
    else high = middle - 1;
  }
  return table.u32[leaves + low]!;
}
