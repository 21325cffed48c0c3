// SPDX-License-Identifier: Apache-2.0
/**
 * The check of a checkout. Secrets, certificates, databases and strategies are files of each server. One that is
 * within the bounds of the checkout is checked. The others are left to the review of a server
 * (src/features/cluster/control/server-files.ts).
 */

import { accessSync, constants } from "node:fs";
import type { Fault } from "../../base/common/faults.ts";
import { locateCredential } from "../../base/system/credentials.ts";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import { sizeOf } from "../../base/system/file.ts";
import { strategyFiles } from "../../runtime/threads/strategy-thread.ts";
import { isCheckoutFile, isUsedStateFolder } from "../../state/config/checkout.ts";
import { sharedCredentialFiles } from "../../state/config/credential-files.ts";
import { type FileBounds, refuseFile } from "../../state/config/file-bounds.ts";
import { type Loaded, mapFiles } from "../../state/config/load.ts";
import { stateFolderOf, writtenNode } from "../../state/config/node/written.ts";
import { readConfig } from "../../state/config/read-text.ts";
import type { GeoMap } from "../../steering/resource/types.ts";
import { sharedFileFaults } from "../reload/certificates.ts";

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

type Bounds = FileBounds | undefined;

/** What is wrong with the secrets and certificates of shared sections that are on this machine. */
export function findPresentFileFaults({ state }: Loaded, bounds: Bounds): readonly Fault[] {
  const present = new Set(sharedCredentialFiles(state).filter((file) => isReadable(file, bounds)));
  const keep = (file: string): string => (present.has(file) ? file : "");

  const faults = sharedFileFaults({
    keys: state.keys.filter(({ secretFile }) => present.has(secretFile)),
    remotes: state.remotes.map(({ tls, ...remote }) => {
      const hasOwn = tls?.own && present.has(tls.own.certificate) && present.has(tls.own.key);
      const own = hasOwn ? tls.own : undefined;
      return { ...remote, tls: tls && { ...tls, ca: keep(tls.ca ?? ""), own } };
    }),
    probes: state.probes.map((probe) => ({
      ...probe,
      ca: keep(probe.ca),
      secrets: (probe.secrets ?? []).filter(({ file }) => present.has(file)),
    })),
    loads: (state.loads ?? []).map((load) => ({
      ...load,
      ca: keep(load.ca),
      tokenFile: keep(load.tokenFile),
      // A certificate cannot be judged without its key.
      certificate: present.has(load.key) ? keep(load.certificate) : "",
    })),
  });
  return faults.filter(({ place }) => present.has(place.file));
}

/** The files and options that only a server can check, for people. */
export function listLeftToServers(loaded: Loaded, bounds: Bounds): string[] {
  const { state, node } = loaded;
  const files = [...sharedCredentialFiles(state), ...state.maps.flatMap(mapFiles)];
  const left = files.filter((file) => !isReadable(file, bounds));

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

export function lacksMapFiles(map: GeoMap, bounds: Bounds): boolean {
  return !mapFiles(map).every((file) => isReadable(file, bounds));
}

/** The built-in database stands in for one that is not here, so that the zones which use the map are compiled. */
export function withoutAbsentFiles(map: GeoMap, bounds: Bounds): GeoMap {
  if (!lacksMapFiles(map, bounds)) return map;

  const isPresent = (file: string): boolean => isReadable(file, bounds);
  const keep = (file = ""): string => (isPresent(file) ? file : "");
  const database = map.cityFile || map.countryFile;
  return {
    ...map,
    ...(database !== "" && !isPresent(database) && { isBuiltin: true }),
    cityFile: keep(map.cityFile),
    countryFile: keep(map.countryFile),
    asnFile: keep(map.asnFile),
    asns: isPresent(map.asnFile) ? map.asns : [],
    latencyFile: keep(map.latencyFile),
    resolverFile: keep(map.resolverFile),
    feedFiles: (map.feedFiles ?? []).filter(isPresent),
  };
}

function isReadable(file: string, bounds: Bounds): boolean {
  if (refuseFile(bounds, file) !== null && file !== defaultCountryFile()) return false;

  try {
    accessSync(locateCredential(file), constants.R_OK);
    return true;
  } catch {
    return false;
  }
}
