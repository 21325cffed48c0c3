// SPDX-License-Identifier: Apache-2.0
/**
 * The check of a checkout. Secrets, certificates, databases and strategies are files of each server. One that is
 * on this machine too is checked. The others are left to the review of a server
 * (src/features/cluster/control/server-files.ts).
 */
import { accessSync, constants } from "node:fs";
import type { Fault } from "../base/faults.ts";
import { isCheckoutFile, isUsedStateFolder } from "../config/checkout.ts";
import { type Loaded, mapFiles, sharedCredentialFiles } from "../config/load.ts";
import { stateFolderOf, writtenNode } from "../config/node/written.ts";
import { readConfig } from "../config/read-text.ts";
import { fileFaults } from "../reload/certificates.ts";
import type { GeoMap } from "../resource/types.ts";
import { locateCredential } from "../system/credentials.ts";
import { sizeOf } from "../system/file.ts";
import { strategyFiles } from "../threads/strategy-thread.ts";

/**
 * `namesServer`: the environment names a server on another machine. Then a file that was written by hand, or
 * exported by release 0.4.0, is a checkout too, unless it is that of a single server or of one that runs here.
 */
export function isCheckout(config: string, namesServer: boolean): boolean {
  if (isCheckoutFile(config)) return true;
  if (!namesServer || sizeOf(config) === 0) return false;
  if (isUsedStateFolder(stateFolderOf(config))) return false;

  try {
    const { options, isWhole: hasNode } = writtenNode(config, readConfig(config));
    return !hasNode || "cluster" in options;
  } catch {
    // The loader reports why it cannot be read.
    return false;
  }
}

/** What is wrong with the secrets and certificates of shared sections that are on this machine. */
export function findPresentFileFaults({ node, state }: Loaded): readonly Fault[] {
  const present = new Set(sharedCredentialFiles(state).filter(isReadable));
  // A certificate cannot be judged without its key.
  const loads = (state.loads ?? []).map((load) =>
    present.has(load.key) ? load : { ...load, certificate: "" },
  );

  const faults = fileFaults({ node, state: { ...state, loads } });
  return faults.filter(({ place }) => present.has(place.file));
}

/** The files and options that only a server can check, for people. */
export function listLeftToServers(loaded: Loaded): string[] {
  const { state, node } = loaded;
  const files = [...sharedCredentialFiles(state), ...state.maps.flatMap(mapFiles)];
  const left = files.filter((file) => !isReadable(file));

  if (!hasStrategies(loaded)) {
    for (const { strategy } of state.policies) if (strategy) left.push(`strategy ${strategy}`);
  }
  if (node.edns.reportAgent === "" && state.maps.some((map) => map.learnsResolvers))
    left.push("node.reportAgent");
  return [...new Set(left)];
}

export function hasStrategies({ node }: Loaded): boolean {
  return node.strategiesFolder !== null && strategyFiles(node.strategiesFolder).files.length > 0;
}

export function lacksMapFiles(map: GeoMap): boolean {
  return !mapFiles(map).every(isReadable);
}

/** The built-in database stands in for one that is not here, so that the zones which use the map are compiled. */
export function withoutAbsentFiles(map: GeoMap): GeoMap {
  if (!lacksMapFiles(map)) return map;

  const keep = (file = ""): string => (isReadable(file) ? file : "");
  const database = map.cityFile || map.countryFile;
  return {
    ...map,
    ...(database !== "" && !isReadable(database) && { isBuiltin: true }),
    cityFile: keep(map.cityFile),
    countryFile: keep(map.countryFile),
    asnFile: keep(map.asnFile),
    asns: isReadable(map.asnFile) ? map.asns : [],
    latencyFile: keep(map.latencyFile),
    resolverFile: keep(map.resolverFile),
    feedFiles: (map.feedFiles ?? []).filter(isReadable),
  };
}

function isReadable(file: string): boolean {
  try {
    accessSync(locateCredential(file), constants.R_OK);
    return true;
  } catch {
    return false;
  }
}
