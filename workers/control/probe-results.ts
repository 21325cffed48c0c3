// SPDX-License-Identifier: Apache-2.0
/** Passes on what the prober finds. */
import type { MessagePort } from "node:worker_threads";
import type { ClusterService } from "../../src/features/cluster/control/cluster.ts";
import type { LatencyService } from "../../src/features/latency/service.ts";
import type { ProbeWatch } from "../../src/features/probes/watch.ts";
import type { ProberReport } from "../../src/health/types.ts";
import type { Loop } from "../../src/reload/loop.ts";

export interface ProbeReaders {
  readonly loop: Pick<Loop, "feed" | "setProber">;
  readonly latencies: Pick<LatencyService, "reported">;
  readonly cluster: Pick<ClusterService, "probed">;
  readonly now: () => number;
}

export function listenToProber(
  { loop, latencies, cluster, now }: ProbeReaders,
  port: MessagePort,
  probeWatch: ProbeWatch,
): void {
  loop.setProber(port);
  port.on("message", (report: ProberReport) => {
    if (report.kind === "stats") probeWatch.report(report);
    else if (report.kind === "loads") {
      loop.feed({ kind: "load-reported", now: now(), readings: report.readings });
      latencies.reported(report.readings);
    } else {
      cluster.probed(report.outcomes);
      loop.feed({ kind: "probe-reported", now: now(), outcomes: report.outcomes });
    }
  });
}
