// SPDX-License-Identifier: Apache-2.0
/** The symptoms of POPs, endpoints and policies. What an operator has forced is no failure. */
import { isHidden } from "../../base/alias-id.ts";
import type { Symptom } from "../../documents/symptom.ts";
import { ALL_DOWN, PENDING } from "../../planning/destinations.ts";
import { popsNearTarget } from "../../planning/endpoint-summary.ts";
import { type PolicyRecord, served } from "../../planning/state.ts";
import type { CoreView } from "../../reconcile/state.ts";
import { isBranch } from "../../resource/shares.ts";
import { shownEndpoints } from "../../steer/endpoints.ts";
import { createParts, movedFrom, surveyOf } from "./plans.ts";

export function* steeringSymptoms(core: CoreView): Generator<Symptom> {
  yield* healthSymptoms(core);
  yield* policySymptoms(core);
  yield* loadSymptoms(core);
}

interface PopHealth {
  total: number;
  /** Endpoints that take clients, or may. */
  living: number;
  readonly down: { readonly id: string; readonly reason: string }[];
}

function* healthSymptoms(core: CoreView): Generator<Symptom> {
  const { endpoints, verdicts } = served(core);
  const pops = new Map<string, PopHealth>();
  let [all, unknown] = [0, 0];
  for (const [i, { id, pop, parent }] of shownEndpoints(endpoints).entries()) {
    if (parent !== undefined) continue;
    const own = pops.get(pop.id) ?? { total: 0, living: 0, down: [] };
    pops.set(pop.id, own);
    own.total += 1;
    all += 1;
    const { status = "unknown", forced = null, reason = "" } = verdicts[i] ?? {};
    if (status !== "down" && status !== "draining") own.living += 1;
    if (forced !== null) continue;
    if (status === "down") own.down.push({ id, reason });
    else if (status === "unknown") unknown += 1;
    else if (status !== "up") {
      const kind = status === "degraded" ? "endpoint-degraded" : "endpoint-waiting";
      yield { kind, subject: id, details: reason === "" ? [] : [reason] };
    }
  }
  for (const [subject, health] of pops) {
    if (health.down.length > 0) yield popSymptom(subject, health, all);
  }
  const figures = { count: unknown, total: all };
  if (unknown > 0) yield { kind: "endpoints-unknown", subject: "", details: [], figures };
}

function popSymptom(subject: string, { total, living, down }: PopHealth, all: number): Symptom {
  const details = [...Map.groupBy(down, ({ reason }) => reason)].map(([reason, same]) => {
    const ids = same.length > 3 ? `${same.length} endpoints` : same.map(({ id }) => id).join(", ");
    return reason === "" ? ids : `${ids}: ${reason}`;
  });
  const figures = { count: down.length, total, all };
  if (living === 0) return { kind: "pop-down", subject, details, figures };
  return { kind: "pop-degraded", subject, details, figures, isCritical: down.length > 2 * living };
}

function* policySymptoms({ policies }: CoreView): Generator<Symptom> {
  for (const [subject, record] of policies) {
    if (isBranch(subject) || isHidden(subject)) continue;
    const { allDown, lastResort } = surveyOf(record);
    const { policy, regions, groups } = record.structure;
    const where = ({ length }: readonly number[]): string =>
      length === regions.length ? "" : `in ${length} of ${regions.length} regions `;
    if (allDown.length > 0) {
      const isUnknown = policy.isPending && record.plans[allDown[0]!]!.entries.length === 0;
      const details = [where(allDown) + (isUnknown ? PENDING : ALL_DOWN[policy.allDown])];
      yield { kind: "policy-down", subject, details };
    } else if (lastResort.length > 0) {
      const { pool } = groups[record.plans[lastResort[0]!]!.entries[0]!.group]!;
      const details = [`${where(lastResort)}only pool ${pool} is left`];
      yield { kind: "policy-last-resort", subject, details };
    }
  }
}

function loadSymptoms(core: CoreView): readonly Symptom[] {
  const partsOf = createParts(core);
  return [...popsNearTarget(core)].flatMap(([subject, { pool, ratio, targetRatio }]): Symptom[] => {
    const figures = { count: Math.round(100 * ratio) };
    const details = [
      `pool ${pool}: ${figures.count} % of its capacity at this POP is in use; its targetRatio is ${Math.round(100 * targetRatio)} %`,
    ];
    const isLeft = (one: PolicyRecord) => !movedFrom(one, subject, partsOf).next().done;
    const about = { subject, details, figures };
    return [
      ...(ratio > 1 ? [{ kind: "pop-overloaded", ...about } as const] : []),
      ...(core.policies.values().some(isLeft) ? [{ kind: "pop-full", ...about } as const] : []),
    ];
  });
}
