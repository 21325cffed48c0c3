// SPDX-License-Identifier: Apache-2.0
/**
 * Finds how the clients of a region move between sites in a change. A site, or "place", is the part
 * of a pool at one POP. An `Outcome` says where a region's clients go, and its `spread` has the
 * fraction for each site. Regions of one policy that move in the same way (a `Movement`) are
 * grouped into one move. Moves are ranked by `weight`: the query rate, plus a tiny amount for the
 * size of the regions.
 */
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import type { Impact } from "../../state/documents/documents.ts";
import { listServiceLosses } from "../../steering/planning/served.ts";
import type { Outcome } from "./scene.ts";
import { type Amount, NOWHERE, type Spread, splitPoolAtPopKey } from "./spread.ts";

type Move = Impact["moves"][number];

/**
 * What happens to the clients of a region. `left` is null unless their service gets worse. Then it
 * names what is left for them: no endpoint, or only those that are down or draining.
 */
interface Movement
  extends Pick<Move, "from" | "to" | "morePlaces" | "left" | "family" | "isByLoad"> {
  /** The fraction of the region's clients that moves. */
  readonly part: number;
}

/**
 * The limits of the report: its moves, the regions named for each, and the sites on each side of
 * one.
 */
const MOVES_MAX = 40;
const REGIONS_MAX = 10;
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

/** A number of regions, and the queries per second of their affected clients. */
interface Sum {
  regions: number;
  rate: number;
}

/** The regions of one policy that move in the same way. */
interface Movers extends Sum {
  readonly policy: string;
  /** The movement that these regions have in common. */
  readonly way: Movement;
  weight: number;
  /** The REGIONS_MAX regions with the largest weight, in descending order. */
  readonly first: { readonly region: string; readonly rate: number; readonly weight: number }[];
}

/**
 * Collects the moves, one policy after another. It keeps only the largest, because there may be
 * millions.
 */
export class Moves {
  /** The regions whose clients go to other sites. */
  readonly #moved: Sum = { regions: 0, rate: 0 };
  /** The regions whose service gets worse. */
  readonly #lost: Sum = { regions: 0, rate: 0 };
  /** The moves that did not fit into `#largest`. */
  readonly #omitted = { regions: 0, rate: 0, moves: 0 };
  readonly #largest: Movers[] = [];
  /** By movement, as JSON: the moves since the last `endPolicy`. */
  readonly #currentPolicyMoves = new Map<string, Movers>();

  add(policy: string, region: string, movement: Movement, clients: Readonly<Amount>): void {
    // If the service gets worse, all clients of the region are affected, also those that do not
    // move.
    const affectedPart = movement.left === null ? movement.part : 1;
    const [rate, weight] = [affectedPart * clients.rate, affectedPart * clients.weight];
    if (movement.part > 0) addRegions(this.#moved, 1, movement.part * clients.rate);
    if (movement.left !== null) addRegions(this.#lost, 1, rate);

    const movers = getOrCompute(this.#currentPolicyMoves, describeMovement(movement), () => {
      return { policy, way: movement, regions: 0, rate: 0, weight: 0, first: [] };
    });
    addRegions(movers, 1, rate);
    movers.weight += weight;

    const { first } = movers;
    // Inserts the region behind the last one that weighs at least as much.
    first.splice(first.findLastIndex((other) => other.weight >= weight) + 1, 0, {
      region,
      rate,
      weight,
    });
    if (first.length > REGIONS_MAX) first.pop();
  }

  /**
   * Merges the moves of the current policy into the largest. Moves with a loss of service rank
   * first.
   */
  endPolicy(): void {
    if (this.#currentPolicyMoves.size === 0) return;

    for (const movers of this.#currentPolicyMoves.values()) this.#largest.push(movers);
    this.#currentPolicyMoves.clear();

    const isLoss = ({ way }: Movers): number => Number(way.left !== null);
    this.#largest.sort((a, b) => isLoss(b) - isLoss(a) || b.weight - a.weight);
    for (const { regions, rate } of this.#largest.splice(MOVES_MAX)) {
      addRegions(this.#omitted, regions, rate);
      this.#omitted.moves += 1;
    }
  }

  report(
    formatRate: (rate: number) => number | null,
  ): Pick<Impact, "moved" | "lost" | "moves" | "moreMoves"> {
    const showSum = ({ regions, rate }: Sum) => ({ regions, queriesPerSecond: formatRate(rate) });
    return {
      moved: showSum(this.#moved),
      lost: showSum(this.#lost),
      moves: this.#largest.map(({ policy, way: { part: _, ...way }, rate, regions, first }) => ({
        policy,
        ...way,
        queriesPerSecond: formatRate(rate),
        count: regions,
        regions: first.map((entry) => ({
          region: entry.region,
          queriesPerSecond: formatRate(entry.rate),
        })),
      })),
      moreMoves: { ...showSum(this.#omitted), moves: this.#omitted.moves },
    };
  }
}

function addRegions(sum: Sum, regions: number, rate: number): void {
  sum.regions += regions;
  sum.rate += rate;
}

const describeMovement = remembered((movement: Movement) => JSON.stringify(movement));

/**
 * Caches the last result for each old outcome. Millions of regions share few outcomes, and most of
 * these turn into just one new outcome.
 */
const lastMovements = new WeakMap<
  Outcome,
  { readonly after: Outcome | null; readonly way: Movement | null }
>();

/**
 * Returns how the clients of a region move, or null if nothing changes. `after` is null if the name
 * is no longer steered.
 */
export function findClientMovement(before: Outcome, after: Outcome | null): Movement | null {
  const last = lastMovements.get(before);
  if (last?.after === after) return last.way;

  const movement = compareOutcomes(before, after);
  lastMovements.set(before, { after, way: movement });
  return movement;
}

function compareOutcomes(before: Outcome, after: Outcome | null): Movement | null {
  const [old, next] = [before.spread, after?.spread ?? NOWHERE];
  // The first way in which the service gets worse, if any. Level 0 means that no endpoint is left.
  const [loss] =
    after === null ? [{ level: 0, family: null }] : listServiceLosses(before.served, after.served);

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
