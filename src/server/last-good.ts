// SPDX-License-Identifier: Apache-2.0
/**
 * The last configuration that was in force, kept in the state folder beside the saved table: if
 * azimuth.yaml has an error at a start, this configuration is used, as after a failed reload.
 *
 * It contains cookie secrets, so only the user of the server may read it. It is ignored if it comes
 * from another version of the program, or from another configuration file.
 *
 * If the configuration file has not changed since, a start takes it from here, and saves the time to
 * import the parsers and the schema.
 */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { availableParallelism, hostname } from "node:os";
import { join } from "node:path";
import { deserialize, serialize } from "node:v8";
import type { Fault } from "../base/faults.ts";
import { readConfig } from "../config/read-text.ts";
import { octetsDigest } from "../config/text-digest.ts";
import { defaultCountryFile } from "../io/default-country.ts";
import { writePieces } from "../io/zone-file.ts";
import { changeState, type StateChanges, stateChanges } from "../resource/changes.ts";
import type { LastGood, Packed } from "./messages.ts";
import { version } from "./version.ts";

export const LAST_GOOD_NAME = "configuration.last";

interface Kept {
  readonly version: string;
  readonly configFile: string;
  readonly lastGood: LastGood;
  /** Who read it, and where; older files do not say. */
  readonly reader?: string;
}

/** A configuration as the changes to an earlier one, whose octets follow. */
interface KeptEdit {
  readonly baseSize: number;
  readonly changes: StateChanges;
  readonly digest: string;
  readonly faults: readonly Fault[];
}

/** With more changed rows, the whole configuration is packed again. */
const CHANGES_MAX = 256;

/** Two that are equal read the same in one text: the program, and what defaults come from. */
function thisReader(): string {
  const program = import.meta.url.endsWith(".ts")
    ? ["config", "resource", "geo"].flatMap((folder) => stampsIn(`../../src/${folder}/`))
    : readdirSync(new URL("../../src/shared/", import.meta.url)).sort(); // Each name has a digest.
  return octetsDigest(
    Buffer.from(
      JSON.stringify([program, hostname(), availableParallelism(), defaultCountryFile()]),
    ),
  );
}

function stampsIn(path: string): readonly string[] {
  const folder = new URL(path, import.meta.url);
  return readdirSync(folder).map((name) => {
    const { size, mtimeMs } = statSync(new URL(name, folder));
    return `${name} ${size} ${mtimeMs}`;
  });
}

/** As octets, for the file and for the main thread, which keeps them without a look. */
export function packLastGood(configFile: string, lastGood: LastGood): Uint8Array {
  const { node, state, files, folders, digest, faults = [] } = lastGood;
  const own = { node, state, files, folders, digest, faults };
  const kept: Kept = { version, configFile, lastGood: own, reader: thisReader() };
  return serialize(kept);
}

/**
 * The same for one configuration after the other: of one with a few other rows only these are packed.
 * The others stay in shared memory, because copies of megabytes would cause a collection of garbage.
 */
export function createPacker(configFile: string): (lastGood: LastGood) => Packed {
  let whole: { readonly lastGood: LastGood; readonly octets: Uint8Array } | null = null;
  return (lastGood) => {
    const changes = whole && fewChanges(whole.lastGood, lastGood);
    if (whole === null || changes === null) {
      const packed = packLastGood(configFile, lastGood);
      whole = { lastGood, octets: new Uint8Array(new SharedArrayBuffer(packed.length)) };
      whole.octets.set(packed);
      return [whole.octets];
    }
    const { digest, faults = [] } = lastGood;
    const edit: KeptEdit = { baseSize: whole.octets.length, changes, digest, faults };
    return [serialize(edit), whole.octets];
  };
}

function fewChanges(before: LastGood, after: LastGood): StateChanges | null {
  const isAlike = (["node", "files", "folders"] as const).every(
    (key) => before[key] === after[key],
  );
  const changes = isAlike ? stateChanges(before.state, after.state) : null;
  const lists = changes === null ? [] : [changes.zones, changes.policies];
  const count = lists.reduce((sum, { removed, put }) => sum + removed.length + put.length, 0);
  return count <= CHANGES_MAX ? changes : null;
}

/** Null if they are none for this file. */
export function openLastGood(octets: Uint8Array, configFile: string): LastGood | null {
  return open(octets, configFile)?.lastGood ?? null;
}

function open(octets: Uint8Array, configFile: string): Kept | null {
  try {
    const found = deserialize(octets) as Kept | KeptEdit;
    const kept = "baseSize" in found ? edited(found, octets.subarray(-found.baseSize)) : found;
    return kept.version === version && kept.configFile === configFile ? kept : null;
  } catch {
    return null;
  }
}

function edited({ changes, digest, faults }: KeptEdit, base: Uint8Array): Kept {
  const kept = deserialize(base) as Kept;
  const state = changeState(kept.lastGood.state, changes);
  return { ...kept, lastGood: { ...kept.lastGood, state, digest, faults } };
}

/** Throws if it cannot be written. */
export function writeLastGood(folder: string, ...pieces: Packed): void {
  writePieces(join(folder, LAST_GOOD_NAME), pieces);
}

/** Null if there is none for this file. */
export function readLastGood(folder: string, configFile: string): LastGood | null {
  try {
    return openLastGood(readFileSync(join(folder, LAST_GOOD_NAME)), configFile);
  } catch {
    return null;
  }
}

/**
 * What `configFile` says, if `folder` has it from an equal text; null if it must be read. What a
 * configuration says also depends on the machine, on the folders that it names, and in a cluster on
 * what the servers share.
 */
export function readUnchanged(folder: string, configFile: string): LastGood | null {
  try {
    const kept = open(readFileSync(join(folder, LAST_GOOD_NAME)), configFile);
    if (kept === null || kept.reader !== thisReader()) return null;
    const { folders, node, digest } = kept.lastGood;
    const isWhole = folders.length === 0 && !node.cluster && node.stateFolder === folder;
    return isWhole && octetsDigest(readConfig(configFile)) === digest ? kept.lastGood : null;
  } catch {
    return null;
  }
}
