// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the configuration for the control thread, and skips a text that has not changed.
 *
 * The main thread has read the file already when it starts the control thread, and most reloads are
 * caused by a zone file. With fifty thousand zones, reading the configuration takes a second.
 *
 * Invariants
 *   C1  A text that names folders is always read, because their content belongs to the
 *       configuration.
 *   C2  Lines and columns of errors are looked up only when they are needed.
 */
import { resolve } from "node:path";
import type { Fault } from "../../src/base/faults.ts";
import type { Result } from "../../src/base/result.ts";
import { type Loaded, type LoadOptions, loadConfig, textDigest } from "../../src/config/load.ts";
import type { NodeConfig } from "../../src/config/node.ts";
import { readConfig } from "../../src/config/read-text.ts";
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
  let last: { readonly value: Loaded; readonly faults: readonly Fault[] } | null = null;
  if (known !== null) {
    const { faults = [], ...rest } = known;
    last = { value: { ...rest, placeOf: placesWhenAsked(file, known) }, faults };
  }
  return () => {
    if (last !== null && last.value.folders.length === 0 && isAsRead(file, last.value)) {
      return last;
    }
    const read = loadConfig(file, options);
    if (read.value !== null) last = { value: read.value, faults: read.faults };
    return read;
  };
}

/** False for what cannot be read: whoever reads it then says why. */
function isAsRead(file: string, { digest, node }: LastGood): boolean {
  try {
    return textDigest(readConfig(resolve(file)), node) === digest;
  } catch {
    return false;
  }
}

/** C2. A text that has changed meanwhile has no places any more but itself. */
function placesWhenAsked(file: string, known: LastGood): PlaceOf {
  let placeOf: PlaceOf | null = null;
  return (path, part) => {
    if (placeOf === null) {
      placeOf = isAsRead(file, known) ? placesIn(file, known.node) : placeNowhere(file);
    }
    return placeOf(path, part);
  };
}

function placesIn(file: string, { cluster, stateFolder }: NodeConfig): PlaceOf {
  const { placeOf } = parseYaml(file, readConfig(resolve(file)));
  return cluster ? sharedPlaces(stateFolder, placeOf) : placeOf;
}
