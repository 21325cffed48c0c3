// SPDX-License-Identifier: Apache-2.0
/**
 * The command `check`, which needs only files and no server. Its findings are those of a server
 * that has just started and has not probed anything yet.
 */

import { resolve } from "node:path";
import { isHidden } from "../../base/common/alias-id.ts";
import type { Fault } from "../../base/common/faults.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import { computeSignatureBudget } from "../../serving/sign/budget.ts";
import { listZonesSignedElsewhere } from "../../serving/table/find-zone.ts";
import { type Distrust, findCheckoutBounds } from "../../state/config/bounds.ts";
import { byPlace } from "../../state/config/load.ts";
import { findUndecidedCatalogs } from "../../steering/resource/catalog-membership.ts";
import { isToBeSigned } from "../../steering/resource/signing.ts";
import type { GeoMap } from "../../steering/resource/types.ts";
import { listAdvice } from "../jobs/advice.ts";
import { findLastGood } from "../reload/find-last-good.ts";
import { refuseLostExportLine } from "../reload/lost-export-line.ts";
import { hasStrategies, lacksMapFiles, listLeftToServers } from "./checkout-check.ts";
import { type Compiled, compileAll } from "./compiled.ts";
import { checkStrategies } from "./offline-strategies.ts";
import type { SigningReport } from "./signing-check.ts";

export interface CheckReport {
  readonly faults: readonly Fault[];
  /** Counts in the order of printing, with plural nouns as keys: `{ zones: 3, policies: 2 }`. */
  readonly summary: Readonly<Record<string, number>>;
  /** Absent if no zone is to be signed. */
  readonly signing?: SigningReport;
  /** Maps with one point for each country, for which the built-in database would be better. */
  readonly coarseMaps?: readonly string[];
  /** For a checkout: the files and options that it names and that cannot be checked here. */
  readonly leftToServers?: readonly string[];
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

  const signing = await checkSignedZones(compiled);

  const { strategiesFolder } = loaded.node;
  // Loading a strategy runs it, with all the rights of this command. So none is loaded if the check
  // has bounds. A checkout without strategy files leaves them to the servers.
  const skipsStrategies = bounds !== undefined || (anywhere && !hasStrategies(loaded));
  const faultsOfStrategies = skipsStrategies ? [] : await checkStrategies(compiled);
  const faultsOfCatalogs = findUndecidedCatalogs(state, resolve(config));
  const faultsOfMerge = anywhere ? [] : warnOfLostExportLine(resolve(config), loaded);
  const allFaults = [
    ...faults,
    ...faultsOfCatalogs,
    ...faultsOfMerge,
    ...signing.faults,
    ...faultsOfStrategies,
  ];

  const coarseMaps = state.maps.filter(isCoarseMap).map(({ id }) => id);
  let leftToServers: readonly string[] | undefined;
  if (anywhere) leftToServers = listLeftToServers(loaded, bounds);
  else if (skipsStrategies && strategiesFolder) leftToServers = [strategiesFolder];

  return {
    ...(coarseMaps.length > 0 && { coarseMaps }),
    ...(leftToServers && { leftToServers }),
    ...(signing.report && { signing: signing.report }),
    faults: [
      ...allFaults.map(promoteToError),
      ...listAdvice(state, maps, placeOf).toSorted(byPlace),
    ],
    summary: {
      zones: state.zones.length,
      pools: state.pools.length,
      // Hidden endpoints are generated for ALIAS records, and are not counted.
      endpoints: compiled.core.endpoints.endpoints.filter(({ id }) => !isHidden(id)).length,
      maps: state.maps.length,
      policies: state.policies.length,
    },
  };
}

/** It is no error here, since a server starts with the last good configuration instead. */
function warnOfLostExportLine(configFile: string, loaded: LastGood): Fault[] {
  const findBefore = () => findLastGood(configFile)?.state;
  const refusal = refuseLostExportLine(findBefore, loaded, { configFile, node: loaded.node });
  return refusal === null ? [] : [{ ...refusal, key: "CONFIG_OVERRIDE" }];
}

/** The signer is loaded only if some zone is signed, here or elsewhere. */
async function checkSignedZones(
  compiled: Compiled,
): Promise<{ faults: readonly Fault[]; report?: SigningReport }> {
  const { state, node, lacksNode } = compiled.loaded;
  // Without a `node` section, the default limit of signatures applies here, and only the servers
  // know whether theirs is higher. So exceeding it is no error, but signing is not tried.
  const isOverBudget =
    lacksNode && computeSignatureBudget(state).signatures > node.signing.variantsMax;
  const toSign = isOverBudget ? [] : state.zones.filter(isToBeSigned);
  const { views, directory } = compiled.publisher.image;
  const signedElsewhere = listZonesSignedElsewhere(views, directory?.ref ?? 0);
  if (toSign.length === 0 && signedElsewhere.length === 0) return { faults: [] };

  const { checkSigning, reviewSignedZones } = await import("./signing-check.ts");
  if (toSign.length === 0) return { faults: reviewSignedZones(compiled) };

  const { report, faults } = checkSigning(compiled, toSign);
  return { report, faults: [...faults, ...reviewSignedZones(compiled)] };
}

/** A map that is written with `database` (`isRouted`) does not count, since `check` would recommend that option. */
function isCoarseMap({ isRouted, granularity, cityFile, countryFile }: GeoMap): boolean {
  return !isRouted && granularity === "country" && Boolean(cityFile || countryFile);
}

/** A server can serve in spite of these warnings. A check is the time to correct them, so it reports errors. */
const ERRORS_OF_CHECK: Partial<Record<Fault["key"], Fault["key"]>> = {
  CONFIG_COUNTRY_UNKNOWN: "CONFIG_COUNTRY",
  CONFIG_PROBE_HOST_FORM: "CONFIG_VALUE",
  SECRET_FILE_INCOMPLETE: "SECRET_FILE",
};

function promoteToError(finding: Fault): Fault {
  return { ...finding, key: ERRORS_OF_CHECK[finding.key] ?? finding.key };
}
