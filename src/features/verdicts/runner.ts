// SPDX-License-Identifier: Apache-2.0
/** Runs the probes of the kinds `file` and `command` in the prober. Each kind is loaded when it is first used. */
import type { ProbeTarget } from "../../steering/health/types.ts";
import type { ProbeResult } from "../../steering/plugins/probe.ts";
import type { CommandOptions } from "./command-probe.ts";
import type { OutsideRunner } from "./finding.ts";

export interface OutsideProbes {
  setTargets(targets: readonly ProbeTarget[]): void;
  run(target: ProbeTarget): Promise<ProbeResult>;
}

export function startOutsideProbes(options: CommandOptions): OutsideProbes {
  const loaders = {
    file: async () => (await import("./watched-file.ts")).createWatchedFiles(),
    command: async () => (await import("./command-probe.ts")).createCommandProbes(options),
  };
  const runners = new Map<string, Promise<OutsideRunner>>();
  return {
    setTargets(targets) {
      for (const [kind, load] of Object.entries(loaders)) {
        const ofKind = targets.filter(({ probe }) => probe.kind === kind);
        if (ofKind.length > 0 && !runners.has(kind)) runners.set(kind, load());
        void runners.get(kind)?.then((runner) => runner.setTargets(ofKind));
      }
    },
    async run(target) {
      const { state, ...texts } = await (await runners.get(target.probe.kind)!).run(target);
      return {
        passed: state === "up",
        abstained: state === "abstained",
        ...(state === "abstained" && { blocked: true }),
        ...(state === "unknown" && { noVerdict: true }),
        ...texts,
        rttMs: 0,
        noWayOut: false,
        reused: false,
        certificate: null,
      };
    },
  };
}
