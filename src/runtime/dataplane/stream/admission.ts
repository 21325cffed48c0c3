// SPDX-License-Identifier: Apache-2.0
/**
 * Limits the connections of a client address and of its network (RFC 9210 §4.1), so that neither
 * one host nor the owner of a whole network can use all of them.
 *
 * A client that may transfer zones gets more, because a new secondary opens a connection for each
 * zone: NSD up to 128 at a time.
 *
 * The counts are in shared memory, in a hash table for each stream thread. Twin, with the reasons:
 * native/src/stream/admission.hh.
 */
import { randomInt } from "node:crypto";
import { mixHash } from "../../../base/common/hash.ts";
import { contains, type Prefix } from "../../../steering/geo/prefix.ts";

export interface AdmissionLimits {
  readonly connectionsPerClientMax: number;
  readonly connectionsPerPrefixMax: number;
  /** Bits of an address that are its network. */
  readonly prefixV4: number;
  readonly prefixV6: number;
}

export interface Admission {
  /** Counts a connection of a client, as in a slot; false if it has enough. */
  enter(client: Uint8Array, family: number): boolean;
  /** Its connection is gone. Once for each that entered. */
  leave(client: Uint8Array, family: number): void;
  /** Connections of the other threads. */
  elsewhere(): number;
}

/** The tables of all stream threads, as one of them gets them. */
export interface Admitted {
  readonly tables: SharedArrayBuffer;
  readonly threads: number;
  readonly thread: number;
  /** Secret, since clients choose their addresses. */
  readonly seed: number;
}

/** An entry has four words of an address, then these. */
const KIND = 4;
const COUNT = 5;
const ENTRY_WORDS = 6;
/** For connections that have come and have not replaced another one yet. */
const SPARE_CONNECTIONS = 8;

export function createAdmitted(connectionsMax: number, threads: number): Omit<Admitted, "thread"> {
  const entries = 1 + 2 ** Math.ceil(Math.log2(4 * (connectionsMax + SPARE_CONNECTIONS)));
  const tables = new SharedArrayBuffer(threads * entries * ENTRY_WORDS * 4);
  return { tables, threads, seed: randomInt(2 ** 32) };
}

/** Forgets the connections of a thread that has ended. A table that was never used stays unmapped. */
export function clearAdmitted(admitted: Admitted): void {
  const own = tablesOf(admitted)[admitted.thread]!;
  if (own[KIND] !== 0) own.fill(0);
  own[KIND] = 1;
}

/** Clients that may transfer zones, and the connections that each of them and its network may have. */
export interface SecondaryLimit {
  readonly networks: () => readonly Prefix[];
  readonly connectionsMax: number;
}

export function createAdmission(
  limits: AdmissionLimits,
  admitted: Admitted,
  secondaries?: SecondaryLimit,
): Admission {
  const all = tablesOf(admitted);
  const own = all[admitted.thread]!;
  const tables = all.map((words) => createTable(words.subarray(ENTRY_WORDS), admitted.seed));
  const table = tables[admitted.thread]!;
  const countOf = (key: Uint32Array): number => tables.reduce((sum, one) => sum + one.get(key), 0);
  const keysOf = (client: Uint8Array, family: number) =>
    [
      keyOf(client, family, 128, 0),
      keyOf(client, family, family === 4 ? limits.prefixV4 : limits.prefixV6, 1),
    ] as const;
  const add = (keys: readonly Uint32Array[], by: number): void => {
    own[COUNT] = own[COUNT]! + by;
    for (const key of keys) table.add(key, by);
  };
  return {
    enter(client, family) {
      const keys = keysOf(client, family);
      const ofNetwork = countOf(keys[1]);
      const hasRoom =
        countOf(keys[0]) < limits.connectionsPerClientMax &&
        ofNetwork < limits.connectionsPerPrefixMax;
      if (!hasRoom && !hasRoomAsSecondary(secondaries, client, family, ofNetwork)) return false;
      // A search ends at a free entry, so one has to stay.
      if (2 * own[COUNT]! + 2 >= table.size) return false;
      add(keys, 1);
      return true;
    },
    leave: (client, family) => add(keysOf(client, family), -1),
    elsewhere: () => all.reduce((sum, words) => (words === own ? sum : sum + words[COUNT]!), 0),
  };
}

/** `inUse`: connections of its network. */
export function hasRoomAsSecondary(
  secondaries: SecondaryLimit | undefined,
  client: Uint8Array,
  family: number,
  inUse: number,
): boolean {
  if (secondaries === undefined || inUse >= secondaries.connectionsMax) return false;
  const address = client.subarray(0, family === 4 ? 4 : 16);
  return secondaries.networks().some((network) => contains(network, address));
}

/** The first entry of each counts the connections of its thread. */
function tablesOf({ tables, threads }: Admitted): readonly Uint32Array[] {
  const size = tables.byteLength / threads;
  return Array.from({ length: threads }, (_, i) => new Uint32Array(tables, i * size, size / 4));
}

/** Linear probing. An entry is free while its count is 0. */
function createTable(words: Uint32Array, seed: number) {
  const size = words.length / ENTRY_WORDS;
  const mask = size - 1;
  const entryAt = (place: number): Uint32Array =>
    words.subarray(place * ENTRY_WORDS, (place + 1) * ENTRY_WORDS);
  const countAt = (place: number): number => words[place * ENTRY_WORDS + COUNT]!;
  const has = (place: number, key: Uint32Array): boolean =>
    key.every((word, i) => words[place * ENTRY_WORDS + i] === word);
  const homeOf = (key: Uint32Array): number =>
    key.subarray(0, KIND).reduce((hash, word) => mixHash(hash ^ word), seed ^ key[KIND]!) & mask;
  const find = (key: Uint32Array): number => {
    let place = homeOf(key);
    while (countAt(place) !== 0 && !has(place, key)) place = (place + 1) & mask;
    return place;
  };
  /** Moves later entries into a gap, so that no search ends too early. */
  const closeGap = (first: number): void => {
    let gap = first;
    for (let at = (gap + 1) & mask; countAt(at) !== 0; at = (at + 1) & mask) {
      if (((at - homeOf(entryAt(at))) & mask) < ((at - gap) & mask)) continue;
      entryAt(gap).set(entryAt(at));
      entryAt(at)[COUNT] = 0;
      gap = at;
    }
  };
  return {
    size,
    get(key: Uint32Array): number {
      const place = find(key);
      const count = countAt(place);
      // Its owner may have given a free place to another key meanwhile.
      return has(place, key) ? count : 0;
    },
    add(key: Uint32Array, by: number): void {
      const place = find(key);
      entryAt(place).set([...key, countAt(place) + by]);
      if (countAt(place) === 0) closeGap(place);
    },
  };
}

/** The first `bits` of an address, and its kind. */
function keyOf(client: Uint8Array, family: number, bits: number, isNetwork: 0 | 1): Uint32Array {
  const key = new Uint32Array(KIND + 1);
  for (let i = 0; i < (family === 4 ? 4 : 16) && 8 * i < bits; i += 1) {
    const mask = bits - 8 * i >= 8 ? 0xff : (0xff00 >> (bits - 8 * i)) & 0xff;
    key[i >> 2] = key[i >> 2]! | ((client[i]! & mask) << (8 * (i & 3)));
  }
  key[KIND] = 2 * family + isNetwork;
  return key;
}
