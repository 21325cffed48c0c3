// SPDX-License-Identifier: Apache-2.0
/**
 * The commands that need only files and no server: check, compile and explain. Their results are
 * those of a server that has just started and has not probed anything yet.
 */

import { existsSync, lchownSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { isHidden } from "../../base/common/alias-id.ts";
import { type Fault, hasError } from "../../base/common/faults.ts";
import { makeFolder } from "../../base/system/folder.ts";
import { createMemory } from "../../runtime/dataplane/memory.ts";
import { findTableAtTime, listEarlierTables } from "../../runtime/dataplane/saved/history.ts";
import { readTableFile } from "../../runtime/dataplane/saved/read-table.ts";
import { saveTable } from "../../runtime/dataplane/saved/save-table.ts";
import { publishTable } from "../../runtime/dataplane/saved/saved.ts";
import { SAVED_TABLE_NAME } from "../../runtime/dataplane/saved/saved-name.ts";
import { KEYS_FOLDER } from "../../runtime/keys/key-folder.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { findServerPid } from "../../runtime/threads/claim.ts";
import { computeSignatureBudget } from "../../serving/sign/budget.ts";
import { digestText } from "../../serving/table/digest.ts";
import { type Distrust, findCheckoutBounds } from "../../state/config/bounds.ts";
import { byPlace, type Loaded, loadConfig } from "../../state/config/load.ts";
import { signingOf } from "../../state/config/node/section.ts";
import { salvageNode } from "../../state/config/salvage.ts";
import type { ExplainDocument, ExplainQuery } from "../../state/documents/documents.ts";
import { isToBeSigned } from "../../steering/resource/signing.ts";
import { pickLookupWarnings } from "../desired/stored-lookups.ts";
import { listAdvice } from "../jobs/advice.ts";
import { createExplainer } from "../service-host/explainer.ts";
import { hasStrategies, lacksMapFiles, listLeftToServers } from "./checkout-check.ts";
import { compileAll } from "./compiled.ts";
import { checkStrategies, createScorer } from "./offline-strategies.ts";
import type { SigningReport } from "./signing-check.ts";
import { createToBeSignedPredicate } from "./to-be-signed.ts";

/** The result of checking a configuration and all files that it names. */
export interface CheckReport {
  readonly faults: readonly Fault[];
  /** Counts in the order of printing, with plural nouns as keys: `{ zones: 3, policies: 2 }`. */
  readonly summary: Readonly<Record<string, number>>;
  /** Absent if no zone is to be signed. */
  readonly signing?: SigningReport;
  /** Maps with one point for each country, for which the built-in database would be better. */
  readonly coarseMaps?: readonly string[];
  /**
   * For a checkout: the files and options that it names and that cannot be checked on this machine.
   */
  readonly leftToServers?: readonly string[];
}

/**
 * The result of `azimuth compile`. `written` is null if errors prevented the file from being
 * written.
 */
export interface CompileReport {
  readonly faults: readonly Fault[];
  readonly written: null | {
    readonly file: string;
    readonly octets: number;
    /** Hex digest of the table. */
    readonly digest: string;
  };
}

/**
 * `azimuth check`: reads everything that a server would read, and reports all faults at once.
 * `anywhere` is set for a checkout: a copy of a cluster's configuration, whose servers are on other
 * machines. `distrust` has the command's reasons to distrust the configuration, as in the check of
 * a pull request. A distrusted configuration gets `bounds`, which limit the files that it may read.
 */
export async function checkConfig(
  config: string,
  anywhere = false,
  distrust?: Distrust,
): Promise<CheckReport> {
  const bounds = findCheckoutBounds(config, distrust);
  const { compiled, faults } = compileAll(config, { anywhere, bounds, isCheck: true });
  if (compiled === null) return { faults: faults.map(promoteToError), summary: {} };

  const { loaded } = compiled;
  const { state, placeOf } = loaded;

  // If the database of a map is missing here, the map is compiled with the built-in one. Advice on
  // its regions would be wrong, so it gets none.
  const incompleteMaps = anywhere ? state.maps.filter((map) => lacksMapFiles(map, bounds)) : [];
  const incompleteMapIds = new Set(incompleteMaps.map(({ id }) => id));
  const maps = new Map([...compiled.core.maps].filter(([id]) => !incompleteMapIds.has(id)));

  // Without a `node` section, the default limit of signatures applies here, and only the servers
  // know whether theirs is higher. So a configuration above that limit is no error, but signing is
  // not tried.
  const isOverBudget =
    loaded.lacksNode &&
    computeSignatureBudget(state).signatures > signingOf(loaded.node).variantsMax;
  const toSign = isOverBudget ? [] : state.zones.filter(isToBeSigned);
  const signing =
    toSign.length === 0
      ? null
      : (await import("./signing-check.ts")).checkSigning(compiled, toSign);

  const { strategiesFolder } = loaded.node;
  // Loading a strategy runs it, with all the rights of this command. So none is loaded if the check
  // has bounds. A checkout without strategy files leaves them to the servers.
  const skipsStrategies = bounds !== undefined || (anywhere && !hasStrategies(loaded));
  const faultsOfStrategies = skipsStrategies ? [] : await checkStrategies(compiled);
  const allFaults = [...faults, ...(signing?.faults ?? []), ...faultsOfStrategies];

  // A map is coarse if it has a database file and one region for each country, and its distances do
  // not follow the cables (`isRouted`).
  const coarseMaps = state.maps
    .filter(
      ({ isRouted, granularity, cityFile, countryFile }) =>
        !isRouted && granularity === "country" && (cityFile || countryFile),
    )
    .map(({ id }) => id);
  return {
    ...(coarseMaps.length > 0 && { coarseMaps }),
    ...(anywhere && { leftToServers: listLeftToServers(loaded, bounds) }),
    ...(!anywhere && skipsStrategies && strategiesFolder && { leftToServers: [strategiesFolder] }),
    ...(signing && { signing: signing.report }),
    faults: [
      ...allFaults.map(promoteToError),
      ...listAdvice(state, maps, placeOf).toSorted(byPlace),
    ],
    summary: {
      zones: state.zones.length,
      pools: state.pools.length,
      /** Hidden endpoints are generated for ALIAS records, and are not counted. */
      endpoints: compiled.core.endpoints.endpoints.filter(({ id }) => !isHidden(id)).length,
      maps: state.maps.length,
      policies: state.policies.length,
    },
  };
}

/**
 * Maps the key of a warning to the error that a check reports instead. On a server these are only
 * warnings, because it must start with any configuration that a released version has served. A
 * check is the time to correct them.
 */
const ERRORS_OF_CHECK: Partial<Record<Fault["key"], Fault["key"]>> = {
  CONFIG_COUNTRY_UNKNOWN: "CONFIG_COUNTRY",
  CONFIG_PROBE_HOST_FORM: "CONFIG_VALUE",
  SECRET_FILE_INCOMPLETE: "SECRET_FILE",
};

function promoteToError(finding: Fault): Fault {
  return { ...finding, key: ERRORS_OF_CHECK[finding.key] ?? finding.key };
}

/**
 * `azimuth compile`: writes the saved table that a server would start from. It goes into the state
 * folder, unless `output` names a file or another folder.
 */
export async function compileConfig(config: string, output: string | null): Promise<CompileReport> {
  const { compiled, faults } = compileAll(config, { served: true });
  if (compiled === null || hasError(faults)) return { faults, written: null };

  const { publisher, loaded } = compiled;
  refuseSignedZones(loaded);

  const file =
    output === null
      ? prepareSavedTablePath(loaded.node.stateFolder)
      : resolveOutputFile(resolve(output));
  const octets = (await saveTable(file, publisher, Math.floor(Date.now() / 1000)))?.octets ?? 0;
  if (octets > 0 && dirname(file) === loaded.node.stateFolder) chownToFolderOwner(file);

  const digest = publisher.image.directory?.digest;
  return {
    faults,
    written: { file, octets, digest: digest === undefined ? "" : digestText(digest) },
  };
}

/**
 * Throws if the server signs zones. The table would hold them without signatures, and validators
 * would reject them.
 */
function refuseSignedZones({ node, state }: Loaded): void {
  const hasKeys = existsSync(join(node.stateFolder, KEYS_FOLDER));
  if (!hasKeys && !state.zones.some(isToBeSigned)) return;
  const text =
    "this server signs zones, so it must build its table itself: start it without `azimuth compile`";
  throw Object.assign(new Error(text), { code: "ZONES_SIGNED" });
}

/** A file that root writes into the state folder must be readable for the user of the server. */
function chownToFolderOwner(file: string): void {
  const { uid, gid } = statSync(dirname(file));
  if (process.geteuid?.() === 0 && uid !== 0) lchownSync(file, uid, gid);
}

/**
 * Creates the state folder, and returns the path of its saved table. Throws if a server is using
 * the folder.
 */
function prepareSavedTablePath(folder: string): string {
  const pid = findServerPid(folder);
  if (pid !== null) {
    const text = `process ${pid} is a server that uses ${folder} and saves its own table there; stop it, or give another file with --output`;
    // The code marks the error as a refusal and not as a bug. It differs from all codes of the
    // operating system.
    throw Object.assign(new Error(text), { code: "STATE_IN_USE" });
  }
  makeFolder(folder, 0o700);
  return join(folder, SAVED_TABLE_NAME);
}

/** If `path` is a folder, appends the file name that a server looks for. */
function resolveOutputFile(path: string): string {
  const isFolder = statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
  return isFolder ? join(path, SAVED_TABLE_NAME) : path;
}

/** After this time, a server steers by the scores of its strategies. */
const SCORED_AFTER_MS = 10_000;

/**
 * `azimuth explain --offline`. With `atMs`, it explains the answer at that time, and assumes that
 * all endpoints are up.
 */
export async function explainConfig(
  config: string,
  query: ExplainQuery,
  atMs?: number,
): Promise<ExplainDocument | Refusal> {
  const { compiled, faults } = compileAll(config, {
    atMs,
    served: true,
    allUp: atMs !== undefined,
  });
  if (compiled === null) return { error: `${config} has errors`, faults };

  // The core's clock stands at 0 until the tick below.
  const scorer = createScorer(compiled, () => 0);
  const failure = await scorer.score();
  await scorer.close();
  if (failure !== null) return { error: failure.refusal };

  compiled.feed({ kind: "tick", now: SCORED_AFTER_MS });
  const { memory, core, loaded } = compiled;
  const isZoneToBeSigned = createToBeSignedPredicate(loaded.state.zones);
  const explanation = createExplainer(
    memory,
    core,
    loaded.node.udpPayloadSizeMax,
    isZoneToBeSigned,
  ).explain(query);
  return "error" in explanation ? explanation : { ...explanation, ...pickLookupWarnings(faults) };
}

/**
 * `azimuth explain --at`: explains the answer at a past time, from a saved table of that time. For
 * a future time, it uses the configuration and assumes that all endpoints are up.
 */
export async function explainPast(
  config: string,
  query: ExplainQuery,
  atMs: number,
): Promise<ExplainDocument | Refusal> {
  if (atMs > Date.now()) return explainConfig(config, query, atMs);

  const { value, faults } = loadConfig(resolve(config), { defaultCountryFile: "" });
  // Only the `node` section is needed, and it can often be read from a file with errors.
  const node = value?.node ?? salvageNode(config);
  if (node === null) return { error: `${config} has errors`, faults };

  const atSecs = Math.floor(atMs / 1000);
  const savedTable = findTableAtTime(node.stateFolder, atSecs);
  if (savedTable === null) {
    const oldest = listEarlierTables(node.stateFolder).at(-1);
    const since = oldest && new Date(oldest.savedAtSecs * 1000).toISOString();
    const available = since === undefined ? "there are none" : `the oldest is from ${since}`;
    return { error: `no saved table from that time exists in ${node.stateFolder}: ${available}` };
  }

  const memory = createMemory(
    Math.max(node.limits.tableMiB, Math.ceil(savedTable.octets / 2 ** 20)),
  );
  // The other fields of the result explain why the file cannot be read.
  const { header, ...failureDetails } = readTableFile(memory, savedTable.file, atSecs);
  if (header === null) return { error: `${savedTable.file} cannot be read`, ...failureDetails };
  publishTable(memory, header);
  // The null stands for the core, which a saved table does not have.
  return createExplainer(memory, null, node.udpPayloadSizeMax).explain(query);
}
