// SPDX-License-Identifier: Apache-2.0
/**
 * Converts a resolved gdnsd resource to the steering form that all importers share
 * (src/steering/translate/form.ts). The input, `Lines`, has a list of stages in failover order for
 * each row (location) of the map. A stage is a set of addresses that serve together. The output is
 * a route, which has a list of tiers for each row. A stage becomes a tier that is a record set, and
 * a resource that another one refers to becomes a tier that is a nested route.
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
import { findWrittenPop, NOWHERE } from "../../../steering/translate/ids.ts";
import { type Draft, note, type Place } from "../draft.ts";
import { keepsFamiliesTogether } from "./families.ts";
import type { GdnsdMap, Point } from "./maps.ts";
import { type Lines, NOBODY, type Stage } from "./sets.ts";
import { isEmpty } from "./stages.ts";

/** The parameters of a DYNA or DYNC record. */
export interface SteerRequest {
  /** `plugin!resource`. */
  readonly source: string;
  /** Bounds of the TTL, seconds. */
  readonly ttlMax: number;
  readonly ttlMin: number;
  /** Whether clients are located by their client subnet (ECS). */
  readonly clientSubnet: boolean;
}

export type Steering = Omit<SteeredName, "at" | "owner">;

export function convertResourceToSteering(
  draft: Draft,
  request: SteerRequest,
  lines: Lines,
): Steering {
  const { source, ttlMax, ttlMin, clientSubnet } = request;
  const { usable, names: answersWithNames } = keepOneKind(draft, request, lines);
  noteThresholdWithoutFallback(draft, source, lines.at, usable);
  const stages = [...usable.values()].flat();
  // A stage's `ttlSecs` is the time that gdnsd needs to notice its failure.
  const shortestTtlSecs = stages.reduce((least, { ttlSecs }) => Math.min(least, ttlSecs), ttlMax);

  return {
    types: answersWithNames ? ["CNAME"] : ["A", "AAAA"],
    route: buildRoute(draft, request, lines, usable),
    ...(lines.map !== null && { geography: lines.map.id }),
    ttlSecs: Math.max(shortestTtlSecs, ttlMin),
    ttlDegradedSecs: ttlMin,
    byResolver: !clientSubnet || lines.map?.byResolver === true,
  };
}

/**
 * Builds the route of a resource from `usable`, its rows after `keepOneKind`. It recurses for each
 * referenced resource that gets a policy of its own.
 */
function buildRoute(draft: Draft, request: SteerRequest, lines: Lines, usable: Rows): Route {
  const { source, ttlMax } = request;
  // The route of each referenced resource; null if its stages are inlined as record sets.
  const nestedRoutes = new Map<Stage["from"], Route | null>();
  const recordSets = new Map<Stage, RecordSet>();

  // `from` is the referenced resource that the stage comes from, if any. All stages of a nested
  // resource convert to the same route.
  const convertStage = (stage: Stage): Tier => {
    const { from } = stage;
    if (!nestedRoutes.has(from)) {
      const isNested = from !== undefined && getsOwnPolicy(from, lines, usable);
      const route =
        isNested &&
        buildRoute(draft, { ...request, source: from.source }, from.lines, from.lines.rows);
      nestedRoutes.set(from, route || null);
    }

    if (nestedRoutes.get(from) === null && !recordSets.has(stage))
      recordSets.set(stage, stageToRecordSet(stage));
    return nestedRoutes.get(from) ?? recordSets.get(stage)!;
  };

  const rows = new Map(
    [...usable].map(([location, list]) => {
      const tiers = cutAtEmptyStage(draft, source, lines.at, list).map(convertStage);
      // The set reduces the repeats of a nested route to one tier.
      return [location, [...new Set(tiers)]];
    }),
  );

  // The name is the part after `!`. Only the plugin null has none.
  const [, name = NOBODY.name] = source.split(/!(.*)/s);
  return {
    /**
     * The first free id is used. The second serves a record with the same resource and another TTL.
     */
    ids: [name, `${name}-${ttlMax}`],
    rows,
    isTogether:
      lines.together && keepsFamiliesTogether(draft, source, lines, [...recordSets.keys()]),
    skipsNearest: lines.skip === true,
  };
}

/**
 * Whether a resource that another one refers to gets a policy of its own. It must have the same
 * map, none of its stages may have been left out, and it must answer all clients, who would
 * otherwise fall through to the next tier.
 */
function getsOwnPolicy(from: NonNullable<Stage["from"]>, { map }: Lines, usable: Rows): boolean {
  if (from.lines.map !== null && from.lines.map !== map) return false;
  // In each row, the resource is either not used, or used with all its stages, none of them empty.
  return [...usable].every(([location, list]) => {
    const allStages = from.lines.rows.get(location) ?? from.lines.rows.get("default")!;
    const keptStages = list.filter((stage) => stage.from === from);
    return (
      keptStages.length === 0 ||
      (keptStages.length === allStages.length && !keptStages.some(isEmpty))
    );
  });
}

/**
 * Cuts a list at its first empty stage. In gdnsd an empty list of datacenters counts as up, so its
 * clients get no address (G3).
 */
function cutAtEmptyStage(draft: Draft, source: string, at: Place, list: readonly Stage[]) {
  const end = list.findIndex(isEmpty);
  const text =
    "when their datacenters are down, some clients get no answer from gdnsd, but get one from Azimuth";
  if (end > 0) note(draft, at, `${source}: ${text}`);
  return end < 0 ? list : list.slice(0, end);
}

const CHOICES = { all: "all", each: "each", one: "random" } as const;

function stageToRecordSet({ name, place, members, choice, probes, minUpRatio }: Stage): RecordSet {
  // A datacenter becomes a POP of the same name, so that it can be drained as a whole. `site` is
  // the member's own datacenter, or else that of the stage.
  const convertMember = ({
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
    members: members.map(convertMember),
    choice: CHOICES[choice],
    /** Members have their own datacenter only in a stage that was merged by distance. */
    isNearest: members.some((member) => member.place !== undefined),
    checks: probes,
    ...(minUpRatio !== undefined && { minUpRatio }),
  };
}

/**
 * Notes `up_thresh` on a stage without a fallback. There gdnsd answers with all addresses when too
 * few are up.
 */
function noteThresholdWithoutFallback(draft: Draft, source: string, at: Place, usable: Rows): void {
  const hasNoFallback = [...usable.values()].some(
    (list) => list.length === 1 && list[0]!.minUpRatio !== undefined,
  );
  const text = "with fewer addresses up than up_thresh asks for, gdnsd answers with all of them";
  if (hasNoFallback) note(draft, at, `${source}: ${text}, Azimuth with those that are up`);
}

type Rows = Lines["rows"];

interface Kind {
  /** The rows, without the stages of the other kind. */
  readonly usable: Rows;
  /** Answers are names, and not addresses. */
  readonly names: boolean;
}

/**
 * Keeps either the stages with addresses or those with CNAME targets, whichever begin more rows
 * (G2).
 */
function keepOneKind(draft: Draft, request: SteerRequest, lines: Lines): Kind {
  const { rows } = lines;
  const isName = ({ members }: Stage): boolean =>
    members.some((member) => member.target !== undefined);
  const firstStages = [...rows.values()].flatMap(
    (list) => list.find((stage) => !isEmpty(stage)) ?? [],
  );
  // CNAME targets need a strict majority; in a tie, addresses win.
  const names = firstStages.filter(isName).length * 2 > firstStages.length;

  const fits = (stage: Stage): boolean => isEmpty(stage) || isName(stage) === names;
  const lost = [...rows.values()].flat().filter((stage) => !fits(stage));
  if (lost.length === 0) return { usable: rows, names };

  const lostAnswers = lost.flatMap(({ members }) =>
    members.flatMap(({ v4, v6, target }) => target ?? v4 ?? v6 ?? []),
  );
  const text = "a steered name has addresses or a CNAME, not both";
  note(
    draft,
    lines.at,
    `${request.source}: ${[...new Set(lostAnswers)].join(", ")} left out: ${text}`,
  );

  const usable = [...rows].map(([location, list]): [string, readonly Stage[]] => [
    location,
    list.filter(fits),
  ]);
  // A row that has lost all its stages is removed, so that the enclosing location applies.
  const keptRows = usable.filter(
    ([location, list]) => list.length > 0 || rows.get(location)!.length === 0,
  );
  const hasDefault = keptRows.some(([location]) => location === "default");
  // If the default row was removed, the first remaining row with stages takes its place.
  if (!hasDefault) keptRows.unshift(["default", keptRows.find(([, list]) => list.length > 0)![1]]);

  return { usable: new Map(keptRows), names };
}

/** Gives the POPs the coordinates that maps have for their datacenters. */
export function placePops(draft: Draft, maps: readonly GdnsdMap[]): void {
  const { pops } = draft.steering;
  for (const { at, points } of maps) {
    for (const [place, point] of points) {
      const id = findWrittenPop(draft.steering, place);
      if (id === undefined) continue;
      const { latitude, longitude } = pops.get(id) as Point;
      const isUnplaced = latitude === NOWHERE.latitude && longitude === NOWHERE.longitude;
      if (isUnplaced) pops.set(id, point);
      else if (latitude !== point.latitude || longitude !== point.longitude) {
        const text = `another map has different coordinates for ${place}; they are used for this map too`;
        note(draft, at, text);
      }
    }
  }
}
