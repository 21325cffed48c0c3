// SPDX-License-Identifier: Apache-2.0
/**
 * Converts stages to pools and policies: one pool for each stage, one policy for each resource and
 * TTL. A resource that refers to another one becomes a policy that names the other's policy.
 *
 * Invariants
 *   G1  A client gets addresses of the datacenters in its row only, as in gdnsd: rows are fenced.
 *   G2  A policy gives addresses or names, not both. If gdnsd has both, the kind with which more
 *       rows begin is kept.
 *   G3  Clients that get no address from gdnsd do not get an address of another row.
 */
import { ANSWERS_MAX } from "../../../layout/limits.ts";
import { type Draft, note, type Place } from "../draft.ts";
import { isTogether } from "./families.ts";
import type { GdnsdMap, Point } from "./maps.ts";
import { freeId } from "./probes.ts";
import { type Lines, type Member, NOBODY, type Stage } from "./sets.ts";
import { EMPTY, hasChoice, isEmpty } from "./stages.ts";

/** What the records of a zone ask for. */
export interface SteerRequest {
  /** `plugin!resource`. */
  readonly source: string;
  /** Bounds of the TTL, seconds. */
  readonly ttlMax: number;
  readonly ttlMin: number;
}

export interface PolicyContext {
  readonly draft: Draft;
  /** Whether clients are placed by their client subnet. */
  readonly clientSubnet: boolean;
  /** Ids by content, so that equal rows are one. */
  readonly ids: Map<string, string>;
}

/** A week, the most that a policy takes. */
const TTL_SECS_MAX = 604_800;
const NOWHERE: Point = { latitude: 0, longitude: 0 };

/** The value of a row of `steer`. */
export function steerOf(
  context: PolicyContext,
  request: SteerRequest,
  lines: Lines,
): string | { readonly types: "CNAME"; readonly policy: string } {
  const { draft } = context;
  const kind = oneKind(draft, request, lines);
  noteEmpty(draft, request.source, lines.at, kind);
  noteAlone(draft, request, lines.at, kind.usable);
  const stages = [...kind.usable.values()].flat();
  const soon = Math.min(...stages.map(({ ttlSecs }) => ttlSecs), request.ttlMax);
  const ttl = {
    ttlSecs: Math.min(Math.max(soon, request.ttlMin), TTL_SECS_MAX),
    ttlDegradedSecs: Math.min(request.ttlMin, TTL_SECS_MAX),
  };
  const { map } = lines;
  const byResolver = !context.clientSubnet || map?.byResolver === true;
  const fields = { map: map?.id ?? everybody(draft), ttl };
  const client = byResolver ? { client: "resolver" } : {};
  const policy = policyOf(context, request, lines, kind, { ...fields, client });
  return kind.names ? { types: "CNAME", policy } : policy;
}

/** What a policy has in common with those that it names. */
interface Common {
  readonly map: string;
  readonly ttl: { readonly ttlSecs: number; readonly ttlDegradedSecs: number };
  /** Of the policy of a name alone. */
  readonly client?: object;
}

/** The id of the policy of a resource; others that it refers to have policies of their own. */
function policyOf(
  context: PolicyContext,
  request: SteerRequest,
  lines: Lines,
  { usable, names }: Kind,
  { client = {}, ...common }: Common,
): string {
  const { draft } = context;
  const { map, ttl } = common;
  const all = [...usable.values()].flat();
  const isInner = (stage: Stage): boolean => isNamed(stage, lines, usable);
  const stages = all.filter((stage) => !isInner(stage));
  const options = optionsOf(context, request, lines, stages);
  const choice = stages.find(hasChoice)?.choice;
  // Several stages come from the same resource, and so on within it: each is converted once.
  const inner = new Map<Stage["from"], string>();
  const innerOf = (from: NonNullable<Stage["from"]>): string => {
    const { source, lines: own } = from;
    const id =
      inner.get(from) ??
      policyOf(context, { ...request, source }, own, { usable: own.rows, names }, common);
    inner.set(from, id);
    return `policy:${id}`;
  };
  const entryOf = (stage: Stage): string => {
    if (isInner(stage)) return innerOf(stage.from!);
    const pool = poolOf(context, isEmpty(stage) && names ? NO_NAME : stage);
    if (!hasChoice(stage) || stage.choice === choice) return pool;
    // Another way to choose takes a policy of its own.
    const fields = { map, pool, ...optionsOf(context, request, lines, [stage]), ...ttl };
    return `policy:${rowOf(context, draft.steering.policies, stage.name, fields)}`;
  };
  const match = Object.fromEntries(
    [...usable].map(([location, list]) => {
      const unique = [...new Set(list.map(entryOf))];
      return [location, unique.length === 1 ? unique[0]! : unique];
    }),
  );
  const lists = new Set(Object.values(match).map((one) => JSON.stringify(one)));
  const isCombined = stages.length < all.length;
  const isOne = Object.keys(match).length === 1 || (isCombined && lists.size === 1);
  const fields = {
    map,
    ...(isOne ? poolField(match["default"]!) : { match, fence: true }),
    // Options have no effect in a policy that names no pool.
    ...(stages.length === 0 ? {} : { ...options, ...ttl }),
    ...client,
  };
  const { policies } = draft.steering;
  const [, name = NOBODY.name] = request.source.split(/!(.*)/s);
  const free = policies.has(name) ? `${name}-${request.ttlMax}` : name;
  return rowOf(context, policies, free, fields);
}

/**
 * Whether a stage is served by the policy of the resource that it comes from. That must have the same map,
 * and nothing of it may have been left out.
 */
function isNamed({ from }: Stage, { map }: Lines, usable: Kind["usable"]): boolean {
  if (from === undefined || (from.lines.map !== null && from.lines.map !== map)) return false;
  return [...usable].every(([location, list]) => {
    const own = from.lines.rows.get(location) ?? from.lines.rows.get("default")!;
    const found = list.filter((stage) => stage.from === from);
    return found.length === 0 || found.length === own.length;
  });
}

/** How these stages choose among their endpoints. */
function optionsOf(
  { draft }: PolicyContext,
  request: SteerRequest,
  lines: Lines,
  stages: readonly Stage[],
): object {
  const byDistance = stages.some((stage) => stage.members.some(({ place }) => place !== undefined));
  const isOne = lines.together && isTogether(draft, request.source, lines, stages);
  return {
    order: byDistance ? "nearest" : "weight",
    ...(byDistance ? { toleranceRatio: 0 } : {}),
    ...(lines.skip ? { skip: 1 } : {}),
    ...pickerOf(draft, request.source, lines.at, stages),
    ...(isOne ? { families: "together" } : {}),
  };
}

/** A threshold decides when the next datacenter serves; if there is none, gdnsd has another use for it. */
function noteAlone(
  draft: Draft,
  { source }: SteerRequest,
  at: Place,
  usable: Kind["usable"],
): void {
  const isAlone = [...usable.values()].some(
    (list) => list.length === 1 && list[0]!.minUpRatio !== undefined,
  );
  const text = "with fewer addresses up than up_thresh asks for, gdnsd answers with all of them";
  if (isAlone) note(draft, at, `${source}: ${text}, Azimuth with those that are up`);
}

const poolField = (pools: string | readonly string[]): object =>
  typeof pools === "string" ? { pool: pools } : { pools };

/** The id of a row with these fields, which is written once. */
function rowOf(
  { ids }: PolicyContext,
  rows: Map<string, object>,
  name: string,
  fields: object,
): string {
  const content = JSON.stringify(fields);
  const before = ids.get(content);
  if (before !== undefined) return before;
  const id = freeId(name, rows);
  rows.set(id, fields);
  ids.set(content, id);
  return id;
}

/** A map for policies that treat all clients alike. */
function everybody({ steering }: Draft): string {
  const id = "everybody";
  if (!steering.maps.has(id)) steering.maps.set(id, { default: "EU" });
  return id;
}

interface Kind {
  readonly usable: ReadonlyMap<string, readonly Stage[]>;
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

/** What stands for EMPTY where answers are names. */
const NO_NAME: Stage = {
  ...EMPTY,
  name: "no-name",
  members: [{ id: "none", target: "invalid.", weight: 1, down: false }],
};

/** G3: a row must name a pool, so there is one that leads nowhere. */
function noteEmpty(draft: Draft, source: string, at: Place, { usable, names }: Kind): void {
  const rows = [...usable].filter(([, list]) => list.some(isEmpty)).map(([location]) => location);
  if (rows.length === 0) return;
  const given = names ? "the CNAME invalid." : "0.0.0.0 and ::";
  const text = `clients of ${rows.join(", ")} get no answer in gdnsd, and ${given} here`;
  note(draft, at, `${source}: ${text}`);
}

function poolOf(context: PolicyContext, stage: Stage): string {
  const { draft } = context;
  const endpoints = new Map<string, object>();
  const isEven = new Set(stage.members.map(({ weight }) => weight)).size === 1;
  for (const member of stage.members) {
    const { v4, v6, target, weight, down, place = stage.place } = member;
    endpoints.set(freeId(member.id, endpoints), {
      pop: popOf(context, place),
      ...(v4 === undefined ? {} : { v4 }),
      ...(v6 === undefined ? {} : { v6 }),
      ...(target === undefined ? {} : { target }),
      ...(isEven ? {} : { weight }),
      ...(down ? { drain: true } : {}),
    });
  }
  const { name, place } = stage;
  const free = place === null || name.includes(place) ? name : `${name}-${place}`;
  return rowOf(context, draft.steering.pools, free, {
    ...(stage.probes.length === 0 ? {} : { probes: stage.probes }),
    ...(stage.minUpRatio === undefined ? {} : { minUpRatio: stage.minUpRatio }),
    endpoints: Object.fromEntries(endpoints),
  });
}

/** A datacenter is a POP of its name, so that it can be drained as a whole. */
function popOf({ draft, ids }: PolicyContext, place: string | null): string {
  const key = `pop ${place}`;
  const before = ids.get(key);
  if (before !== undefined) return before;
  const id = freeId(place ?? "anywhere", draft.steering.pops);
  draft.steering.pops.set(id, { ...NOWHERE });
  ids.set(key, id);
  return id;
}

/** Gives the POPs the coordinates that maps have for their datacenters. */
export function placePops({ draft, ids }: PolicyContext, maps: readonly GdnsdMap[]): void {
  const { pops } = draft.steering;
  for (const { at, points } of maps) {
    for (const [place, point] of points) {
      const id = ids.get(`pop ${place}`);
      if (id === undefined) continue;
      const { latitude, longitude } = pops.get(id) as Point;
      const isNew = latitude === NOWHERE.latitude && longitude === NOWHERE.longitude;
      if (isNew) pops.set(id, point);
      else if (latitude !== point.latitude || longitude !== point.longitude) {
        const text = `another map has other coordinates for ${place}, which hold here too`;
        note(draft, at, text);
      }
    }
  }
}

const PICKERS = { all: "all", each: "independent", one: "random" } as const;

/** By the first stage that has a choice; others have policies of their own. */
function pickerOf(draft: Draft, source: string, at: Place, stages: readonly Stage[]): object {
  const [first, ...others] = stages.filter(hasChoice);
  if (first === undefined) return {};
  const { choice } = first;
  const several = [first, ...others.filter((stage) => stage.choice === choice)];
  const most = Math.max(...several.map(({ members }) => largestSet(members)));
  if (choice !== "one" && most > ANSWERS_MAX) {
    const text = `answers have at most ${ANSWERS_MAX} of its ${most} addresses`;
    note(draft, at, `${source}: ${text}`);
  }
  return { picker: PICKERS[choice] };
}

/** The most members of one place that one question can get. */
function largestSet(members: readonly Member[]): number {
  const sizes = (["v4", "v6"] as const).flatMap((family) => {
    const own = members.filter((one) => one[family] !== undefined);
    return [...Map.groupBy(own, (one) => one.place).values()].map(({ length }) => length);
  });
  return Math.max(0, ...sizes);
}
