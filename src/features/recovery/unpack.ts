// SPDX-License-Identifier: Apache-2.0
/**
 * Unpacks a checked backup for restore.ts. It first writes all files under temporary names, so that
 * a failure replaces nothing (T1). Then it renames them into place, and keeps the replaced files in
 * a folder (T2).
 */

import {
  chmodSync,
  chownSync,
  copyFileSync,
  existsSync,
  lchownSync,
  readdirSync,
  renameSync,
  rmSync,
  type Stats,
  statSync,
} from "node:fs";
import { open } from "node:fs/promises";
import { dirname, join, relative } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { KEYS_FOLDER } from "../../base/system/credentials.ts";
import { makeFolder } from "../../base/system/folder.ts";
import { readFormat } from "../../state/files/format.ts";
import { syncToDisk } from "../../state/files/write-file.ts";
import { openForReading } from "../../state/store/database.ts";
import { BadArchive, type Content, type Manifest, memberName, readArchive } from "./archive.ts";
import { isKept, isReplaced, listFolderNames, REPLACED } from "./state-files.ts";

export interface Placement {
  readonly stateFolder: string;
  /** The absolute path of each member that is to be written, by its name. */
  readonly targets: ReadonlyMap<string, string>;
  /** The digests of the manifest that was checked. */
  readonly digests: Readonly<Record<string, string>>;
  readonly folders: NonNullable<Manifest["folders"]>;
}

/** Where systemd puts its copies of key files. */
export const CREDENTIALS = "/run/credentials/";

type Owner = Pick<Stats, "uid" | "gid">;

type Rights = Owner & Pick<Stats, "mode">;

interface Move {
  readonly name: string;
  readonly from: string;
  readonly to: string;
}

/**
 * Names the temporary folder for files of the state, and the temporary suffix of all other files.
 */
const ASIDE = "restoring";

const KEYS_FOLDER_RIGHTS: Rights = { uid: 0, gid: 0, mode: 0o700 };
const KEY_FILE_RIGHTS: Rights = { uid: 0, gid: 0, mode: 0o600 };

const isRoot = (): boolean => process.getuid?.() === 0;

/**
 * Returns the folder with the replaced files (null if there were none), and the owner that the
 * state has in the backup. `presentOwner` is the owner of the state folder on this machine; null if
 * it is new.
 */
export async function unpackBackup(
  archive: string,
  { stateFolder, targets, digests, folders }: Placement,
  presentOwner: Owner | null,
): Promise<{ readonly replaced: string | null; readonly owner: Owner | null }> {
  const aside = join(stateFolder, ASIDE);
  const moves: Move[] = [];
  let owner: Owner | null = null;

  rmSync(aside, { recursive: true, force: true });
  try {
    const manifest = await readArchive(archive, async (member, content) => {
      const name = memberName(member);
      const to = targets.get(name);
      if (to === undefined) {
        for await (const _ of content);
        return;
      }

      const isState = member.area === "state";
      const from = isState ? join(aside, member.path) : `${to}.${ASIDE}`;
      // The first file of the state shows which user the service had. The state comes first in the
      // archive.
      if (isState) owner ??= member;
      const toLocalRights = (rights: Rights): Rights => translateOwner(rights, owner, presentOwner);
      // A copy that systemd had made goes back to its original key file, which only root may read.
      // The rights of systemd's folders do not apply there, hence the name "".
      const isCredential = name.startsWith(`outside${CREDENTIALS}`);
      if (isState) makeFolder(dirname(from), 0o700);
      else makeParents(isCredential ? "" : name, from, folders, toLocalRights);

      moves.push({ name, from, to });
      const rights = isCredential ? KEY_FILE_RIGHTS : toLocalRights(member);
      await writeMember(from, rights, content);
    }).catch((error) => {
      if (error instanceof BadArchive) throw error;
      throw new Error(`nothing was restored: ${reasonOf(error)}`);
    });

    if (!sameValue(manifest.digests, digests))
      throw new BadArchive("the backup changed while it was being read");
    checkState(aside);
    return { replaced: replaceAll(stateFolder, moves), owner };
  } finally {
    for (const { from } of moves) rmSync(from, { force: true });
    rmSync(aside, { recursive: true, force: true });
  }
}

/**
 * Creates the missing folders above a file, the outermost first, with the rights that the backup
 * has recorded. `name` is the file's name in the archive, by which `folders` is searched. A folder
 * without a record gets the usual rights.
 */
function makeParents(
  name: string,
  file: string,
  folders: Placement["folders"],
  toLocalRights: (rights: Rights) => Rights,
): void {
  const folder = dirname(file);
  if (existsSync(folder)) return;

  makeParents(dirname(name), folder, folders, toLocalRights);
  const rights = folder === KEYS_FOLDER ? KEYS_FOLDER_RIGHTS : folders[dirname(name)];
  makeFolder(folder, rights ? 0o700 : 0o755);
  if (rights === undefined) return;
  const { uid, gid, mode } = toLocalRights(rights);
  if (isRoot()) chownSync(folder, uid, gid);
  // The owner must be able to write files into it.
  chmodSync(folder, mode | 0o700);
}

/**
 * Maps the service's user and group in the backup (`before`) to those on this machine (`present`),
 * where they may have other numbers. Root's files (id 0) stay root's, and other owners stay too.
 */
function translateOwner(rights: Rights, before: Owner | null, present: Owner | null): Rights {
  const translate = (id: keyof Owner): number =>
    present !== null && rights[id] !== 0 && rights[id] === before?.[id] ? present[id] : rights[id];
  return { mode: rights.mode, uid: translate("uid"), gid: translate("gid") };
}

async function writeMember(file: string, member: Rights, content: Content): Promise<void> {
  // An existing symbolic link of that name must not be followed.
  rmSync(file, { force: true });
  const handle = await open(file, "wx", 0o600);
  try {
    for await (const part of content) await handle.appendFile(part);
    if (isRoot()) await handle.chown(member.uid, member.gid);
    await handle.chmod(member.mode);
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/** Refuses a state that has the right digests but cannot be opened, such as one of a later format. */
function checkState(folder: string): void {
  try {
    readFormat(folder, "it");
    openForReading(folder)?.close();
  } catch (error) {
    throw new BadArchive(reasonOf(error));
  }
}

/**
 * Puts the new files in place, and keeps what they replace. Returns the folder with those files, or
 * null if there were none.
 */
function replaceAll(stateFolder: string, moves: readonly Move[]): string | null {
  const time = new Date().toISOString().replace(/[-:]/g, "");
  const replaced = join(stateFolder, `${REPLACED}${time}`);

  const prepareKeptPath = (name: string): string => {
    makeFolder(replaced, 0o700);
    makeFolder(dirname(join(replaced, name)));
    return join(replaced, name);
  };
  const isMoved = (file: string): boolean => isReplaced(relative(stateFolder, file).split("/")[0]!);

  // Copy first, because only this step needs room on the disk. The rest are renames.
  for (const { name, to } of moves) {
    if (!isMoved(to) && existsSync(to)) copyFileSync(to, prepareKeptPath(name));
  }

  for (const name of listFolderNames(stateFolder).filter(isReplaced)) {
    renameSync(join(stateFolder, name), prepareKeptPath(name));
  }

  for (const { from, to } of moves) {
    makeFolder(dirname(to), 0o700);
    renameSync(from, to);
  }

  for (const folder of new Set(moves.map(({ to }) => dirname(to)))) syncToDisk(folder);
  return existsSync(replaced) ? replaced : null;
}

export function readFolderOwner(folder: string): Owner | null {
  return statSync(folder, { throwIfNoEntry: false }) ?? null;
}

/** Gives the state files to the server's user, who must be able to write what root has restored. */
export function giveToOwner(stateFolder: string, owner: Owner | null): void {
  if (owner === null || !isRoot()) return;

  const give = (path: string, isFolder: boolean): void => {
    lchownSync(path, owner.uid, owner.gid);
    if (!isFolder) return;
    for (const entry of readdirSync(path, { withFileTypes: true })) {
      give(join(path, entry.name), entry.isDirectory());
    }
  };

  chownSync(stateFolder, owner.uid, owner.gid);
  for (const entry of readdirSync(stateFolder, { withFileTypes: true })) {
    const { name } = entry;
    // Only the server's own names are changed: those that a restore replaces or adds to. The folder
    // may have other files too.
    if (isReplaced(name) || isKept(name)) give(join(stateFolder, name), entry.isDirectory());
  }
}
