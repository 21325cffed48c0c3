// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the configuration for the control thread, and skips what has not changed: the whole text, or
 * all but a few rows of it (src/state/config/edit.ts).
 *
 * The main thread has read the file already when it starts the control thread, and most reloads are
 * caused by a zone file. With fifty thousand zones, reading the configuration takes a second.
 *
 * Invariants
 *   C1  The content of zone folders belongs to the configuration. They are listed, unless the caller
 *       knows which of their members may have changed.
 *   C2  Lines and columns of errors are looked up only when they are needed.
 *   C3  The file is read into two buffers in turns. New ones for each edit would soon make the engine
 *       collect the whole heap.
 */

import { statSync } from "node:fs";
import { bad, type Result } from "../../base/common/result.ts";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import type { ConfigurationRead, LastGood } from "../../runtime/threads/messages.ts";
import { type LoadedText, loadEdit } from "../../state/config/edit.ts";
import {
  type Loaded,
  type LoadOptions,
  loadConfig,
  loadConfigText,
  readConfigFile,
  textDigest,
} from "../../state/config/load.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import { sharedPlaces } from "../../state/config/shared.ts";
import { parseConfig } from "../../state/config/steer-cut.ts";
import { type PlaceOf, placeNowhere, placesWhenAsked } from "../../steering/resource/place.ts";
import { joinMembers, type Members } from "./folder-events.ts";

/** Reads the file; the same value as before if its text is the same. */
export type ConfigReader = (members?: Members) => Result<Loaded>;

/** As a server reads it. To find the database takes longer than to read a file that does not need it. */
export const AS_SERVED: LoadOptions = {
  get defaultCountryFile() {
    return defaultCountryFile();
  },
  served: true,
};

/** What the file says at the start, for this thread and for the main one; null with an error. */
export function readFirst(configFile: string): {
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

/** `known`: what was read before. It has its places only if it comes from `readFirst` in this thread. */
export function createConfigReader(
  file: string,
  options: LoadOptions,
  known: (LastGood & Partial<Pick<Loaded, "placeOf">>) | null,
): ConfigReader {
  /** Without octets until its text was seen here. */
  let last: (Omit<LoadedText, "octets"> & Partial<LoadedText>) | null = null;
  /** What may have changed in the zone folders since `last`. */
  let unread: Members = null;
  if (known !== null) {
    const { faults = [], readAt = 0, ...rest } = known;
    if (known.folders.every((folder) => isUnchangedSince(folder, readAt))) unread = new Set();
    const placeOf = known.placeOf ?? placesWhenAsked(() => placesOfKnown(file, known));
    last = { value: { ...rest, placeOf }, faults };
  }
  /** C3. */
  let spare: Uint8Array | undefined;
  return (members = null) => {
    unread = joinMembers(unread, members);
    const { value: read, faults: unreadable } = readConfigFile(file, spare);
    if (read === null) return bad(unreadable);
    const held = last?.octets;
    const isSame = last !== null && isTextOf(read, last.value, held);
    const octets = (isSame && held) || read;
    if (last !== null && isSame) last = { ...last, octets };
    const next = last && isSame && last.value.folders.length === 0 ? last : load(octets);
    const { value, faults } = next;
    if (value !== null) [last, unread] = [{ ...next, value, octets }, new Set()];
    spare = last?.octets === read ? held : read;
    return { value, faults };
  };

  function load(octets: Uint8Array): Result<Loaded> {
    const edited = last?.octets && loadEdit(file, { ...last, octets: last.octets }, octets, unread);
    // What a whole load gives may keep its octets.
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

/** To compare with `seen` is quicker than a digest, but in a cluster that also covers what is shared. */
function isTextOf(octets: Uint8Array, { digest, node }: LastGood, seen?: Uint8Array): boolean {
  if (seen !== undefined && !node.cluster) return Buffer.compare(octets, seen) === 0;
  return textDigest(octets, node) === digest;
}

/** C2. A text that has changed meanwhile has no places any more but itself. */
function placesOfKnown(file: string, known: LastGood): PlaceOf {
  const { value: octets } = readConfigFile(file);
  const isKnown = octets !== null && isTextOf(octets, known);
  return isKnown ? placesIn(file, octets, known.node) : placeNowhere(file);
}

function placesIn(file: string, octets: Uint8Array, { cluster, stateFolder }: NodeConfig): PlaceOf {
  const { placeOf } = parseConfig(file, octets);
  return cluster ? sharedPlaces(stateFolder, placeOf) : placeOf;
}
