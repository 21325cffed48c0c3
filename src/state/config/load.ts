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
import { availableParallelism, hostname } from "node:os";
import { dirname, join, resolve } from "node:path";
import { append } from "../../base/common/append.ts";
import { type Fault, fault, hasError, severityOf } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { bad, good, type Result } from "../../base/common/result.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { budgetFaults } from "../../serving/sign/budget.ts";
import { checkState } from "../../steering/resource/check/check.ts";
import { decodeState } from "../../steering/resource/decode/decode.ts";
import { canonicalName } from "../../steering/resource/decode/decode-rows.ts";
import { describe, keysOf } from "../../steering/resource/issues.ts";
import type { PlaceOf } from "../../steering/resource/place.ts";
import { isToBeSigned } from "../../steering/resource/signing.ts";
import { suggestionText } from "../../steering/resource/suggest.ts";
import type { GeoMap, PlainState } from "../../steering/resource/types.ts";
import { withDefaultMap, writtenRows } from "../../steering/resource/written.ts";
import { createNodeSecretTest } from "./bounds.ts";
import { KEPT_SECRET } from "./checkout.ts";
import { credentialFiles } from "./credential-files.ts";
import { exportMarkOf } from "./export-mark.ts";
import { type FileBounds, refuseFile } from "./file-bounds.ts";
import { expandFolders } from "./folders.ts";
import { signingOf, TABLE_MIB } from "./node/section.ts";
import { decodeNode, type Machine, type NodeConfig } from "./node.ts";
import { CONFIG_SIZE_MAX, readConfig } from "./read-text.ts";
import { fileFields } from "./schema.ts";
import { hasJoined, type Sections, sharedSections, sharedStamp } from "./shared.ts";
import { placeSite } from "./site.ts";
import { parseConfig, withCutNames } from "./steer-cut.ts";
import { octetsDigest } from "./text-digest.ts";
import { FAULTS_MAX } from "./yaml-values.ts";

export interface Loaded {
  readonly node: NodeConfig;
  readonly state: PlainState;
  /** To be watched: this file, folders, databases, certificates, secrets; not the files of zones. Absolute, sorted, each once. */
  readonly files: readonly string[];
  /** Those of `files` that are folders: a zone file may come or go in them. */
  readonly folders: readonly string[];
  /** The files in those folders, sorted. Not given: unknown, as in a configuration that was kept. */
  readonly zoneFiles?: readonly string[];
  /** A server of a cluster has no revision, and its own file has no other sections, or outdated ones. */
  readonly awaitsRevision?: true;
  /** It is a checkout without section `node`: `node` has defaults, which say nothing of the servers. */
  readonly lacksNode?: true;
  /** Of the cluster's configuration that it was read from; not given without one. */
  readonly revision?: number;
  /** Of the text that it was read from: an equal text gives the same result, unless it names folders. */
  readonly digest: string;
  /** Of that text, for the limit of yaml-values.ts. Not given: unknown. */
  readonly nodes?: number;
  readonly placeOf: PlaceOf;
}

export interface LoadOptions {
  /** The absolute path for `country: default`. Read only if a map uses it. */
  readonly defaultCountryFile: string;
  /** As a server reads it: with `node.cluster` the shared sections count, and not those of the file. */
  readonly served?: boolean;
  /** The same with the revision in this folder, which is not in force. */
  readonly stagedFolder?: string;
  /** For other servers, each of which has a place of its own (`node.location`). */
  readonly anywhere?: boolean;
  /** Never for a server: secrets may be left out, and without section `node` its limits are unknown. */
  readonly isCheckout?: boolean;
  /** Of a checkout: this file and its zone folders must be within them. */
  readonly bounds?: FileBounds | undefined;
  /** Zone folders count as empty, and rows without a file as correct. Only `node` is of use then. */
  readonly skipsFolders?: boolean;
  /** For tests; this machine unless given. */
  readonly machine?: Machine;
}

/** Below the state folder: zones that were received or updated. */
export const SAVED_ZONES_FOLDER = "zones";

/** Reads and checks a configuration. Paths in it count from its own folder. */
export function loadConfig(file: string, options: LoadOptions): Result<Loaded> {
  const refusal = refuseFile(options.bounds, file);
  if (refusal !== null)
    return bad([fault("FILE_UNREADABLE", { file, line: 0, column: 0 }, refusal)]);

  const { value: octets, faults } = readConfigFile(file);
  return octets === null ? bad(faults) : loadConfigText(file, octets, options);
}

export function readConfigFile(file: string, spare?: Uint8Array): Result<Uint8Array> {
  let octets: Uint8Array;
  try {
    octets = readConfig(resolve(file), spare);
  } catch (error) {
    return bad([fault("FILE_UNREADABLE", { file, line: 0, column: 0 }, reasonOf(error))]);
  }
  if (octets.length > CONFIG_SIZE_MAX) {
    const detail = `the file has more than ${CONFIG_SIZE_MAX} bytes`;
    return bad([fault("CONFIG_TOO_LARGE", { file, line: 0, column: 0 }, detail)]);
  }
  return good(octets);
}

/** `loadConfig` from octets; `file` appears in places, and relative paths start at its folder. */
export function loadConfigText(
  file: string,
  octets: Uint8Array,
  options: LoadOptions,
): Result<Loaded> {
  const folder = dirname(resolve(file));
  const resolvePath = (path: string) => resolve(folder, path);
  const parsed = parseConfig(file, octets);
  const { value, placeOf: ownPlaceOf, faults: textFaults, blocks } = parsed;
  if (value === null && hasError(textFaults)) return bad(textFaults);
  const faults: Fault[] = [...textFaults];
  if (value !== null && (typeof value !== "object" || Array.isArray(value))) {
    // The file may be a token that was named by mistake.
    const kind = typeof value === "string" ? "a text" : describe(value);
    const detail = `the file is ${kind}, but must be a mapping`;
    return bad([...faults, fault("CONFIG_TYPE", { file, line: 1, column: 1 }, detail)]);
  }
  const ownRaw = (value ?? {}) as Readonly<Record<string, unknown>>;
  append(faults, unknownSections(ownRaw, ownPlaceOf));

  const machine = options.machine ?? { hostName: hostname(), cpuCount: availableParallelism() };
  const lacksNode = options.isCheckout === true && ownRaw["node"] === undefined;
  const rawNode = lacksNode ? { limits: { tableMiB: TABLE_MIB.max } } : ownRaw["node"];
  const decodedNode = decodeNode(rawNode, machine, resolvePath, ownPlaceOf);
  const node = options.isCheckout ? withinBounds(decodedNode, options.bounds) : decodedNode;
  const paths = { resolvePath, resolveZones: resolvePath };
  const own = { raw: ownRaw, placeOf: ownPlaceOf, blocks, mark: exportMarkOf(octets), ...paths };
  const isShared = options.served === true && (node.node?.cluster ?? null) !== null;
  const stateFolder = node.node?.stateFolder ?? folder;
  const isSecret = isShared ? createNodeSecretTest(node.node!) : () => false;
  const sections: Sections = isShared
    ? sharedSections(stateFolder, { ...own, file, octets, isSecret }, faults, options.stagedFolder)
    : own;
  const { placeOf, mark } = sections;
  const raw = withDefaultMap(sections.raw);
  if ((raw["zones"] ?? raw["zoneFolders"] ?? null) === null && !isOnlyNode(ownRaw)) {
    const detail = `the file ${value === null ? "is empty" : "has neither zones nor zoneFolders"}`;
    faults.push(fault("CONFIG_EMPTY", { file, line: 0, column: 0 }, detail));
  }
  const folderRows = options.skipsFolders ? [] : raw["zoneFolders"];
  const folders = expandFolders(folderRows, sections.resolveZones, placeOf, {
    hasFile: sections.hasFile,
    bounds: options.bounds,
  });
  const { decoded, faults: shapeFaults } = decodeState(raw, {
    placeOf,
    resolvePath: sections.resolvePath,
    get defaultCountryFile() {
      return options.defaultCountryFile;
    },
    foundZones: folders.zones(),
    zonesFolder: join(stateFolder, SAVED_ZONES_FOLDER),
    learnedFolder: stateFolder,
  });
  const counts = (found: Fault): boolean => {
    if (found.key === "CONFIG_ZONE_NO_FILE") return !options.skipsFolders;
    return !(options.isCheckout && isOfKeptSecret(found, decoded.state, placeOf));
  };
  append(faults, [...node.faults, ...folders.faults, ...shapeFaults.filter(counts)]);
  if (!options.isCheckout) append(faults, findKeptTokens(decoded.state, placeOf));
  const placed =
    options.anywhere || node.node === null
      ? decoded.state
      : placeSite(decoded, node.node, placeOf, faults);
  const found = checkState(decoded, raw, placeOf);
  if (node.node && !lacksNode)
    append(faults, learnFaults(decoded.state, node.node.edns.reportAgent, placeOf));
  append(faults, withoutFalseUnused(found, faults));
  faults.sort(byPlace);
  if (node.node === null || hasError(faults)) return bad(firstOf(faults));

  const state = { ...withCutNames(placed, sections.blocks), written: writtenRows(raw), ...mark };
  const excess = lacksNode ? [] : budgetFaults(state, signingOf(node.node).variantsMax, placeOf);
  if (excess.length > 0) return bad(firstOf([...faults, ...excess]));
  const files = filesOf(resolve(file), node.node, state, folders.folders);
  const { revision } = sections;
  const digest = isShared ? stampedDigest(octets, revision?.stamp ?? "") : octetsDigest(octets);
  const listed = { folders: folders.folders, zoneFiles: folders.files };
  const counted = parsed.isMostlyCut ? {} : { nodes: parsed.nodes ?? 0 };
  const loaded: Loaded = { node: node.node, state, files, ...listed, digest, ...counted, placeOf };
  if (lacksNode) return good({ ...loaded, lacksNode }, faults);
  if (revision !== undefined) return good({ ...loaded, revision: revision.number }, faults);
  const isWaiting =
    isShared && !options.stagedFolder && (isOnlyNode(ownRaw) || hasJoined(stateFolder));
  return good(isWaiting ? { ...loaded, awaitsRevision: true } : loaded, faults);
}

/** The home of users who have none, by convention. */
const NO_FOLDER = "/nonexistent";

/** The author of a checkout must not have a program of theirs run, nor the state of a server on this machine read. */
function withinBounds(
  decoded: ReturnType<typeof decodeNode>,
  bounds: FileBounds | undefined,
): ReturnType<typeof decodeNode> {
  const { node } = decoded;
  if (node === null || bounds === undefined || bounds.readsOutside) return decoded;
  return { ...decoded, node: { ...node, stateFolder: NO_FOLDER, strategiesFolder: null } };
}

function isOfKeptSecret({ key, place }: Fault, { keys }: PlainState, placeOf: PlaceOf): boolean {
  if (key !== "CONFIG_SECRET") return false;
  return keys.some(
    ({ id, secret }) => secret === KEPT_SECRET && sameValue(placeOf(["keys", id, "secret"]), place),
  );
}

/** A server would send the word in the place of the token, and the source would stop without a clear cause. */
function findKeptTokens({ sources = [] }: PlainState, placeOf: PlaceOf): Fault[] {
  return sources.flatMap(({ id, lookup }) => {
    if (!("url" in lookup && lookup.url.includes(`=${KEPT_SECRET}`))) return [];
    const detail = `source ${id}: the address has ${KEPT_SECRET}, which only \`azimuth apply\` of 0.6.0 or later replaces`;
    return fault("CONFIG_VALUE", placeOf(["sources", id, lookup.kind, "address"]), detail);
  });
}

/** What seems unused may be used by what an error has left out. */
function withoutFalseUnused(found: readonly Fault[], others: readonly Fault[]): readonly Fault[] {
  const isWhole = !hasError(found) && !hasError(others);
  return found.filter(({ key }) => isWhole || key !== "CONFIG_UNUSED");
}

/** Browsers can only ask for names below the agent domain, and each query must reach the server (RFC 8198 §5.3). */
export function learnFaults({ maps, zones }: PlainState, agent: string, placeOf: PlaceOf): Fault[] {
  return maps.flatMap(({ id, learnsResolvers }) => {
    if (!learnsResolvers) return [];
    const place = placeOf(["maps", id, "resolvers"]);
    if (agent === "")
      return fault(
        "CONFIG_KEY_MISSING",
        place,
        `map ${id}: \`resolvers: learned\` needs node.reportAgent, the domain below which browsers look up their test names`,
      );

    const name = canonicalName(agent);
    const [zone] = zones
      .filter(({ apex }) => apex === "." || `.${name}`.endsWith(`.${apex}`))
      .sort((a, b) => b.apex.length - a.apex.length);
    if (zone === undefined || !isToBeSigned(zone)) return [];

    const detail = `map ${id}: node.reportAgent is in the signed zone ${zone.apex}; serve ${name} as a zone of its own with dnssec: off`;
    return fault("MAP_RESOLVERS_SIGNED", place, detail);
  });
}

/** In a cluster the file of a machine needs no other section, whatever is wrong with this one. */
function isOnlyNode(raw: Readonly<Record<string, unknown>>): boolean {
  const { cluster = null } = (raw["node"] ?? {}) as { readonly cluster?: unknown };
  return cluster !== null && Object.keys(raw).join() === "node";
}

/** See Loaded; `node` if it was read as served. */
export function textDigest(octets: Uint8Array, node: NodeConfig | null): string {
  return node?.cluster
    ? stampedDigest(octets, sharedStamp(node.stateFolder))
    : octetsDigest(octets);
}

function stampedDigest(octets: Uint8Array, stamp: string): string {
  return hash("sha256", octetsDigest(octets) + stamp);
}

function unknownSections(raw: object, placeOf: PlaceOf): Fault[] {
  const known = keysOf(fileFields);
  return Object.keys(raw)
    .filter((key) => !known.includes(key))
    .map((key) => {
      const detail = `${key} is unknown${suggestionText(key, known)}`;
      return fault("CONFIG_KEY_UNKNOWN", placeOf([key], "key"), detail);
    });
}

/** The databases and lists that an operator has named in a map. A list that is learned is announced by its writer. */
export function mapFiles(map: GeoMap): readonly string[] {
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

function filesOf(
  file: string,
  node: NodeConfig,
  state: PlainState,
  folders: readonly string[],
): string[] {
  const all = new Set([file, ...folders, ...credentialFiles({ node, state })]);
  for (const one of state.maps.flatMap(mapFiles)) all.add(one);
  return [...all].sort();
}

/** As many as help; an error is among them if there is one. */
function firstOf(faults: readonly Fault[]): readonly Fault[] {
  const first = faults.slice(0, FAULTS_MAX);
  return hasError(first) ? first : [...first, ...faults.filter(isError).slice(0, 1)];
}

function isError(f: Fault): boolean {
  return severityOf(f) === "error";
}

/** In the order of the text, as people read it. The sort is stable. */
export function byPlace(a: Fault, b: Fault): number {
  return a.place.line - b.place.line || a.place.column - b.place.column;
}
