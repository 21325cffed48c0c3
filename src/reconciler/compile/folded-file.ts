// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and writes the precomputed form of the built-in location database. "Folding" turns a
 * database into a sorted list of networks. Each network is one 32-bit "leaf", with its region in
 * bits 0 to 15 and its prefix length in bits 16 to 23. Folding takes seconds, and more memory than
 * a small server has, so the result is shipped with the program in this format:
 *
 *   gzip( size of the head, u32 │ head, JSON, padded to 4 │ IPv4 leaves, u32 │ IPv6 leaves, u32 )
 *
 * Networks cover the whole space in order, so their first addresses follow from the prefix lengths in the leaves.
 */
import { readFileSync } from "node:fs";
import { gunzipSync, gzipSync } from "node:zlib";
import { parseLocation } from "../../steering/geo/location.ts";
import { type Means, type Point, pointOfPath } from "../../steering/geo/regions.ts";
import type { FoldedMap, Region } from "../../steering/geo/types.ts";
import { readDatabaseBuildTime } from "../../steering/mmdb/build-time.ts";
import type { GeoMap } from "../../steering/resource/types.ts";
import { chooseBuiltinDatabase, findPackagedDatabase } from "./builtin-map.ts";

interface Head {
  /** The build time of the database that the file was made from. */
  readonly builtAtMs: number | null;
  readonly regions: readonly Region[];
  /** The mean coordinates of each location, by its path. They give the default region its place. */
  readonly means: readonly (readonly [string, Point])[];
  /** The number of IPv4 leaves. The IPv6 leaves take the rest of the file. */
  readonly v4Count: number;
}

export const FOLDED_GRANULARITY = "subdivision";

export const foldedFile = (): string => findPackagedDatabase().replace(/mmdb$/, "folded.gz");

/** Whether the map has the networks of the packaged database, and no others. */
export function canUsePackagedFolding(map: GeoMap): boolean {
  if (!map.isBuiltin || map.granularity !== FOLDED_GRANULARITY) return false;
  if (map.cityFile || map.asnFile || map.resolverFile || map.feedFiles?.length) return false;
  if (map.networks.length > 0 || map.asns.length > 0) return false;

  // An invalid default location is left to the full folding, which reports it.
  if (map.defaultLocation !== "" && parseLocation(map.defaultLocation) === null) return false;
  return chooseBuiltinDatabase(map) === findPackagedDatabase();
}

/** Whether the map compiles in less time than a thread needs to start. */
export const isQuickMap = (map: GeoMap): boolean => canUsePackagedFolding(map) && !map.latencyFile;

export function packFolded({ regions, v4Leaves, v6Leaves }: FoldedMap, means: Means): Uint8Array {
  const builtAtMs = readDatabaseBuildTime(findPackagedDatabase());
  const head: Head = { builtAtMs, regions, means: [...means], v4Count: v4Leaves.length };
  const text = JSON.stringify(head);
  // Spaces pad the head to a multiple of 4 octets, so that the leaves are aligned.
  const padded = Buffer.from(text + " ".repeat(-Buffer.byteLength(text) & 3));

  const parts = [Uint32Array.of(padded.length), padded, v4Leaves, v6Leaves];
  const octets = parts.map((part) => Buffer.from(part.buffer, part.byteOffset, part.byteLength));
  return gzipSync(Buffer.concat(octets), { level: 9 });
}

/**
 * Reads the folded file. `location` is the place of the default region, or "" for none. Null if the
 * file is missing, damaged, or made from another database. The caller then folds the database.
 */
export function readFolded(location: string, file = foldedFile()): FoldedMap | null {
  const octets = unzipFile(file);
  if (octets === null) return null;

  const headEnd = 4 + octets.readUInt32LE();
  const head: Head = JSON.parse(octets.toString("utf8", 4, headEnd));
  if (head.builtAtMs !== readDatabaseBuildTime(findPackagedDatabase())) return null;

  const count = (octets.length - headEnd) / 4;
  const leaves = new Uint32Array(octets.buffer, octets.byteOffset + headEnd, count);
  const v4Leaves = leaves.subarray(0, head.v4Count);
  const v6Leaves = leaves.subarray(head.v4Count);
  const v6Low = new Uint32Array(v6Leaves.length);
  const v4Starts = listStarts(v4Leaves, null);
  const v6High = listStarts(v6Leaves, v6Low);

  const place = location === "" ? {} : { location, ...pointOfPath(location, new Map(head.means)) };
  const regions = head.regions.map((region) =>
    region.name === "default" ? { ...region, ...place } : region,
  );
  return { regions, v4Starts, v4Leaves, v6High, v6Low, v6Leaves };
}

/** Larger than the content, so that no chunks have to be joined. Unused pages cost nothing. */
const CHUNK_SIZE = 16 * 1024 * 1024;

function unzipFile(file: string): Buffer | null {
  try {
    return gunzipSync(readFileSync(file), { chunkSize: CHUNK_SIZE });
  } catch {
    return null;
  }
}

/**
 * Computes the first address of each network, by adding up the sizes of the networks before it.
 * Returns the upper 32 bits of each address. For IPv6 it writes the next 32 bits into `lows`.
 */
function listStarts(leaves: Uint32Array, lows: Uint32Array | null): Uint32Array {
  const highs = new Uint32Array(leaves.length);
  let high = 0;
  let low = 0;
  for (let i = 0; i < leaves.length; i += 1) {
    highs[i] = high;
    if (lows !== null) lows[i] = low;

    const prefixLength = (leaves[i]! >>> 16) & 0xff;
    // A prefix longer than 32 advances the low word. If that wraps to 0, the high word gets a carry
    // of 1. A shorter prefix begins where the low word is 0, and advances the high word by its
    // size.
    if (prefixLength > 32) low = (low + (1 << (64 - prefixLength))) | 0;
    if (low === 0) high = (high + (1 << Math.max(0, 32 - prefixLength))) | 0;
  }
  return highs;
}
