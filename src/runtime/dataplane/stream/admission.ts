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
  /**
   * Counts a new connection, or returns false if the client is at its limit. `client` has 16
   * octets, as in a packet slot.
   */
  enter(client: Uint8Array, family: number): boolean;
  /** Counts a closed connection. Call it once for each successful `enter`. */
  leave(client: Uint8Array, family: number): void;
  /** Returns the number of connections of the other threads. */
  elsewhere(): number;
}

/**
 * The connection counts of all stream threads, and the number of the thread that receives this
 * object.
 */
export interface Admitted {
  readonly tables: SharedArrayBuffer;
  readonly threads: number;
  readonly thread: number;
  /** Seed of the hash. It is secret, because clients choose their addresses. */
  readonly seed: number;
}

/**
 * Word offsets in an entry: four words of address, the kind (family, and address or network), and
 * the count.
 */
const KIND = 4;
const COUNT = 5;
const ENTRY_WORDS = 6;
/** Room for new connections that have not yet displaced an older one. */
const SPARE_CONNECTIONS = 8;

export function createAdmissionTables(
  connectionsMax: number,
  threads: number,
): Omit<Admitted, "thread"> {
  // A connection takes up to two entries, for its address and its network, so a factor of 4 keeps a
  // table at most half full. The extra entry comes first, and is not part of the hash table: it has
  // the thread's total.
  const entries = 1 + 2 ** Math.ceil(Math.log2(4 * (connectionsMax + SPARE_CONNECTIONS)));
  const tables = new SharedArrayBuffer(threads * entries * ENTRY_WORDS * 4);
  return { tables, threads, seed: randomInt(2 ** 32) };
}

/**
 * Forgets the connections of a thread that has ended. KIND of the first entry is 1 once a table has
 * been used. An unused table is not filled with zeros, so that its pages take no memory.
 */
export function clearAdmitted(admitted: Admitted): void {
  const ownWords = viewThreadTables(admitted)[admitted.thread]!;
  if (ownWords[KIND] !== 0) ownWords.fill(0);
  ownWords[KIND] = 1;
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
  const wordsByThread = viewThreadTables(admitted);
  const ownWords = wordsByThread[admitted.thread]!;
  const tables = wordsByThread.map((words) =>
    createTable(words.subarray(ENTRY_WORDS), admitted.seed),
  );
  const ownTable = tables[admitted.thread]!;

  const countConnections = (key: Uint32Array): number =>
    tables.reduce((sum, threadTable) => sum + threadTable.get(key), 0);
  // Returns two keys: that of the whole address, and that of its network.
  const buildClientKeys = (client: Uint8Array, family: number) =>
    [
      buildPrefixKey(client, family, 128, 0),
      buildPrefixKey(client, family, family === 4 ? limits.prefixV4 : limits.prefixV6, 1),
    ] as const;
  const addConnections = (keys: readonly Uint32Array[], delta: number): void => {
    ownWords[COUNT] = ownWords[COUNT]! + delta;
    for (const key of keys) ownTable.add(key, delta);
  };

  return {
    enter(client, family) {
      const keys = buildClientKeys(client, family);
      const networkCount = countConnections(keys[1]);
      const hasRoom =
        countConnections(keys[0]) < limits.connectionsPerClientMax &&
        networkCount < limits.connectionsPerPrefixMax;
      if (!hasRoom && !hasRoomAsSecondary(secondaries, client, family, networkCount)) return false;

      // Linear probing ends at a free entry, so the table must never fill. Each connection, the new
      // one included, may take two entries.
      if (2 * ownWords[COUNT]! + 2 >= ownTable.size) return false;

      addConnections(keys, 1);
      return true;
    },
    leave: (client, family) => addConnections(buildClientKeys(client, family), -1),
    elsewhere: () =>
      wordsByThread.reduce((sum, words) => (words === ownWords ? sum : sum + words[COUNT]!), 0),
  };
}

/**
 * Whether the client is a secondary that is within the higher limit. `inUse` counts the connections
 * of its network.
 */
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

/**
 * Returns the table of each thread. The first entry of a table counts all connections of its
 * thread.
 */
function viewThreadTables({ tables, threads }: Admitted): readonly Uint32Array[] {
  const size = tables.byteLength / threads;
  return Array.from({ length: threads }, (_, i) => new Uint32Array(tables, i * size, size / 4));
}

/** A hash table of counts, with linear probing. An entry is free while its count is 0. */
function createTable(words: Uint32Array, seed: number) {
  const size = words.length / ENTRY_WORDS;
  const mask = size - 1;
  const entryAt = (place: number): Uint32Array =>
    words.subarray(place * ENTRY_WORDS, (place + 1) * ENTRY_WORDS);
  const countAt = (place: number): number => words[place * ENTRY_WORDS + COUNT]!;
  const hasKey = (place: number, key: Uint32Array): boolean =>
    key.every((word, i) => words[place * ENTRY_WORDS + i] === word);
  const hashToPlace = (key: Uint32Array): number =>
    key.subarray(0, KIND).reduce((hash, word) => mixHash(hash ^ word), seed ^ key[KIND]!) & mask;

  // Returns the place of the key, or else the free place where it belongs.
  const findPlace = (key: Uint32Array): number => {
    let place = hashToPlace(key);
    while (countAt(place) !== 0 && !hasKey(place, key)) place = (place + 1) & mask;
    return place;
  };

  /** Moves later entries into a gap, so that no search ends too early. */
  const closeGap = (first: number): void => {
    let gap = first;
    for (let place = (gap + 1) & mask; countAt(place) !== 0; place = (place + 1) & mask) {
      // An entry stays if it is nearer to its hashed place than to the gap. A search for it then
      // starts after the gap, and would not find it there.
      if (((place - hashToPlace(entryAt(place))) & mask) < ((place - gap) & mask)) continue;
      entryAt(gap).set(entryAt(place));
      entryAt(place)[COUNT] = 0;
      gap = place;
    }
  };

  return {
    size,
    get(key: Uint32Array): number {
      const place = findPlace(key);
      const count = countAt(place);
      // The owning thread may have given a free place to another key meanwhile.
      return hasKey(place, key) ? count : 0;
    },
    add(key: Uint32Array, delta: number): void {
      const place = findPlace(key);
      entryAt(place).set([...key, countAt(place) + delta]);
      if (countAt(place) === 0) closeGap(place);
    },
  };
}

/** Builds a key from the first `bits` of an address and its kind. */
function buildPrefixKey(
  client: Uint8Array,
  family: number,
  bits: number,
  isNetwork: 0 | 1,
): Uint32Array {
  const key = new Uint32Array(KIND + 1);
  for (let i = 0; i < (family === 4 ? 4 : 16) && 8 * i < bits; i += 1) {
    // The last octet may count only in part: with 3 bits left, the mask is 0xe0.
    const mask = bits - 8 * i >= 8 ? 0xff : (0xff00 >> (bits - 8 * i)) & 0xff;
    key[i >> 2] = key[i >> 2]! | ((client[i]! & mask) << (8 * (i & 3)));
  }
  key[KIND] = 2 * family + isNetwork;
  return key;
}
