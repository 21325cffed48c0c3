// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth backup`: writes all that a server needs into one file. The server may run meanwhile, and is
 * not asked.
 *
 * Records move from journals into the store, and from the store into zone files. These are read in the
 * same order, so a record that moves meanwhile is in the backup twice, and never missing.
 */
import {
  createReadStream,
  existsSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { reasonOf } from "../../base/reason.ts";
import { type Loaded, loadConfig } from "../../config/load.ts";
import { markBackup } from "../../keys/backup-mark.ts";
import { KEYS_FOLDER } from "../../keys/key-folder.ts";
import { findLastGood } from "../../reload/find-last-good.ts";
import { hasOwnFile } from "../../resource/roles.ts";
import { isInside } from "../../revision/revision.ts";
import { syncFolder } from "../../state/write-file.ts";
import { openForReading, STORE_FILE } from "../../store/database.ts";
import { KEY_SCOPES } from "../../store/key-rows.ts";
import { openStoreReader } from "../../store/reader.ts";
import { defaultCountryFile } from "../../system/default-country.ts";
import { readRegular } from "../../system/file.ts";
import { version } from "../../system/version.ts";
import type { Refusal } from "../../terminal/actions.ts";
import { lookAhead } from "../../zone/ahead.ts";
import { revisionFiles } from "../cluster/saved-revisions.ts";
import { type AddMember, type Member, writeArchive } from "./archive.ts";
import { isAuditLog, isCopied, namesIn } from "./state-files.ts";

export interface BackupReport {
  readonly file: string;
  readonly files: number;
  readonly octets: number;
  readonly warnings: readonly string[];
}

type Sources = Pick<Loaded, "node" | "state" | "files" | "folders">;

/** A file has changed or vanished while it was read. */
class Moved extends Error {}
const TRIES_MAX = 3;

/** `config` and `file` are absolute. */
export async function makeBackup(
  config: string,
  file: string,
  overwrites: boolean,
): Promise<BackupReport | Refusal> {
  if (!overwrites && existsSync(file)) return { error: `${file} exists; --force replaces it` };
  for (let tries = 1; ; tries += 1) {
    const options = { defaultCountryFile: defaultCountryFile(), served: true };
    const { value, faults } = loadConfig(config, options);
    const sources = value ?? findLastGood(config);
    if (sources === null) return { error: `${config} has errors`, faults };
    const warnings = value ? [] : [`${config} has errors: a restored server needs it corrected`];
    try {
      return await writeBackup(config, file, sources, warnings);
    } catch (error) {
      if (error instanceof Moved && tries < TRIES_MAX) continue;
      return { error: `no backup was written: ${reasonOf(error)}` };
    }
  }
}

async function writeBackup(
  config: string,
  file: string,
  sources: Sources,
  warnings: string[],
): Promise<BackupReport> {
  // Beside the result: /tmp may be too small for the store.
  const scratch = mkdtempSync(`${file}.new-`);
  try {
    const about = { version, madeAt: new Date().toISOString(), name: sources.node.name, config };
    const archive = join(scratch, "archive");
    const { stateFolder } = sources.node;
    const taken = new Set<string>();
    await writeArchive(archive, /\.t?gz$/.test(file), about, async (add) => {
      const collector = createCollector(dirname(config), stateFolder, add, taken);
      await addState(stateFolder, scratch, collector);
      await addConfiguration(config, sources, collector, warnings);
    });
    if (lacksKeys(stateFolder, scratch)) warnings.push(NO_KEYS);
    renameSync(archive, file);
    syncFolder(dirname(file));
    markBackup(stateFolder, new Date(about.madeAt));
    return { file, files: taken.size, octets: statSync(file).size, warnings };
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

const NO_KEYS =
  "zones are signed, but this server has no private keys: make a backup of a signer too";

/** `scratch` has the copy of the store. */
function lacksKeys(stateFolder: string, scratch: string): boolean {
  if (existsSync(join(stateFolder, KEYS_FOLDER))) return false;
  const reader = openStoreReader(scratch);
  try {
    return reader.scopes(KEY_SCOPES).length > 0;
  } finally {
    reader.close();
  }
}

type Collector = ReturnType<typeof createCollector>;

function createCollector(folder: string, stateFolder: string, add: AddMember, taken: Set<string>) {
  const placeOf = (file: string): Pick<Member, "area" | "path"> => {
    const [inState, inConfig] = [relative(stateFolder, file), relative(folder, file)];
    const isOwn = isInside(inState) && (!isInside(inConfig) || inState.length < inConfig.length);
    const [top = ""] = inState.split("/");
    if (isOwn || isCopied(top) || top === "cluster" || top === STORE_FILE) {
      return { area: "state", path: inState };
    }
    if (isInside(inConfig)) return { area: "config", path: inConfig };
    if (!isInside(file.slice(1))) throw new Error(`${file} has a control character in its name`);
    return { area: "outside", path: file.slice(1) };
  };
  /** Takes `content` as that of `file`, with the rights of that file. */
  const put = (file: string, size: number, content: Parameters<AddMember>[1]): Promise<void> => {
    const stats = statSync(file, { throwIfNoEntry: false });
    if (stats === undefined) throw new Moved(`${file} has vanished`);
    taken.add(file);
    const { mode, uid, gid } = stats;
    return add({ ...placeOf(file), size, mode: mode & 0o777, uid, gid }, content);
  };
  return {
    put,
    /** Null if the file is in the backup already, or does not exist. */
    async copy(file: string, isAppendedTo = false): Promise<Uint8Array | null> {
      if (taken.has(file)) return null;
      const before = statSync(file, { throwIfNoEntry: false });
      if (before === undefined) return null;
      const octets = readRegular(file);
      const after = statSync(file, { throwIfNoEntry: false });
      // A rename leaves the file that was opened whole.
      const isEdited = after?.ino === before.ino && after.mtimeMs !== before.mtimeMs;
      if (!after || (isEdited && !isAppendedTo)) throw new Moved(`${file} keeps changing`);
      if (typeof octets === "string") throw new Error(`${file}: ${octets}`);
      await put(file, octets.length, [octets]);
      return octets;
    },
  };
}

async function addState(folder: string, scratch: string, { copy, put }: Collector): Promise<void> {
  for (const file of filesAt(join(folder, "updates"))) await copy(file, true);
  const store = join(scratch, STORE_FILE);
  if (copyStoreTo(folder, store)) {
    await put(join(folder, STORE_FILE), statSync(store).size, createReadStream(store));
  }
  try {
    for await (const { path, octets } of revisionFiles(folder)) {
      await put(join(folder, path), octets.length, [octets]);
    }
  } catch (error) {
    // The oldest revision has made room for a new one.
    const { code, message } = error as NodeJS.ErrnoException;
    throw code === "ENOENT" ? new Moved(message) : error;
  }
  for (const name of namesIn(folder).filter(isCopied)) {
    for (const file of filesAt(join(folder, name))) await copy(file, isAuditLog(name));
  }
  // Keys are older than the rows that name them. But one may have been retired while they were read.
  for (const file of filesAt(join(folder, KEYS_FOLDER))) await copy(file);
}

/** One version of the store, with the changes that are only in its log. False if there is none. */
function copyStoreTo(stateFolder: string, file: string): boolean {
  const connection = openForReading(stateFolder);
  try {
    connection?.sql("VACUUM INTO ?").run(file);
    return connection !== null;
  } finally {
    connection?.close();
  }
}

async function addConfiguration(
  config: string,
  { node, state, files, folders }: Sources,
  { copy }: Collector,
  warnings: string[],
): Promise<void> {
  const shared = join(node.stateFolder, "cluster/");
  const take = async (file: string): Promise<Uint8Array | null> => {
    // Those of a cluster are in its revisions, and the default database comes with the program.
    if (file.startsWith(shared) || file === defaultCountryFile()) return null;
    if (!existsSync(file)) warnings.push(`${file} does not exist, and is not in the backup`);
    return copy(file);
  };
  const named = files.filter((file) => !folders.includes(file));
  const strategies = node.strategiesFolder === null ? [] : filesAt(node.strategiesFolder);
  for (const file of new Set([config, ...named, ...strategies])) await take(file);
  const zones = state.zones.filter((zone) => hasOwnFile(zone) || existsSync(zone.file));
  // It grows by the files that these include.
  const queue = new Set(zones.map((zone) => zone.file));
  for (const file of queue) {
    lookAhead((await take(file)) ?? new Uint8Array(0), (included) => {
      queue.add(resolve(dirname(file), included));
      return 0;
    });
  }
}

/** The file itself, or those below a folder, without those that are being written. */
function filesAt(path: string): readonly string[] {
  const isFile = (file: string) => statSync(file, { throwIfNoEntry: false })?.isFile() === true;
  if (!existsSync(path) || isFile(path)) return [path];
  return readdirSync(path, { recursive: true, encoding: "utf8" })
    .filter((name) => !/\.(tmp|new\d*)$/.test(name))
    .map((name) => join(path, name))
    .filter(isFile)
    .sort();
}
