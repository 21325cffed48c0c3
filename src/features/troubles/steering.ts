// SPDX-License-Identifier: Apache-2.0
/** The symptoms of POPs, endpoints and policies. What an operator has forced is no failure. */

import { getOrCompute } from "../../base/common/remembered.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import type { CoreView } from "../../reconciler/core/state.ts";
import type { Symptom } from "../../state/documents/symptom.ts";
import { popsNearTarget } from "../../steering/planning/endpoint-summary.ts";
import {
  listAnsweredEndpoints,
  listUnreplacedEndpoints,
} from "../../steering/planning/in-service.ts";
import { type PolicyRecord, served } from "../../steering/planning/state.ts";
import { shownEndpoints, writtenId } from "../../steering/rules/endpoints.ts";
import { ALL_FAMILIES } from "../../steering/rules/overlay.ts";
import { createParts, movedFrom } from "./plans.ts";
import { policySymptoms } from "./policies.ts";

export function* steeringSymptoms(core: CoreView): Generator<Symptom | null> {
  yield* healthSymptoms(core);
  yield* policySymptoms(core);
  yield* loadSymptoms(core);
}

interface PopHealth {
  total: number;
  /** Endpoints that take clients, or may. */
  living: number;
  /** Some client gets one of those that are down. */
  isDownAnswered: boolean;
  /** Some client gets nothing in place of one of those. */
  isUnreplaced: boolean;
  readonly down: { readonly id: string; readonly reason: string }[];
}

function* healthSymptoms(core: CoreView): Generator<Symptom> {
  const { endpoints, verdicts } = served(core);
  const pops = new Map<string, PopHealth>();
  let [all, unknown] = [0, 0];
  const isAnswered = createAnswerTest(core);
  const unreplaced = new Set(listUnreplacedEndpoints(core).map(writtenId));
  for (const [i, { id, pop, parent }] of shownEndpoints(endpoints).entries()) {
    if (parent !== undefined) continue;
    const own = pops.get(pop.id) ?? {
      total: 0,
      living: 0,
      isDownAnswered: false,
      isUnreplaced: false,
      down: [],
    };
    pops.set(pop.id, own);
    own.total += 1;
    all += 1;
    const { status = "unknown", forced = null, reason = "", v4, v6 } = verdicts[i] ?? {};
    const isLiving = status === "draining" ? isAnswered(id) : status !== "down";
    if (isLiving) own.living += 1;
    if (forced !== null) continue;
    own.isDownAnswered ||= status === "down" && isAnswered(id);
    own.isUnreplaced ||= status === "down" && unreplaced.has(id);

    const details = reason === "" ? [] : [reason];
    if (status === "down") own.down.push({ id, reason });
    else if (status === "unknown") unknown += 1;
    else if (status === "degraded") {
      const failed =
        (v4 === "down" ? endpointFlags.V4 : 0) | (v6 === "down" ? endpointFlags.V6 : 0);
      const effect = describeEffect(isAnswered(id, failed), unreplaced.has(id));
      yield { kind: "endpoint-degraded", subject: id, details, effect };
    } else if (status === "draining" && !isLiving) {
      // One that serves in spite of its wait is a symptom of its policy.
      yield { kind: "endpoint-waiting", subject: id, details };
    }
  }
  for (const [subject, health] of pops) {
    if (health.down.length > 0) yield popSymptom(subject, health, all);
  }
  const figures = { count: unknown, total: all };
  if (unknown > 0) yield { kind: "endpoints-unknown", subject: "", details: [], figures };
}

/** Gives whether some client gets an endpoint in any of these endpointFlags. A calm server reads no plan. */
function createAnswerTest(core: CoreView): (id: string, families?: number) => boolean {
  const idsByFamilies = new Map<number, ReadonlySet<string>>();
  const findIds = (families: number) =>
    new Set(listAnsweredEndpoints(core, families).map(writtenId));
  return (id, families = ALL_FAMILIES) => getOrCompute(idsByFamilies, families, findIds).has(id);
}

const DOWN_ANSWERED =
  "Some clients still get addresses that are down: nothing better is left, or a failover delay runs.";

const UNREPLACED =
  "Some clients get no address of that family: no other endpoint has one that works.";

/** Undefined: other endpoints take the clients, as the kind of trouble says. */
function describeEffect(isAnswered: boolean, isUnreplaced: boolean): string | undefined {
  if (isAnswered) return DOWN_ANSWERED;
  return isUnreplaced ? UNREPLACED : undefined;
}

function popSymptom(subject: string, health: PopHealth, all: number): Symptom {
  const { total, living, down, isDownAnswered, isUnreplaced } = health;
  const details = [...Map.groupBy(down, ({ reason }) => reason)].map(([reason, same]) => {
    const ids = same.length > 3 ? `${same.length} endpoints` : same.map(({ id }) => id).join(", ");
    return reason === "" ? ids : `${ids}: ${reason}`;
  });
  const figures = { count: down.length, total, all };
  const about = { subject, details, figures, effect: describeEffect(isDownAnswered, isUnreplaced) };
  if (living === 0) return { kind: "pop-down", ...about };
  return { kind: "pop-degraded", ...about, isCritical: down.length > 2 * living };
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
