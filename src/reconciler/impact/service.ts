// SPDX-License-Identifier: Apache-2.0
/**
 * The service of the control thread that measures the query rate of each region, and predicts how a
 * change would move this traffic. The API uses it for dry runs. Predictions run one at a time.
 */

import { createRates } from "../../runtime/dataplane/rates.ts";
import { readersEnd } from "../../runtime/dataplane/reader-counts.ts";
import { createTurns } from "../../runtime/http/turns.ts";
import type { ServiceKey } from "../../runtime/http/view.ts";
import type { Coverage, Scope, Survey, SurveyQuestion } from "../../state/documents/survey.ts";
import { createTrafficReader, type Traffic } from "../../steering/planning/traffic.ts";
import type { Host, Service } from "../service-host/service.ts";
import type { Change } from "./change.ts";
import { ratesFromSurveySums, ratesToSurveySums } from "./cluster-traffic.ts";
import type { Predicted } from "./job.ts";

export interface ImpactService extends Service {
  /**
   * Returns this server's traffic of the last half minute. It reads all tallies, so call it once
   * for each request.
   */
  traffic(): Traffic;
  /** Returns the traffic of this server or of the cluster. Only the latter has a `coverage`. */
  trafficIn(scope: Scope): Promise<{ readonly traffic: Traffic; readonly coverage?: Coverage }>;
  predict(change: Change, scope?: Scope): Promise<Predicted>;
}

export const impactService: ServiceKey<ImpactService> = { name: "impact" };

/** `askServers` returns null without a cluster. */
export function createImpactService(
  host: Host,
  askServers: (question: SurveyQuestion) => Promise<Survey> | null,
): ImpactService {
  const { data, loop, entries, now } = host;
  const rates = createRates(loop.publisher.tallies, readersEnd(data));
  const traffic = (): Traffic => createTrafficReader(loop.core, rates.read(now()));

  const trafficIn: ImpactService["trafficIn"] = async (scope) => {
    const survey = scope === "cluster" ? await askServers({ topic: "regions" }) : null;
    if (survey === null) return { traffic: traffic() };
    const clusterRates = ratesFromSurveySums(survey.sums, rates.read(now()));
    return { traffic: createTrafficReader(loop.core, clusterRates), coverage: survey.coverage };
  };

  const stop = new AbortController();
  const inTurn = createTurns();
  return {
    tick: () => rates.tick(now()),
    stopping: () => stop.abort(),
    traffic,
    trafficIn,
    surveyPart: ({ topic }) =>
      topic === "regions" ? { sums: ratesToSurveySums(rates.read(now())) } : null,
    predict: (change, scope = "server") =>
      inTurn("prediction", async () => {
        const { createImpactJob, runImpactJob } = await import("./job.ts");
        const server = host.configuration.state.loaded.node.name;
        const { traffic: present, coverage } = await trafficIn(scope);
        const job = createImpactJob(loop.core, change, { server, traffic: present, now: now() });
        if (job === null) return { warnings: [] };

        const { impact, warnings } = await runImpactJob(entries.impact, job, stop.signal);
        return {
          warnings,
          ...(impact && { impact: { ...impact, ...(coverage && { coverage }) } }),
        };
      }),
  };
}
