// SPDX-License-Identifier: Apache-2.0
/**
 * The shared configuration of a cluster, which the cluster thread writes into the state folder.
 *
 * With `node.cluster`, only section `node` comes from the machine's own file; all others are in the
 * latest revision. Until there is a revision, the other sections of the own file are used. So a
 * single server keeps serving while it joins a cluster.
 *
 * Zone files are beside the shared configuration. All other paths in it, such as databases and
 * secrets, refer to files of this machine, relative to the folder of its own configuration.
 *
 * The cluster thread may write the next revision at any time. So the stamp is read first and only
 * once, and it decides which text and which zone files are meant.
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
  loadedNumbers,
  loadedTree,
  SHARED_CONFIG_NAME,
  SHARED_FOLDER,
  SHARED_LOADED,
  type Tree,
} from "../revision/revision.ts";
import { nodeSecretFault } from "./bounds.ts";
import { withoutCheckoutLine } from "./checkout.ts";
import { type ExportMark, exportMarkOf, withExportMark } from "./export-mark.ts";
import { type CutBlock, parseConfig } from "./steer-cut.ts";
import { octetsDigest } from "./text-digest.ts";
import { parseYaml } from "./yaml.ts";

/** Where sections stand, and what paths in them mean. */
export interface Sections {
  /** Of the whole text; null if that is no mapping. */
  readonly raw: Readonly<Record<string, unknown>>;
  readonly placeOf: PlaceOf;
  /** What was cut out of `raw`. */
  readonly blocks: readonly CutBlock[];
  readonly mark: ExportMark;
  readonly resolvePath: (path: string) => string;
  /** For folders and patterns of zone files. */
  readonly resolveZones: (path: string) => string;
  /** Of a revision: whether a file in a zone folder is one of its own, and not left of another one. */
  readonly hasFile?: (file: string) => boolean;
  /** Of the revision in force: its number, and the stamp that was read before its text. */
  readonly revision?: { readonly number: number; readonly stamp: string };
}

/** Those of the machine's own file. */
interface OwnSections extends Sections {
  readonly file: string;
  readonly octets: Uint8Array;
  /** Whether a file is a secret of section `node`. */
  readonly isSecret: (file: string) => boolean;
}

/** The number and the files of the revision that is there; "" for none. It changes with any of them. */
export function sharedStamp(stateFolder: string): string {
  return readStamp(stateFolder, []);
}

function readStamp(stateFolder: string, faults: Fault[]): string {
  const file = join(stateFolder, SHARED_LOADED);
  try {
    return readFileSync(file, "utf8");
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT" || code === "ENOTDIR") return "";
    // It must not be taken for a server without a revision, which serves something else.
    faults.push(fault("FILE_UNREADABLE", { file, line: 0, column: 0 }, reasonOf(error)));
    return "";
  }
}

/** This server has served a revision: the other sections of its own file are older than that. */
export function hasJoined(stateFolder: string): boolean {
  return existsSync(join(stateFolder, JOINED_FILE));
}

/**
 * The sections in force: those of the latest revision, or of the machine's own file without any.
 * `staged`: the folder of a revision that is read instead.
 */
export function sharedSections(
  stateFolder: string,
  own: OwnSections,
  faults: Fault[],
  staged = "",
): Sections {
  const stamp = staged === "" ? readStamp(stateFolder, faults) : "";
  if (staged === "" && stamp === "") return own;
  const tree = loadedTree(stamp);
  const folder = staged || join(stateFolder, SHARED_FOLDER);
  const file = join(folder, "azimuth.yaml");
  // The error is not that the file of this machine has no zones.
  const nothing = { ...own, raw: { zones: {} }, blocks: [] };
  let octets: Uint8Array;
  try {
    octets = readShared(stateFolder, file, tree);
  } catch (error) {
    faults.push(fault("FILE_UNREADABLE", { file, line: 0, column: 0 }, reasonOf(error)));
    return nothing;
  }
  const { value, placeOf, faults: found, blocks } = parseConfig(file, octets);
  faults.push(...found);
  if (hasError(found)) return nothing;
  const raw = (value ?? {}) as Sections["raw"];
  // `azimuth init` writes `zones: {}` and a template, which are no edits that anybody waits for.
  const isOfInit = (key: string, section: unknown): boolean =>
    isDeepStrictEqual({ ...(section as object) }, {}) ||
    (key === "zoneTemplate" && isDeepStrictEqual(section, raw[key]));
  const hasOthers = Object.entries(own.raw).some(
    ([key, section]) => key !== "node" && !isOfInit(key, section),
  );
  if (staged === "" && hasOthers && withoutNode(textOf(own.octets)) !== textOf(octets)) {
    const detail =
      "the sections other than node differ from the cluster's configuration and are ignored: run `azimuth apply`, or remove them";
    faults.push(fault("CONFIG_SHARED", { file: own.file, line: 0, column: 0 }, detail));
  }
  const ownFiles = join(folder, sep);
  const hasFile = (path: string): boolean => tree.size === 0 || tree.has(relative(folder, path));
  const sections: Sections = {
    raw,
    placeOf: placesOf(own.placeOf, placeOf),
    blocks,
    mark: { ...exportMarkOf(octets), ...(stamp !== "" && loadedNumbers(stamp)) },
    resolvePath(path) {
      const shared = join(folder, path);
      // A file of the revision before may still be there, and is about to be removed.
      const isLeftover = shared.startsWith(ownFiles) && !hasFile(shared);
      const isShared = !isAbsolute(path) && !isLeftover && existsSync(shared);
      const resolved = isShared ? shared : own.resolvePath(path);
      if (!resolved.startsWith(ownFiles) && own.isSecret(resolved))
        faults.push(nodeSecretFault(resolved));
      return resolved;
    },
    resolveZones: (path) => join(folder, path),
    hasFile,
  };
  if (staged !== "") return sections;
  return { ...sections, revision: { number: Number.parseInt(stamp, 10), stamp } };
}

/** The text that the list of files names, even if `file` is that of the next revision by now. */
function readShared(stateFolder: string, file: string, tree: Tree): Uint8Array {
  const octets = readFileSync(file);
  const digest = tree.get(SHARED_CONFIG_NAME);
  if (digest === undefined || octetsDigest(octets) === digest) return octets;
  const copy = join(stateFolder, FILES_FOLDER, digest);
  const kept = existsSync(copy) ? readFileSync(copy) : null;
  return kept !== null && octetsDigest(kept) === digest ? kept : octets;
}

/** Places in the configuration in force; `own` are those in the file of the machine. */
export function sharedPlaces(stateFolder: string, own: PlaceOf): PlaceOf {
  if (sharedStamp(stateFolder) === "") return own;
  const file = sharedFile(stateFolder);
  return placesOf(own, parseConfig(file, readFileSync(file)).placeOf);
}

function placesOf(own: PlaceOf, shared: PlaceOf): PlaceOf {
  return (path, part) => (path[0] === "node" ? own : shared)(path, part);
}

function sharedFile(stateFolder: string): string {
  return join(stateFolder, SHARED_FOLDER, "azimuth.yaml");
}

/**
 * A configuration as it is shared. Its lines stay if section `node` is a block that nothing else refers to.
 * Otherwise, as in JSON, the other sections are written anew.
 */
export function withoutNode(text: string): string {
  const lines = withoutCheckoutLine(text).replace(NODE_BLOCK, "");
  const shared = partOf(text, lines, (key) => key !== "node");
  return withExportMark(shared, exportMarkOf(Buffer.from(text)));
}

/** What `withoutNode` removes, as whole lines. */
export function nodeText(text: string): string {
  const block = NODE_BLOCK.exec(text)?.[0].replace(/\n?$/, "\n") ?? "";
  return partOf(text, block, (key) => key === "node");
}

const NODE_BLOCK = /^node:.*(?:\r?\n(?:[ \t].*)?(?=\r?\n|$))*\r?\n?/m;

/** `lines` if the parser reads the wanted sections of `text` in them, or else a text in which it does. */
function partOf(text: string, lines: string, isWanted: (key: string) => boolean): string {
  const sections = (from: string, parse: typeof parseYaml) =>
    Object.entries(parse("", Buffer.from(from)).value ?? {});
  const wanted = (parse: typeof parseYaml) =>
    sections(text, parse).filter(([key]) => isWanted(key));
  if (isDeepStrictEqual(sections(lines, parseConfig), wanted(parseConfig))) return lines;
  // parseConfig leaves out most entries of long lists of steered names.
  return stringify(Object.fromEntries(wanted(parseYaml)), { aliasDuplicateObjects: false });
}
