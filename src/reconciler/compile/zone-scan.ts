// SPDX-License-Identifier: Apache-2.0
/**
 * The second step of compiling a zone (zone.ts): turns its text into records and an index of their owners. A large text
 * is scanned in chunks by two threads, and the records of a secondary need no scan.
 */

import { dirname, isAbsolute, join } from "node:path";
import type { Fault } from "../../base/common/faults.ts";
import { type Volume } from "../../base/common/volume.ts";
import { estimateBuild } from "../../base/system/budget/estimates.ts";
import { requireRoom } from "../../base/system/budget/room.ts";
import { readFileStamp } from "../../base/system/file-stamp.ts";
import type { Checkpoint } from "../../dns/zone/checkpoints.ts";
import { hashOwners, joinChunks, pushPieces } from "../../dns/zone/chunks.ts";
import { cutZone } from "../../dns/zone/cut-zone.ts";
import { indexZone, type ZoneIndex } from "../../dns/zone/owner-index.ts";
import { packZone, valueSize, zoneOfRRsets } from "../../dns/zone/records.ts";
import { createScanner, type IncludedFile } from "../../dns/zone/scan.ts";
import type { ZoneValue } from "../../dns/zone/value.ts";
import { measureScanned } from "../../dns/zone/volume.ts";
import { STORE_FILE } from "../../state/store/database.ts";
import type { ZoneVersion } from "../../state/store/saved-zones.ts";
import { isFault } from "./job-faults.ts";
import { decodeVersion } from "./saved-reading.ts";
import type { WorkLink } from "./shared-work.ts";
import type { ZoneJob } from "./zone-job.ts";
import { allocateChunkMemory, scanChunks } from "./zone-parts.ts";
import { type Reading, zoneSizeMax } from "./zone-reading.ts";

export interface Scanned {
  readonly zone: ZoneValue;
  readonly faults: readonly Fault[];
  /** Positions in the text from which a later edit can scan it again. */
  readonly checkpoints: readonly Checkpoint[];
  readonly index: ZoneIndex;
}

/** There are more chunks than threads, so that a thread that starts late still finds work. */
const CHUNKS_MAX = 8;

export function sharedBuffer(size: number): SharedArrayBuffer {
  return new SharedArrayBuffer(size);
}

export function scanText(reading: Reading, link: WorkLink | null): Scanned {
  const { job, apex, text } = reading;
  if (job.isFromStore) return createEmptyScan(apex, STORE_FILE, []);
  if (reading.version !== undefined) return scanVersion(reading, reading.version);

  // The text is in shared memory if it is large and a helper thread may take chunks of it.
  const isShared = text.buffer instanceof SharedArrayBuffer;
  return (isShared ? scanInChunks(reading, link) : null) ?? scanWhole(reading, isShared);
}

function createEmptyScan(apex: Uint8Array, file: string, faults: readonly Fault[]): Scanned {
  const zone = zoneOfRRsets(apex, [], file);
  return { zone, faults, checkpoints: [], index: indexZone(zone) };
}

function fitsTable(zone: ZoneValue, job: ZoneJob): boolean {
  return valueSize(zone) < zoneSizeMax(job);
}

function scanVersion(reading: Reading, version: ZoneVersion): Scanned {
  const { job, apex } = reading;
  const isShared = version.wire.buffer instanceof SharedArrayBuffer;
  const zone = decodeVersion(version, { apex, file: job.file, sizeMax: zoneSizeMax(job) });
  if (zone instanceof Uint8Array) return scanWhole({ ...reading, text: zone }, isShared);
  if (isFault(zone)) return createEmptyScan(apex, job.file, [zone]);

  requireRoom(estimateBuild(measureScanned(zone)));
  const hashes = new Int32Array(zone.recordCount);
  hashOwners(zone, hashes);
  const index = indexZone(zone, isShared ? sharedBuffer : undefined, hashes);
  return { zone, faults: [], checkpoints: [], index };
}

/** Null if the text must be scanned as a whole (zone/chunks.ts). */
function scanInChunks({ job, apex, text }: Reading, link: WorkLink | null): Scanned | null {
  const options = { apex, file: job.file };
  const chunks = cutZone(text, options, CHUNKS_MAX);
  if (chunks === null) return null;

  const memory = allocateChunkMemory(chunks);
  const scans = scanChunks(link, { text, options, chunks, memory });
  const joined = joinChunks(options, chunks, scans, memory);
  if (joined === null) return null;

  const { zone, checkpoints, hashes } = joined;
  // Only a scan of the whole text can report the line at which the zone becomes too large.
  if (!fitsTable(zone, job)) return null;
  requireRoom(estimateBuild(measureScanned(zone)));
  return { zone, faults: [], checkpoints, index: indexZone(zone, sharedBuffer, hashes) };
}

function scanWhole({ job, apex, text, files, read }: Reading, isShared: boolean): Scanned {
  const open = (path: string, from: string): IncludedFile | Fault => {
    const name = isAbsolute(path) ? path : join(dirname(from), path);
    const stamp = readFileStamp(name);
    files.push({ file: name, stamp });
    const octets = read(name);
    if (!isFault(octets)) return { name, octets };

    // Other DNS servers resolve a relative path from their working folder, so the fault for a
    // missing file gets a hint.
    const hint = stamp === "" && name !== path ? `; ${path} is relative to ${dirname(from)}` : "";
    return { ...octets, detail: `${octets.detail}${hint}` };
  };

  const sizeMax = zoneSizeMax(job);
  const onGrowth = (scanned: Volume): void => requireRoom(estimateBuild(scanned));
  const sizeHint = text.length;
  const scanner = createScanner({ apex, file: job.file, open, sizeHint, sizeMax, onGrowth });
  const checkpoints = pushPieces(scanner, text, 0, text.length);
  const { value, faults } = scanner.end();

  // `packZone` copies the records into shared memory, so that the helper can build shards of them.
  const zone = isShared ? packZone(value) : value;
  return { zone, faults, checkpoints, index: indexZone(zone, isShared ? sharedBuffer : undefined) };
}
