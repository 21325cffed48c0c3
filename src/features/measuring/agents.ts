// SPDX-License-Identifier: Apache-2.0
/**
 * Detects agents (`azimuth agent`, on the endpoints' machines) that should measure the latency to
 * their clients but yield none, and reports them as troubles.
 *
 * An agent reports the faults that it can see. But it cannot distinguish an idle machine from one
 * whose clients are hidden from it, as with a web server in a container. This server can, because
 * it knows where it sends clients.
 */

import { addressText } from "../../base/common/address.ts";
import { REASON_MAX } from "../../base/common/latency-problem.ts";
import { getOrCompute } from "../../base/common/remembered.ts";
import type { CoreView } from "../../reconciler/core/state.ts";
import type { Symptom } from "../../state/documents/symptom.ts";
import { parsePrefix } from "../../steering/geo/prefix.ts";
import type { LoadFigures, LoadReading } from "../../steering/health/types.ts";
import { listPossiblePlaces } from "../../steering/planning/latencies.ts";
import { isTooFastForAgent, REPORT_AGE_MAX_MS } from "../latency/passing.ts";
import type { UserLocator } from "../latency/users.ts";
import type { Uses } from "./uses.ts";

/**
 * A fault is reported after this many measurements, or this time. A single one may fail while a log
 * is rotated.
 */
const FAULT = { count: 3, ms: 180_000 } as const;
/**
 * An agent must see `networks` networks within `ms`, if its endpoint is in at least `perSecond`
 * answers throughout.
 */
const EXPECTED = { networks: 5, ms: 300_000, perSecond: 0.5 } as const;
/**
 * A silent agent is forgotten after this time, since its missing load is reported elsewhere.
 * Milliseconds.
 */
const FORGET_MS = 300_000;
/** How many networks of one list are checked. The agent has chosen them at random. */
const CHECKED_MAX = 32;

const IMPOSSIBLE =
  "its times are below the travel time of light: check their unit, the location of the POP, and whether a proxy in front ends the connections";

interface AgentState {
  /** When its last report arrived, by this server's clock. */
  heardAt: number;
  /** The time of its last measurement, by its own clock. */
  measuredAt: number;
  /** The present fault, with the number of measurements that had it; null if there is none. */
  fault: { reason: string; count: number; readonly since: number } | null;
  /** The time since which it has had clients, and has seen too few networks. */
  quietSince: number;
  /** The networks that it has seen since then. */
  readonly networks: Set<string>;
  /** The likely cause, if it keeps seeing too few networks. */
  suspicion: string;
}

export class AgentWatch {
  readonly #core: CoreView;
  readonly #locateUser: UserLocator;
  readonly #now: () => number;
  /** By the key of the load request that reaches the agent. */
  readonly #agents = new Map<string, AgentState>();

  constructor(core: CoreView, locateUser: UserLocator, now: () => number) {
    this.#core = core;
    this.#locateUser = locateUser;
    this.#now = now;
  }

  /**
   * Records an agent's report. Returns its POP if it is set up to measure latencies, and otherwise
   * null.
   */
  noteReading({ key, figures }: LoadReading): string | null {
    if (figures === null) return null;

    const measuredAt = figures.latencies?.at ?? figures.latencyProblem?.at;
    if (measuredAt === undefined) {
      // Pushed loads also come by way of other servers, which leave out the latencies.
      const isPushed = this.#core.loadTable.plan.targets.get(key)?.load?.format === "push";
      if (!isPushed) this.#agents.delete(key);
      return null;
    }

    const pops = this.#listPops(key);
    if (pops.length === 0) return null;

    const now = this.#now();
    const agent = getOrCompute(this.#agents, key, () => createAgent(now));
    // An agent repeats its last measurement until it has a new one.
    const isNew = measuredAt !== agent.measuredAt;
    agent.heardAt = now;
    agent.measuredAt = measuredAt;

    const reason = findFault(figures, pops);
    if (reason !== null) noteFault(agent, reason, isNew, now);
    else if (isNew) this.#judgeNetworks(agent, figures, pops[0]!);
    return pops[0]!;
  }

  /**
   * Runs periodically. Forgets silent agents, and restarts the wait of those whose endpoints get
   * too few clients to judge. `rates` has the answers per second of each endpoint.
   */
  look({ rates }: Uses): void {
    const now = this.#now();
    for (const [key, agent] of this.#agents) {
      if (agent.heardAt < now - FORGET_MS) this.#agents.delete(key);

      const rate = this.#listEndpoints(key).reduce((sum, id) => sum + (rates.get(id) ?? 0), 0);
      if (rate < EXPECTED.perSecond) agent.quietSince = now;
    }
  }

  *listSymptoms({ rates }: Uses): Generator<Symptom> {
    for (const [key, agent] of this.#agents) {
      const subject = this.#listEndpoints(key).find((id) => rates.has(id));
      const detail = describeTrouble(agent, this.#now());
      if (subject !== undefined && detail !== null)
        yield { kind: "endpoint-latencies", subject, details: [detail] };
    }
  }

  /**
   * Judges a new list of networks. A list of at least EXPECTED.networks with mostly unusable times
   * is a fault. Otherwise the usable networks are collected, and each time there are enough, the
   * wait starts again. `suspicion` is prepared in case the wait runs out.
   */
  #judgeNetworks(agent: AgentState, { latencies, latencyProblem }: LoadFigures, pop: string): void {
    const now = this.#now();
    const checked = latencies?.networks.slice(0, CHECKED_MAX) ?? [];
    const usable = checked.filter(([network, ms]) => this.#isUsable(network, pop, ms));
    const isMostlyUnusable = usable.length < checked.length / 2;
    if (isMostlyUnusable && checked.length >= EXPECTED.networks) {
      noteFault(agent, IMPOSSIBLE, true, now);
      return;
    }

    agent.fault = null;
    for (const [network] of usable) agent.networks.add(network);
    if (agent.networks.size >= EXPECTED.networks) {
      agent.networks.clear();
      agent.quietSince = now;
    }

    if (checked.length === 0)
      agent.suspicion = cleanReason(latencyProblem?.reason ?? "its list of connections is empty");
    else if (isMostlyUnusable) agent.suspicion = IMPOSSIBLE;
    else agent.suspicion = "it sees hardly any networks: a proxy in front may end the connections";
  }

  /**
   * Whether the latency service would accept this measurement (src/features/latency/estimator.ts).
   */
  #isUsable(network: string, pop: string, ms: number): boolean {
    const prefix = parsePrefix(network);
    if (typeof prefix === "string") return false;

    const user = this.#locateUser(addressText(prefix.octets));
    if (isTooFastForAgent(user, ms)) return false;
    // true: the report is from an agent.
    return listPossiblePlaces(this.#core, user.regions, [{ pop, ms }], true) !== null;
  }

  #listEndpoints(key: string): readonly string[] {
    return this.#core.loadTable.users.get(key) ?? [];
  }

  #listPops(key: string): readonly string[] {
    const { at, endpoints } = this.#core.endpoints;
    const pops = this.#listEndpoints(key).flatMap(
      (id) => endpoints[at.get(id) ?? -1]?.pop.id ?? [],
    );
    return [...new Set(pops)];
  }
}

function createAgent(now: number): AgentState {
  return {
    heardAt: now,
    measuredAt: Number.NaN,
    fault: null,
    quietSince: now,
    networks: new Set(),
    suspicion: "",
  };
}

/** Returns a fault that holds whether or not the machine has clients; null if there is none. */
function findFault(figures: LoadFigures, pops: readonly string[]): string | null {
  const { latencies, latencyProblem } = figures;
  // `mayBeIdle` is false if a lack of clients cannot explain the agent's problem.
  if (latencyProblem?.mayBeIdle === false) return cleanReason(latencyProblem.reason);
  if (latencies === undefined) return null;

  if (pops.length > 1)
    return `one agent answers for endpoints at ${pops[0]} and ${pops[1]}, so its latencies belong to no POP: give each POP its own`;

  const aheadMs = latencies.at - Date.now();
  if (Math.abs(aheadMs) <= REPORT_AGE_MAX_MS) return null;
  const minutes = Math.round(Math.abs(aheadMs) / 60_000);
  return `its measurements are ignored, because they are dated ${minutes} minutes ${aheadMs > 0 ? "ahead" : "ago"}: check the clocks of both machines`;
}

function noteFault(agent: AgentState, reason: string, isNew: boolean, now: number): void {
  agent.fault ??= { reason, count: 0, since: now };
  agent.fault.reason = reason;
  if (isNew) agent.fault.count += 1;
  agent.quietSince = now;
}

function describeTrouble({ fault, quietSince, suspicion }: AgentState, now: number): string | null {
  if (fault !== null)
    return fault.count >= FAULT.count || now >= fault.since + FAULT.ms ? fault.reason : null;
  return now >= quietSince + EXPECTED.ms ? `clients are sent there, but ${suspicion}` : null;
}

/** Cuts the text and removes control characters, since it may quote the output of any program. */
function cleanReason(reason: string): string {
  return reason.slice(0, REASON_MAX).replace(/\p{C}/gu, " ");
}
