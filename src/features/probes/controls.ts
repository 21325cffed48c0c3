// SPDX-License-Identifier: Apache-2.0
/**
 * Asks the control targets: addresses in other networks, which a server with a healthy connection always
 * reaches (`node.controls`). Most outages that only one server sees are its own.
 *
 * Invariants
 *   C1  While half or more of the control targets of an address family fail, the prober judges no
 *       endpoint of this family, whatever its probes find.
 *   C2  The failure of an endpoint counts only if the control targets were asked after its round had
 *       begun. Otherwise all endpoints would be down before the prober noticed that it is cut off.
 *   C3  They are asked every ROUND_MS, and for C2 in between, but never more often than every GAP_MS:
 *       they belong to others.
 */
import { addressWithPort } from "../../steering/health/targets.ts";
import type { ControlStatus, ControlTarget, ProbeTarget } from "../../steering/health/types.ts";
import type { ProbeResult } from "../../steering/plugins/probe.ts";

type Family = ProbeTarget["family"];

export interface Controls {
  /** Whether enough of them answered when they were last asked. */
  reaches(family: Family): boolean;
  /** The same by a round that has begun at `since` or later. */
  reachesSince(family: Family, since: number): Promise<boolean>;
  /** As each was found last. */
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
  readonly reached: Promise<boolean>;
}

interface Way {
  readonly targets: readonly ProbeTarget[];
  last: Round | null;
  /** The next one, if somebody waits for it. */
  next: Promise<Round> | null;
  reaches: boolean;
  /** When the round with this result began: the next ones may begin before it has ended. */
  reachedAt: number;
}

export function createControls(options: ControlsOptions): Controls {
  const { run, now, later } = options;
  const found = new Map<string, ControlStatus>();
  const wayOf = (family: Family): Way => {
    const targets = options.targets.filter((one) => one.family === family).map(probeTarget);
    return { targets, last: null, next: null, reaches: true, reachedAt: Number.NEGATIVE_INFINITY };
  };
  const ways = { 4: wayOf(4), 6: wayOf(6) };
  const isReached = async (target: ProbeTarget): Promise<boolean> => {
    for (let tries = 1; ; tries += 1) {
      const { passed, reason } = await run(target);
      if (!passed && tries < TRIES) continue;
      const { family } = target;
      found.set(target.key, { address: addressWithPort(target), family, passed, reason });
      return passed;
    }
  };
  const begin = (way: Way): Round => {
    const { length } = way.targets;
    const reached = new Promise<boolean>((decide) => {
      const counts = { passed: 0, failed: 0 };
      for (const target of way.targets) {
        void isReached(target).then((passed) => {
          counts[passed ? "passed" : "failed"] += 1;
          // As soon as it is certain: a dead one delays nothing.
          if (counts.passed * 2 > length) decide(true);
          else if (counts.failed * 2 >= length) decide(false);
        });
      }
    });
    const round = { begunAt: now(), reached };
    way.last = round;
    void reached.then((reaches) => {
      if (round.begunAt < way.reachedAt) return;
      way.reaches = reaches;
      way.reachedAt = round.begunAt;
    });
    return round;
  };
  const beginSoon = (way: Way): Promise<Round> => {
    way.next ??= new Promise((begun) => {
      const sinceMs = now() - (way.last?.begunAt ?? Number.NEGATIVE_INFINITY);
      later(Math.max(0, GAP_MS - sinceMs), () => {
        way.next = null;
        begun(begin(way));
      });
    });
    return way.next;
  };
  const repeat = (way: Way): void => {
    void beginSoon(way);
    later(ROUND_MS, () => repeat(way));
  };
  for (const way of Object.values(ways)) if (way.targets.length > 0) repeat(way);
  return {
    reaches: (family) => ways[family].reaches,
    async reachesSince(family, since) {
      const way = ways[family];
      if (way.targets.length === 0) return true;
      const isFresh = way.last !== null && way.last.begunAt >= since;
      return (isFresh ? way.last! : await beginSoon(way)).reached;
    },
    statuses: () => [...found.values()],
  };
}

function probeTarget({ address, port, family }: ControlTarget): ProbeTarget {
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
