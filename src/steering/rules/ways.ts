// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the "way", or level of health, of each member of a group in each address family, and the
 * best way of the group. strength.ts explains which ways serve.
 */

import { PLAN_FAMILIES } from "../../base/layout/limits.ts";
import type { HealthStatus } from "../health/types.ts";
import { type EndpointIndex, findEndpointFamilies } from "./endpoints.ts";
import type { Group } from "./groups.ts";

/**
 * The health of an endpoint. `EndpointVerdict` of src/steering/health has this shape, and uses the
 * same clock.
 */
export interface EndpointFact {
  readonly status: HealthStatus;
  /** By address family; null if it has none, or is judged as a whole. */
  readonly v4: HealthStatus | null;
  readonly v6: HealthStatus | null;
  /** When one of its families last came up after being down. Null if none ever did. */
  readonly recoveredAt: number | null;
  /** When it began to serve again after having no clients. Null if it never did. */
  readonly returnedAt: number | null;
  /** Probes have begun to fail, but not often enough to change its status. */
  readonly suspect: boolean;
  /** Since when it is up. Absent if it is not probed. */
  readonly upSince?: number;
  /** When it leaves service by its schedule. Absent if it never does. */
  readonly endsAt?: number;
  /** A gradual drain: its weight falls during `ms`, starting at `from`. */
  readonly leaving?: { readonly from: number; readonly ms: number };
  /** The duration of its slow start. By default that of the policy. */
  readonly returnMs?: number;
  /**
   * Families in which it is down or leaving but keeps its clients, as long as no endpoint of its
   * group is up.
   */
  readonly lingers?: number;
  /**
   * By place (a name for regions): the families in which it is down there, although it serves
   * elsewhere.
   */
  readonly downFor?: Readonly<Record<string, { readonly families: number }>>;
  /** Its source is adding or removing it, so `minUpRatio` does not count it as failed. */
  readonly phase?: "starting" | "leaving";
  /** It has never been up, so `minUpRatio` does not count it as failed either. */
  readonly isNew?: true;
  /** What an operator has decided instead of the probes. */
  readonly forced: { readonly state: string } | null;
}

/**
 * The level of each status, the best first. Members that are down answer only under the all-down
 * rule.
 */
export const ways = {
  up: 0,
  degraded: 0,
  unknown: 1,
  draining: 2,
  down: 3,
} as const satisfies Record<HealthStatus, number>;
export const WAYS = 4;
/** Between up and unknown: a lingering endpoint serves as if it were up, if none of the group is. */
const LINGERING = 0.5;
/** Worse than down: the endpoint works in no other family either. */
const DEAD = 3.5;

/** A drained endpoint works, and keeps serving a family that no other endpoint has. */
function isWorking(status: HealthStatus | null): boolean {
  return status === "up" || status === "draining";
}

/** `findMemberWay` for an endpoint index and a family number. */
export type WayOf = (endpoint: number, kind: number) => number;

/**
 * The way of an endpoint in family number `kind` (0 is IPv4, 1 is IPv6, 2 other records). It is a
 * value of `ways`, LINGERING or DEAD; -1 if it must not answer in the family.
 */
export function findMemberWay(
  index: EndpointIndex,
  fact: EndpointFact,
  endpoint: number,
  kind: number,
): number {
  const hasFamily = ((findEndpointFamilies(index.endpoints[endpoint]!.endpoint) >> kind) & 1) !== 0;
  if (!hasFamily) return -1;

  const { v4, v6, forced, lingers = 0 } = fact;
  if (((lingers >> kind) & 1) !== 0) return LINGERING;

  const way = ways[findFamilyStatus(fact, kind)];
  if (way !== ways.down) return way;
  if (forced?.state === "down") return -1;
  return isWorking(v4) || isWorking(v6) ? way : DEAD;
}

/**
 * The status in family number `kind`, or else that of the whole endpoint, which is up during a
 * gradual drain.
 */
function findFamilyStatus({ status, v4, v6, leaving }: EndpointFact, kind: number): HealthStatus {
  const wholeStatus = leaving === undefined ? status : "up";
  if (kind === 0) return v4 ?? wholeStatus;
  if (kind === 1) return v6 ?? wholeStatus;
  return wholeStatus;
}

/** By family number: the best way of any member; -1 if none answers in it. */
export function findBestWays(group: Group, wayOf: WayOf): readonly number[] {
  return Array.from({ length: PLAN_FAMILIES }, (_, kind) =>
    group.endpoints.reduce((way, endpoint) => betterWay(way, wayOf(endpoint, kind)), -1),
  );
}

/** The flags of the families whose best way passes the test. */
export function selectFamilies(
  bestWays: readonly number[],
  test: (way: number, kind: number) => boolean,
): number {
  let flags = 0;
  for (let kind = 0; kind < bestWays.length; kind += 1) {
    if (test(bestWays[kind]!, kind)) flags |= 1 << kind;
  }
  return flags;
}

/** -1 stands for no way at all. */
function betterWay(a: number, b: number): number {
  if (b < 0) return a;
  if (a < 0) return b;
  return Math.min(a, b);
}
