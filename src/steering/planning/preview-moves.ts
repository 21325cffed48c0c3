// SPDX-License-Identifier: Apache-2.0
/** Describes for the preview of a command (preview.ts) where the clients of one policy move, and what they lose. */

import { remembered } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { SHARED_DENIAL } from "../../base/common/scope-text.ts";
import type { Cohort } from "./moves/compare.ts";
import { type Loss, listServiceLosses, type Served, serviceLevels } from "./served.ts";
import type { PolicyRecord } from "./state.ts";

export interface Preview {
  /** By policy, the largest move first. */
  readonly moves: readonly {
    readonly policy: string;
    readonly regions: readonly string[];
    /** POPs whose addresses these regions get, sorted; empty if they get none. */
    readonly from: readonly string[];
    readonly to: readonly string[];
    /** The pools of these endpoints, sorted. Only they differ if clients stay at their POPs. */
    readonly fromPools: readonly string[];
    readonly toPools: readonly string[];
  }[];
  /**
   * The policies whose clients would get worse endpoints than now: only draining ones, only dead
   * ones or none, even if only in one address family.
   */
  readonly lastLiving: readonly {
    readonly policy: string;
    readonly why: string;
    /** No client gets worse endpoints, but `popsOutMax` forbids the change. */
    readonly isRule?: true;
  }[];
  /** Absent if there are none. */
  readonly warnings?: readonly string[];
}

/**
 * By `serviceLevels`: what is left for clients who lose. The words fit both a prediction and a
 * completed change.
 */
const LEFT_WORDS = ["no endpoint", "only endpoints that are down", "only draining endpoints"];

const DRAIN_ADVICE =
  "To avoid that, use a drain: drained endpoints stay in the answers if no others are left";

/** Cached, because thousands of policies have the same pairs. `move` is null if POPs and pools stay. */
const compareServed = remembered((old: Served) =>
  remembered((next: Served) => {
    const move = { from: old.pops, to: next.pops, fromPools: old.pools, toPools: next.pools };
    const stays = sameValue([old.pops, old.pools], [next.pops, next.pools]);
    const losses = sameValue(old, next) ? [] : listServiceLosses(old, next);
    return { losses, key: Object.values(move).join(">"), move: stays ? null : move };
  }),
);

/** Regions that have something in common, ascending. */
interface Affected {
  readonly regions: readonly number[];
}

type Move = Omit<Preview["moves"][number], "policy" | "regions">;

/** What a change does to some regions. */
export interface Effects {
  /** By a text of the move. */
  readonly moves: ReadonlyMap<string, Affected & { readonly move: Move }>;
  /** By the words for what is left to the clients. */
  readonly losses: ReadonlyMap<string, Affected & { readonly loss: Loss }>;
}

export function listEffects(cohorts: readonly Cohort[]): Effects {
  return joinEffects(
    cohorts.map(({ before, after, clients: regions }) => {
      const { losses, key, move } = compareServed(before.findServed())(after.findServed());
      return {
        moves: new Map(move === null ? [] : [[key, { move, regions }]]),
        losses: new Map(losses.map((loss) => [describeRemainder(loss), { loss, regions }])),
      };
    }),
  );
}

const hasAny = ({ moves, losses }: Effects): boolean => moves.size + losses.size > 0;

/** Policies with the same locations divide their regions alike. The list is by line. */
const findSelected = remembered((_: Effects) =>
  remembered((_lineOf: Uint16Array): Effects[] => []),
);

/** The effects on the regions that a policy gives to this line. */
export function selectEffects(effects: Effects, lineOf: Uint16Array, line: number): Effects {
  if (!hasAny(effects)) return effects;

  const select = <T extends Affected>(all: ReadonlyMap<string, T>) =>
    new Map(
      [...all].flatMap(([key, affected]) => {
        const regions = affected.regions.filter((region) => lineOf[region] === line);
        return regions.length === 0 ? [] : [[key, { ...affected, regions }] as const];
      }),
    );
  const byLine = findSelected(effects)(lineOf);
  return (byLine[line] ??= { moves: select(effects.moves), losses: select(effects.losses) });
}

function joinEffects(parts: readonly Effects[]): Effects {
  const join = <T extends Affected>(maps: readonly ReadonlyMap<string, T>[]) => {
    const joined = new Map<string, T>();
    for (const [key, entries] of Map.groupBy(
      maps.flatMap((map) => [...map]),
      ([key]) => key,
    )) {
      const [, first] = entries[0]!;
      const regions = entries.flatMap(([, { regions }]) => regions).sort((a, b) => a - b);
      joined.set(key, { ...first, regions });
    }
    return joined;
  };

  const some = parts.filter(hasAny);
  if (some.length === 1) return some[0]!;
  return {
    moves: join(some.map(({ moves }) => moves)),
    losses: join(some.map(({ losses }) => losses)),
  };
}

/** Returns the moves of a policy's regions, and what is left for the clients who lose. */
export function previewPolicy(structure: PolicyRecord["structure"], parts: readonly Effects[]) {
  const effects = joinEffects(parts);
  const byFirstRegion = (a: Affected, b: Affected): number => a.regions[0]! - b.regions[0]!;

  const moves = [...effects.moves.values()]
    .sort((a, b) => b.regions.length - a.regions.length || byFirstRegion(a, b))
    .map(({ move, regions }) => ({
      ...move,
      regions: regions.map((region) => structure.regions[region]!.name),
    }));
  const losses = [...effects.losses.values()].sort(byFirstRegion).map(({ loss, regions }) => {
    const text = `with this change, ${describeClients(regions, structure)} get ${describeRemainder(loss)}`;
    // Some clients get an empty answer while others get addresses. A resolver may share the empty
    // one.
    const isPartialDenial =
      loss.level === serviceLevels.NONE && regions.length < structure.regions.length;
    return isPartialDenial ? `${text}. ${SHARED_DENIAL}. ${DRAIN_ADVICE}` : text;
  });
  return { losses, moves };
}

function describeRemainder({ level, family }: Loss): string {
  if (family === null) return LEFT_WORDS[level]!;
  return level === serviceLevels.NONE
    ? `no ${family} address`
    : `${LEFT_WORDS[level]} for ${family}`;
}

/**
 * Names the losing clients by their rows of `match`. `default` covers those that no other row has.
 */
function describeClients(
  losing: readonly number[],
  { policy, regions, lines, lineOf }: PolicyRecord["structure"],
): string {
  const rowOf = (region: number): string => lines[lineOf[region]!]!.location;
  const rows = [...new Set(losing.map(rowOf))];

  // An endpoint may be down for some regions alone.
  const isPartOfRows =
    [...regions.keys()].filter((region) => rows.includes(rowOf(region))).length > losing.length;
  if (isPartOfRows)
    return `the clients of ${losing.length} region${losing.length === 1 ? "" : "s"}`;
  if (rows.length === policy.match.length) return "all clients";

  const places = rows.filter((row) => row !== "default").join(", ");
  const others = rows.includes("default") ? ["all other clients (`match` rule `default`)"] : [];
  return [...(places === "" ? [] : [`the clients of ${places}`]), ...others].join(" and ");
}
