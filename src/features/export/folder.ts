// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the files of an export into a folder, which may already contain an earlier export or a git
 * checkout.
 */
import {
  chmodSync,
  chownSync,
  existsSync,
  lstatSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, isAbsolute, join, relative } from "node:path";
import { makeFolder } from "../../base/system/folder.ts";
import { hasCommitInHistory } from "../../cluster/git.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { isUsedStateFolder } from "../../state/config/checkout.ts";
import { type Loaded, loadConfig } from "../../state/config/load.ts";
import { readStateFolder, readWrittenNode } from "../../state/config/node/written.ts";
import { readRevisionLine, withRevisionLine } from "../../state/config/revision-line.ts";
import { isSafeRelativePath } from "../../state/revision/revision.ts";

export interface ExportContent {
  readonly text: string;
  /** All other files, by path below the folder. */
  readonly files: ReadonlyMap<string, Uint8Array>;
  /**
   * The files of zones that the API has deleted. Left in a zone folder, they would bring the zones
   * back.
   */
  readonly removed: readonly string[];
  /** The git commit of the revision on which the export is based. */
  readonly commit: string | undefined;
}

export function refuseFullFolder(folder: string, force: boolean): Refusal | null {
  if (force || !existsSync(folder) || readdirSync(folder).length === 0) return null;
  return { error: `${folder} is not empty: name another folder, or use --force` };
}

/**
 * Writes all files. `config` is the path of the configuration, and `mode` is its file mode if it is
 * new.
 */
export function writeExport(config: string, content: ExportContent, mode: number): void {
  for (const [path, octets] of content.files)
    writeIfChanged(join(dirname(config), path), octets, 0o644);
  // The configuration is written last, because a server may watch this folder.
  writeIfChanged(config, Buffer.from(content.text), mode);
}

/**
 * Writes an export without the section `node`. The paths may come from another machine, and links
 * in the folder from git, so both are checked before anything is written.
 */
export function writeCheckout(
  config: string,
  content: ExportContent,
): Refusal | { readonly warnings: readonly string[] } {
  const folder = dirname(config);
  const stateFolder = findNamedState(config);
  if (isUsedStateFolder(stateFolder)) {
    return {
      error: `${config} is not replaced, because it names the state folder of a server on this machine: export into another folder or, if no server uses that file, remove its section \`node\``,
    };
  }

  // The folder has an earlier whole export, which now becomes a checkout.
  const hasNode = stateFolder !== null;
  const links = hasNode ? findEarlierLinks(config) : [];
  for (const path of [basename(config), ...content.files.keys(), ...content.removed]) {
    const obstacle = findObstacle(folder, path, links);
    if (obstacle !== null) return { error: `nothing was written, because ${obstacle}` };
  }

  for (const link of links) unlinkSync(link);
  writeExport(config, { ...content, text: keepRevisionLine(config, content) }, 0o644);
  for (const path of content.removed) rmSync(join(folder, path), { force: true });

  const removal = `the section \`node\` was removed from ${config}${links.length > 0 ? ", and so were the links to a server's files" : ""}`;
  return { warnings: hasNode ? [removal] : [] };
}

/**
 * Returns the exported text. If the revision was applied from the history of this folder, it keeps
 * the folder's revision line: a pipeline must not see a change after each of its own revisions.
 */
function keepRevisionLine(config: string, { text, commit }: ExportContent): string {
  const recorded = existsSync(config) ? readRevisionLine(readFileSync(config, "utf8")) : null;
  if (recorded === null || !hasCommitInHistory(dirname(config), commit)) return text;
  return withRevisionLine(text, { number: recorded.number });
}

/** The state folder of a configuration; null if there is no such file, or it has no section `node`. */
export function findNamedState(config: string): string | null {
  if (!existsSync(config)) return null;

  // A section with a syntax error is not whole, but may still name the folder.
  const { isWhole, options } = readWrittenNode(config, readFileSync(config));
  return isWhole || "state" in options ? readStateFolder(config) : null;
}

/**
 * Returns why `path` cannot be written safely, or null. `obsolete` are the links that will be
 * removed first.
 */
function findObstacle(folder: string, path: string, obsolete: readonly string[]): string | null {
  if (!isWorkingPath(path))
    return `the exported file ${JSON.stringify(path)} would be outside the folder or in .git: give it another path in the configuration`;

  let currentPath = folder;
  for (const part of path.split("/")) {
    currentPath = join(currentPath, part);
    if (obsolete.includes(currentPath)) return null;
    if (!lstatSync(currentPath, { throwIfNoEntry: false })?.isSymbolicLink()) continue;

    const staysInside =
      existsSync(currentPath) &&
      isWorkingPath(relative(realpathSync(folder), realpathSync(currentPath)));
    if (!staysInside) return `${currentPath} is a link that leads out of the checkout: remove it`;
  }
  return null;
}

/**
 * Whether a path is inside the folder and outside .git, where a file could make git run a program.
 */
function isWorkingPath(path: string): boolean {
  return isSafeRelativePath(path) && !path.toLowerCase().split("/").includes(".git");
}

/** Lists the links that `linkFiles` has made for an earlier whole export. */
function findEarlierLinks(config: string): string[] {
  const { value } = loadConfig(config, { defaultCountryFile: "", anywhere: true });
  if (value === null) return [];

  return listNamedFiles(dirname(config), value)
    .map((path) => join(dirname(config), path))
    .filter((path) => path !== config)
    .filter((path) => lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink())
    .filter((path) => isAbsolute(readlinkSync(path)));
}

/**
 * Links the secrets and databases into a whole export, because `check` reads them. A copy would
 * make them readable by more users.
 */
export function linkFiles(from: string, to: string, loaded: Loaded): readonly string[] {
  return listNamedFiles(from, loaded).flatMap((path) => {
    const [file, link] = [join(from, path), join(to, path)];
    if (!existsSync(file) || lstatSync(link, { throwIfNoEntry: false }) !== undefined) return [];

    makeFolder(dirname(link));
    symlinkSync(file, link);
    return [link];
  });
}

/** Lists the files below `folder` that a configuration names, except zone files. */
function listNamedFiles(folder: string, { files, folders, node }: Loaded): string[] {
  const named = files.filter((file) => !folders.includes(file));
  if (node.strategiesFolder !== null) named.push(node.strategiesFolder);
  return named.map((file) => relative(folder, file)).filter(isSafeRelativePath);
}

/**
 * Writes a file by a rename, so that a server never reads half of it. A file with the same content
 * is left alone, and an existing one keeps its mode.
 */
function writeIfChanged(path: string, octets: Uint8Array, mode: number): void {
  const exists = existsSync(path);
  if (exists && readFileSync(path).equals(octets)) return;

  makeFolder(dirname(path));
  const target = exists ? realpathSync(path) : path;
  const temporary = join(dirname(target), `.${basename(target)}.tmp`);
  const oldStats = exists ? statSync(target) : null;

  // A checkout may have a link of that name, which must not be followed.
  rmSync(temporary, { force: true });
  // The flag "wx" fails if the file exists. An existing target passes on its permission bits and,
  // if root runs the export, its owner.
  writeFileSync(temporary, octets, {
    mode: oldStats === null ? mode : oldStats.mode & 0o777,
    flag: "wx",
  });
  // The umask has applied to the mode above.
  if (oldStats !== null) chmodSync(temporary, oldStats.mode & 0o777);
  if (oldStats !== null && process.geteuid?.() === 0)
    chownSync(temporary, oldStats.uid, oldStats.gid);
  renameSync(temporary, target);
}
