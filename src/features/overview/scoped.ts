// SPDX-License-Identifier: Apache-2.0
/** The documents of the overview with the queries of this server, or of its whole cluster. */
import { getCluster } from "../../cluster/access.ts";
import { impactService } from "../../reconciler/impact/service.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { HistorySpan } from "../../state/documents/documents.ts";
import {
  addSum,
  type Coverage,
  type Scope,
  type Sums,
  type SurveyPart,
  type SurveyQuestion,
  sumOf,
} from "../../state/documents/survey.ts";
import { createClusterHistory, sumsOfHistory } from "./cluster-history.ts";
import { columnsOfSteps, type TrafficQuery } from "./columns.ts";
import type { Overview } from "./overview.ts";

export interface Counted<T> {
  readonly value: T;
  /** Not given: it counts this server alone. */
  readonly coverage?: Coverage | undefined;
}

export type Scoped = ReturnType<typeof createScoped>;

export function createScoped(own: Overview, { data, services }: Host) {
  const { trafficIn } = services.get(impactService);
  const isOwn = (scope: Scope): boolean => scope === "server" || !data.node.cluster;
  const history = createClusterHistory((question) => getCluster(services).survey(question)!);
  return {
    async pops(scope: Scope) {
      if (isOwn(scope)) return { value: own.pops() };
      const { sums, coverage } = await getCluster(services).survey({ topic: "pops" })!;
      const value = own.pops().map((one) => {
        const rate = Math.round(100 * sumOf(sums, one.pop)) / 100;
        return {
          ...one,
          answersPerSecond: rate === 0 && one.answersPerSecond === null ? null : rate,
        };
      });
      return { value, coverage };
    },
    async policies(scope: Scope) {
      const { traffic, coverage } = await trafficIn(scope);
      return { value: own.policies(traffic), coverage };
    },
    async destinations(scope: Scope, policy: string) {
      const { traffic, coverage } = await trafficIn(scope);
      return { value: own.destinations(policy, traffic), coverage };
    },
    async history(scope: Scope, span: HistorySpan) {
      if (isOwn(scope)) return { value: own.history(span) };
      const { points, coverage } = await history.steps(span);
      return { value: points, coverage };
    },
    async columns(scope: Scope, query: TrafficQuery) {
      if (isOwn(scope)) return own.columns(query);
      const steps = await history.finest(query.span, query.pop ?? "");
      return { ...columnsOfSteps(steps, query, Date.now()), coverage: steps.coverage };
    },
  };
}

export function surveyPartOf(own: Overview, question: SurveyQuestion): SurveyPart | null {
  if (question.topic === "history") return { sums: sumsOfHistory(own, question) };
  if (question.topic !== "pops") return null;
  const sums: Sums = new Map();
  for (const { pop, answersPerSecond } of own.pops()) addSum(sums, pop, answersPerSecond ?? 0);
  return { sums };
}
