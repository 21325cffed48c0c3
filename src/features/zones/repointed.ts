// SPDX-License-Identifier: Apache-2.0
/** The part of the review of records that needs policies and health, which the transfer thread lacks. */
import type { Repointed } from "../../base/common/chain-end.ts";
import { reviewRepointed } from "../../reconciler/review/addresses.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { ZoneChange } from "../../runtime/dataplane/transfer-link.ts";
import { presentHealth } from "../../steering/planning/lost-addresses.ts";
import { withZones, zoneAt } from "../../steering/resource/changes.ts";
import type { ReviewedResult } from "./changes/review.ts";

/** A change that was refused only to be judged here is sent again if it does no harm. */
export async function changeReviewed(
  host: Host,
  apex: string,
  change: ZoneChange,
): Promise<ReviewedResult> {
  const before = host.loop.core.desired;
  const { repointed, ...done } = await host.transfer.change(apex, change);
  if (repointed === undefined) return done;
  const [{ core }, { steered }] = [host.loop, change];
  const zone = zoneAt(core.desired, apex);
  const after = zone && steered ? withZones(core.desired, [{ ...zone, steered }]) : core.desired;
  const warnings = [
    ...(done.warnings ?? []),
    ...reviewRepointed(repointed, [before, after], () => presentHealth(core), Date.now()),
  ];
  if (warnings.length > 0) return { ...done, warnings: [...new Set(warnings)] };
  return done.outcome === "done"
    ? done
    : changeReviewed(host, apex, { ...change, allowsRepointed: true });
}

export function logRepointed(
  { loop: { core }, log }: Host,
  zone: string,
  names: readonly Repointed[],
): void {
  const states = [core.desired, core.desired] as const;
  for (const harm of reviewRepointed(names, states, () => presentHealth(core), Date.now()))
    log.warn({ zone, harm }, "a changed CNAME or ALIAS takes addresses away from clients");
}
