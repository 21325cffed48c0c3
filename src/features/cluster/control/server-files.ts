// SPDX-License-Identifier: Apache-2.0
/**
 * Checks that this server has all that a proposed revision needs: secrets, certificates, databases,
 * strategies and options of `node`. The operator's checkout has none of these, so they cannot be
 * checked there.
 *
 * A file that the revision in force already lacks is not reported, because that must not block an
 * unrelated change.
 */

import { existsSync } from "node:fs";
import { dirname, normalize, relative, resolve } from "node:path";
import { errorsOf, type Fault, fault, severityOf } from "../../../base/common/faults.ts";
import type { NextConfig } from "../../../reconciler/compile/revision-files.ts";
import { faultLine } from "../../../reconciler/desired/unserved-text.ts";
import { listCredentialFaults } from "../../../reconciler/reload/certificates.ts";
import type { Host } from "../../../reconciler/service-host/service.ts";
import { createNodeSecretTest, nodeSecretFault } from "../../../state/config/bounds.ts";
import { listMapFiles } from "../../../state/config/load.ts";
import { checkResolverLearning } from "../../../state/config/load-sections.ts";
import { applyServerLocation } from "../../../state/config/site.ts";
import {
  isSafeRelativePath,
  SHARED_CONFIG_NAME,
  type Tree,
} from "../../../state/revision/revision.ts";
import { plainState } from "../../../steering/resource/changes.ts";
import { decodeState } from "../../../steering/resource/decode/decode.ts";
import { placeNowhere } from "../../../steering/resource/place.ts";
import type { DesiredState, GeoMap } from "../../../steering/resource/types.ts";
import { service as strategyService } from "../../strategies/service.ts";

export interface ServerLacks {
  /** Errors for which the server would refuse the revision, or serve only a part of it. */
  readonly unusable: readonly string[];
  readonly warnings: readonly string[];
}

/** The faults found here have no line. They name the shared configuration as a whole. */
const placeOf = placeNowhere(SHARED_CONFIG_NAME);

/**
 * Returns the faults that the next revision would add on this server. `tree` lists all its files.
 */
export function reviewServerFiles(host: Host, next: NextConfig, tree: Tree): ServerLacks {
  const { node, state: present } = host.configuration.state.loaded;
  // A revision must not name a secret of the section `node`, because a probe could send it to any
  // endpoint. `secrets` collects those that it names.
  const isSecret = createNodeSecretTest(node);
  const secrets = new Set<string>();
  const resolvePath = (path: string): string => {
    // A file that comes with the revision need not exist on the server.
    if (tree.has(normalize(path))) return "";

    const file = resolve(dirname(host.data.configFile), path);
    if (isSecret(file)) secrets.add(file);
    return file;
  };
  // Decode the sections that name files again, now with this server's paths. As a side effect,
  // `resolvePath` fills `secrets`.
  const { decoded } = decodeState(next.fileSections, {
    placeOf,
    resolvePath,
    defaultCountryFile: "",
    foundZones: [],
    zonesFolder: host.stateFolder,
    learnedFolder: host.stateFolder,
  });

  const presentFaults = new Set(
    [...findFileFaults(host, present), ...findStrategyFaults(host, present)].map(faultLine),
  );
  const plain = plainState(next.state);
  const faults = [
    ...Array.from(secrets, nodeSecretFault),
    ...findFileFaults(host, decoded.state),
    ...findStrategyFaults(host, plain),
    ...checkResolverLearning(plain, node.edns.reportAgent, placeOf),
  ];
  // Called only to add a fault if a policy needs the server's location, and that is missing or
  // invalid.
  applyServerLocation({ state: plain, broken: decoded.broken }, node, placeOf, faults);

  const newFaults = faults.filter((finding) => !presentFaults.has(faultLine(finding)));
  const describe = (finding: Fault): string => `on ${node.name}, ${faultLine(finding)}`;
  return {
    unusable: errorsOf(newFaults).map(describe),
    warnings: newFaults.filter((finding) => severityOf(finding) !== "error").map(describe),
  };
}

/**
 * Finds unusable secrets and certificates, and missing files of maps. A database that the server
 * downloads itself need not exist yet.
 */
function findFileFaults({ configuration, data }: Host, state: DesiredState): Fault[] {
  const { node } = configuration.state.loaded;
  const downloaded = new Set(node.databases?.map(({ file }) => file));

  const mapFaults = state.maps.flatMap((map) =>
    listMapFiles(map)
      .filter((file) => !downloaded.has(file) && !existsSync(file))
      .map((file) => {
        const key = chooseFaultKey(map, file, dirname(data.configFile));
        return fault(key, { file, line: 0, column: 0 }, `map ${map.id}: no such file`);
      }),
  );
  return [...listCredentialFaults({ node, state }), ...mapFaults];
}

/**
 * Chooses the fault for a missing file of a map. The lists of latencies and resolvers have faults
 * of their own, because a map works without them. So has a geofeed outside `folder`, that of the
 * configuration. Any other file is "unreadable", also a geofeed inside that folder, which should
 * have come with the revision.
 */
function chooseFaultKey(map: GeoMap, file: string, folder: string): Fault["key"] {
  if (file === map.latencyFile) return "MAP_LATENCY";
  if (file === map.resolverFile) return "MAP_RESOLVERS";
  const isFeedOutsideFolder =
    map.feedFiles?.includes(file) && !isSafeRelativePath(relative(folder, file));
  return isFeedOutsideFolder ? "MAP_GEOFEED" : "FILE_UNREADABLE";
}

function findStrategyFaults({ services }: Host, { policies }: DesiredState): Fault[] {
  const names = new Set(policies.flatMap(({ strategy }) => strategy ?? []));
  return [...names]
    .filter(services.get(strategyService).lacks)
    .map((name) =>
      fault("CONFIG_REFERENCE", placeOf([]), `node.strategies has no strategy ${name}`),
    );
}
