// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the configuration for the control thread, and skips what has not changed: the whole text,
 * or all but a few of its entries (src/state/config/edit.ts). With fifty thousand zones a full reading
 * takes a second, and most reloads are caused by a zone file.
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

/** Reads the file, and returns the same value as before if nothing has changed. */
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
    const hasSameMembers = known.folders.every((folder) => isUnchangedSince(folder, readAt));
    if (hasSameMembers) changedMembers = new Set();
    const placeOf = known.placeOf ?? createLazyPlaceOf(() => placesOfKnown(file, known));
    last = { value: { ...rest, placeOf }, faults };
  }

  /** The buffer to read into next (C3). */
  let spareBuffer: Uint8Array | undefined;

  return (members = null) => {
    changedMembers = joinMembers(changedMembers, members);
    const { value: octets, faults } = readConfigFile(file, spareBuffer);
    if (octets === null) return bad(faults);

    const otherBuffer = last?.octets;
    const result = reuseOrLoad(octets);
    // The next reading must not overwrite the text that `last` keeps.
    spareBuffer = last?.octets === octets ? otherBuffer : octets;
    return result;
  };

  function reuseOrLoad(text: Uint8Array): Result<Loaded> {
    if (last === null || !isTextOf(text, last.value, last.octets))
      return keepIfGood(load(text), text);

    const octets = last.octets ?? text;
    last = { ...last, octets };
    // With zone folders, even the same text may give other zones (C1).
    return keepIfGood(last.value.folders.length === 0 ? last : load(octets), octets);
  }

  function keepIfGood(result: Result<Loaded>, octets: Uint8Array): Result<Loaded> {
    const { value, faults } = result;
    if (value !== null) {
      last = { ...result, value, octets };
      changedMembers = new Set();
    }
    return { value, faults };
  }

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
