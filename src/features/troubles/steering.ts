// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the symptoms of POPs, endpoints and policies, from their health and load. A state that an
 * operator has forced is not a failure.
 */

import { getOrCompute } from "../../base/common/remembered.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import type { CoreView } from "../../reconciler/core/state.ts";
import type { Symptom } from "../../state/documents/symptom.ts";
import { findPopsNearTarget } from "../../steering/planning/endpoint-summary.ts";
import {
  listAnsweredEndpoints,
  listUnreplacedEndpoints,
} from "../../steering/planning/in-service.ts";
import { type PolicyRecord, servingConfiguration } from "../../steering/planning/state.ts";
import { listVisibleEndpoints, writtenId } from "../../steering/rules/endpoints.ts";
import { ALL_FAMILIES } from "../../steering/rules/overlay.ts";
import { createPopFractions, listRegionsMovedFrom } from "./plans.ts";
import { listPolicySymptoms } from "./policies.ts";

/** Yields null before costly steps, so that the caller can pause. */
export function* listSteeringSymptoms(core: CoreView): Generator<Symptom | null> {
  yield* listHealthSymptoms(core);
  yield* listPolicySymptoms(core);
  yield* listLoadSymptoms(core);
}

interface PopHealth {
  total: number;
  /** Endpoints that get clients, or may get them. */
  living: number;
  /** Some client still gets an endpoint that is down. */
  isDownAnswered: boolean;
  /** Some client gets no address in place of an endpoint that is down. */
  isUnreplaced: boolean;
  readonly down: { readonly id: string; readonly reason: string }[];
}

function* listHealthSymptoms(core: CoreView): Generator<Symptom> {
  const { endpoints, verdicts } = servingConfiguration(core);
  const pops = new Map<string, PopHealth>();
  let [endpointCount, unknownCount] = [0, 0];
  const isAnswered = createAnswerTest(core);
  // `writtenId` is the id in the configuration, also for a resolved address of a host name.
  const unreplaced = new Set(listUnreplacedEndpoints(core).map(writtenId));

  for (const [i, { id, pop, parent }] of listVisibleEndpoints(endpoints).entries()) {
    // An endpoint with a parent is one resolved address of a host name, which is counted itself.
    if (parent !== undefined) continue;
    const health = getOrCompute(pops, pop.id, createPopHealth);
    health.total += 1;
    endpointCount += 1;

    const { status = "unknown", forced = null, reason = "", v4, v6 } = verdicts[i] ?? {};
    // A draining endpoint counts only while it is still in some answer.
    const isLiving = status === "draining" ? isAnswered(id) : status !== "down";
    if (isLiving) health.living += 1;
    if (forced !== null) continue;
    health.isDownAnswered ||= status === "down" && isAnswered(id);
    health.isUnreplaced ||= status === "down" && unreplaced.has(id);

    const details = reason === "" ? [] : [reason];
    if (status === "down") health.down.push({ id, reason });
    else if (status === "unknown") unknownCount += 1;
    else if (status === "degraded") {
      const effect = describeEffect(isAnswered(id, findFailedFamilies(v4, v6)), unreplaced.has(id));
      yield { kind: "endpoint-degraded", subject: id, details, effect };
    } else if (status === "draining" && !isLiving) {
      // The endpoint is draining without an order: it is healthy again, but waits to return. One
      // that serves although it waits is reported as a symptom of its policy.
      yield { kind: "endpoint-waiting", subject: id, details };
    }
  }

  for (const [subject, health] of pops) {
    if (health.down.length > 0) yield buildPopSymptom(subject, health, endpointCount);
  }

  const figures = { count: unknownCount, total: endpointCount };
  if (unknownCount > 0) yield { kind: "endpoints-unknown", subject: "", details: [], figures };
}

function createPopHealth(): PopHealth {
  return { total: 0, living: 0, isDownAnswered: false, isUnreplaced: false, down: [] };
}

function findFailedFamilies(v4: string | null | undefined, v6: string | null | undefined): number {
  return (v4 === "down" ? endpointFlags.V4 : 0) | (v6 === "down" ? endpointFlags.V6 : 0);
}

/**
 * Returns a test of whether some client gets an endpoint, in any of the address families given as
 * `endpointFlags`. It reads the plans only at its first use, so a healthy server reads none.
 */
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

/**
 * Returns undefined if other endpoints take the clients, which is the default effect of the kind of
 * trouble.
 */
function describeEffect(isAnswered: boolean, isUnreplaced: boolean): string | undefined {
  if (isAnswered) return DOWN_ANSWERED;
  return isUnreplaced ? UNREPLACED : undefined;
}

function buildPopSymptom(subject: string, health: PopHealth, endpointCount: number): Symptom {
  const { total, living, down, isDownAnswered, isUnreplaced } = health;
  const details = [...Map.groupBy(down, ({ reason }) => reason)].map(([reason, same]) => {
    const ids = same.length > 3 ? `${same.length} endpoints` : same.map(({ id }) => id).join(", ");
    return reason === "" ? ids : `${ids}: ${reason}`;
  });

  const figures = { count: down.length, total, all: endpointCount };
  const fields = {
    subject,
    details,
    figures,
    effect: describeEffect(isDownAnswered, isUnreplaced),
  };
  if (living === 0) return { kind: "pop-down", ...fields };
  return { kind: "pop-degraded", ...fields, isCritical: down.length > 2 * living };
}

/**
 * A POP is "overloaded" if its load exceeds its capacity, and "full" if load sharing has moved
 * clients away from it. It can be both.
 */
function listLoadSymptoms(core: CoreView): readonly Symptom[] {
  const partsOf = createPopFractions(core);
  return [...findPopsNearTarget(core)].flatMap(
    ([subject, { pool, ratio, targetRatio }]): Symptom[] => {
      const figures = { count: Math.round(100 * ratio) };
      const details = [
        `pool ${pool}: ${figures.count} % of its capacity at this POP is in use; its targetRatio is ${Math.round(100 * targetRatio)} %`,
      ];

      const hasMovedClients = (record: PolicyRecord) =>
        !listRegionsMovedFrom(record, subject, partsOf).next().done;
      const fields = { subject, details, figures };
      return [
        ...(ratio > 1 ? [{ kind: "pop-overloaded", ...fields } as const] : []),
        ...(core.policies.values().some(hasMovedClients)
          ? [{ kind: "pop-full", ...fields } as const]
          : []),
      ];
    },
  );
}
