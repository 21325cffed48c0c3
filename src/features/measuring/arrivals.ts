// SPDX-License-Identifier: Apache-2.0
/**
 * Finds policies with `learn` and maps with `reachability` for which no measurements arrive at all.
 *
 * A small site may get no report from a browser for hours. So one report is enough for a day,
 * unless reports came so often that a pause cannot be chance.
 */

import type { CoreView } from "../../reconciler/core/state.ts";
import { type Symptom, symptomsFromWarnings } from "../../state/documents/symptom.ts";
import { LATENCY_MAX_AGE_MS } from "../../steering/planning/latencies.ts";
import { describeEndpointLoad } from "../../steering/planning/loads.ts";
import type { Learner, Uses } from "./uses.ts";

/**
 * How long to wait for measurements. The trouble must show within ten minutes, and checks are half
 * a minute apart. Milliseconds.
 */
const WAIT_MS = 480_000;
/**
 * After this many reports within about WAIT_MS, a pause of the same length means that something has
 * broken.
 */
const STEADY_REPORTS = 50;

const STOPPED = "the reports of browsers have stopped: check the page and its web server";

export class ArrivalWatch {
  readonly #core: CoreView;
  readonly #now: () => number;
  /** When each POP was last measured by an agent, and by a browser. */
  readonly #byAgents = new Map<string, number>();
  readonly #byBrowsers = new Map<string, number>();
  #lastReportAt = Number.NEGATIVE_INFINITY;
  /** The number of recent reports, as of the last one. Older reports decay exponentially. */
  #reportCount = 0;
  /** Since when each policy, endpoint and map has been waiting for measurements. */
  #policies: ReadonlyMap<string, number> = new Map();
  #endpoints: ReadonlyMap<string, number> = new Map();
  #maps: ReadonlyMap<string, number> = new Map();

  constructor(core: CoreView, now: () => number) {
    this.#core = core;
    this.#now = now;
  }

  noteAgentReport(pop: string): void {
    this.#byAgents.set(pop, this.#now());
  }

  /** Records a usable report of a browser, which has measured these POPs. */
  hearBrowser(pops: readonly string[]): void {
    const now = this.#now();
    for (const pop of pops) this.#byBrowsers.set(pop, now);
    this.#reportCount = 1 + this.#reportCount * Math.exp((this.#lastReportAt - now) / WAIT_MS);
    this.#lastReportAt = now;
  }

  /**
   * Runs periodically. Updates which policies, endpoints and maps expect measurements, and forgets
   * old ones.
   */
  look({ learners, rates }: Uses): void {
    const now = this.#now();
    const keepOnsets = (before: ReadonlyMap<string, number>, ids: Iterable<string>) =>
      new Map(Array.from(ids, (id) => [id, before.get(id) ?? now]));
    const policies = learners.map(({ id }) => id);
    const maps = this.#core.desired.maps.flatMap(({ id, reachability }) =>
      reachability ? id : [],
    );
    this.#policies = keepOnsets(this.#policies, policies);
    this.#endpoints = keepOnsets(this.#endpoints, rates.keys());
    this.#maps = keepOnsets(this.#maps, maps);

    for (const lastMeasured of [this.#byAgents, this.#byBrowsers])
      for (const [pop, at] of lastMeasured)
        if (at < now - LATENCY_MAX_AGE_MS) lastMeasured.delete(pop);
  }

  /** `hint` is a likely cause that was found in the requests of browsers. */
  *listSymptoms({ learners }: Uses, hint: string | null): Generator<Symptom> {
    const hints = hint === null ? [] : [hint];
    // A learner is a policy with `learn`. After WAIT_MS it is checked, unless its map has a file of
    // latencies or browsers still report. If one of its POPs has a measuring agent, only endpoints
    // without one are reported. Otherwise the policy itself is.
    for (const learner of learners) {
      if (!this.#hasWaited(this.#policies.get(learner.id))) continue;
      if (this.#core.mapFacts.get(learner.map)?.latencies?.size) continue;

      const hadBrowsers = this.#hadBrowsers(learner.map, learner.pops);
      if (hadBrowsers && !this.#haveReportsStopped()) continue;

      if ([...learner.pops].some((pop) => this.#hasAgent(pop))) {
        yield* this.#listAgentsWithoutLatencies(learner);
      } else {
        const cause = hadBrowsers ? [STOPPED] : [...hints, this.#explainNoAgents(learner)];
        yield { kind: "learning-unmeasured", subject: learner.id, details: cause };
      }
    }

    yield* symptomsFromWarnings("reachability-unmeasured", this.#explainNoFailureReports(hints));
  }

  /**
   * Reports endpoints whose agent sends only load, while others measure. Their POP can never be
   * compared with the rest.
   */
  *#listAgentsWithoutLatencies({ endpoints }: Learner): Generator<Symptom> {
    for (const [subject, pop] of endpoints) {
      if (this.#hasAgent(pop) || !this.#reportsLoad(subject)) continue;
      if (!this.#hasWaited(this.#endpoints.get(subject))) continue;

      const details = ["it reports only its load: add `latencies: ss`, and read the agent's log"];
      yield { kind: "endpoint-latencies", subject, details };
    }
  }

  #explainNoAgents({ endpoints }: Learner): string {
    const ids = [...endpoints.keys()];
    if (ids.some((id) => this.#reportsLoad(id)))
      return "its agents report only their load: add `latencies: ss`, and read their logs";
    if (ids.some((id) => this.#hasAgentSource(id))) return "none of its agents answers";
    return "no browser has measured its POPs, and its pools have no agent in `load`";
  }

  #explainNoFailureReports(hints: readonly string[]): readonly string[] {
    const waiting = [...this.#maps].filter(([, since]) => this.#hasWaited(since));
    if (waiting.length === 0) return [];
    if (this.#haveReportsStopped()) return [STOPPED];

    const hasReports = this.#lastReportAt > this.#now() - LATENCY_MAX_AGE_MS;
    const map = waiting.find(([id]) => !this.#core.measured.browsers.get(id)?.size)?.[0];
    if (hasReports || map === undefined) return [];
    return [...hints, `map ${map} has \`reachability\`, but no browser has sent a usable report`];
  }

  #hasWaited(since: number | undefined): boolean {
    return since !== undefined && this.#now() >= since + WAIT_MS;
  }

  /** Whether an agent has measured this POP within the last WAIT_MS. */
  #hasAgent(pop: string): boolean {
    const heardAt = this.#byAgents.get(pop);
    return heardAt !== undefined && !this.#hasWaited(heardAt);
  }

  #hadBrowsers(map: string, pops: ReadonlySet<string>): boolean {
    if ([...pops].some((pop) => this.#byBrowsers.has(pop))) return true;

    // Until the first report after a start, the saved figures show that browsers are set up.
    return this.#reportCount === 0 && Boolean(this.#core.measured.browsers.get(map)?.size);
  }

  #haveReportsStopped(): boolean {
    return this.#reportCount >= STEADY_REPORTS && this.#hasWaited(this.#lastReportAt);
  }

  /** Whether the endpoint is configured to get its load from an agent, polled or pushed. */
  #hasAgentSource(endpoint: string): boolean {
    const { endpoints, targets } = this.#core.loadTable.plan;
    const format = targets.get(endpoints.get(endpoint)?.key ?? "")?.load?.format;
    return format === "agent" || format === "push";
  }

  #reportsLoad(endpoint: string): boolean {
    return (
      this.#hasAgentSource(endpoint) &&
      Boolean(describeEndpointLoad(this.#core.loadTable, endpoint)?.fact)
    );
  }
}
