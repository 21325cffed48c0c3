// SPDX-License-Identifier: Apache-2.0
/**
 * Reviews a change that points a CNAME or ALIAS at another target, to see whether clients would
 * lose addresses. If a steered name is involved, that depends on policies and endpoint health. The
 * transfer thread, which evaluates changes, has neither, so it returns such names as `repointed`,
 * and the control thread reviews them here.
 */
import type { Repointed } from "../../base/common/chain-end.ts";
import { describeServed } from "../../reconciler/live-review/served.ts";
import { review } from "../../reconciler/review/review.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { ZoneChange } from "../../runtime/dataplane/zone-change.ts";
import { findZoneByApex, withZones } from "../../steering/resource/changes.ts";
import type { ReviewedResult } from "./changes/review.ts";

/**
 * Submits a change, and adds the warnings of this review to its result. If the transfer thread
 * refused the change only to have it reviewed here, and the review finds no harm, it is submitted
 * again.
 */
export async function submitReviewedChange(
  host: Host,
  apex: string,
  change: ZoneChange,
): Promise<ReviewedResult> {
  const before = host.loop.core.desired;
  const { repointed, ...result } = await host.transfer.change(apex, change);
  if (repointed === undefined) return result;

  const [{ core }, { steered }] = [host.loop, change];
  const zone = findZoneByApex(core.desired, apex);
  const after = zone && steered ? withZones(core.desired, [{ ...zone, steered }]) : core.desired;
  const warnings = [
    ...(result.warnings ?? []),
    ...review(describeServed(host, core), {}, { repointed, states: [before, after] }).harms,
  ];

  if (warnings.length > 0) return { ...result, warnings: [...new Set(warnings)] };
  return result.outcome === "done"
    ? result
    : submitReviewedChange(host, apex, { ...change, allowsRepointed: true });
}

/** Logs the harms of a change that is already stored. */
export function logRepointed(host: Host, zone: string, repointed: readonly Repointed[]): void {
  const { loop, log } = host;
  for (const harm of review(describeServed(host, loop.core), {}, { repointed }).harms)
    log.warn({ zone, harm }, "a changed CNAME or ALIAS takes addresses away from clients");
}
