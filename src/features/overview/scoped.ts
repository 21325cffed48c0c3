// SPDX-License-Identifier: Apache-2.0
/**
 * Returns the documents of the overview for the scope of a request: with the queries of this server
 * alone, or summed over the cluster.
 */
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
import { createClusterHistory, historyToSums } from "./cluster-history.ts";
import { stepsToColumns, type TrafficQuery } from "./columns.ts";
import type { Overview } from "./overview.ts";

export interface Counted<T> {
  readonly value: T;
  /** The servers that the value counts. Absent if it counts this server alone. */
  readonly coverage?: Coverage | undefined;
}

export type Scoped = ReturnType<typeof createScopedOverview>;

export function createScopedOverview(local: Overview, { data, services }: Host) {
  const { trafficIn } = services.get(impactService);
  const isLocal = (scope: Scope): boolean => scope === "server" || !data.node.cluster;
  const history = createClusterHistory((question) => getCluster(services).survey(question)!);

  return {
    async pops(scope: Scope) {
      if (isLocal(scope)) return { value: local.pops() };

      const { sums, coverage } = await getCluster(services).survey({ topic: "pops" })!;
      const value = local.pops().map((status) => {
        const rate = Math.round(100 * sumOf(sums, status.pop)) / 100;
        return {
          ...status,
          answersPerSecond: rate === 0 && status.answersPerSecond === null ? null : rate,
        };
      });
      return { value, coverage };
    },
    async policies(scope: Scope) {
      const { traffic, coverage } = await trafficIn(scope);
      return { value: local.policies(traffic), coverage };
    },
    async destinations(scope: Scope, policy: string) {
      const { traffic, coverage } = await trafficIn(scope);
      return { value: local.destinations(policy, traffic), coverage };
    },
    async history(scope: Scope, span: HistorySpan) {
      if (isLocal(scope)) return { value: local.history(span) };
      const { points, coverage } = await history.steps(span);
      return { value: points, coverage };
    },
    async columns(scope: Scope, query: TrafficQuery) {
      if (isLocal(scope)) return local.columns(query);
      const steps = await history.finest(query.span, query.pop ?? "");
      return { ...stepsToColumns(steps, query, Date.now()), coverage: steps.coverage };
    },
  };
}

/**
 * Returns this server's contribution to a survey of the cluster, or null for a topic of another
 * service.
 */
export function answerOverviewSurvey(
  overview: Overview,
  question: SurveyQuestion,
): SurveyPart | null {
  if (question.topic === "history") return { sums: historyToSums(overview, question) };
  if (question.topic !== "pops") return null;

  const sums: Sums = new Map();
  for (const { pop, answersPerSecond } of overview.pops()) addSum(sums, pop, answersPerSecond ?? 0);
  return { sums };
}
