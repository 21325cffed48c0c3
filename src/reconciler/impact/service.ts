// SPDX-License-Identifier: Apache-2.0
/**
 * The service of the control thread that measures the query rate of each region, and predicts how a
 * change would move this traffic. The API uses it for dry runs. Predictions run one at a time.
 */

import { reasonOf } from "../../base/common/reason.ts";
import { remembered } from "../../base/common/remembered.ts";
import { createRates } from "../../runtime/dataplane/rates.ts";
import { readersEnd } from "../../runtime/dataplane/reader-counts.ts";
import { createTurns } from "../../runtime/http/turns.ts";
import type { ServiceKey } from "../../runtime/http/view.ts";
import type { Impact } from "../../state/documents/documents.ts";
import type { Coverage, Scope, Survey, SurveyQuestion } from "../../state/documents/survey.ts";
import type { Pair } from "../../steering/planning/moves/compare.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { createTrafficReader, type Traffic } from "../../steering/planning/traffic.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { MapJob } from "../compile/map.ts";
import type { Host, Service } from "../service-host/service.ts";
import type { Change } from "./change.ts";
import { ratesFromSurveySums, ratesToSurveySums } from "./cluster-traffic.ts";
import type { PreparedMaps } from "./maps.ts";

/** If `impact` is missing, a warning may give the reason. */
export interface Predicted {
  readonly impact?: Impact;
  readonly warnings: readonly string[];
}

/** The time limit of a map. It is long because a city database compiles slowly. */
const DEADLINE_MS = 100_000;

export interface ImpactService extends Service {
  /**
   * Returns this server's traffic of the last half minute. It reads all tallies, so call it once
   * for each request.
   */
  traffic(): Traffic;
  /** Returns the traffic of this server or of the cluster. Only the latter has a `coverage`. */
  trafficIn(scope: Scope): Promise<{ readonly traffic: Traffic; readonly coverage?: Coverage }>;
  /** Rejects if a map cannot be built. The result is cached for the array `states`, so a dry run compiles a map once. */
  prepareMaps(states: Pair<DesiredState>): Promise<Pair<PreparedMaps>>;
  predict(change: Change, scope?: Scope): Promise<Predicted>;
}

export const impactService: ServiceKey<ImpactService> = { name: "impact" };

/** `askServers` returns null without a cluster. */
export function createImpactService(
  host: Host,
  askServers: (question: SurveyQuestion) => Promise<Survey> | null,
): ImpactService {
  const { data, loop, now } = host;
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
  const compile = (job: MapJob) =>
    loop.tryMap(job, AbortSignal.any([stop.signal, AbortSignal.timeout(DEADLINE_MS)]));
  const prepareMaps = remembered(async (states: Pair<DesiredState>) => {
    const { core, publisher } = loop;
    return (await import("./maps.ts")).prepareMaps({ core, publisher, compile }, states);
  });

  const predict = async (change: Change, scope: Scope): Promise<Predicted> => {
    const { createImpactJob } = await import("./job.ts");
    const { predictImpact } = await import("./predict.ts");
    const { traffic: present, coverage } = await trafficIn(scope);
    const { desired } = servingConfiguration(loop.core);
    const maps = await prepareMaps("states" in change ? change.states : [desired, desired]).catch(
      reasonOf,
    );
    if (typeof maps === "string")
      return { warnings: [`the effect on traffic is not known: ${maps}`] };

    const server = host.configuration.state.loaded.node.name;
    const job = createImpactJob(loop.core, change, { server, traffic: present, now: now(), maps });
    if (job === null) return { warnings: [] };
    return { warnings: [], impact: { ...predictImpact(job), ...(coverage && { coverage }) } };
  };
  return {
    tick: () => rates.tick(now()),
    stopping: () => stop.abort(),
    traffic,
    trafficIn,
    surveyPart: ({ topic }) =>
      topic === "regions" ? { sums: ratesToSurveySums(rates.read(now())) } : null,
    prepareMaps,
    predict: (change, scope = "server") => inTurn("prediction", () => predict(change, scope)),
  };
}
