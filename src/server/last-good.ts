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
import { randomUUID } from "node:crypto";
import { existsSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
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
/** The other rows, while that file has only edited ones. */
export const LAST_BASE_NAME = "configuration.last-base";

interface Kept {
  readonly version: string;
  readonly configFile: string;
  readonly lastGood: LastGood;
  /** Who read it, and where; older files do not say. */
  readonly reader?: string;
  /** Its edit has the same. */
  readonly id?: string;
}

/** A configuration as the changes to an earlier one, whose octets follow or are in their own file. */
interface KeptEdit {
  readonly baseSize: number;
  /** Older files do not say, and have the octets in them. */
  readonly baseId?: string;
  readonly nodes?: number | undefined;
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
export function packLastGood(
  configFile: string,
  lastGood: LastGood,
  id = randomUUID(),
): Uint8Array {
  const { node, state, files, folders, digest, nodes, faults = [] } = lastGood;
  const own = { node, state, files, folders, digest, faults, ...(nodes && { nodes }) };
  const kept: Kept = { version, configFile, lastGood: own, reader: thisReader(), id };
  return serialize(kept);
}

/**
 * The same for one configuration after the other: of one with a few other rows only these are packed.
 * The others stay in shared memory, because copies of megabytes would cause a collection of garbage.
 */
export function createPacker(configFile: string): (lastGood: LastGood) => Packed {
  let whole: { lastGood: LastGood; octets: Uint8Array; id: string } | null = null;
  return (lastGood) => {
    const changes = whole && fewChanges(whole.lastGood, lastGood);
    if (whole === null || changes === null) {
      const id = randomUUID();
      const packed = packLastGood(configFile, lastGood, id);
      whole = { lastGood, id, octets: new Uint8Array(new SharedArrayBuffer(packed.length)) };
      whole.octets.set(packed);
      return [whole.octets];
    }
    const { digest, nodes, faults = [] } = lastGood;
    const base = { baseSize: whole.octets.length, baseId: whole.id };
    const edit: KeptEdit = { ...base, changes, digest, nodes, faults };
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

/** `baseOf` gives the octets of the configuration that an edit refers to, unless they follow it. */
function open(octets: Uint8Array, configFile: string, baseOf?: () => Uint8Array): Kept | null {
  try {
    const found = deserialize(octets) as Kept | KeptEdit;
    const baseIn = ({ baseId, baseSize }: KeptEdit): Uint8Array =>
      baseOf === undefined || baseId === undefined ? octets.subarray(-baseSize) : baseOf();
    const kept = "baseSize" in found ? edited(found, baseIn(found)) : found;
    return kept.version === version && kept.configFile === configFile ? kept : null;
  } catch {
    return null;
  }
}

function edited({ baseId, changes, digest, nodes, faults }: KeptEdit, base: Uint8Array): Kept {
  const kept = deserialize(base) as Kept;
  if (kept.id !== baseId) throw new Error("the edit belongs to another configuration");
  const state = changeState(kept.lastGood.state, changes);
  return {
    ...kept,
    lastGood: { ...kept.lastGood, state, digest, faults, ...(nodes && { nodes }) },
  };
}

/** Throws if it cannot be written. */
export function writeLastGood(folder: string, whole: Uint8Array): void {
  writePieces(join(folder, LAST_GOOD_NAME), [whole]);
  rmSync(join(folder, LAST_BASE_NAME), { force: true });
}

/**
 * Writes what a packer gives, and the rows that edits refer to only once. The edit is in the main file,
 * so if a file is lost there is no configuration, and never an older one. Throws like `writeLastGood`.
 */
export function createLastGoodWriter(folder: string): (pieces: Packed) => void {
  const baseFile = join(folder, LAST_BASE_NAME);
  let written: Uint8Array | null = null;
  return ([first, base]) => {
    if (base === undefined) return writeLastGood(folder, first!);
    if (base !== written || !existsSync(baseFile)) writePieces(baseFile, [base]);
    written = base;
    writePieces(join(folder, LAST_GOOD_NAME), [first!]);
  };
}

/** Throws if there is none. */
function readKept(folder: string, configFile: string): Kept | null {
  const read = (name: string): Uint8Array => readFileSync(join(folder, name));
  return open(read(LAST_GOOD_NAME), configFile, () => read(LAST_BASE_NAME));
}

/** Null if there is none for this file. */
export function readLastGood(folder: string, configFile: string): LastGood | null {
  try {
    return readKept(folder, configFile)?.lastGood ?? null;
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
    const kept = readKept(folder, configFile);
    if (kept === null || kept.reader !== thisReader()) return null;
    const { folders, node, digest } = kept.lastGood;
    const isWhole = folders.length === 0 && !node.cluster && node.stateFolder === folder;
    return isWhole && octetsDigest(readConfig(configFile)) === digest ? kept.lastGood : null;
  } catch {
    return null;
  }
}
