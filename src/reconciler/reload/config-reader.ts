// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the configuration for the control thread, and skips what has not changed: the whole text,
 * or all but a few of its entries (src/state/config/edit.ts). The "members" of a zone folder are
 * its zone files.
 *
 * The main thread has read the file already when it starts the control thread, and most reloads are
 * caused by a zone file. With fifty thousand zones, reading the configuration takes a second.
 *
 * Invariants
 *   C1  The content of zone folders belongs to the configuration. They are listed, unless the caller
 *       knows which of their members may have changed.
 *   C2  Lines and columns of errors are looked up only when they are needed.
 *   C3  The file is read into two buffers in turn. A new one for each edit would soon make the
 *       engine collect the whole heap.
 */

import { statSync } from "node:fs";
import { bad, type Result } from "../../base/common/result.ts";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import type { ConfigurationRead, LastGood } from "../../runtime/threads/messages.ts";
import { type LoadedText, loadEdit } from "../../state/config/edit.ts";
import {
  computeConfigDigest,
  type Loaded,
  loadConfig,
  loadConfigText,
  readConfigFile,
} from "../../state/config/load.ts";
import type { LoadOptions } from "../../state/config/load-sections.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import { createSharedPlaceFinder } from "../../state/config/shared.ts";
import { parseConfig } from "../../state/config/steer-cut.ts";
import { createLazyPlaceOf, type PlaceOf, placeNowhere } from "../../steering/resource/place.ts";
import { joinMembers, type Members } from "./folder-events.ts";

/**
 * Reads the file, and returns the same value as before if its text is the same. `members` are the
 * files of zone folders that may have changed, or null if any may have.
 */
export type ConfigReader = (members?: Members) => Result<Loaded>;

/**
 * The options with which a server loads its configuration. The default country database is found
 * lazily, because that takes longer than reading a file that does not need it.
 */
export const AS_SERVED: LoadOptions = {
  get defaultCountryFile() {
    return defaultCountryFile();
  },
  served: true,
};

/**
 * Reads the configuration at the start. `known` is for this thread, and is null after an error.
 * `answer` is for the main thread.
 */
export function readFirstConfiguration(configFile: string): {
  readonly known: LastGood | null;
  readonly answer: ConfigurationRead;
} {
  const readAt = Date.now();
  const { value, faults } = loadConfig(configFile, AS_SERVED);
  return {
    known: value && { ...value, faults, readAt },
    answer: { node: value?.node ?? null, faults },
  };
}

/**
 * `known` is the configuration that was read before. It has line numbers only if it comes from
 * `readFirstConfiguration` in this thread.
 */
export function createConfigReader(
  file: string,
  options: LoadOptions,
  known: (LastGood & Partial<Pick<Loaded, "placeOf">>) | null,
): ConfigReader {
  /** The last good result. It has no `octets` until this reader has seen its text. */
  let last: (Omit<LoadedText, "octets"> & Partial<LoadedText>) | null = null;
  /** The members of zone folders that may have changed since `last`. Null if any may have. */
  let changedMembers: Members = null;
  if (known !== null) {
    const { faults = [], readAt = 0, ...rest } = known;
    // If no folder has changed since the known reading, no member has. Otherwise the value stays
    // null, and all are listed.
    if (known.folders.every((folder) => isUnchangedSince(folder, readAt)))
      changedMembers = new Set();
    const placeOf = known.placeOf ?? createLazyPlaceOf(() => placesOfKnown(file, known));
    last = { value: { ...rest, placeOf }, faults };
  }

  /** The buffer to read into next (C3). */
  let spareBuffer: Uint8Array | undefined;

  return (members = null) => {
    changedMembers = joinMembers(changedMembers, members);
    const { value: readOctets, faults: unreadable } = readConfigFile(file, spareBuffer);
    if (readOctets === null) return bad(unreadable);

    const lastOctets = last?.octets;
    const isSameText = last !== null && isTextOf(readOctets, last.value, lastOctets);
    const octets = (isSameText && lastOctets) || readOctets;
    if (last !== null && isSameText) last = { ...last, octets };

    // The last result is reused if the text is the same and there are no zone folders. With those,
    // even the same text may give other zones (C1).
    const next = last && isSameText && last.value.folders.length === 0 ? last : load(octets);
    const { value, faults } = next;
    // Only a good result replaces `last`, and it includes all changed members.
    if (value !== null) [last, changedMembers] = [{ ...next, value, octets }, new Set()];

    spareBuffer = last?.octets === readOctets ? lastOctets : readOctets;
    return { value, faults };
  };

  function load(octets: Uint8Array): Result<Loaded> {
    const edited =
      last?.octets && loadEdit(file, { ...last, octets: last.octets }, octets, changedMembers);
    // The octets are copied, because the result of a full load may keep them.
    return edited ?? loadConfigText(file, octets.slice(), options);
  }
}

/** The clock of a file system may be coarse, or that of another machine. Milliseconds. */
const CLOCK_ERROR_MS = 5000;

function isUnchangedSince(folder: string, unixMs: number): boolean {
  try {
    return statSync(folder).ctimeMs < unixMs - CLOCK_ERROR_MS;
  } catch {
    return false;
  }
}

/**
 * Whether `octets` are the text of that configuration. `seen` is its text, if this reader has it.
 * Comparing with that is quicker, but in a cluster only the digest also covers the shared part.
 */
function isTextOf(octets: Uint8Array, { digest, node }: LastGood, seen?: Uint8Array): boolean {
  if (seen !== undefined && !node.cluster) return Buffer.compare(octets, seen) === 0;
  return computeConfigDigest(octets, node) === digest;
}

/**
 * Parses the file again to find lines and columns (C2). If it has changed meanwhile, places name
 * only the file.
 */
function placesOfKnown(file: string, known: LastGood): PlaceOf {
  const { value: octets } = readConfigFile(file);
  const isKnown = octets !== null && isTextOf(octets, known);
  return isKnown ? placesIn(file, octets, known.node) : placeNowhere(file);
}

function placesIn(file: string, octets: Uint8Array, { cluster, stateFolder }: NodeConfig): PlaceOf {
  const { placeOf } = parseConfig(file, octets);
  return cluster ? createSharedPlaceFinder(stateFolder, placeOf) : placeOf;
}
