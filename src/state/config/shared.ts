// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the shared configuration of a cluster (a revision), which the cluster thread writes into
 * the state folder.
 *
 * With `node.cluster`, only section `node` comes from the machine's own file; all others are in the
 * latest revision. Until there is a revision, the other sections of the own file are used. So a
 * single server keeps serving while it joins a cluster.
 *
 * Zone files are beside the shared configuration. Any other relative path in it is looked up there
 * first. If the revision has no such file, the path refers to a file of this machine, as databases
 * and secrets usually do, and starts at the folder of its own configuration.
 *
 * The cluster thread may write the next revision at any time. So the stamp, a small file with the
 * revision's number and list of files, is read first and only once. It decides which text and which
 * zone files are used.
 */

import { existsSync, readFileSync } from "node:fs";
import { isAbsolute, join, relative, sep } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { stringify } from "yaml";
import { type Fault, fault, hasError } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { textOf } from "../../base/common/text.ts";
import type { PlaceOf } from "../../steering/resource/place.ts";
import {
  FILES_FOLDER,
  JOINED_FILE,
  parseStampNumbers,
  parseStampTree,
  SHARED_CONFIG_NAME,
  SHARED_FOLDER,
  SHARED_LOADED,
  type Tree,
} from "../revision/revision.ts";
import { nodeSecretFault } from "./bounds.ts";
import { withoutCheckoutLine } from "./checkout.ts";
import {
  describeConfigText,
  type ExportMark,
  readExportMark,
  withExportMark,
} from "./export-mark.ts";
import { readRevisionLine, shortDigest, withoutRevisionLine } from "./revision-line.ts";
import { type CutBlock, parseConfig } from "./steer-cut.ts";
import { octetsDigest } from "./text-digest.ts";
import { parseYaml } from "./yaml.ts";

/**
 * The parsed sections of a configuration, with the functions that locate their text and resolve
 * their paths.
 */
export interface Sections {
  /** The parsed value of the whole text. */
  readonly raw: Readonly<Record<string, unknown>>;
  readonly placeOf: PlaceOf;
  /** The long lists of steered names that were cut out of `raw` (steer-cut.ts). */
  readonly blocks: readonly CutBlock[];
  /**
   * The numbers of the comment line that `azimuth export` writes. A revision adds those of its
   * stamp.
   */
  readonly mark: ExportMark;
  readonly resolvePath: (path: string) => string;
  /** For folders and patterns of zone files. */
  readonly resolveZones: (path: string) => string;
  /**
   * For a revision: whether a file in a zone folder belongs to it, and is not left over from
   * another revision.
   */
  readonly hasFile?: (file: string) => boolean;
  /** For the revision in force: its number, and the stamp that was read before its text. */
  readonly revision?: { readonly number: number; readonly stamp: string };
}

interface OwnSections extends Sections {
  readonly file: string;
  readonly octets: Uint8Array;
  /** Whether a file is a secret of section `node`. */
  readonly isSecret: (file: string) => boolean;
}

/**
 * Reads the stamp of the current revision, or "" if there is none. It changes with the revision's
 * number and with any of its files.
 */
export function readSharedStamp(stateFolder: string): string {
  return readStamp(stateFolder, []);
}

function readStamp(stateFolder: string, faults: Fault[]): string {
  const file = join(stateFolder, SHARED_LOADED);
  try {
    return readFileSync(file, "utf8");
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT" || code === "ENOTDIR") return "";
    // Other errors are reported, because a server without a revision would serve something else.
    faults.push(fault("FILE_UNREADABLE", { file, line: 0, column: 0 }, reasonOf(error)));
    return "";
  }
}

/**
 * Whether this server has ever served a revision. If so, the other sections of its own file are
 * outdated.
 */
export function hasJoined(stateFolder: string): boolean {
  return existsSync(join(stateFolder, JOINED_FILE));
}

/**
 * Returns the sections in force: those of the latest revision, or those of the machine's own file
 * if there is none. If `stagedFolder` is given, the revision in that folder is read instead.
 */
export function extractSharedSections(
  stateFolder: string,
  own: OwnSections,
  faults: Fault[],
  stagedFolder = "",
): Sections {
  const stamp = stagedFolder === "" ? readStamp(stateFolder, faults) : "";
  if (stagedFolder === "" && stamp === "") return own;

  // The digest of each file of the revision, by relative path. It is empty for a staged revision,
  // which has no stamp.
  const tree = parseStampTree(stamp);
  const folder = stagedFolder || join(stateFolder, SHARED_FOLDER);
  const file = join(folder, "azimuth.yaml");
  // The result after an error. It has `zones: {}`, so that the machine's own file is not also
  // blamed for lacking zones.
  const emptySections = { ...own, raw: { zones: {} }, blocks: [] };

  let octets: Uint8Array;
  try {
    octets = readRevisionConfig(stateFolder, file, tree);
  } catch (error) {
    faults.push(fault("FILE_UNREADABLE", { file, line: 0, column: 0 }, reasonOf(error)));
    return emptySections;
  }

  const { value, placeOf, faults: parseFaults, blocks } = parseConfig(file, octets);
  faults.push(...parseFaults);
  if (hasError(parseFaults)) return emptySections;
  const raw = (value ?? {}) as Sections["raw"];

  // Warn if the machine's own file has sections that are ignored. `zones: {}` and the template,
  // which `azimuth init` writes, do not count.
  const isWrittenByInit = (key: string, section: unknown): boolean =>
    isDeepStrictEqual({ ...(section as object) }, {}) ||
    (key === "zoneTemplate" && isDeepStrictEqual(section, raw[key]));
  const hasOtherSections = Object.entries(own.raw).some(
    ([key, section]) => key !== "node" && !isWrittenByInit(key, section),
  );
  if (stagedFolder === "" && hasOtherSections && hasUnappliedEdit(textOf(own.octets), octets)) {
    const detail =
      "the sections other than node differ from the cluster's configuration and are ignored: run `azimuth apply`, or remove them";
    faults.push(fault("CONFIG_SHARED", { file: own.file, line: 0, column: 0 }, detail));
  }

  const folderPrefix = join(folder, sep);
  // Without a list of files, every file counts as part of the revision.
  const hasFile = (path: string): boolean => tree.size === 0 || tree.has(relative(folder, path));
  const sections: Sections = {
    raw,
    placeOf: combinePlaces(own.placeOf, placeOf),
    blocks,
    mark: { ...describeConfigText(octets), ...(stamp !== "" && parseStampNumbers(stamp)) },
    resolvePath(path) {
      const shared = join(folder, path);
      // A file of the previous revision may still be there, and is about to be removed.
      const isLeftover = shared.startsWith(folderPrefix) && !hasFile(shared);
      const isShared = !isAbsolute(path) && !isLeftover && existsSync(shared);
      const resolved = isShared ? shared : own.resolvePath(path);
      if (!resolved.startsWith(folderPrefix) && own.isSecret(resolved))
        faults.push(nodeSecretFault(resolved));
      return resolved;
    },
    resolveZones: (path) => join(folder, path),
    hasFile,
  };

  if (stagedFolder !== "") return sections;
  return { ...sections, revision: { number: Number.parseInt(stamp, 10), stamp } };
}

/** A file that is still that of the revision which it records is only old. */
function hasUnappliedEdit(ownText: string, inForce: Uint8Array): boolean {
  const shared = withoutNode(ownText);
  return shared !== textOf(inForce) && shortDigest(shared) !== readRevisionLine(ownText)?.digest;
}

/**
 * Reads the configuration that the stamp lists. If `file` has been replaced by the next revision,
 * it reads the stored copy with the right digest.
 */
function readRevisionConfig(stateFolder: string, file: string, tree: Tree): Uint8Array {
  const octets = readFileSync(file);
  const digest = tree.get(SHARED_CONFIG_NAME);
  if (digest === undefined || octetsDigest(octets) === digest) return octets;

  const copy = join(stateFolder, FILES_FOLDER, digest);
  const copyOctets = existsSync(copy) ? readFileSync(copy) : null;
  return copyOctets !== null && octetsDigest(copyOctets) === digest ? copyOctets : octets;
}

/**
 * Returns a function that finds positions in the configuration in force. `own` finds those in the
 * machine's own file.
 */
export function createSharedPlaceFinder(stateFolder: string, own: PlaceOf): PlaceOf {
  if (readSharedStamp(stateFolder) === "") return own;
  const file = sharedFile(stateFolder);
  return combinePlaces(own, parseConfig(file, readFileSync(file)).placeOf);
}

function combinePlaces(own: PlaceOf, shared: PlaceOf): PlaceOf {
  return (path, part) => (path[0] === "node" ? own : shared)(path, part);
}

function sharedFile(stateFolder: string): string {
  return join(stateFolder, SHARED_FOLDER, "azimuth.yaml");
}

/**
 * Removes section `node`, which gives the text that a cluster shares. The other lines are kept if
 * `node` is a block that nothing else refers to. Otherwise, as in JSON, the other sections are
 * written anew.
 */
export function withoutNode(text: string): string {
  const lines = withoutCheckoutLine(withoutRevisionLine(text)).replace(NODE_BLOCK, "");
  const shared = keepOrRewriteSections(text, lines, (key) => key !== "node");
  return withExportMark(shared, readExportMark(Buffer.from(text)));
}

/** Returns the part that `withoutNode` removes, as whole lines. */
export function extractNodeText(text: string): string {
  const block = NODE_BLOCK.exec(text)?.[0].replace(/\n?$/, "\n") ?? "";
  return keepOrRewriteSections(text, block, (key) => key === "node");
}

/** Matches the line `node:` and the indented or empty lines after it. */
const NODE_BLOCK = /^node:.*(?:\r?\n(?:[ \t].*)?(?=\r?\n|$))*\r?\n?/m;

/**
 * Returns `lines` if they parse to exactly the wanted sections of `text`. Otherwise it writes those
 * sections anew.
 */
function keepOrRewriteSections(
  text: string,
  lines: string,
  isWanted: (key: string) => boolean,
): string {
  const parseSections = (source: string, parse: typeof parseYaml) =>
    Object.entries(parse("", Buffer.from(source)).value ?? {});
  const parseWanted = (parse: typeof parseYaml) =>
    parseSections(text, parse).filter(([key]) => isWanted(key));
  if (isDeepStrictEqual(parseSections(lines, parseConfig), parseWanted(parseConfig))) return lines;

  // parseConfig leaves out most entries of long lists of steered names.
  return stringify(Object.fromEntries(parseWanted(parseYaml)), { aliasDuplicateObjects: false });
}
