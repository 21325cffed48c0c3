// SPDX-License-Identifier: Apache-2.0
/**
 * Marks the endpoints that browsers of a region cannot reach (reachability.ts) as down for that region.
 *
 * Invariants
 *   U1  An endpoint with a host name is a CDN or a balancer, which fails independently of the
 *       machines at its POP. Only reports about itself apply to it. Those about its POP apply only
 *       if the POP has no other kind of endpoint.
 *   U2  Regions cannot differ in the members of a group (places.ts). So the endpoints of a pool at a POP are
 *       left out only if none of them is reached.
 */
import { plainId } from "../../base/common/staged-id.ts";
import { PLAN_FAMILIES } from "../../base/layout/limits.ts";
import { downForText, listRegionalOutages } from "../health/endpoint-status.ts";
import { browsersPlace, type EndpointVerdict, type PlaceDown } from "../health/verdict.ts";
import { type EndpointIndex, type IndexedEndpoint } from "../rules/endpoints.ts";
import type { Pair } from "./reachability.ts";

export interface Unreached extends Pair {
  /** The pools that it applies to. Null for all. */
  readonly pools: readonly string[] | null;
}

/** By destination (a POP, or an endpoint with a host name): the indices of its endpoints. */
type Destinations = ReadonlyMap<string, readonly number[]>;

/** By endpoint index and place: the outages that browsers report. */
type Marks = ReadonlyMap<number, Readonly<Record<string, PlaceDown>>>;

/** Down in all families. No server has reported it. */
const DOWN: PlaceDown = { families: 2 ** PLAN_FAMILIES - 1, servers: [] };

const destinations = new WeakMap<EndpointIndex, Destinations>();
const marks = new WeakMap<EndpointIndex, { of: readonly Unreached[]; marks: Marks }>();

/** Returns the endpoints that each destination stands for. The result is cached. */
export function indexDestinations(index: EndpointIndex): Destinations {
  const cached = destinations.get(index);
  if (cached !== undefined) return cached;

  // An address that a host name resolved to has the name of its host endpoint (`parent`).
  const names = index.endpoints.map((endpoint) =>
    findDestinationName(index.endpoints[endpoint.parent ?? -1] ?? endpoint),
  );
  const byDestination = new Map<string, readonly number[]>();
  const indices = [...names.keys()];
  for (const [pop, popEndpoints] of Map.groupBy(indices, (i) =>
    plainId(index.endpoints[i]!.pop.id),
  )) {
    // A POP covers its named endpoints only if it has no others (U1).
    const machines = popEndpoints.filter((i) => names[i] === null);
    byDestination.set(pop, machines.length > 0 ? machines : popEndpoints);
  }

  for (const [name, namedEndpoints] of Map.groupBy(indices, (i) => names[i] ?? null)) {
    if (name !== null) byDestination.set(name, namedEndpoints);
  }

  destinations.set(index, byDestination);
  return byDestination;
}

/**
 * `pool/endpoint` of a configured endpoint with a host name, and null for all others. A web page
 * cannot list a discovered one.
 */
function findDestinationName({ pool, endpoint }: IndexedEndpoint): string | null {
  const { id, from, host, target, v4, v6 } = endpoint;
  if (from !== undefined) return null;
  const isNamed = (host ?? target) !== null && v4 === null && v6 === null;
  return isNamed ? `${plainId(pool)}/${id}` : null;
}

/**
 * Adds the regions that cannot reach an endpoint to its verdict. `verdicts` are by endpoint index.
 */
export function judgeUnreached(
  index: EndpointIndex,
  unreached: readonly Unreached[],
  verdicts: readonly EndpointVerdict[],
): readonly EndpointVerdict[] {
  if (unreached.length === 0) return verdicts;

  const judged = [...verdicts];
  for (const [i, places] of findMarks(index, unreached)) {
    const verdict = verdicts[i]!;
    // An endpoint that is down everywhere needs no mark, unless it may still have clients
    // (`lingers`).
    if (verdict.status === "down" && verdict.lingers === undefined) continue;

    const downFor = { ...verdict.downFor, ...places };
    // The reason is replaced unless it describes a fault that is not regional.
    const hasNoOtherFault = verdict.status === "up" || verdict.downFor !== undefined;
    judged[i] = {
      ...verdict,
      status: verdict.status === "up" ? "degraded" : verdict.status,
      reason: hasNoOtherFault ? downForText(listRegionalOutages({ downFor })) : verdict.reason,
      downFor,
    };
  }
  return judged;
}

/**
 * Lists the unreached destinations that stay in service anyway, because they share each of their
 * groups with a reached endpoint (U2).
 */
export function listInseparablePairs(
  index: EndpointIndex,
  unreached: readonly Unreached[],
): readonly Pair[] {
  if (unreached.length === 0) return [];
  const marked = findMarks(index, unreached);
  return unreached.filter((pair) => {
    const lost = listUnreachedEndpoints(index, pair);
    return lost.length > 0 && lost.every((i) => !marked.get(i)?.[browsersPlace(pair.region)]);
  });
}

function findMarks(index: EndpointIndex, unreached: readonly Unreached[]): Marks {
  if (marks.get(index)?.of !== unreached) {
    marks.set(index, { of: unreached, marks: computeMarks(index, unreached) });
  }
  return marks.get(index)!.marks;
}

function listUnreachedEndpoints(
  index: EndpointIndex,
  { destination, pools }: Unreached,
): readonly number[] {
  return (indexDestinations(index).get(destination) ?? []).filter(
    (i) => pools?.includes(plainId(index.endpoints[i]!.pool)) ?? true,
  );
}

function computeMarks(index: EndpointIndex, unreached: readonly Unreached[]): Marks {
  const byEndpoint = new Map<number, Record<string, PlaceDown>>();
  for (const [region, pairs] of Map.groupBy(unreached, (pair) => pair.region)) {
    const lost = new Set(pairs.flatMap((pair) => listUnreachedEndpoints(index, pair)));
    for (const pool of new Set(lost.values().map((i) => index.endpoints[i]!.pool))) {
      const { service, standby } = index.pools.get(pool)!;
      // A site is marked only if none of its endpoints is reached (U2).
      const sites = [...service, ...standby].filter((site) =>
        site.endpoints.every((i) => lost.has(i)),
      );
      for (const i of sites.flatMap((site) => site.endpoints)) {
        byEndpoint.set(i, { ...byEndpoint.get(i), [browsersPlace(region)]: DOWN });
      }
    }
  }
  return byEndpoint;
}
