// SPDX-License-Identifier: Apache-2.0
/**
 * Helps `azimuth check` with a checkout: a copy of a cluster's shared configuration on a machine
 * that is not one of its servers. Secrets, certificates, databases and strategies are files of each
 * server, so a checkout may lack them. Such a file is checked if it is readable and within the
 * bounds of the checkout. The others are left to the review on a server
 * (src/features/cluster/control/server-files.ts).
 */

import { accessSync, constants } from "node:fs";
import type { Fault } from "../../base/common/faults.ts";
import { locateCredential } from "../../base/system/credentials.ts";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import { sizeOf } from "../../base/system/file.ts";
import { listStrategyFiles } from "../../runtime/threads/strategy-thread.ts";
import { isCheckoutFile, isUsedStateFolder } from "../../state/config/checkout.ts";
import { listSharedCredentialFiles } from "../../state/config/credential-files.ts";
import { type FileBounds, refuseFile } from "../../state/config/file-bounds.ts";
import { type Loaded, listMapFiles } from "../../state/config/load.ts";
import { readStateFolder, readWrittenNode } from "../../state/config/node/written.ts";
import { readConfig } from "../../state/config/read-text.ts";
import type { GeoMap } from "../../steering/resource/types.ts";
import { sharedFileFaults } from "../reload/certificates.ts";

/**
 * A checkout is marked by a line `# azimuth checkout: ...`. If the environment names a server on another machine
 * (`namesRemoteServer`), a file without that line counts as one too, unless it configures a single server or one that
 * has run on this machine.
 */
export function isCheckout(config: string, namesRemoteServer: boolean): boolean {
  if (isCheckoutFile(config)) return true;
  if (!namesRemoteServer || sizeOf(config) === 0) return false;
  if (isUsedStateFolder(readStateFolder(config))) return false;

  try {
    // `options` are the keys of the `node` section. A file without that section, or with `cluster`
    // in it, is not that of a single server.
    const { options, isWhole: hasNode } = readWrittenNode(config, readConfig(config));
    return !hasNode || "cluster" in options;
  } catch {
    // The loader reports why it cannot be read.
    return false;
  }
}

/** What a configuration from an untrusted source may read. Undefined allows all. */
type Bounds = FileBounds | undefined;

/** Checks those secrets and certificates of the shared sections that exist on this machine. */
export function findPresentFileFaults({ state }: Loaded, bounds: Bounds): readonly Fault[] {
  const present = new Set(
    listSharedCredentialFiles(state).filter((file) => isReadable(file, bounds)),
  );
  // Absent files are dropped from the copy that is checked. An empty path means no file.
  const keepIfPresent = (file: string): string => (present.has(file) ? file : "");

  const faults = sharedFileFaults({
    keys: state.keys.filter(({ secretFile }) => present.has(secretFile)),
    remotes: state.remotes.map(({ tls, ...remote }) => {
      // `own` is the client certificate that this server presents to the remote.
      const hasCertificateAndKey =
        tls?.own && present.has(tls.own.certificate) && present.has(tls.own.key);
      const own = hasCertificateAndKey ? tls.own : undefined;
      return { ...remote, tls: tls && { ...tls, ca: keepIfPresent(tls.ca ?? ""), own } };
    }),
    probes: state.probes.map((probe) => ({
      ...probe,
      ca: keepIfPresent(probe.ca),
      secrets: (probe.secrets ?? []).filter(({ file }) => present.has(file)),
    })),
    loads: (state.loads ?? []).map((load) => ({
      ...load,
      ca: keepIfPresent(load.ca),
      tokenFile: keepIfPresent(load.tokenFile),
      // A certificate cannot be checked without its key.
      certificate: present.has(load.key) ? keepIfPresent(load.certificate) : "",
    })),
  });
  return faults.filter(({ place }) => present.has(place.file));
}

/** Lists the files, strategies and options that the configuration needs, and that cannot be checked here. */
export function listLeftToServers(loaded: Loaded, bounds: Bounds): string[] {
  const { state, node } = loaded;
  const files = [...listSharedCredentialFiles(state), ...state.maps.flatMap(listMapFiles)];
  const unchecked = files.filter((file) => !isReadable(file, bounds));

  if (!hasStrategies(loaded)) {
    for (const { strategy } of state.policies) if (strategy) unchecked.push(`strategy ${strategy}`);
  }
  // A map that learns resolvers needs `node.reportAgent`, which each server sets for itself.
  if (node.edns.reportAgent === "" && state.maps.some((map) => map.learnsResolvers))
    unchecked.push("node.reportAgent");
  return [...new Set(unchecked)];
}

export function hasStrategies({ node }: Loaded): boolean {
  return (
    node.strategiesFolder !== null && listStrategyFiles(node.strategiesFolder).files.length > 0
  );
}

export function lacksMapFiles(map: GeoMap, bounds: Bounds): boolean {
  return !listMapFiles(map).every((file) => isReadable(file, bounds));
}

/**
 * Removes the files that are missing here from a map. The built-in database replaces a missing one,
 * so that the zones which use the map can still be compiled.
 */
export function withoutAbsentFiles(map: GeoMap, bounds: Bounds): GeoMap {
  if (!lacksMapFiles(map, bounds)) return map;

  const isPresent = (file: string): boolean => isReadable(file, bounds);
  const keepIfPresent = (file = ""): string => (isPresent(file) ? file : "");
  const database = map.cityFile || map.countryFile;
  return {
    ...map,
    ...(database !== "" && !isPresent(database) && { isBuiltin: true }),
    cityFile: keepIfPresent(map.cityFile),
    countryFile: keepIfPresent(map.countryFile),
    asnFile: keepIfPresent(map.asnFile),
    /** Rules by AS number cannot be compiled without the ASN database. */
    asns: isPresent(map.asnFile) ? map.asns : [],
    latencyFile: keepIfPresent(map.latencyFile),
    resolverFile: keepIfPresent(map.resolverFile),
    feedFiles: (map.feedFiles ?? []).filter(isPresent),
  };
}

function isReadable(file: string, bounds: Bounds): boolean {
  // The database that comes with the package may be read whatever the bounds.
  if (refuseFile(bounds, file) !== null && file !== defaultCountryFile()) return false;

  try {
    accessSync(locateCredential(file), constants.R_OK);
    return true;
  } catch {
    return false;
  }
}
