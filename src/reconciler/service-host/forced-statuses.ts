// SPDX-License-Identifier: Apache-2.0
/** The drains and other forced states as the status and the list of endpoints show them. */
import { plainId } from "../../base/common/staged-id.ts";
import type { ForcedStatus } from "../../state/documents/documents.ts";
import type { ForcedState } from "../../steering/health/verdict.ts";
import { forcedFor, forcedTable, subjectText } from "../../steering/planning/forced.ts";
import { configuredSubjects } from "../../steering/planning/forced-order.ts";
import { served } from "../../steering/planning/state.ts";
import { periodsAt } from "../../steering/resource/periods.ts";
import type { DesiredState, Pool } from "../../steering/resource/types.ts";
import { shownEndpoints } from "../../steering/rules/endpoints.ts";
import type { CoreView } from "../core/state.ts";

const NOT_ACTIVE = "not `active` now";

/** All forced states, those of the configuration as well; with `states` in the place of those by verb. */
export function forcedStatuses(
  core: CoreView,
  states: readonly ForcedState[] = core.forced,
): readonly ForcedStatus[] {
  const { desired, endpoints, drains } = served(core);
  const table = forcedTable(desired, states, drains);
  if (table.size === 0) return [];
  const configured = new Set(configuredSubjects(desired).map(subjectText));
  const counts = new Map<ForcedState | null, number>();
  for (const one of shownEndpoints(endpoints)) {
    const by = forcedFor(table, one);
    if (one.parent !== undefined && by === forcedFor(table, endpoints.endpoints[one.parent]!))
      continue;
    counts.set(by, (counts.get(by) ?? 0) + 1);
  }
  const timeText = (time: number | null) => (time === null ? null : new Date(time).toISOString());
  const scheduled = scheduledDrains(desired, Date.now());
  return [...table]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([subject, one]) => ({
      subject,
      state: one.state,
      source: one.source,
      author: one.author,
      reason: one.source === "configuration" && scheduled.has(subject) ? NOT_ACTIVE : one.reason,
      since: timeText(one.since),
      emptyAt: one.leaving === undefined ? null : timeText(one.leaving.from + one.leaving.ms),
      until: timeText(
        one.source === "configuration" ? (scheduled.get(subject) ?? null) : one.until,
      ),
      configured: configured.has(plainId(subject)),
      endpoints: counts.get(one) ?? 0,
      ...(one.shared === true ? { shared: true } : {}),
    }));
}

/** Subjects outside of their times, and when these begin again; null: never. */
function scheduledDrains(
  { pops, pools }: DesiredState,
  unixMs: number,
): ReadonlyMap<string, number | null> {
  const found = new Map<string, number | null>();
  const periodOf = periodsAt(unixMs);
  const check = (subject: string, { active, drain }: Pick<Pool, "active" | "drain">): void => {
    if (active === undefined || drain !== true) return;
    const { isActive, nextAt } = periodOf(active);
    if (!isActive) found.set(subject, Number.isFinite(nextAt) ? nextAt : null);
  };
  for (const pop of pops) check(`pop:${pop.id}`, pop);
  for (const pool of pools) {
    check(`pool:${pool.id}`, pool);
    for (const endpoint of pool.endpoints) check(`${pool.id}/${endpoint.id}`, endpoint);
  }
  return found;
}
