// SPDX-License-Identifier: Apache-2.0
/**
 * Puts new plans in force in the core. It returns the rows to write into the table, and a note for
 * each policy whose state has changed, such as from normal to degraded.
 */
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { planStates } from "../../base/layout/plan.ts";
import { isBranch } from "../resource/shares.ts";
import {
  collectRegions,
  createRegionFinder,
  listDifferingRegions,
  outlineAt,
  type PlanVector,
  planAt,
} from "../rules/plan-vectors.ts";
import type { RegionPlan } from "../rules/region-plan.ts";
import { createRowSharer } from "./balanced-rows.ts";
import type { RowChange, TransitionNote } from "./effect.ts";
import { isSameRow } from "./plan-contents.ts";
import type { PolicyRecord, SteeringCore } from "./state.ts";

type Rows = PolicyRecord["rows"];
type StateChange = Pick<TransitionNote, "from" | "to" | "reason">;

/**
 * Applies load sharing to the records, stores them, and compares their rows with the previous ones.
 */
export function putRecords(
  core: SteeringCore,
  records: readonly PolicyRecord[],
  now: number,
  strengthsChanged: boolean,
): { readonly rows: readonly RowChange[]; readonly notes: readonly TransitionNote[] } {
  const changes: RowChange[] = [];
  const notes: TransitionNote[] = [];
  const shareRows = createRowSharer(core.planned, now, strengthsChanged);
  const compare = createRowComparer(core);
  core.planned = { ...core.planned, nextChangeAt: undefined };

  for (const record of records) {
    const { id } = record.structure.policy;
    const before = core.policies.get(id)!;
    const next = shareRows(record, before);
    core.policies.set(id, next);
    if (next.rows === before.rows) continue;

    const { regions, turn } = compare(before.rows)(next.rows);
    if (regions.length > 0) changes.push({ policy: id, regions, rows: next.rows });
    if (turn !== null && !isBranch(id)) notes.push({ subject: "policy", name: id, ...turn });
  }
  return { rows: changes, notes };
}

/** Each pair of vectors is compared once, and so are the rows of equal policies. */
function createRowComparer(core: SteeringCore) {
  const reasons = new Map<string, string>();
  const explain = (plan: RegionPlan): string =>
    getOrCompute(reasons, plan.considered.join(), () => explainPlan(core, plan));
  const compareVectors = remembered((before: PlanVector) =>
    remembered((after: PlanVector) => listDifferingRegions(before, after, isSameRow)),
  );
  const finders = BY_SEVERITY.map((state) => createRegionFinder((plan) => plan.state === state));

  return remembered((before: Rows) =>
    remembered((after: Rows) => {
      const regions = collectRegions(before, (vector, line) =>
        compareVectors(vector)(after.vectors[line]!),
      );
      const hasNewState = regions.some(
        (region) => outlineAt(before, region).state !== outlineAt(after, region).state,
      );
      const turn = hasNewState ? describeStateChange(explain, finders, before, after) : null;
      return { regions, turn };
    }),
  );
}

/** planStates, the worst last. */
const BY_SEVERITY: readonly number[] = [
  planStates.NORMAL,
  planStates.RECOVERING,
  planStates.DEGRADED,
  planStates.ALL_DOWN,
];

/**
 * The state of a policy is that of its worst region. An outage affects one region after another,
 * but is logged as one event.
 */
function describeStateChange(
  explain: (plan: RegionPlan) => string,
  findersBySeverity: readonly ((rows: Rows) => readonly number[])[],
  before: Rows,
  after: Rows,
): StateChange | null {
  const worstOf = (rows: Rows): number =>
    findersBySeverity.findLastIndex((find, i) => i === 0 || find(rows).length > 0);
  const [old, worst] = [worstOf(before), worstOf(after)];
  if (old === worst) return null;

  const [from, to] = [stateText(BY_SEVERITY[old]!), stateText(BY_SEVERITY[worst]!)];
  const regions = worst === 0 ? [0] : findersBySeverity[worst]!(after);
  const where = worst === 0 ? "" : `${regions.length} of ${after.lineOf.length} regions: `;
  return { from, to, reason: where + explain(planAt(after, regions[0]!)) };
}

/** The most endpoints that a reason names. */
const NAMED_MAX = 5;

/** Lists, for the log, the endpoints that the plan depends on and that are not up. */
function explainPlan({ planned }: SteeringCore, { considered }: RegionPlan): string {
  const { endpoints, verdicts, groups } = planned;
  const concerned = new Set(considered.flatMap((group) => groups[group]!.endpoints));
  const parts = [...concerned].flatMap((endpoint) => {
    const { status, reason } = verdicts[endpoint]!;
    return status === "up" ? [] : [`${endpoints.endpoints[endpoint]!.id} ${status}: ${reason}`];
  });

  if (parts.length === 0) return "all endpoints are up";
  const more = parts.length - NAMED_MAX;
  return `${parts.slice(0, NAMED_MAX).join("; ")}${more > 0 ? `; and ${more} more` : ""}`;
}

function stateText(state: number): string {
  const entry = Object.entries(planStates).find(([, value]) => value === state);
  return (entry?.[0] ?? "?").toLowerCase().replaceAll("_", "-");
}
