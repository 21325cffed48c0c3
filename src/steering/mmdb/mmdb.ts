// SPDX-License-Identifier: Apache-2.0
/**
 * Reads all networks and records of a MaxMind DB file (city, country or ASN), as the input for
 * building a map.
 *
 * The library `maxmind` finds and decodes the metadata. The walk of the tree (tree.ts) is our own,
 * because the library looks up one address at a time and we need all networks. So is the reading of
 * records (fields.ts). The decoders trust the file, but a record of a few octets may expand to
 * gigabytes. So guard.ts checks all data and counts its cost before it is decoded.
 *
 * Invariants
 *   M1  Any input gives a complete database or a fault, never an exception or a hang. The work is
 *       bounded by the size of the file.
 *   M2  A file with one bad record is refused as a whole, and the previous database stays in use.
 *
 * MaxMind DB file format 2.0: https://maxmind.github.io/MaxMind-DB/
 */
import { Reader, type Response } from "maxmind";
import { type Fault, fault } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { bad, good, type Result } from "../../base/common/result.ts";
import { readRegular } from "../../base/system/file.ts";
import { cleanPathPart } from "../geo/location.ts";
import type { GeoRecord, WalkedDatabase } from "../geo/types.ts";
import { createFieldReader, listRecordFieldNames } from "./fields.ts";
import { createGuard, findMetadataMarker, type Guard, isSound, MARKER_SIZE } from "./guard.ts";
import { extractGeoRecord, recordPaths } from "./record.ts";
import { Corruption, type Tree, type WalkedTree, walkTree } from "./tree.ts";

/** Zeros between the tree and the data section. */
const SEPARATOR_SIZE = 16;

/** The names of fields are read from this many records; most have the same. */
const FIELD_RECORDS = 1000;
/** The number of field names that a fault lists at most, and the length of each. */
const FIELDS_MAX = 24;
const FIELD_NAME_MAX = 40;

/**
 * Reads and walks a file. Faults: FILE_UNREADABLE, MAP_DATABASE_CORRUPT, MAP_DATABASE_UNREACHED. It
 * blocks until it has finished, so call it in a compiler worker.
 */
export function readMmdb(file: string): Result<WalkedDatabase> {
  // A string is the reason why the file cannot be read.
  const octets = readRegular(file);
  if (typeof octets !== "string") return walkMmdb(octets, file);
  return bad([fault("FILE_UNREADABLE", { file, line: 0, column: 0 }, octets)]);
}

/** Walks a database in memory; `file` is only for faults. */
export function walkMmdb(octets: Uint8Array, file: string): Result<WalkedDatabase> {
  try {
    return walkOrThrow(Buffer.from(octets.buffer, octets.byteOffset, octets.byteLength), file);
  } catch (error) {
    return bad([corruptionFault(file, reasonOf(error))]);
  }
}

function walkOrThrow(octets: Buffer, file: string): Result<WalkedDatabase> {
  // The magic number of gzip.
  if (octets[0] === 0x1f && octets[1] === 0x8b)
    throw new Corruption("it is compressed: unpack it with gzip -d");

  const marker = findMetadataMarker(octets);
  if (marker < 0) throw new Corruption("it has no metadata");
  const guard = createGuard(octets, octets.length);
  // The metadata begins after the marker, and its pointers are relative to that offset.
  if (!isSound(guard, marker + MARKER_SIZE, marker + MARKER_SIZE)) {
    throw new Corruption("its metadata is damaged");
  }

  const reader = openReader(octets);
  const { metadata } = reader;
  // The file is: search tree, separator, data section, marker, metadata.
  const tree: Tree = {
    octets,
    nodeCount: metadata.nodeCount,
    recordSize: metadata.recordSize,
    ipVersion: metadata.ipVersion,
    dataSize: marker - metadata.searchTreeSize - SEPARATOR_SIZE,
  };
  checkMetadata(tree, metadata.binaryFormatMajorVersion);

  const walked = walkTree(tree);
  const dataStart = metadata.searchTreeSize + SEPARATOR_SIZE;
  const dataGuard = createGuard(octets, marker);
  const { records, indexes, fields } = decodeRecords(octets, dataGuard, dataStart, walked);

  const buildEpochMs = metadata.buildEpoch.getTime();
  const unreachedCount = tree.nodeCount - walked.visits;
  const place = { file, line: 0, column: 0 };
  const detail = `${unreachedCount} of ${tree.nodeCount} nodes`;
  const warnings = unreachedCount > 0 ? [fault("MAP_DATABASE_UNREACHED", place, detail)] : [];

  const database: WalkedDatabase = {
    databaseType: String(metadata.databaseType),
    buildEpochSecs: Number.isFinite(buildEpochMs) ? Math.floor(buildEpochMs / 1000) : 0,
    fields,
    records,
    v4Starts: walked.v4Starts,
    v4Lengths: walked.v4Lengths,
    v4Records: walked.v4Values.map((offset) => indexes.get(offset)!),
    v6High: walked.v6High,
    v6Low: walked.v6Low,
    v6Lengths: walked.v6Lengths,
    v6Records: walked.v6Values.map((offset) => indexes.get(offset)!),
  };
  return good(database, warnings);
}

/**
 * The library reads the start of the tree at once, so it is the first to notice a truncated file.
 */
function openReader(octets: Buffer): Reader<Response> {
  try {
    return new Reader<Response>(octets);
  } catch (error) {
    throw new Corruption(`it is incomplete or its metadata is wrong: ${reasonOf(error)}`);
  }
}

/** The library checks only the record size, so the rest is checked here. */
function checkMetadata(tree: Tree, majorVersion: unknown): void {
  if (majorVersion !== 2) throw new Corruption(`its format version is ${majorVersion}, not 2`);
  if (tree.ipVersion !== 4 && tree.ipVersion !== 6) {
    throw new Corruption(`its IP version is ${tree.ipVersion}`);
  }
  if (!Number.isSafeInteger(tree.nodeCount) || tree.nodeCount < 1) {
    throw new Corruption(`its tree has ${tree.nodeCount} nodes`);
  }

  if (tree.dataSize < 0) throw new Corruption("it is incomplete: the tree is larger than the file");
  // A node has two records of `recordSize` bits, which is recordSize / 4 octets.
  const treeSize = (tree.nodeCount * tree.recordSize) / 4;
  for (let i = treeSize; i < treeSize + SEPARATOR_SIZE; i += 1) {
    if (tree.octets[i] !== 0)
      throw new Corruption("the separator between tree and data is missing");
  }
}

/**
 * Decodes each distinct data offset once, in the order of the networks that point there. `indexes`
 * maps an offset to its index in `records`, and `fields` has names of top-level fields, for
 * messages.
 */
function decodeRecords(
  octets: Buffer,
  guard: Guard,
  dataStart: number,
  walked: WalkedTree,
): {
  records: readonly GeoRecord[];
  indexes: ReadonlyMap<number, number>;
  fields: readonly string[];
} {
  const readFields = createFieldReader(octets, dataStart, recordPaths);
  const records: GeoRecord[] = [];
  const fields = new Set<string>();
  const indexes = new Map<number, number>();

  for (const values of [walked.v4Values, walked.v6Values]) {
    for (const offset of values) {
      if (indexes.has(offset)) continue;
      if (!isSound(guard, dataStart + offset, dataStart)) {
        throw new Corruption(`its record at ${offset} is damaged`);
      }
      indexes.set(offset, records.length);
      records.push(extractGeoRecord(readFields(dataStart + offset)));
      if (records.length <= FIELD_RECORDS)
        addFields(fields, listRecordFieldNames(octets, dataStart + offset, dataStart));
    }
  }
  return { records, indexes, fields: [...fields].sort() };
}

function addFields(fields: Set<string>, names: readonly string[]): void {
  for (const key of names) {
    if (fields.size < FIELDS_MAX) fields.add(cleanPathPart(key).slice(0, FIELD_NAME_MAX));
  }
}

function corruptionFault(file: string, detail: string): Fault {
  return fault("MAP_DATABASE_CORRUPT", { file, line: 0, column: 0 }, detail);
}
