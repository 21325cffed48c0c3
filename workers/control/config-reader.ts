// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the configuration for the control thread, and skips what has not changed: the whole text, or
 * all but a few rows of it (src/config/edit.ts).
 *
 * The main thread has read the file already when it starts the control thread, and most reloads are
 * caused by a zone file. With fifty thousand zones, reading the configuration takes a second.
 *
 * Invariants
 *   C1  Zone folders are always listed, because their content belongs to the configuration.
 *   C2  Lines and columns of errors are looked up only when they are needed.
 */
import { bad, type Result } from "../../src/base/result.ts";
import { type LoadedText, loadEdit } from "../../src/config/edit.ts";
import {
  type Loaded,
  type LoadOptions,
  loadConfig,
  loadConfigText,
  readConfigFile,
  textDigest,
} from "../../src/config/load.ts";
import type { NodeConfig } from "../../src/config/node.ts";
import { sharedPlaces } from "../../src/config/shared.ts";
import { parseYaml } from "../../src/config/yaml.ts";
import { defaultCountryFile } from "../../src/io/default-country.ts";
import { type PlaceOf, placeNowhere } from "../../src/resource/place.ts";
import type { ConfigurationRead, LastGood } from "../../src/server/messages.ts";

/** Reads the file; the same value as before if its text is the same. */
export type ConfigReader = () => Result<Loaded>;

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
  const { value, faults } = loadConfig(configFile, AS_SERVED);
  return { known: value && { ...value, faults }, answer: { node: value?.node ?? null, faults } };
}

/** `known`: what another thread has read, or this one before it ended. */
export function createConfigReader(
  file: string,
  options: LoadOptions,
  known: LastGood | null,
): ConfigReader {
  let last: Omit<LoadedText, "octets"> | null = null;
  /** The text of `last`, as soon as it was seen here. */
  let text: Uint8Array | null = null;
  if (known !== null) {
    const { faults = [], ...rest } = known;
    last = { value: { ...rest, placeOf: placesWhenAsked(file, known) }, faults };
  }
  return () => {
    const { value: octets, faults: unread } = readConfigFile(file);
    if (octets === null) return bad(unread);
    if (last !== null && isTextOf(octets, last.value)) {
      text = octets;
      if (last.value.folders.length === 0) return last;
    }
    const edited = last && text && loadEdit(file, { ...last, octets: text }, octets);
    const { value, faults } = edited ?? loadConfigText(file, octets, options);
    if (value !== null) [last, text] = [{ value, faults }, octets];
    return { value, faults };
  };
}

function isTextOf(octets: Uint8Array, { digest, node }: LastGood): boolean {
  return textDigest(octets, node) === digest;
}

/** C2. A text that has changed meanwhile has no places any more but itself. */
function placesWhenAsked(file: string, known: LastGood): PlaceOf {
  let placeOf: PlaceOf | null = null;
  return (path, part) => {
    if (placeOf === null) {
      const { value: octets } = readConfigFile(file);
      const isKnown = octets !== null && isTextOf(octets, known);
      placeOf = isKnown ? placesIn(file, octets, known.node) : placeNowhere(file);
    }
    return placeOf(path, part);
  };
}

function placesIn(file: string, octets: Uint8Array, { cluster, stateFolder }: NodeConfig): PlaceOf {
  const { placeOf } = parseYaml(file, octets);
  return cluster ? sharedPlaces(stateFolder, placeOf) : placeOf;
}
