// SPDX-License-Identifier: Apache-2.0
/** Puts regions together whose clients move alike, and orders these moves by their traffic. */
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import type { Impact } from "../../state/documents/documents.ts";
import { lossesOf } from "../../steering/planning/served.ts";
import type { Outcome } from "./scene.ts";
import { type Amount, NOWHERE, partsOfSite, type Spread } from "./spread.ts";

type Move = Impact["moves"][number];

/** What happens to the clients of a region. */
interface Way extends Pick<Move, "from" | "to" | "morePlaces" | "left" | "family" | "isByLoad"> {
  /** Of the clients: those that move. */
  readonly part: number;
}

const MOVES_MAX = 40;
const REGIONS_MAX = 10;
const PLACES_MAX = 6;
/** Smaller parts are errors of rounding. */
const PART_MIN = 1e-6;
/** Load sharing itself ignores smaller changes. */
const BY_LOAD_MIN = 0.01;

/** By `service` of src/steering/planning/served.ts. */
const LEFT = ["none", "down", "draining"] as const;

/** Regions, and the queries of those of their clients that are concerned. */
interface Sum {
  regions: number;
  rate: number;
}

/** The regions of a policy that go one way. */
interface Movers extends Sum {
  readonly policy: string;
  readonly way: Way;
  weight: number;
  /** Up to REGIONS_MAX, the heaviest first. */
  readonly first: { readonly region: string; readonly rate: number; readonly weight: number }[];
}

/** Takes one policy after the other, and keeps only the largest moves: there may be millions. */
export class Moves {
  readonly #moved: Sum = { regions: 0, rate: 0 };
  readonly #lost: Sum = { regions: 0, rate: 0 };
  readonly #rest = { regions: 0, rate: 0, moves: 0 };
  readonly #largest: Movers[] = [];
  readonly #ofPolicy = new Map<string, Movers>();

  add(policy: string, region: string, way: Way, clients: Readonly<Amount>): void {
    const concerned = way.left === null ? way.part : 1;
    const [rate, weight] = [concerned * clients.rate, concerned * clients.weight];
    if (way.part > 0) addRegions(this.#moved, 1, way.part * clients.rate);
    if (way.left !== null) addRegions(this.#lost, 1, rate);

    const movers = getOrCompute(this.#ofPolicy, describeWay(way), () => {
      return { policy, way, regions: 0, rate: 0, weight: 0, first: [] };
    });
    addRegions(movers, 1, rate);
    movers.weight += weight;

    const { first } = movers;
    first.splice(first.findLastIndex((other) => other.weight >= weight) + 1, 0, {
      region,
      rate,
      weight,
    });
    if (first.length > REGIONS_MAX) first.pop();
  }

  endPolicy(): void {
    if (this.#ofPolicy.size === 0) return;

    for (const movers of this.#ofPolicy.values()) this.#largest.push(movers);
    this.#ofPolicy.clear();

    const isLoss = ({ way }: Movers): number => Number(way.left !== null);
    this.#largest.sort((a, b) => isLoss(b) - isLoss(a) || b.weight - a.weight);
    for (const { regions, rate } of this.#largest.splice(MOVES_MAX)) {
      addRegions(this.#rest, regions, rate);
      this.#rest.moves += 1;
    }
  }

  report(
    shown: (rate: number) => number | null,
  ): Pick<Impact, "moved" | "lost" | "moves" | "moreMoves"> {
    const showSum = ({ regions, rate }: Sum) => ({ regions, queriesPerSecond: shown(rate) });
    return {
      moved: showSum(this.#moved),
      lost: showSum(this.#lost),
      moves: this.#largest.map(({ policy, way: { part: _, ...way }, rate, regions, first }) => ({
        policy,
        ...way,
        queriesPerSecond: shown(rate),
        count: regions,
        regions: first.map((own) => ({ region: own.region, queriesPerSecond: shown(own.rate) })),
      })),
      moreMoves: { ...showSum(this.#rest), moves: this.#rest.moves },
    };
  }
}

function addRegions(sum: Sum, regions: number, rate: number): void {
  sum.regions += regions;
  sum.rate += rate;
}

const describeWay = remembered((way: Way) => JSON.stringify(way));

/** Millions of regions have few different outcomes, and most of these have one successor. */
const lastWays = new WeakMap<
  Outcome,
  { readonly after: Outcome | null; readonly way: Way | null }
>();

/** `after` is null if the name is not steered any more. */
export function findWay(before: Outcome, after: Outcome | null): Way | null {
  const last = lastWays.get(before);
  if (last?.after === after) return last.way;

  const way = wayOf(before, after);
  lastWays.set(before, { after, way });
  return way;
}

/** Null if nothing changes. */
function wayOf(before: Outcome, after: Outcome | null): Way | null {
  const [old, next] = [before.spread, after?.spread ?? NOWHERE];
  const [loss] =
    after === null ? [{ level: 0, family: null }] : lossesOf(before.served, after.served);
  const [leaving, coming] = [surplus(old, next), surplus(next, old)];
  const part = Math.max(
    ...[leaving, coming].map((all) => all.reduce((sum, [, one]) => sum + one, 0)),
  );
  const isByBalance =
    part > 0 && after !== null && surplus(before.calm, after.calm).length === 0 && old !== NOWHERE;
  if (loss === undefined && part < (isByBalance ? BY_LOAD_MIN : PART_MIN)) return null;
  // Clients that keep their worse endpoints are shown where they are.
  const [from, to] = part > 0 ? [leaving, coming] : [surplus(old, NOWHERE), surplus(next, NOWHERE)];
  const placesOf = (all: typeof from) =>
    all.slice(0, PLACES_MAX).map(([site, one]) => ({ ...partsOfSite(site), part: roundPart(one) }));
  return {
    from: placesOf(from),
    to: placesOf(to),
    morePlaces: Math.max(0, from.length - PLACES_MAX) + Math.max(0, to.length - PLACES_MAX),
    left: loss === undefined ? null : LEFT[loss.level]!,
    family: loss?.family ?? null,
    isByLoad: isByBalance && !before.isScored && !after.isScored,
    part: roundPart(part),
  };
}

/** The sites that have more in `a` than in `b`, with the difference; the largest first. */
function surplus(a: Spread, b: Spread): readonly (readonly [string, number])[] {
  const found: [string, number][] = [];
  for (const [site, part] of a.sites) {
    const more = part - (b.sites.get(site) ?? 0);
    if (more >= PART_MIN) found.push([site, more]);
  }
  return found.sort((one, other) => other[1] - one[1]);
}

const roundPart = (part: number): number => Number(part.toPrecision(3));
