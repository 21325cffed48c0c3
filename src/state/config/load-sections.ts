// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes and checks the sections of a parsed configuration, for load.ts. The options decide which
 * sections are used, and which findings are expected.
 */

import { availableParallelism, hostname } from "node:os";
import { join } from "node:path";
import { append } from "../../base/common/append.ts";
import { type Fault, fault, hasError } from "../../base/common/faults.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { checkState } from "../../steering/resource/check/check.ts";
import { decodeState } from "../../steering/resource/decode/decode.ts";
import { canonicalName } from "../../steering/resource/decode/decode-rows.ts";
import type { PlaceOf } from "../../steering/resource/place.ts";
import { isToBeSigned } from "../../steering/resource/signing.ts";
import type { PlainState } from "../../steering/resource/types.ts";
import { createNodeSecretTest } from "./bounds.ts";
import { KEPT_SECRET } from "./checkout.ts";
import type { FileBounds } from "./file-bounds.ts";
import { expandFolders } from "./folders.ts";
import { TABLE_MIB } from "./node/section.ts";
import { decodeNode, type Machine, type NodeConfig } from "./node.ts";
import { extractSharedSections, type Sections } from "./shared.ts";
import { applyServerLocation } from "./site.ts";

export interface LoadOptions {
  /** The absolute path for `country: default`. Read only if a map uses it. */
  readonly defaultCountryFile: string;
  /**
   * Loads as a running server does: with `node.cluster`, the sections of the cluster's revision
   * replace those of the file.
   */
  readonly served?: boolean;
  /** With `served`: uses the revision in this folder instead of the one in force. */
  readonly stagedFolder?: string;
  /**
   * Does not apply `node.location`, because the result is for other servers, each with its own
   * location.
   */
  readonly anywhere?: boolean;
  /**
   * Loads a checkout, which a server never does. Secrets may be left out, and without section
   * `node` the server's limits are unknown.
   */
  readonly isCheckout?: boolean;
  /** For a checkout: this file and its zone folders must be within these bounds. */
  readonly bounds?: FileBounds | undefined;
  /**
   * Treats zone folders as empty, and accepts zones without a file. Only `node` of the result is
   * usable then.
   */
  readonly skipsFolders?: boolean;
  /** For tests; this machine unless given. */
  readonly machine?: Machine;
}

/** The folder, below the state folder, for zones that were transferred or updated. */
export const SAVED_ZONES_FOLDER = "zones";

/** Decodes section `node` of this file. A checkout may lack it, and then gets the largest table. */
export function decodeOwnNode({ raw, resolvePath, placeOf }: Sections, options: LoadOptions) {
  const machine = options.machine ?? { hostName: hostname(), cpuCount: availableParallelism() };
  const lacksNode = options.isCheckout === true && raw["node"] === undefined;
  const rawNode = lacksNode ? { limits: { tableMiB: TABLE_MIB.max } } : raw["node"];
  const decoded = decodeNode(rawNode, machine, resolvePath, placeOf);
  const node = options.isCheckout ? confineNodeFolders(decoded, options.bounds) : decoded;
  return { node, lacksNode };
}

export function readSharedSections(
  own: Sections & { readonly file: string; readonly octets: Uint8Array },
  node: NodeConfig,
  { stagedFolder }: LoadOptions,
  faults: Fault[],
): Sections {
  const isSecret = createNodeSecretTest(node);
  return extractSharedSections(node.stateFolder, { ...own, isSecret }, faults, stagedFolder);
}

interface SectionsContext {
  readonly sections: Sections;
  /** `sections.raw` with the default map. */
  readonly raw: Sections["raw"];
  readonly node: ReturnType<typeof decodeNode>;
  readonly lacksNode: boolean;
  readonly stateFolder: string;
}

/** Decodes and checks all sections but `node`. Appends their faults, and those of `node`, to `faults`. */
export function decodeAndCheckSections(
  { sections, raw, node, lacksNode, stateFolder }: SectionsContext,
  options: LoadOptions,
  faults: Fault[],
) {
  const { placeOf } = sections;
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

  // Two findings are expected and dropped: a zone without a file if the folders were skipped, and
  // the placeholder of a secret in a checkout.
  const isReported = (finding: Fault): boolean => {
    if (finding.key === "CONFIG_ZONE_NO_FILE") return !options.skipsFolders;
    return !(options.isCheckout && isPlaceholderFault(finding, decoded.state, placeOf));
  };
  append(faults, [...node.faults, ...folders.faults, ...shapeFaults.filter(isReported)]);
  if (!options.isCheckout) append(faults, findKeptTokens(decoded.state, placeOf));

  // The state as it applies at this server's `node.location`.
  const placedState =
    options.anywhere || node.node === null
      ? decoded.state
      : applyServerLocation(decoded, node.node, placeOf, faults);
  const checkFaults = checkState(decoded, raw, placeOf);
  if (node.node && !lacksNode)
    append(faults, checkResolverLearning(decoded.state, node.node.edns.reportAgent, placeOf));
  append(faults, withoutFalseUnused(checkFaults, faults));
  return { placedState, folders };
}

/** By convention, the home folder of users without one. It does not exist. */
const NO_FOLDER = "/nonexistent";

/**
 * Removes the state folder and the folder of strategies from the options of a checkout. Its author
 * must not be able to run a program, or to read the state of a server on this machine.
 */
function confineNodeFolders(
  decoded: ReturnType<typeof decodeNode>,
  bounds: FileBounds | undefined,
): ReturnType<typeof decodeNode> {
  const { node } = decoded;
  if (node === null || bounds === undefined || bounds.readsOutside) return decoded;
  return { ...decoded, node: { ...node, stateFolder: NO_FOLDER, strategiesFolder: null } };
}

/** Whether a fault is only about the placeholder that a checkout has instead of a TSIG secret. */
function isPlaceholderFault(
  { key, place }: Fault,
  { keys }: PlainState,
  placeOf: PlaceOf,
): boolean {
  if (key !== "CONFIG_SECRET") return false;
  return keys.some(
    ({ id, secret }) => secret === KEPT_SECRET && sameValue(placeOf(["keys", id, "secret"]), place),
  );
}

/**
 * Reports sources whose address still has the placeholder. A server would send it as the token, and
 * the source would stop without a clear cause.
 */
function findKeptTokens({ sources = [] }: PlainState, placeOf: PlaceOf): Fault[] {
  return sources.flatMap(({ id, lookup }) => {
    if (!("url" in lookup && lookup.url.includes(`=${KEPT_SECRET}`))) return [];
    const detail = `source ${id}: the address has ${KEPT_SECRET}, which only \`azimuth apply\` replaces`;
    return fault("CONFIG_VALUE", placeOf(["sources", id, lookup.kind, "address"]), detail);
  });
}

/**
 * Drops the warnings about unused resources if there is an error, because a row that failed to
 * decode may use them.
 */
function withoutFalseUnused(
  checkFaults: readonly Fault[],
  others: readonly Fault[],
): readonly Fault[] {
  const hasNoErrors = !hasError(checkFaults) && !hasError(others);
  return checkFaults.filter(({ key }) => hasNoErrors || key !== "CONFIG_UNUSED");
}

/**
 * Checks the maps with `resolvers: learned`. They need `node.reportAgent`, the domain below which
 * browsers look up test names. It must not be in a signed zone, because resolvers would answer from
 * cached denials and the queries would not reach the server (RFC 8198 §5.3).
 */
export function checkResolverLearning(
  { maps, zones }: PlainState,
  agent: string,
  placeOf: PlaceOf,
): Fault[] {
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
