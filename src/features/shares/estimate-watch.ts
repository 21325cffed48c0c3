// SPDX-License-Identifier: Apache-2.0
/**
 * Reports on load sharing in status, warnings, metrics and transitions: which server's estimate of
 * demand is in use, and which load reports are doubted because they contradict the answers that
 * were given.
 */

import type { CoreView } from "../../reconciler/core/state.ts";
import { type Family, family, single } from "../../runtime/telemetry/metrics.ts";
import type { TransitionRing } from "../../runtime/telemetry/transitions.ts";
import type { Status } from "../../state/documents/documents.ts";
import {
  type DoubtedSite,
  describeDoubt,
  listDoubtedSites,
} from "../../steering/planning/estimate.ts";

/** The most doubts that get a warning each. The rest are counted. */
const WARNINGS_MAX = 5;

export function watchEstimate(core: CoreView, transitions: Pick<TransitionRing, "record">) {
  let lastBalance = core.planned.balance;
  let doubted: ReadonlyMap<string, DoubtedSite> = new Map();
  const recordTransition = (
    { pool, pop }: DoubtedSite,
    from: string,
    to: string,
    reason: string,
  ): void => {
    const subject = `${pool} at ${pop}`;
    transitions.record({ atMs: Date.now(), kind: "load", subject, from, to, reason });
  };
  const countServers = (): number =>
    core.sharedEstimate?.servers ?? 1 + (core.gathered?.servers ?? 0);

  return {
    tick(): void {
      if (lastBalance === core.planned.balance) return;
      lastBalance = core.planned.balance;

      const next = listDoubtedSites(core);
      for (const [key, site] of next) {
        if (!doubted.has(key)) recordTransition(site, "believed", "doubted", describeDoubt(site));
      }
      for (const [key, site] of doubted) {
        if (!next.has(key))
          recordTransition(site, "doubted", "believed", "no report contradicts the answers");
      }
      doubted = next;
    },
    warnings(): readonly string[] {
      const lines = [...doubted.values()].map(
        (site) => `pool ${site.pool}: ${describeDoubt(site)}`,
      );
      const more = lines.length - WARNINGS_MAX;
      return more > 0
        ? [...lines.slice(0, WARNINGS_MAX), `${more} more load reports are implausible`]
        : lines;
    },
    statusPart(): Partial<Status> {
      if (core.loads.size === 0) return {};
      const estimatedBy = core.sharedEstimate?.server ?? null;
      return {
        loadSharing: {
          estimatedBy,
          servers: countServers(),
          doubted: [...doubted.values()].map((site) => ({ ...site })),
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
        single("azimuth_load_estimate_servers", countServers()),
      ];
    },
  };
}
