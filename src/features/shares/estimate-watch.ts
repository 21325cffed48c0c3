// SPDX-License-Identifier: Apache-2.0
/** Tells operators whose estimate of demand is in use, and which load reports are doubted. */

import type { CoreView } from "../../reconciler/core/state.ts";
import { type Family, family, single } from "../../runtime/telemetry/metrics.ts";
import type { TransitionRing } from "../../runtime/telemetry/transitions.ts";
import type { Status } from "../../state/documents/documents.ts";
import { type DoubtedSite, doubtedSites, doubtText } from "../../steering/planning/estimate.ts";

/** Doubts that are warnings of their own. */
const WARNINGS_MAX = 5;

export function watchEstimate(core: CoreView, transitions: Pick<TransitionRing, "record">) {
  let seen = core.planned.balance;
  let doubted: ReadonlyMap<string, DoubtedSite> = new Map();
  const note = ({ pool, pop }: DoubtedSite, from: string, to: string, reason: string): void => {
    const subject = `${pool} at ${pop}`;
    transitions.record({ atMs: Date.now(), kind: "load", subject, from, to, reason });
  };
  const servers = (): number => core.sharedEstimate?.servers ?? 1 + (core.gathered?.servers ?? 0);
  return {
    tick(): void {
      if (seen === core.planned.balance) return;
      seen = core.planned.balance;
      const next = doubtedSites(core);
      for (const [key, one] of next) {
        if (!doubted.has(key)) note(one, "believed", "doubted", doubtText(one));
      }
      for (const [key, one] of doubted) {
        if (!next.has(key)) note(one, "doubted", "believed", "no report contradicts the answers");
      }
      doubted = next;
    },
    warnings(): readonly string[] {
      const all = [...doubted.values()].map((one) => `pool ${one.pool}: ${doubtText(one)}`);
      const more = all.length - WARNINGS_MAX;
      return more > 0
        ? [...all.slice(0, WARNINGS_MAX), `${more} more load reports are implausible`]
        : all;
    },
    statusPart(): Partial<Status> {
      if (core.loads.size === 0) return {};
      const estimatedBy = core.sharedEstimate?.server ?? null;
      return {
        loadSharing: {
          estimatedBy,
          servers: servers(),
          doubted: [...doubted.values()].map((one) => ({ ...one })),
        },
      };
    },
    metrics(): readonly Family[] {
      if (core.loadTable.plan.endpoints.size === 0) return [];
      const sites = [...doubted.values()];
      return [
        family(
          "azimuth_load_doubted",
          sites.map(({ pool, pop, cause }) => ({
            labels: { pool, pop, cause },
            value: 1,
          })),
        ),
        single("azimuth_load_estimate_servers", servers()),
      ];
    },
  };
}
