// SPDX-License-Identifier: Apache-2.0
/**
 * Probes the control targets (`node.controls`): addresses in other networks that a server with a
 * working connection always reaches. They distinguish a failed endpoint from a failure of this
 * server's own connection, which causes most outages that only one server sees.
 *
 * Invariants
 *   C1  While half or more of the control targets of an address family fail, the prober gives no
 *       verdict on any endpoint of this family.
 *   C2  The failure of an endpoint counts only if the control targets were probed after its round
 *       had begun. Otherwise all endpoints would be down before the prober noticed that it is cut
 *       off.
 *   C3  Control targets are probed every ROUND_MS, and in between for C2. They belong to third
 *       parties, so it is never more often than every GAP_MS.
 */
import { addressWithPort } from "../../steering/health/targets.ts";
import type { ControlStatus, ControlTarget, ProbeTarget } from "../../steering/health/types.ts";
import type { ProbeResult } from "../../steering/plugins/probe.ts";

type Family = ProbeTarget["family"];

export interface Controls {
  /** Whether more than half of the family's control targets answered in the last round. */
  reaches(family: Family): boolean;
  /** The same for a round that began at `since` or later. It starts one if necessary. */
  reachesSince(family: Family, since: number): Promise<boolean>;
  /** The last result of each control target. */
  statuses(): readonly ControlStatus[];
}

export interface ControlsOptions {
  readonly targets: readonly ControlTarget[];
  readonly run: (target: ProbeTarget) => Promise<ProbeResult>;
  readonly now: () => number;
  /** Calls `fn` once after `delayMs`, unless the prober was stopped. */
  readonly later: (delayMs: number, fn: () => void) => void;
}

export const ROUND_MS = 3000;
const GAP_MS = 1000;
const TIMEOUT_MS = 1000;
/** One lost packet is no failure. */
const TRIES = 2;

interface Round {
  readonly begunAt: number;
  /** Resolves with whether more than half of the targets answered. */
  readonly reached: Promise<boolean>;
}

/** The state of one address family. */
interface FamilyState {
  readonly targets: readonly ProbeTarget[];
  /** The round that was started last. */
  last: Round | null;
  /** The next round, if it is scheduled. */
  next: Promise<Round> | null;
  /** The result of the latest finished round; true before the first. */
  reaches: boolean;
  /**
   * When the round that yielded `reaches` began. Rounds may overlap, and an older one must not
   * overwrite the result.
   */
  reachedAt: number;
}

export function createControls(options: ControlsOptions): Controls {
  const { run, now, later } = options;
  const lastStatuses = new Map<string, ControlStatus>();
  const createFamilyState = (family: Family): FamilyState => {
    const targets = options.targets
      .filter((target) => target.family === family)
      .map(controlToProbeTarget);
    return { targets, last: null, next: null, reaches: true, reachedAt: Number.NEGATIVE_INFINITY };
  };
  const families = { 4: createFamilyState(4), 6: createFamilyState(6) };

  const isReached = async (target: ProbeTarget): Promise<boolean> => {
    for (let tries = 1; ; tries += 1) {
      const { passed, reason } = await run(target);
      if (!passed && tries < TRIES) continue;
      const { family } = target;
      lastStatuses.set(target.key, { address: addressWithPort(target), family, passed, reason });
      return passed;
    }
  };

  const startRound = (state: FamilyState): Round => {
    const { length } = state.targets;
    const reached = new Promise<boolean>((resolve) => {
      const counts = { passed: 0, failed: 0 };
      for (const target of state.targets) {
        void isReached(target).then((passed) => {
          counts[passed ? "passed" : "failed"] += 1;
          // The round is decided as soon as the majority is certain, so a dead target delays
          // nothing.
          if (counts.passed * 2 > length) resolve(true);
          else if (counts.failed * 2 >= length) resolve(false);
        });
      }
    });

    const round = { begunAt: now(), reached };
    state.last = round;
    void reached.then((reaches) => {
      if (round.begunAt < state.reachedAt) return;
      state.reaches = reaches;
      state.reachedAt = round.begunAt;
    });
    return round;
  };

  // Starts a round as soon as GAP_MS has passed since the last. Callers until then share that
  // round.
  const scheduleRound = (state: FamilyState): Promise<Round> => {
    state.next ??= new Promise((resolve) => {
      const sinceMs = now() - (state.last?.begunAt ?? Number.NEGATIVE_INFINITY);
      later(Math.max(0, GAP_MS - sinceMs), () => {
        state.next = null;
        resolve(startRound(state));
      });
    });
    return state.next;
  };

  const repeat = (state: FamilyState): void => {
    void scheduleRound(state);
    later(ROUND_MS, () => repeat(state));
  };

  for (const state of Object.values(families)) if (state.targets.length > 0) repeat(state);

  return {
    reaches: (family) => families[family].reaches,
    async reachesSince(family, since) {
      const state = families[family];
      if (state.targets.length === 0) return true;
      const isFresh = state.last !== null && state.last.begunAt >= since;
      return (isFresh ? state.last! : await scheduleRound(state)).reached;
    },
    statuses: () => [...lastStatuses.values()],
  };
}

function controlToProbeTarget({ address, port, family }: ControlTarget): ProbeTarget {
  return {
    key: `control ${address} ${port}`,
    probe: {
      kind: "tcp",
      port,
      method: "HEAD",
      path: "/",
      host: "",
      statuses: [],
      expect: "",
      service: "",
      verify: false,
      ca: "",
      requestsPerConnection: 1,
      rise: 1,
      fall: 1,
      intervalMs: ROUND_MS,
      timeoutMs: TIMEOUT_MS,
      retries: TRIES - 1,
    },
    address,
    port,
    family,
  };
}
