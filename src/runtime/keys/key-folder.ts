// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and writes the DNSSEC keys in the state folder. A zone's folder `dnssec/<zone>/` has a file
 * `<id>.pem` for each key, `retired/` for keys no longer in use, and `state.json`, a copy of the
 * zone's row in the store.
 *
 * Invariants
 *   F1  A key file is never overwritten. Only `deleteRetiredKeys` deletes any.
 *   F2  When `writeKey` resolves, the key survives a power failure.
 *   F3  A fault never quotes any part of a key.
 *
 * Writes do not block the thread. Only one may run at a time for a zone.
 */
import { hash } from "node:crypto";
import { existsSync, readdirSync, rmSync } from "node:fs";
import { rename } from "node:fs/promises";
import { dirname, join } from "node:path";
import { type Fault, type FaultKey, fault } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { textOf } from "../../base/common/text.ts";
import { readRegular, tryReadRegular } from "../../base/system/file.ts";
import { makeFolder } from "../../base/system/folder.ts";
import { syncToDiskAsync, writeSynced } from "../../state/files/write-file.ts";
import { keyFileText, parseKeyPairFile, parsePrivateKeyFile } from "./key-file.ts";
import type { KeyPair } from "./key-pair.ts";

/** Below the state folder. */
export const KEYS_FOLDER = "dnssec";
const RETIRED = "retired";
const STATE_COPY = "state.json";
const KEY_FILE = /^([0-9a-f]{16})\.pem$/;
/** In octets. An RSA key of 4,096 bits takes 4 kB. */
const FILE_SIZE_MAX = 1024 * 1024;
/** File systems take names of 255 octets. */
const NAME_SIZE_MAX = 200;

/** The contents of a zone's folder, without retired keys. */
export interface FoundKeys {
  readonly keys: readonly KeyPair[];
  /**
   * A fault for each file that cannot be used. While there is any, the zone must not get new keys.
   */
  readonly faults: readonly Fault[];
  /** The zone's row of the store as this server last saw it; null if there is no copy. */
  readonly state: Uint8Array | null;
}

/** A key could not be saved. */
export class KeyError extends Error {
  readonly fault: Fault;
  constructor(failure: Fault) {
    super(failure.detail);
    this.fault = failure;
  }
}

export function keyFault(key: FaultKey, file: string, detail: string): Fault {
  return fault(key, { file, line: 0, column: 0 }, detail);
}

/**
 * Converts an apex to a file name. Unsafe characters are written as %xx, and a long name is
 * shortened with a hash.
 */
export function zoneFileName(apex: string): string {
  const escapeCharacter = (c: string): string => `%${c.charCodeAt(0).toString(16)}`;
  // Drops the final dot. A leading dot is escaped too, so the root zone becomes `%2e`.
  const name = (apex.slice(0, -1) || ".").replaceAll(/[^a-z0-9._-]|^\./g, escapeCharacter);
  if (name.length <= NAME_SIZE_MAX) return name;
  return `${name.slice(0, NAME_SIZE_MAX)}+${hash("sha256", apex).slice(0, 32)}`;
}

export function zoneFolder(stateFolder: string, apex: string): string {
  return join(stateFolder, KEYS_FOLDER, zoneFileName(apex));
}

/**
 * Reads a private key. It also looks among the retired ones, because a store restored from a backup
 * may name one.
 */
export function readKey(stateFolder: string, apex: string, id: string): Uint8Array | Fault {
  return readKeyFile(zoneFolder(stateFolder, apex), apex, id, parsePrivateKeyFile);
}

/** Like `readKey`, and also derives the public key, which takes longer. */
export function readKeyPair(stateFolder: string, apex: string, id: string): KeyPair | Fault {
  return readKeyFile(zoneFolder(stateFolder, apex), apex, id, parseKeyPairFile);
}

/**
 * Tries the key in use, and then the retired one. Only a missing file leads on to the next. `parse`
 * returns a string if the file is damaged.
 */
function readKeyFile<T>(
  folder: string,
  apex: string,
  id: string,
  parse: (text: string, id: string) => T | string,
): T | Fault {
  const files = [join(folder, `${id}.pem`), join(folder, RETIRED, `${id}.pem`)];
  for (const file of files) {
    const octets = tryReadRegular(file, FILE_SIZE_MAX);
    if ("reason" in octets) {
      if (octets.code === "ENOENT") continue;
      const detail = `a key of ${apex} cannot be read: ${octets.reason}. Let the server's user read ${file}`;
      return keyFault("DNSSEC_KEY_UNREADABLE", file, detail);
    }

    const parsed = parse(textOf(octets), id);
    if (typeof parsed !== "string") return parsed;
    const detail = `a key of ${apex} is damaged: ${parsed}. Restore ${file} from a backup or another signer`;
    return keyFault("DNSSEC_KEY_DAMAGED", file, detail);
  }

  const detail = `a key of ${apex} is missing. Restore ${files[0]} from a backup or another signer`;
  return keyFault("DNSSEC_KEY_MISSING", files[0]!, detail);
}

/** Saves a key durably, unless it is already there. Rejects with a `KeyError`. */
export async function writeKey(stateFolder: string, apex: string, pair: KeyPair): Promise<void> {
  await placeKey(stateFolder, apex, pair);
  await syncKeysFolder(stateFolder).catch((error) => {
    throw createUnsavedKeyError(
      apex,
      join(zoneFolder(stateFolder, apex), `${pair.key.id}.pem`),
      error,
    );
  });
}

/**
 * Like `writeKey`, for one of many keys. They survive a power failure (F2) only after
 * `syncKeysFolder`.
 */
export async function placeKey(stateFolder: string, apex: string, pair: KeyPair): Promise<void> {
  const folder = zoneFolder(stateFolder, apex);
  const file = join(folder, `${pair.key.id}.pem`);
  const storedKey = readKey(stateFolder, apex, pair.key.id);
  // Only a fault has a `key`. An existing file that is damaged or unreadable is never replaced
  // (F1).
  if ("key" in storedKey && storedKey.key !== "DNSSEC_KEY_MISSING") throw new KeyError(storedKey);

  try {
    const existing = tryReadRegular(file, FILE_SIZE_MAX);
    if ("reason" in existing && existing.code === "ENOENT") {
      for (const path of [dirname(folder), folder]) makeFolder(path, 0o700);
      await writeSynced(file, keyFileText(apex, pair));
    }
    // Sync even if the file existed, because an earlier attempt may have failed at this step.
    await syncToDiskAsync(folder);
  } catch (error) {
    throw createUnsavedKeyError(apex, file, error);
  }
}

/** Rejects with errors of the file system. */
export async function syncKeysFolder(stateFolder: string): Promise<void> {
  for (const folder of [join(stateFolder, KEYS_FOLDER), stateFolder]) await syncToDiskAsync(folder);
}

export function createUnsavedKeyError(apex: string, file: string, error: unknown): KeyError {
  const detail = `a key of ${apex} cannot be saved: ${reasonOf(error)}. Make ${dirname(file)} writable, with free space`;
  return new KeyError(keyFault("DNSSEC_KEY_UNSAVED", file, detail));
}

/** Moves a key to `retired/`, if it exists. Rejects with errors of the file system. */
export async function retireKey(stateFolder: string, apex: string, id: string): Promise<void> {
  const folder = zoneFolder(stateFolder, apex);
  const file = join(folder, `${id}.pem`);
  // A string from either call is an error. A damaged file stays at the path that its fault reports,
  // and never replaces an intact retired copy.
  const octets = readRegular(file, FILE_SIZE_MAX);
  if (typeof octets === "string" || typeof parsePrivateKeyFile(textOf(octets), id) === "string")
    return;

  makeFolder(join(folder, RETIRED), 0o700);
  await rename(file, join(folder, RETIRED, `${id}.pem`));
}

/** Deletes the folder of a zone. False, and nothing is deleted, if it has more than retired keys and the state. */
export function deleteRetiredKeys(stateFolder: string, apex: string): boolean {
  const folder = zoneFolder(stateFolder, apex);
  if (!existsSync(folder)) return true;
  if (readdirSync(folder).some((name) => name !== RETIRED && name !== STATE_COPY)) return false;

  rmSync(folder, { recursive: true });
  return true;
}

export function readStateCopy(stateFolder: string, apex: string): Uint8Array | null {
  const octets = readRegular(join(zoneFolder(stateFolder, apex), STATE_COPY), FILE_SIZE_MAX);
  return typeof octets === "string" ? null : octets;
}

/** Rejects with errors of the file system. */
export async function writeStateCopy(
  stateFolder: string,
  apex: string,
  state: Uint8Array,
): Promise<void> {
  const folder = zoneFolder(stateFolder, apex);
  for (const path of [dirname(folder), folder]) makeFolder(path, 0o700);
  await writeSynced(join(folder, STATE_COPY), state);
}

export function findKeys(stateFolder: string, apex: string): FoundKeys {
  const folder = zoneFolder(stateFolder, apex);
  let names: readonly string[];
  try {
    names = readdirSync(folder).sort();
  } catch (error) {
    const detail = `the keys of ${apex} cannot be listed: ${reasonOf(error)}. Let the server's user read ${folder}`;
    const isEmpty = (error as NodeJS.ErrnoException).code === "ENOENT";
    const faults = isEmpty ? [] : [keyFault("DNSSEC_KEY_UNREADABLE", folder, detail)];
    return { keys: [], faults, state: null };
  }

  const ids = names.flatMap((name) => KEY_FILE.exec(name)?.[1] ?? []);
  const results = ids.map((id) => readKeyPair(stateFolder, apex, id));
  return {
    keys: results.filter((result) => "pkcs8" in result),
    /** Only a fault has a `place`. */
    faults: results.filter((result) => "place" in result),
    state: readStateCopy(stateFolder, apex),
  };
}
