// SPDX-License-Identifier: Apache-2.0
/**
 * Converts `azimuth.yaml` to the options of this node and the desired state, and reports every
 * fault with its place.
 *
 *   octets ─► yaml.ts: plain data, places ─► node.ts      ─► NodeConfig
 *                                         ├► folders.ts   ─► zone files
 *                                         └► src/steering/resource ─► PlainState
 *
 * If one part fails, the others continue, so one run of `azimuth check` shows everything. But a
 * value is returned only if no part found an error: a partial configuration is never used, and the
 * previous one stays in force.
 *
 * Invariants
 *   C1  Nothing is thrown for any content of a file.
 *   C2  A text without zones is an error: an empty file, or one cut off by a full disk, is usually
 *       an accident. To serve nothing on purpose, write `zones: {}`.
 *   C3  Zone files and databases are not opened here; their readers report errors in them.
 */

import { hash } from "node:crypto";
import { dirname, resolve } from "node:path";
import { append } from "../../base/common/append.ts";
import { type Fault, fault, hasError, severityOf } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { bad, good, type Result } from "../../base/common/result.ts";
import { checkSignatureBudget } from "../../serving/sign/budget.ts";
import { describeConfigValue, listSchemaKeys } from "../../steering/resource/issues.ts";
import type { PlaceOf } from "../../steering/resource/place.ts";
import { suggestionText } from "../../steering/resource/suggest.ts";
import type { GeoMap, PlainState } from "../../steering/resource/types.ts";
import { extractWrittenRows, withDefaultMap } from "../../steering/resource/written.ts";
import { listCredentialFiles } from "./credential-files.ts";
import { describeConfigText } from "./export-mark.ts";
import { refuseFile } from "./file-bounds.ts";
import {
  decodeAndCheckSections,
  decodeOwnNode,
  type LoadOptions,
  readSharedSections,
} from "./load-sections.ts";
import type { NodeConfig } from "./node.ts";
import { CONFIG_SIZE_MAX, readConfig } from "./read-text.ts";
import { fileFields } from "./schema.ts";
import { hasJoined, readSharedStamp, type Sections } from "./shared.ts";
import { parseConfig, withCutNames } from "./steer-cut.ts";
import { octetsDigest } from "./text-digest.ts";
import { FAULTS_MAX } from "./yaml-values.ts";

export interface Loaded {
  readonly node: NodeConfig;
  readonly state: PlainState;
  /**
   * The paths to watch: this file, zone folders, databases, certificates and secrets, but not zone
   * files. Absolute, sorted, without duplicates.
   */
  readonly files: readonly string[];
  /** The zone folders among `files`. Zone files may be added to them or removed. */
  readonly folders: readonly string[];
  /**
   * The files in those folders, sorted. Absent if unknown, as in a configuration that was restored
   * from the state folder.
   */
  readonly zoneFiles?: readonly string[];
  /**
   * Set if this server of a cluster has no revision yet, and cannot serve from its own file: that
   * has only section `node`, or the server has joined the cluster, so that the other sections are
   * outdated.
   */
  readonly awaitsRevision?: true;
  /**
   * Set for a checkout without section `node`. `node` then holds defaults, which do not describe
   * the servers.
   */
  readonly lacksNode?: true;
  /** The number of the cluster's revision that was read, if any. */
  readonly revision?: number;
  /** The digest of the text. An equal text gives the same result, unless it names zone folders. */
  readonly digest: string;
  /** The number of YAML nodes in the text, for the limit in yaml-values.ts. Absent if unknown. */
  readonly nodes?: number;
  readonly placeOf: PlaceOf;
}

/** Reads and checks a configuration. Relative paths in it start at its own folder. */
export function loadConfig(file: string, options: LoadOptions): Result<Loaded> {
  const refusal = refuseFile(options.bounds, file);
  if (refusal !== null)
    return bad([fault("FILE_UNREADABLE", { file, line: 0, column: 0 }, refusal)]);

  const { value: octets, faults } = readConfigFile(file);
  return octets === null ? bad(faults) : loadConfigText(file, octets, options);
}

/** Reads the bytes of a configuration file. `spare` is a buffer that may be reused for them. */
export function readConfigFile(file: string, spare?: Uint8Array): Result<Uint8Array> {
  let octets: Uint8Array;
  try {
    octets = readConfig(resolve(file), { spare });
  } catch (error) {
    return bad([fault("FILE_UNREADABLE", { file, line: 0, column: 0 }, reasonOf(error))]);
  }
  if (octets.length > CONFIG_SIZE_MAX) {
    const detail = `the file has more than ${CONFIG_SIZE_MAX} bytes`;
    return bad([fault("CONFIG_TOO_LARGE", { file, line: 0, column: 0 }, detail)]);
  }
  return good(octets);
}

/**
 * Like `loadConfig`, for a file that is already read. `file` appears in findings, and relative
 * paths start at its folder.
 */
export function loadConfigText(
  file: string,
  octets: Uint8Array,
  options: LoadOptions,
): Result<Loaded> {
  const folder = dirname(resolve(file));
  const resolvePath = (path: string) => resolve(folder, path);

  const parsed = parseConfig(file, octets);
  // `blocks` describes long lists of steered names, which steer-cut.ts cut out of the text before
  // parsing. `withCutNames` puts the names back below.
  const { value, placeOf: ownPlaceOf, faults: textFaults, blocks } = parsed;
  if (value === null && hasError(textFaults)) return bad(textFaults);

  const faults: Fault[] = [...textFaults];
  const typeFault = refuseNonMapping(file, value);
  if (typeFault !== null) return bad([...faults, typeFault]);
  const ownRaw = (value ?? {}) as Readonly<Record<string, unknown>>;
  append(faults, findUnknownSections(ownRaw, ownPlaceOf));

  // The sections as this file has them. `mark` is the comment line that `azimuth export` writes.
  const own: Sections = {
    raw: ownRaw,
    placeOf: ownPlaceOf,
    blocks,
    mark: describeConfigText(octets),
    resolvePath,
    resolveZones: resolvePath,
  };
  const { node, lacksNode } = decodeOwnNode(own, options);
  const stateFolder = node.node?.stateFolder ?? folder;

  // In a cluster, all sections but `node` come from the shared revision.
  const isShared = options.served === true && (node.node?.cluster ?? null) !== null;
  const sections = isShared
    ? readSharedSections({ ...own, file, octets }, node.node!, options, faults)
    : own;
  const raw = withDefaultMap(sections.raw);

  const lacksZones = (raw["zones"] ?? raw["zoneFolders"] ?? null) === null;
  if (lacksZones && !isOnlyNode(ownRaw)) faults.push(createEmptyFault(file, value));

  const context = { sections, raw, node, lacksNode, stateFolder };
  const { placedState, folders } = decodeAndCheckSections(context, options, faults);
  faults.sort(byPlace);
  if (node.node === null || hasError(faults)) return bad(limitFaults(faults));

  const { placeOf, mark, revision } = sections;
  const state = {
    ...withCutNames(placedState, sections.blocks),
    written: extractWrittenRows(raw),
    ...mark,
  };
  const signatureFaults = lacksNode
    ? []
    : checkSignatureBudget(state, node.node.signing.variantsMax, placeOf);
  if (signatureFaults.length > 0) return bad(limitFaults([...faults, ...signatureFaults]));

  const loaded: Loaded = {
    node: node.node,
    state,
    files: listWatchedFiles(resolve(file), node.node, state, folders.folders),
    folders: folders.folders,
    zoneFiles: folders.files,
    /** The stamp identifies the revision, so that a new revision changes the digest too. */
    digest: isShared ? stampedDigest(octets, revision?.stamp ?? "") : octetsDigest(octets),
    /** The count of nodes is left out if most of the text was cut out before parsing. */
    ...(parsed.isMostlyCut ? {} : { nodes: parsed.nodes ?? 0 }),
    placeOf,
  };

  if (lacksNode) return good({ ...loaded, lacksNode }, faults);
  if (revision !== undefined) return good({ ...loaded, revision: revision.number }, faults);
  const isWaiting =
    isShared && !options.stagedFolder && (isOnlyNode(ownRaw) || hasJoined(stateFolder));
  return good(isWaiting ? { ...loaded, awaitsRevision: true } : loaded, faults);
}

function refuseNonMapping(file: string, value: unknown): Fault | null {
  if (value === null || (typeof value === "object" && !Array.isArray(value))) return null;

  // The file may be a token that was named by mistake.
  const kind = typeof value === "string" ? "a text" : describeConfigValue(value);
  const detail = `the file is ${kind}, but must be a mapping`;
  return fault("CONFIG_TYPE", { file, line: 1, column: 1 }, detail);
}

/** A text without zones is an error (C2). */
function createEmptyFault(file: string, value: unknown): Fault {
  const detail = `the file ${value === null ? "is empty" : "has neither zones nor zoneFolders"}`;
  return fault("CONFIG_EMPTY", { file, line: 0, column: 0 }, detail);
}

/**
 * Whether the file has only a section `node` with `cluster`, valid or not. Such a file needs no
 * zones.
 */
function isOnlyNode(raw: Readonly<Record<string, unknown>>): boolean {
  const { cluster = null } = (raw["node"] ?? {}) as { readonly cluster?: unknown };
  return cluster !== null && Object.keys(raw).join() === "node";
}

/**
 * Computes `Loaded.digest` without loading the text. Pass `node` if the text was loaded with the
 * option `served`.
 */
export function computeConfigDigest(octets: Uint8Array, node: NodeConfig | null): string {
  return node?.cluster
    ? stampedDigest(octets, readSharedStamp(node.stateFolder))
    : octetsDigest(octets);
}

function stampedDigest(octets: Uint8Array, stamp: string): string {
  return hash("sha256", octetsDigest(octets) + stamp);
}

function findUnknownSections(raw: object, placeOf: PlaceOf): Fault[] {
  const known = listSchemaKeys(fileFields);
  return Object.keys(raw)
    .filter((key) => !known.includes(key))
    .map((key) => {
      const detail = `${key} is unknown${suggestionText(key, known)}`;
      return fault("CONFIG_KEY_UNKNOWN", placeOf([key], "key"), detail);
    });
}

/**
 * Lists the databases and lists that the operator has named in a map. A learned list of resolvers
 * is left out, because its writer announces changes itself.
 */
export function listMapFiles(map: GeoMap): readonly string[] {
  const {
    cityFile,
    countryFile,
    asnFile,
    latencyFile = "",
    resolverFile = "",
    feedFiles = [],
  } = map;
  const lists = [latencyFile, map.learnsResolvers ? "" : resolverFile, ...feedFiles];
  return [cityFile, countryFile, asnFile, ...lists].filter((file) => file !== "");
}

function listWatchedFiles(
  file: string,
  node: NodeConfig,
  state: PlainState,
  folders: readonly string[],
): string[] {
  const all = new Set([file, ...folders, ...listCredentialFiles({ node, state })]);
  for (const mapFile of state.maps.flatMap(listMapFiles)) all.add(mapFile);
  return [...all].sort();
}

/**
 * Keeps the first `FAULTS_MAX` faults, and makes sure that an error is among them if there is one.
 */
function limitFaults(faults: readonly Fault[]): readonly Fault[] {
  const first = faults.slice(0, FAULTS_MAX);
  return hasError(first) ? first : [...first, ...faults.filter(isError).slice(0, 1)];
}

function isError(finding: Fault): boolean {
  return severityOf(finding) === "error";
}

export function byPlace(a: Fault, b: Fault): number {
  return a.place.line - b.place.line || a.place.column - b.place.column;
}
