// SPDX-License-Identifier: Apache-2.0
/**
 * Merges, encodes and decodes tallies. A tally is the partial result of a survey: the summed
 * answers of some servers, with the names of those that are counted and of those that are missing.
 *
 * Invariants
 *   counted-once  No server is counted twice, even if it answers over two routes.
 *   bounded  An encoded tally fits into a frame and into a key of etcd, and a decoded one has only valid values.
 */
import { decode, encode } from "@msgpack/msgpack";
import {
  addSum,
  type SharedNote,
  type Sums,
  type SurveyPart,
} from "../../state/documents/survey.ts";

export interface Tally {
  readonly sums: Sums;
  readonly notes: Map<string, SharedNote>;
  readonly counted: Set<string>;
  /**
   * Why each missing server is missing, by name. One that is also in `counted` has answered over
   * another route.
   */
  readonly missing: Map<string, string>;
}

/** The most octets of an encoded tally. A request to etcd may have 1.5 MiB. */
const SIZE_MAX = 1024 * 1024;
const SERVERS_NAMED = 5;
const TOO_LARGE = "its answer is too large";

export function createTally(): Tally {
  return { sums: new Map(), notes: new Map(), counted: new Set(), missing: new Map() };
}

export function tallyFromPart(name: string, { sums, notes = new Map() }: SurveyPart): Tally {
  const shared = Array.from(
    notes,
    ([key, note]) => [key, { ...note, servers: [name], count: 1 }] as const,
  );
  return { sums, notes: new Map(shared), counted: new Set([name]), missing: new Map() };
}

export function mergeTally(into: Tally, part: Tally): void {
  for (const [name, reason] of part.missing)
    if (!into.missing.has(name)) into.missing.set(name, reason);

  // Sums cannot be split, so a part that overlaps the tally is left out as a whole (counted-once).
  if (part.counted.values().some((name) => into.counted.has(name))) {
    for (const name of part.counted)
      into.missing.set(name, "followers are switching to another server");
    return;
  }

  for (const name of part.counted) into.counted.add(name);
  for (const [key, list] of part.sums) {
    for (const [place, amount] of list) addSum(into.sums, key, amount, place);
  }
  for (const [key, note] of part.notes) into.notes.set(key, mergeNotes(into.notes.get(key), note));
}

/** Keeps the note with the higher rank. The result does not depend on the order of the answers. */
function mergeNotes(a: SharedNote | undefined, b: SharedNote): SharedNote {
  if (a === undefined) return b;

  const prefersA = a.rank === b.rank ? a.servers[0]! < b.servers[0]! : a.rank > b.rank;
  const [best, other] = prefersA ? [a, b] : [b, a];
  const rest = [...best.servers.slice(1), ...other.servers].sort();
  const servers = [best.servers[0]!, ...rest].slice(0, SERVERS_NAMED);
  return { ...best, servers, count: a.count + b.count };
}

/** Throws if it is too large. */
export function encodeTally({ sums, notes, counted, missing }: Tally): Uint8Array {
  const lists = Array.from(sums, ([key, list]) => {
    const pairs = new DataView(new ArrayBuffer(8 * list.size));
    let offset = 0;
    for (const [place, amount] of list) {
      pairs.setUint32(offset, place);
      pairs.setFloat32(offset + 4, amount);
      offset += 8;
    }
    return [key, new Uint8Array(pairs.buffer)];
  });

  const absent = [...missing].filter(([name]) => !counted.has(name));
  const octets = encode({ sums: lists, notes: [...notes], counted: [...counted], missing: absent });
  if (octets.length > SIZE_MAX) throw new Error(TOO_LARGE);
  return octets;
}

/** Throws if the octets are not a valid tally. */
export function decodeTally(octets: unknown): Tally {
  if (!(octets instanceof Uint8Array) || octets.length > SIZE_MAX) throw new Error(TOO_LARGE);

  const raw = decode(octets) as {
    sums: [unknown, Uint8Array][];
    notes: [unknown, SharedNote][];
    counted: unknown[];
    missing: [unknown, unknown][];
  };

  const tally = createTally();
  for (const [key, list] of raw.sums) {
    const pairs = new DataView(list.buffer, list.byteOffset, list.length);
    for (let offset = 0; offset < list.length; offset += 8) {
      addSum(tally.sums, String(key), pairs.getFloat32(offset + 4), pairs.getUint32(offset));
    }
  }

  for (const [key, { text, rank, servers, count }] of raw.notes) {
    const names = servers.slice(0, SERVERS_NAMED).map(String);
    const note = { text: String(text), rank: rank | 0, servers: names, count: count >>> 0 };
    if (names.length > 0) tally.notes.set(String(key), note);
  }

  for (const name of raw.counted) tally.counted.add(String(name));
  for (const [name, reason] of raw.missing) tally.missing.set(String(name), String(reason));
  return tally;
}
