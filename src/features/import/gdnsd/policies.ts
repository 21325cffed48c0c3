// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the stages of a resource to the form that all importers share. A stage is a record set,
 * and a resource that another one refers to is a route within a route.
 *
 * Invariants
 *   G1  A client gets addresses of the datacenters in its row only, as in gdnsd.
 *   G2  A policy gives addresses or names, not both. If gdnsd has both, the kind with which more
 *       rows begin is kept.
 *   G3  Clients that get no address from gdnsd get none here.
 */

import type {
  Member,
  RecordSet,
  Route,
  SteeredName,
  Tier,
} from "../../../steering/translate/form.ts";
import { NOWHERE, writtenPop } from "../../../steering/translate/ids.ts";
import { type Draft, note, type Place } from "../draft.ts";
import { isTogether } from "./families.ts";
import type { GdnsdMap, Point } from "./maps.ts";
import { type Lines, NOBODY, type Stage } from "./sets.ts";
import { isEmpty } from "./stages.ts";

/** What the records of a zone ask for. */
export interface SteerRequest {
  /** `plugin!resource`. */
  readonly source: string;
  /** Bounds of the TTL, seconds. */
  readonly ttlMax: number;
  readonly ttlMin: number;
  /** Whether clients are placed by their client subnet. */
  readonly clientSubnet: boolean;
}

export type Steering = Omit<SteeredName, "at" | "owner">;

export function steeringOf(draft: Draft, request: SteerRequest, lines: Lines): Steering {
  const { source, ttlMax, ttlMin, clientSubnet } = request;
  const { usable, names } = oneKind(draft, request, lines);
  noteAlone(draft, source, lines.at, usable);
  const stages = [...usable.values()].flat();
  const soon = stages.reduce((least, { ttlSecs }) => Math.min(least, ttlSecs), ttlMax);
  return {
    types: names ? ["CNAME"] : ["A", "AAAA"],
    route: routeOf(draft, request, lines, usable),
    ...(lines.map !== null && { geography: lines.map.id }),
    ttlSecs: Math.max(soon, ttlMin),
    ttlDegradedSecs: ttlMin,
    byResolver: !clientSubnet || lines.map?.byResolver === true,
  };
}

function routeOf(draft: Draft, request: SteerRequest, lines: Lines, usable: Rows): Route {
  const { source, ttlMax } = request;
  const named = new Map<Stage["from"], Route | null>();
  const own = new Map<Stage, RecordSet>();
  const tierOf = (stage: Stage): Tier => {
    const { from } = stage;
    if (!named.has(from)) {
      const inner = from !== undefined && isNamed(from, lines, usable);
      const route =
        inner && routeOf(draft, { ...request, source: from.source }, from.lines, from.lines.rows);
      named.set(from, route || null);
    }
    if (named.get(from) === null && !own.has(stage)) own.set(stage, setOf(stage));
    return named.get(from) ?? own.get(stage)!;
  };
  const rows = new Map(
    [...usable].map(([location, list]) => {
      const tiers = untilEmpty(draft, source, lines.at, list).map(tierOf);
      return [location, [...new Set(tiers)]];
    }),
  );
  const [, name = NOBODY.name] = source.split(/!(.*)/s);
  return {
    ids: [name, `${name}-${ttlMax}`],
    rows,
    isTogether: lines.together && isTogether(draft, source, lines, [...own.keys()]),
    skipsNearest: lines.skip === true,
  };
}

/**
 * Whether a resource that another one refers to gets a policy of its own. It must have the same map,
 * nothing of it may have been left out, and it must answer all clients: else they would get the next tier.
 */
function isNamed(from: NonNullable<Stage["from"]>, { map }: Lines, usable: Rows): boolean {
  if (from.lines.map !== null && from.lines.map !== map) return false;
  return [...usable].every(([location, list]) => {
    const own = from.lines.rows.get(location) ?? from.lines.rows.get("default")!;
    const found = list.filter((stage) => stage.from === from);
    return found.length === 0 || (found.length === own.length && !found.some(isEmpty));
  });
}

/** G3: in gdnsd an empty list of datacenters is up, so nothing after it serves. */
function untilEmpty(draft: Draft, source: string, at: Place, list: readonly Stage[]) {
  const end = list.findIndex(isEmpty);
  const text =
    "when their datacenters are down, some clients get no answer from gdnsd, but get one from Azimuth";
  if (end > 0) note(draft, at, `${source}: ${text}`);
  return end < 0 ? list : list.slice(0, end);
}

const CHOICES = { all: "all", each: "each", one: "random" } as const;

function setOf({ name, place, members, choice, probes, minUpRatio }: Stage): RecordSet {
  // A datacenter is a POP of its name, so that it can be drained as a whole.
  const memberOf = ({
    down,
    place: site = place ?? undefined,
    ...rest
  }: Stage["members"][number]): Member => ({
    ...rest,
    isDown: down,
    ...(site !== undefined && { site: { name: site } }),
  });
  return {
    ids: [place === null || name.includes(place) ? name : `${name}-${place}`],
    policyId: name,
    members: members.map(memberOf),
    choice: CHOICES[choice],
    isNearest: members.some((one) => one.place !== undefined),
    checks: probes,
    ...(minUpRatio !== undefined && { minUpRatio }),
  };
}

/** A threshold decides when the next datacenter serves; if there is none, gdnsd has another use for it. */
function noteAlone(draft: Draft, source: string, at: Place, usable: Rows): void {
  const isAlone = [...usable.values()].some(
    (list) => list.length === 1 && list[0]!.minUpRatio !== undefined,
  );
  const text = "with fewer addresses up than up_thresh asks for, gdnsd answers with all of them";
  if (isAlone) note(draft, at, `${source}: ${text}, Azimuth with those that are up`);
}

type Rows = Lines["rows"];

interface Kind {
  readonly usable: Rows;
  /** Answers are names, and not addresses. */
  readonly names: boolean;
}

/** G2. */
function oneKind(draft: Draft, request: SteerRequest, lines: Lines): Kind {
  const { rows } = lines;
  const isName = ({ members }: Stage): boolean => members.some((one) => one.target !== undefined);
  const first = [...rows.values()].flatMap((list) => list.find((one) => !isEmpty(one)) ?? []);
  const names = first.filter(isName).length * 2 > first.length;
  const fits = (stage: Stage): boolean => isEmpty(stage) || isName(stage) === names;
  const lost = [...rows.values()].flat().filter((stage) => !fits(stage));
  if (lost.length === 0) return { usable: rows, names };
  const left = lost.flatMap(({ members }) =>
    members.flatMap(({ v4, v6, target }) => target ?? v4 ?? v6 ?? []),
  );
  const text = "a steered name has addresses or a CNAME, not both";
  note(draft, lines.at, `${request.source}: ${[...new Set(left)].join(", ")} left out: ${text}`);
  const usable = [...rows].map(([location, list]): [string, readonly Stage[]] => [
    location,
    list.filter(fits),
  ]);
  // A row that had nothing else is served as the one around it.
  const full = usable.filter(
    ([location, list]) => list.length > 0 || rows.get(location)!.length === 0,
  );
  const usual = full.some(([location]) => location === "default");
  if (!usual) full.unshift(["default", full.find(([, list]) => list.length > 0)![1]]);
  return { usable: new Map(full), names };
}

/** Gives the POPs the coordinates that maps have for their datacenters. */
export function placePops(draft: Draft, maps: readonly GdnsdMap[]): void {
  const { pops } = draft.steering;
  for (const { at, points } of maps) {
    for (const [place, point] of points) {
      const id = writtenPop(draft.steering, place);
      if (id === undefined) continue;
      const { latitude, longitude } = pops.get(id) as Point;
      const isNew = latitude === NOWHERE.latitude && longitude === NOWHERE.longitude;
      if (isNew) pops.set(id, point);
      else if (latitude !== point.latitude || longitude !== point.longitude) {
        const text = `another map has different coordinates for ${place}; they are used for this map too`;
        note(draft, at, text);
      }
    }
  }
}
