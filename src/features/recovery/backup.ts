// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth backup`: writes all that a server needs into one file (archive.ts). It reads the files
 * directly, so the server may be running or stopped.
 *
 * A running server moves records from the store into zone files. These are read in the same order,
 * so a record that moves during the backup is in it twice, and is never missing.
 */

import { createReadStream, existsSync, mkdtempSync, renameSync, rmSync, statSync } from "node:fs";
import { basename, dirname, join, relative, resolve } from "node:path";
import { apiCall } from "../../base/common/api.ts";
import { isTransient, reasonOf } from "../../base/common/reason.ts";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import { FILE_SIZE_MAX, readRegular } from "../../base/system/file.ts";
import { version } from "../../base/system/version.ts";
import { readRevisionFiles } from "../../cluster/saved-revisions.ts";
import { estimateDirectiveOutput } from "../../dns/zone/ahead.ts";
import { refuseEmptiedFolder } from "../../reconciler/reload/emptied-folder.ts";
import { findLastGood } from "../../reconciler/reload/find-last-good.ts";
import { CONTROL_SOCKET_NAME } from "../../runtime/http/socket.ts";
import { markBackup } from "../../runtime/keys/backup-mark.ts";
import { KEYS_FOLDER, readKey } from "../../runtime/keys/key-folder.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { askServer } from "../../runtime/terminal/client.ts";
import { loadConfig } from "../../state/config/load.ts";
import { SAVED_ZONES_FOLDER } from "../../state/config/load-sections.ts";
import { holdsPrivateKeys } from "../../state/config/node/cluster.ts";
import { readStateFolder } from "../../state/config/node/written.ts";
import { explainOtherFormat } from "../../state/files/format.ts";
import { syncToDisk } from "../../state/files/write-file.ts";
import { isSafeRelativePath } from "../../state/revision/revision.ts";
import { openForReading, STORE_FILE } from "../../state/store/database.ts";
import { KEY_SCOPES, readKeyRow } from "../../state/store/key-rows.ts";
import { openStoreReader } from "../../state/store/reader.ts";
import { isDamage } from "../../state/store/saved-zones-file.ts";
import { hasOwnFile } from "../../steering/resource/roles.ts";
import { SAVED_ZONES_FILE } from "../../steering/resource/saved-path.ts";
import { type AddMember, type Manifest, type Member, memberName, writeArchive } from "./archive.ts";
import {
  findOriginal,
  isProvided,
  isReadable,
  listFilesAt,
  listNeededFiles,
  type Sources,
} from "./needed-files.ts";
import { isAuditLog, isCopied, listFolderNames } from "./state-files.ts";

export interface BackupReport {
  readonly file: string;
  readonly files: number;
  readonly octets: number;
  /** Files that the server needs, and the backup does not have. */
  readonly lacking: readonly string[];
  readonly warnings: readonly string[];
  /** Nothing is lacking, and no file has errors: a server can start from the backup. */
  readonly complete: boolean;
}

/** A file changed or vanished while it was read. The backup then starts again. */
class FileChanged extends Error {}
const TRIES_MAX = 3;

/** `config` and `file` are absolute paths. */
export async function makeBackup(
  config: string,
  file: string,
  overwrites: boolean,
): Promise<BackupReport | Refusal> {
  if (!overwrites && existsSync(file)) return { error: `${file} exists; --force replaces it` };
  const error = explainOtherFormat(readStateFolder(config));
  if (error !== "") return { error };

  for (let tries = 1; ; tries += 1) {
    const options = { defaultCountryFile: defaultCountryFile(), served: true };
    const { value, faults } = loadConfig(config, options);
    // If the configuration has errors or an emptied zone folder, the last good one says which files
    // are needed.
    const emptied = value && refuseEmptiedFolder(() => findLastGood(config)?.state, value, faults);
    const sources = value === null || emptied ? findLastGood(config) : value;
    if (sources === null) return { error: `${config} has errors`, faults };

    try {
      return await writeBackup(config, file, sources, value === null);
    } catch (error) {
      if (error instanceof FileChanged && tries < TRIES_MAX) continue;
      return { error: `no backup was written: ${reasonOf(error)}` };
    }
  }
}

async function writeBackup(
  config: string,
  file: string,
  sources: Sources,
  hasErrors: boolean,
): Promise<BackupReport> {
  const warnings = hasErrors
    ? [`${config} has errors: correct them before you start a server from this backup`]
    : [];
  warnings.push(...(await describeStaleZones(sources.node.stateFolder)));
  const isSound = warnings.length === 0;
  // The scratch folder is beside the result, because /tmp may be too small for the store.
  const scratch = mkdtempSync(`${file}.new-`);
  try {
    const about = { version, madeAt: new Date().toISOString(), name: sources.node.name, config };
    const archive = join(scratch, "archive");
    const { stateFolder } = sources.node;
    const contents: Contents = { taken: new Set(), lacking: new Set(), optional: [], folders: {} };
    // `described` has the lists of the manifest, which are filled in place while the archive is
    // written.
    const { taken, lacking, ...described } = contents;
    await writeArchive(archive, /\.t?gz$/.test(file), { ...about, ...described }, async (add) => {
      const collector = createCollector(dirname(config), stateFolder, add, contents);
      await addState(stateFolder, scratch, collector, warnings);
      await addConfiguration(config, sources, collector, warnings);
    });

    checkKeys(sources, scratch, lacking, warnings);
    const complete = lacking.size === 0 && isSound;
    // The earlier backup may be the only one with what this one lacks.
    const target = !complete && existsSync(file) ? `${file}.incomplete` : file;
    renameSync(archive, target);
    syncToDisk(dirname(file));
    // Records the time, so that `azimuth dnssec status` can name keys that are newer.
    if (complete) markBackup(stateFolder, new Date(about.madeAt));

    const { size: octets } = statSync(target);
    return { file: target, files: taken.size, octets, lacking: [...lacking], warnings, complete };
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

/** The last valid version of such a zone is only in the table, which a backup does not have. */
async function describeStaleZones(stateFolder: string): Promise<string[]> {
  const call = apiCall("searchZones", { query: { state: "stale", kind: "primary" } });
  const reply = await askServer(join(stateFolder, CONTROL_SOCKET_NAME), call);
  if (reply.kind !== "document") return [];
  return reply.document.zones.map(
    ({ zone, trouble }) => `the backup lacks the served version of ${zone}: ${trouble?.text}`,
  );
}

const NO_KEYS =
  "zones are signed, but this server has no private keys: make a backup of a signer too";

/** Adds the private keys that a signer lacks or cannot use. `scratch` has the copy of the store. */
function checkKeys({ node }: Sources, scratch: string, lacking: Set<string>, warnings: string[]) {
  const reader = openStoreReader(scratch);
  try {
    const apexes = reader.scopes(KEY_SCOPES).map((scope) => scope.slice(KEY_SCOPES.length));
    if (!holdsPrivateKeys(node.cluster, node.signing.secretFile)) {
      if (apexes.length > 0) warnings.push(NO_KEYS);
      return;
    }

    for (const apex of apexes) {
      const state = readKeyRow(reader, apex)?.state;
      const keys = state !== undefined && "keys" in state ? state.keys : [];
      for (const { id } of keys.filter(({ isPublicOnly }) => !isPublicOnly)) {
        const key = readKey(node.stateFolder, apex, id);
        if (key instanceof Uint8Array) continue;
        lacking.add(key.place.file);
        warnings.push(key.detail);
      }
    }
  } finally {
    reader.close();
  }
}

/** Filled while the archive is written. */
interface Contents {
  /** The paths of the files that are in the archive. */
  readonly taken: Set<string>;
  readonly lacking: Set<string>;
  readonly optional: string[];
  readonly folders: NonNullable<Manifest["folders"]>;
}

type Collector = ReturnType<typeof createCollector>;

function createCollector(
  configFolder: string,
  stateFolder: string,
  add: AddMember,
  contents: Contents,
) {
  const { taken } = contents;
  // Returns the area of the archive for a file, and its path there. A relative path is "safe" if
  // the file lies inside that folder. If the two folders are nested, a file belongs to the inner
  // one. The server's own files (`isCopied`, the cluster's folder and the store) always count as
  // state.
  const chooseArea = (file: string): Pick<Member, "area" | "path"> => {
    const [inState, inConfig] = [relative(stateFolder, file), relative(configFolder, file)];
    const isInStateFolder =
      isSafeRelativePath(inState) &&
      (!isSafeRelativePath(inConfig) || inState.length < inConfig.length);
    const [top = ""] = inState.split("/");
    if (isInStateFolder || isCopied(top) || top === "cluster" || top === STORE_FILE) {
      return { area: "state", path: inState };
    }
    if (isSafeRelativePath(inConfig)) return { area: "config", path: inConfig };
    if (!isSafeRelativePath(file.slice(1)))
      throw new Error(`${file} has a control character in its name`);
    return { area: "outside", path: file.slice(1) };
  };

  // Records the rights of the folders above a file. A world-readable key may rely on them for its
  // protection.
  const noteFolders = (file: string): void => {
    const { area, path } = chooseArea(file);
    const name = memberName({ area, path: dirname(path) });
    if (area === "state" || !path.includes("/") || name in contents.folders) return;

    const { mode, uid, gid } = statSync(dirname(file));
    contents.folders[name] = { mode: mode & 0o7777, uid, gid };
    noteFolders(dirname(file));
  };

  const put = (file: string, size: number, content: Parameters<AddMember>[1]): Promise<void> => {
    const stats = statSync(file, { throwIfNoEntry: false });
    if (stats === undefined) throw new FileChanged(`${file} was removed during the backup`);
    taken.add(file);
    noteFolders(file);
    const { mode, uid, gid } = stats;
    return add({ ...chooseArea(file), size, mode: mode & 0o777, uid, gid }, content);
  };

  return {
    put,
    lacking: contents.lacking,
    markOptional: (file: string) => void contents.optional.push(memberName(chooseArea(file))),
    /**
     * Adds a file, and returns its content. Null if it is in the backup already, or does not exist.
     * `isAppendedTo`: the file is a log, and may grow while it is read. `isOwn`: the server writes it.
     */
    async copy(
      file: string,
      { isAppendedTo = false, isOwn = false } = {},
    ): Promise<Uint8Array | null> {
      if (taken.has(file)) return null;
      const before = statSync(file, { throwIfNoEntry: false });
      if (before === undefined) return null;

      const octets = readRegular(file, FILE_SIZE_MAX, { isOwn });
      const after = statSync(file, { throwIfNoEntry: false });
      // A file that was replaced by a rename was still read whole. Only an edit in place can tear
      // it.
      const isEdited = after?.ino === before.ino && after.mtimeMs !== before.mtimeMs;
      if (!after || (isEdited && !isAppendedTo)) throw new FileChanged(`${file} keeps changing`);

      // A string is the reason why the file cannot be read.
      if (typeof octets === "string")
        throw new (isTransient(octets) ? FileChanged : Error)(`${file}: ${octets}`);
      await put(file, octets.length, [octets]);
      return octets;
    },
  };
}

async function addState(
  folder: string,
  scratch: string,
  { copy, put }: Collector,
  warnings: string[],
): Promise<void> {
  const addDatabase = async (name: string): Promise<void> => {
    const snapshot = join(scratch, basename(name));
    if (copyDatabaseTo(folder, name, snapshot))
      await put(join(folder, name), statSync(snapshot).size, createReadStream(snapshot));
  };
  await addDatabase(STORE_FILE);

  const savedZones = join(SAVED_ZONES_FOLDER, SAVED_ZONES_FILE);
  await addDatabase(savedZones).catch((error: unknown) => {
    if (!isDamage(error)) throw error;
    warnings.push(`${savedZones} is damaged, so a restored server must transfer its zones again`);
  });

  try {
    for await (const { path, octets } of readRevisionFiles(folder)) {
      await put(join(folder, path), octets.length, [octets]);
    }
  } catch (error) {
    // The oldest revision was deleted to make room for a new one.
    const { code, message } = error as NodeJS.ErrnoException;
    throw code === "ENOENT" ? new FileChanged(message) : error;
  }

  for (const name of listFolderNames(folder).filter(isCopied)) {
    for (const file of listFilesAt(join(folder, name))) {
      if (file.startsWith(join(folder, savedZones))) continue;
      await copy(file, { isAppendedTo: isAuditLog(name), isOwn: true });
    }
  }

  // Keys exist before the rows that name them, so the copy above has them. But one may have been
  // moved to the retired keys meanwhile, so the folder is read again.
  for (const file of listFilesAt(join(folder, KEYS_FOLDER))) await copy(file);
}

/**
 * Writes a consistent snapshot of a SQLite file, including changes that are only in its
 * write-ahead log. False if there is no such file.
 */
function copyDatabaseTo(stateFolder: string, name: string, file: string): boolean {
  const connection = openForReading(stateFolder, name);
  try {
    connection?.sql("VACUUM INTO ?").run(file);
    return connection !== null;
  } finally {
    connection?.close();
  }
}

async function addConfiguration(
  config: string,
  sources: Sources,
  { copy, lacking, markOptional }: Collector,
  warnings: string[],
): Promise<void> {
  const { node, state } = sources;
  const { required, optional, volatile } = listNeededFiles(config, sources);
  const leaveOut = (file: string, why: string): null => {
    lacking.add(file);
    warnings.push(`${file} ${why}, and is not in the backup`);
    return null;
  };
  // Adds a file that the configuration names, and returns its content. Null if it is not added: it
  // needs no backup (`isProvided`), is missing, or is in the archive already.
  const addFile = async (named: string, isOptional = false): Promise<Uint8Array | null> => {
    if (isProvided(named, node.stateFolder)) return null;

    // `named` may be systemd's copy of a key file. The original is preferred, but the user of the
    // service can read only the copy.
    const original = findOriginal(named);
    const file = isReadable(original) ? original : named;
    if (!existsSync(file))
      return leaveOut(original, file === original ? "does not exist" : "cannot be read");
    if (isOptional && !isReadable(file)) return leaveOut(original, "cannot be read");

    const octets = await copy(file);
    if (isOptional && octets !== null) markOptional(file);
    return octets;
  };

  for (const file of required) await addFile(file);

  // The queue grows by the files that zone files include.
  const queue = new Set(state.zones.filter(hasOwnFile).map((zone) => zone.file));
  for (const file of queue) {
    // The function is used only to find $INCLUDE directives. Its estimate of sizes is not needed,
    // hence the 0.
    estimateDirectiveOutput((await addFile(file)) ?? new Uint8Array(0), (included) => {
      queue.add(resolve(dirname(file), included));
      return 0;
    });
  }

  for (const file of optional) await addFile(file, true);
  for (const file of volatile)
    warnings.push(`${file} is left out: its health results would be outdated after a restore`);
}
