// SPDX-License-Identifier: Apache-2.0
/** Starts all probe plug-ins, which `npm run gen` collects from their folders. The `kind` of a probe selects one. */

import type { SentKind } from "../../base/common/probe-kinds.ts";
import { probePluginOf, probePlugins } from "./gen/probe-plugins.ts";
import { startLoadRequests } from "./load-http/run.ts";
import type { ProbeRunner, ProbeTools } from "./probe.ts";

/**
 * Combines all plug-ins into one runner for a prober. It also runs requests for load, which have no
 * `kind` of their own.
 */
export function startProbes(tools: ProbeTools): ProbeRunner {
  const runners = new Map(probePlugins.map((plugin) => [plugin, plugin.start(tools)]));
  const loads = startLoadRequests(tools);
  return {
    run: (target) => {
      const isLoad = target.load !== undefined;
      return (isLoad ? loads : runners.get(probePluginOf[target.probe.kind as SentKind])!).run(
        target,
      );
    },
    retain: (keys) => {
      for (const runner of [...runners.values(), loads]) runner.retain(keys);
    },
  };
}
