// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the forced states (drains, and endpoints forced up or down) in the form that `azimuth
 * status` and the list of endpoints show.
 */
import { plainId } from "../../base/common/staged-id.ts";
import type { ForcedStatus } from "../../state/documents/documents.ts";
import type { ForcedState } from "../../steering/health/verdict.ts";
import { buildForcedTable, findForcedState, subjectText } from "../../steering/planning/forced.ts";
import { listConfiguredSubjects } from "../../steering/planning/forced-subjects.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { createPeriodEvaluator } from "../../steering/resource/periods.ts";
import type { DesiredState, Pool } from "../../steering/resource/types.ts";
import { listVisibleEndpoints } from "../../steering/rules/endpoints.ts";
import type { CoreView } from "../core/state.ts";

const NOT_ACTIVE = "not `active` now";

/**
 * Lists the forced states of commands and of the configuration, sorted by subject. `states`
 * replaces those of commands.
 */
export function listForcedStatuses(
  core: CoreView,
  states: readonly ForcedState[] = core.forced,
): readonly ForcedStatus[] {
  const { desired, endpoints, drains: drainedByAgents } = servingConfiguration(core);
  const table = buildForcedTable(desired, states, drainedByAgents);
  if (table.size === 0) return [];

  const configured = new Set(listConfiguredSubjects(desired).map(subjectText));
  const endpointCounts = new Map<ForcedState | null, number>();
  for (const endpoint of listVisibleEndpoints(endpoints)) {
    const forced = findForcedState(table, endpoint);
    // An address of a host name is not counted again if it has the state of its host endpoint.
    if (
      endpoint.parent !== undefined &&
      forced === findForcedState(table, endpoints.endpoints[endpoint.parent]!)
    )
      continue;
    endpointCounts.set(forced, (endpointCounts.get(forced) ?? 0) + 1);
  }

  const timeText = (time: number | null) => (time === null ? null : new Date(time).toISOString());
  const scheduled = findScheduledDrains(desired, Date.now());
  return [...table]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([subject, forced]) => ({
      subject,
      state: forced.state,
      source: forced.source,
      author: forced.author,
      reason:
        forced.source === "configuration" && scheduled.has(subject) ? NOT_ACTIVE : forced.reason,
      since: timeText(forced.since),
      // The end of a gradual drain.
      emptyAt:
        forced.leaving === undefined ? null : timeText(forced.leaving.from + forced.leaving.ms),
      until: timeText(
        forced.source === "configuration" ? (scheduled.get(subject) ?? null) : forced.until,
      ),
      // `plainId` removes the suffix of a staged revision: "pool:www~12" becomes "pool:www".
      configured: configured.has(plainId(subject)),
      endpoints: endpointCounts.get(forced) ?? 0,
      ...(forced.shared === true ? { shared: true } : {}),
    }));
}

/**
 * Finds the subjects that are drained because they are outside their `active` periods. The value is
 * the time at which they become active again, or null for never.
 */
function findScheduledDrains(
  { pops, pools }: DesiredState,
  unixMs: number,
): ReadonlyMap<string, number | null> {
  const activeAgainAt = new Map<string, number | null>();
  const periodOf = createPeriodEvaluator(unixMs);
  const check = (subject: string, { active, drain }: Pick<Pool, "active" | "drain">): void => {
    // Only a drain by schedule has both: `applyPeriods` removes `active` where the operator has set `drain`.
    if (active === undefined || drain !== true) return;
    const { isActive, nextAt } = periodOf(active);
    if (!isActive) activeAgainAt.set(subject, Number.isFinite(nextAt) ? nextAt : null);
  };

  for (const pop of pops) check(`pop:${pop.id}`, pop);
  for (const pool of pools) {
    check(`pool:${pool.id}`, pool);
    for (const endpoint of pool.endpoints) check(`${pool.id}/${endpoint.id}`, endpoint);
  }
  return activeAgainAt;
}
