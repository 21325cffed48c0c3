// SPDX-License-Identifier: Apache-2.0
/** Describes how the clients of one region move between sites, which the report calls places. */

import { remembered } from "../../base/common/remembered.ts";
import type { Impact } from "../../state/documents/documents.ts";
import type { Outcome } from "../../steering/planning/moves/scene.ts";
import { NOWHERE, type Spread, splitSiteKey } from "../../steering/planning/moves/spread.ts";
import { listServiceLosses } from "../../steering/planning/served.ts";

type Move = Impact["moves"][number];

/**
 * What happens to the clients of a region. `left` is null unless their service gets worse. Then it
 * names what is left for them: no endpoint, or only those that are down or draining.
 */
export interface Movement
  extends Pick<Move, "from" | "to" | "morePlaces" | "left" | "family" | "isByLoad"> {
  /** The fraction of the region's clients that moves. */
  readonly part: number;
}

/** The most sites that the report names on each side of a move. */
const PLACES_MAX = 6;

/** Smaller parts are errors of rounding. */
const PART_MIN = 1e-6;

/**
 * A smaller fraction that moves only by load or scores is left out, since load sharing itself
 * ignores such changes.
 */
const BY_LOAD_MIN = 0.01;

/** The values of `Move.left`, indexed by `serviceLevels` of src/steering/planning/served.ts. */
const LEFT_BY_SERVICE = ["none", "down", "draining"] as const;

/** "load" or "scores" if only load sharing moves the clients. Null if they would move without it too. */
export type Cause = "load" | "scores" | null;

/** Returns null if the report has nothing to say. Millions of regions share few outcomes, so it is cached. */
export function findMovement(before: Outcome, after: Outcome, cause: Cause): Movement | null {
  const known = findKnownMovements(before)(after);
  if (!known.has(cause)) known.set(cause, compareOutcomes(before, after, cause));
  return known.get(cause)!;
}

const findKnownMovements = remembered((_: Outcome) =>
  remembered((__: Outcome) => new Map<Cause, Movement | null>()),
);

/** Whether no site loses clients from `a` to `b`. So it is also true if `a` has no sites at all. */
export const hasSameSites = (a: Outcome, b: Outcome): boolean =>
  a === b || listSurplusSites(a.spread, b.spread).length === 0;

function compareOutcomes(before: Outcome, after: Outcome, cause: Cause): Movement | null {
  const [old, next] = [before.spread, after.spread];

  // The first way in which the service gets worse, if any. Level 0 means that no endpoint is left.
  const [loss] = listServiceLosses(before.findServed(), after.findServed());
  const [losingSites, gainingSites] = [listSurplusSites(old, next), listSurplusSites(next, old)];
  // The fraction of clients that moves. The two sums differ if one side has no sites at all.
  const part = Math.max(
    ...[losingSites, gainingSites].map((sites) =>
      sites.reduce((sum, [, sitePart]) => sum + sitePart, 0),
    ),
  );

  // Clients that had no endpoint (NOWHERE) get one by the change itself, whatever `cause` is.
  const isByBalance = part > 0 && cause !== null && old !== NOWHERE;
  if (loss === undefined && part < (isByBalance ? BY_LOAD_MIN : PART_MIN)) return null;

  // If the service gets worse but no client moves, all sites are listed on both sides.
  const [from, to] =
    part > 0
      ? [losingSites, gainingSites]
      : [listSurplusSites(old, NOWHERE), listSurplusSites(next, NOWHERE)];
  const listPlaces = (sites: typeof from) =>
    sites
      .slice(0, PLACES_MAX)
      .map(([site, sitePart]) => ({ ...splitSiteKey(site), part: roundPart(sitePart) }));
  return {
    from: listPlaces(from),
    to: listPlaces(to),
    morePlaces: Math.max(0, from.length - PLACES_MAX) + Math.max(0, to.length - PLACES_MAX),
    left: loss === undefined ? null : LEFT_BY_SERVICE[loss.level]!,
    family: loss?.family ?? null,
    isByLoad: isByBalance && cause === "load",
    part: roundPart(part),
  };
}

/**
 * Returns the sites that get a larger part of the clients in `a` than in `b`, with the difference,
 * largest first.
 */
function listSurplusSites(a: Spread, b: Spread): readonly (readonly [string, number])[] {
  const surpluses: [string, number][] = [];
  for (const [site, part] of a.sites) {
    const difference = part - (b.sites.get(site) ?? 0);
    if (difference >= PART_MIN) surpluses.push([site, difference]);
  }
  return surpluses.sort((first, second) => second[1] - first[1]);
}

const roundPart = (part: number): number => Number(part.toPrecision(3));
