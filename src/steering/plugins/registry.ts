// SPDX-License-Identifier: Apache-2.0
/**
 * All built-in plug-ins, in the order in which they run. For probes the order has no meaning, since
 * the `kind` of a probe selects its plug-in.
 */

import type { OutsideKind, ProbeKind } from "../../base/common/probe.ts";
import { startLoadRequests } from "./load-http/run.ts";
import type { ProbePlugin, ProbeRunner, ProbeTools } from "./probe.ts";
import { probeDns } from "./probe-dns/index.ts";
import { probeGrpc } from "./probe-grpc/index.ts";
import { probeHttp } from "./probe-http/index.ts";
import { probeIcmp } from "./probe-icmp/index.ts";
import { probeTcp } from "./probe-tcp/index.ts";
import { probeUdp } from "./probe-udp/index.ts";

export const probePlugins: readonly ProbePlugin[] = [
  probeHttp,
  probeTcp,
  probeGrpc,
  probeUdp,
  probeDns,
  probeIcmp,
];

/** src/features/verdicts has the others. */
type SentKind = Exclude<ProbeKind, OutsideKind>;

/** By kind, complete: the compiler proves that every kind of probe has its plug-in. */
export const probePluginOf: Readonly<Record<SentKind, ProbePlugin>> = {
  http: probeHttp,
  https: probeHttp,
  tcp: probeTcp,
  grpc: probeGrpc,
  grpcs: probeGrpc,
  tls: probeTcp,
  udp: probeUdp,
  dns: probeDns,
  icmp: probeIcmp,
};

/** All plug-ins as one, for a prober; and requests for load, which no `kind` stands for. */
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
