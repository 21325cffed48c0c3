// SPDX-License-Identifier: Apache-2.0
/**
 * Finds how the clients of one region move between sites in a change. A site, or "place", is the
 * part of a pool at one POP. An `Outcome` says where a region's clients go, and its `spread` has
 * the fraction for each site.
 */

import { remembered } from "../../base/common/remembered.ts";
import type { Impact } from "../../state/documents/documents.ts";
import { listServiceLosses } from "../../steering/planning/served.ts";
import type { Outcome } from "./scene.ts";
import { NOWHERE, type Spread, splitPoolAtPopKey } from "./spread.ts";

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

/**
 * Caches the last result for each old outcome. Millions of regions share few outcomes, and most of
 * these turn into just one new outcome.
 */
const lastMovements = new WeakMap<
  Outcome,
  { readonly after: Outcome | null; readonly movement: Movement | null }
>();

/**
 * Returns how the clients of a region move, or null if nothing changes. `after` is null if the name
 * is no longer steered.
 */
export function findClientMovement(before: Outcome, after: Outcome | null): Movement | null {
  const last = lastMovements.get(before);
  if (last?.after === after) return last.movement;

  const movement = compareOutcomes(before, after);
  lastMovements.set(before, { after, movement });
  return movement;
}

/**
 * The same plan serves as well as before. But it may name a whole pool, whose POPs have other
 * weights now.
 */
function isUnchanged(before: Outcome, after: Outcome): boolean {
  if (before.plan !== after.plan || before.branches.length !== after.branches.length) return false;
  if (before.branches.length === 0) return hasSameSites(before.spread)(after.spread);
  return before.branches.every((branch, i) => isUnchanged(branch, after.branches[i]!));
}

const hasSameSites = remembered((a: Spread) =>
  remembered((b: Spread) => listSurplusSites(a, b).length === 0),
);

function compareOutcomes(before: Outcome, after: Outcome | null): Movement | null {
  const [old, next] = [before.spread, after?.spread ?? NOWHERE];
  if (after !== null && isUnchanged(before, after)) return null;

  // The first way in which the service gets worse, if any. Level 0 means that no endpoint is left.
  const [loss] =
    after === null
      ? [{ level: 0, family: null }]
      : listServiceLosses(before.findServed(), after.findServed());

  const [losingSites, gainingSites] = [listSurplusSites(old, next), listSurplusSites(next, old)];
  // The fraction of clients that moves. The two sums differ if one side has no sites at all.
  const part = Math.max(
    ...[losingSites, gainingSites].map((sites) =>
      sites.reduce((sum, [, sitePart]) => sum + sitePart, 0),
    ),
  );

  // `calm` is the spread before load or scores (such as latencies) move any client. If it is the
  // same before and after, only they cause the move.
  const isByBalance =
    part > 0 &&
    after !== null &&
    listSurplusSites(before.calm, after.calm).length === 0 &&
    old !== NOWHERE;
  if (loss === undefined && part < (isByBalance ? BY_LOAD_MIN : PART_MIN)) return null;

  // If the service gets worse but no client moves, all sites are listed on both sides.
  const [from, to] =
    part > 0
      ? [losingSites, gainingSites]
      : [listSurplusSites(old, NOWHERE), listSurplusSites(next, NOWHERE)];
  const listPlaces = (sites: typeof from) =>
    sites
      .slice(0, PLACES_MAX)
      .map(([site, sitePart]) => ({ ...splitPoolAtPopKey(site), part: roundPart(sitePart) }));
  return {
    from: listPlaces(from),
    to: listPlaces(to),
    morePlaces: Math.max(0, from.length - PLACES_MAX) + Math.max(0, to.length - PLACES_MAX),
    left: loss === undefined ? null : LEFT_BY_SERVICE[loss.level]!,
    family: loss?.family ?? null,
    /** Without scores on either side, load is the only cause. */
    isByLoad: isByBalance && !before.isScored && !after.isScored,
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
