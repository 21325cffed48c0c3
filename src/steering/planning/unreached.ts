// SPDX-License-Identifier: Apache-2.0
/**
 * Marks the endpoints that browsers of a region cannot reach (reachability.ts) as down for that region.
 *
 * Invariants
 *   U1  An endpoint by name is a CDN or a balancer, which fails independently of the machines at its POP. It
 *       goes by reports about itself. Those about its POP count only if that has no other kind of endpoint.
 *   U2  Regions cannot differ in the members of a group (places.ts). So the endpoints of a pool at a POP are
 *       left out only if none of them is reached.
 */
import { plainId } from "../../base/common/staged-id.ts";
import { PLAN_FAMILIES } from "../../base/layout/limits.ts";
import { downForOf, downForText } from "../health/endpoint-status.ts";
import { browsersPlace, type EndpointVerdict, type PlaceDown } from "../health/verdict.ts";
import { type EndpointIndex, type IndexedEndpoint } from "../rules/endpoints.ts";
import type { Pair } from "./reachability.ts";

export interface Unreached extends Pair {
  /** Null: all pools. */
  readonly pools: readonly string[] | null;
}

/** The indices of the endpoints that each destination stands for. */
type Destinations = ReadonlyMap<string, readonly number[]>;

/** By endpoint index. */
type Marks = ReadonlyMap<number, Readonly<Record<string, PlaceDown>>>;

const DOWN: PlaceDown = { families: 2 ** PLAN_FAMILIES - 1, servers: [] };

const destinations = new WeakMap<EndpointIndex, Destinations>();
const marks = new WeakMap<EndpointIndex, { of: readonly Unreached[]; marks: Marks }>();

export function indexDestinations(index: EndpointIndex): Destinations {
  const known = destinations.get(index);
  if (known !== undefined) return known;
  const names = index.endpoints.map((one) => nameOf(index.endpoints[one.parent ?? -1] ?? one));
  const found = new Map<string, readonly number[]>();
  const indices = [...names.keys()];
  for (const [pop, all] of Map.groupBy(indices, (i) => plainId(index.endpoints[i]!.pop.id))) {
    // U1.
    const machines = all.filter((i) => names[i] === null);
    found.set(pop, machines.length > 0 ? machines : all);
  }
  for (const [name, all] of Map.groupBy(indices, (i) => names[i] ?? null)) {
    if (name !== null) found.set(name, all);
  }
  destinations.set(index, found);
  return found;
}

/** `pool/endpoint` of a written endpoint by name; null for all others. No page can list a discovered one. */
function nameOf({ pool, endpoint }: IndexedEndpoint): string | null {
  const { id, from, host, target, v4, v6 } = endpoint;
  if (from !== undefined) return null;
  const isNamed = (host ?? target) !== null && v4 === null && v6 === null;
  return isNamed ? `${plainId(pool)}/${id}` : null;
}

/** `verdicts` by endpoint index. */
export function judgeUnreached(
  index: EndpointIndex,
  unreached: readonly Unreached[],
  verdicts: readonly EndpointVerdict[],
): readonly EndpointVerdict[] {
  if (unreached.length === 0) return verdicts;
  const judged = [...verdicts];
  for (const [i, places] of knownMarks(index, unreached)) {
    const verdict = verdicts[i]!;
    if (verdict.status === "down" && verdict.lingers === undefined) continue;
    const downFor = { ...verdict.downFor, ...places };
    const isWell = verdict.status === "up" || verdict.downFor !== undefined;
    judged[i] = {
      ...verdict,
      status: verdict.status === "up" ? "degraded" : verdict.status,
      reason: isWell ? downForText(downForOf({ downFor })) : verdict.reason,
      downFor,
    };
  }
  return judged;
}

/** U2: those that stay in service, in all their pools. */
export function inseparable(
  index: EndpointIndex,
  unreached: readonly Unreached[],
): readonly Pair[] {
  if (unreached.length === 0) return [];
  const marked = knownMarks(index, unreached);
  return unreached.filter((one) => {
    const lost = lostBy(index, one);
    return lost.length > 0 && lost.every((i) => !marked.get(i)?.[browsersPlace(one.region)]);
  });
}

function knownMarks(index: EndpointIndex, unreached: readonly Unreached[]): Marks {
  if (marks.get(index)?.of !== unreached) {
    marks.set(index, { of: unreached, marks: marksOf(index, unreached) });
  }
  return marks.get(index)!.marks;
}

function lostBy(index: EndpointIndex, { destination, pools }: Unreached): readonly number[] {
  return (indexDestinations(index).get(destination) ?? []).filter(
    (i) => pools?.includes(plainId(index.endpoints[i]!.pool)) ?? true,
  );
}

function marksOf(index: EndpointIndex, unreached: readonly Unreached[]): Marks {
  const found = new Map<number, Record<string, PlaceDown>>();
  for (const [region, own] of Map.groupBy(unreached, (one) => one.region)) {
    const lost = new Set(own.flatMap((one) => lostBy(index, one)));
    for (const pool of new Set(lost.values().map((i) => index.endpoints[i]!.pool))) {
      const { service, standby } = index.pools.get(pool)!;
      // U2.
      const sites = [...service, ...standby].filter((site) =>
        site.endpoints.every((i) => lost.has(i)),
      );
      for (const i of sites.flatMap((site) => site.endpoints)) {
        found.set(i, { ...found.get(i), [browsersPlace(region)]: DOWN });
      }
    }
  }
  return found;
}
