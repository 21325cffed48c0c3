// SPDX-License-Identifier: Apache-2.0
/** Reads a secondary zone for its compilation (zone-reading.ts): the saved version, or one that was just received. */

import { type Fault, fault } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { estimateScan } from "../../base/system/budget/estimates.ts";
import { findRefusal, requireRoom } from "../../base/system/budget/room.ts";
import { valueSize } from "../../dns/zone/records.ts";
import type { ZoneValue } from "../../dns/zone/value.ts";
import { isRegularZone, readWireZone, wireZoneToText } from "../../dns/zone/wire-zone.ts";
import {
  readSavedVersion,
  stampOfVersion,
  type ZoneVersion,
} from "../../state/store/saved-zones.ts";
import { isFault } from "./job-faults.ts";
import { HELPER_SIZE_MIN } from "./pool.ts";
import type { FileStamp } from "./stamps.ts";
import type { ZoneJob } from "./zone-job.ts";

/** A large zone gets shared memory, so that two threads can compile it, and none has to copy it. */
export function allocateWire(size: number): Uint8Array {
  return size < HELPER_SIZE_MIN
    ? new Uint8Array(size)
    : new Uint8Array(new SharedArrayBuffer(size));
}

/** Returns the version, and adds its stamp to `files`: "" if it is missing or unreadable. */
export function readVersion({ file, received }: ZoneJob, files: FileStamp[]): ZoneVersion | Fault {
  const version = received ?? readSaved(file);
  files.push({ file, stamp: isFault(version) ? "" : stampOfVersion(version) });
  return version;
}

function readSaved(file: string): ZoneVersion | Fault {
  const allocate = (size: number): Uint8Array => {
    requireRoom(estimateScan(size));
    return allocateWire(size);
  };
  try {
    return readSavedVersion(file, allocate) ?? createUnreceivedFault(file);
  } catch (error) {
    if (findRefusal(error) !== null) throw error;
    return fault("FILE_UNREADABLE", { file, line: 0, column: 0 }, reasonOf(error));
  }
}

export function createUnreceivedFault(file: string): Fault {
  return fault("FILE_UNREADABLE", { file, line: 0, column: 0 }, "it has not been transferred yet");
}

/**
 * Returns the records. If one is outside the zone or has invalid data, it returns all as the text
 * of a zone file instead, so that the scanner reports that record as it would in a file.
 */
export function decodeVersion(
  { wire }: ZoneVersion,
  { apex, file, sizeMax }: { apex: Uint8Array; file: string; sizeMax: number },
): ZoneValue | Uint8Array | Fault {
  const place = { file, line: 0, column: 0 };
  const isShared = wire.buffer instanceof SharedArrayBuffer;
  const zone = readWireZone(wire, { apex, file }, (size) => {
    requireRoom(size);
    return isShared ? new SharedArrayBuffer(size) : new ArrayBuffer(size);
  });
  if (zone === null) return fault("ZONE_FORMAT", place, "the saved records are damaged");

  if (valueSize(zone) >= sizeMax) {
    const detail = `${zone.recordCount} records do not fit into ${Math.floor(sizeMax / 2 ** 20)} MiB`;
    return fault("ZONE_TOO_LARGE", place, detail);
  }
  if (isRegularZone(zone)) return zone;

  // The text is up to twice as long.
  requireRoom(estimateScan(2 * wire.length));
  return wireZoneToText(zone);
}
