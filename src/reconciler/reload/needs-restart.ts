// SPDX-License-Identifier: Apache-2.0
/** Finds the changes of section `node` that a reload cannot apply. */

import type { NodeConfig } from "../../state/config/node.ts";

/** The fields of `NodeConfig` that have another name in azimuth.yaml. */
const OPTION_NAMES: Readonly<Record<string, string>> = {
  stateFolder: "state",
  strategiesFolder: "strategies",
  commandsFolder: "commands",
  logLevel: "log.level",
};

const RELOADABLE: ReadonlySet<keyof NodeConfig> = new Set([
  "edns",
  "requireForce",
  "overload",
  "signing",
  "location",
  "apiAccess",
  "webhooks",
  "databases",
  "resolvers",
]);

/**
 * Lists the changed options of section node that need a restart, such as `node.listen`. An API port of 0 means
 * any free port, so it does not differ from the port that `running` has got.
 */
export function listChangesNeedingRestart(
  next: NodeConfig,
  running: NodeConfig,
): readonly string[] {
  const port = next.api?.port === 0 ? running.api?.port : next.api?.port;
  const wanted: NodeConfig = { ...next, api: next.api && { ...next.api, port: port ?? 0 } };
  // An optional key may be in the running configuration only.
  return (Object.keys({ ...wanted, ...running }) as (keyof NodeConfig)[])
    .filter(
      (key) => !RELOADABLE.has(key) && JSON.stringify(wanted[key]) !== JSON.stringify(running[key]),
    )
    .map((key) => `node.${OPTION_NAMES[key] ?? key}`);
}
