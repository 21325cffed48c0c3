// SPDX-License-Identifier: Apache-2.0
/** Puts regions together whose clients move alike, and orders these moves by their traffic. */
import { getOrCompute, remembered } from "../../base/remembered.ts";
import type { Impact } from "../../control/documents.ts";
import { lossesOf } from "../../control/preview.ts";
import type { Flow } from "./demand.ts";
import { NOWHERE, type Outcome, partsOfSite, type Spread } from "./scene.ts";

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

/** By `service` of src/control/preview.ts. */
const LEFT = ["none", "down", "draining"] as const;

export function movesOf(
  flows: readonly Flow[],
  shown: (rate: number) => number | null,
): Pick<Impact, "moved" | "lost" | "moves" | "moreMoves"> {
  const all = groupFlows(flows).map(({ way, own }) => {
    const rate = own.reduce((sum, one) => sum + one.rate, 0);
    const weight = own.reduce((sum, one) => sum + one.weight, 0);
    const concerned = way.left === null ? way.part : 1;
    return { way, own, rate, concerned, weight: concerned * weight };
  });
  const isLoss = ({ way }: (typeof all)[number]): boolean => way.left !== null;
  all.sort((a, b) => Number(isLoss(b)) - Number(isLoss(a)) || b.weight - a.weight);
  const sumOf = (some: typeof all, partOf = (one: (typeof all)[number]) => one.concerned) => ({
    regions: some.reduce((sum, { own }) => sum + own.length, 0),
    queriesPerSecond: shown(some.reduce((sum, one) => sum + partOf(one) * one.rate, 0)),
  });
  const moves = all
    .slice(0, MOVES_MAX)
    .map(({ way: { part: _, ...way }, own, rate, concerned }) => {
      const first = own.toSorted((a, b) => b.weight - a.weight).slice(0, REGIONS_MAX);
      const regions = first.map((one) => {
        return { region: one.region.name, queriesPerSecond: shown(concerned * one.rate) };
      });
      const queriesPerSecond = shown(concerned * rate);
      return { policy: own[0]!.policy, ...way, queriesPerSecond, count: own.length, regions };
    });
  const [moving, rest] = [all.filter(({ way }) => way.part > 0), all.slice(MOVES_MAX)];
  return {
    moved: sumOf(moving, ({ way }) => way.part),
    lost: sumOf(all.filter(isLoss)),
    moves,
    moreMoves: { ...sumOf(rest), moves: rest.length },
  };
}

/** Thousands of regions have few different outcomes, and each pair of them is compared once. */
function groupFlows(flows: readonly Flow[]) {
  const found = new Map<string, { readonly way: Way; readonly own: Flow[] }>();
  const waysFrom = remembered((_: Outcome) => new Map<Outcome | null, Way | null>());
  const describe = remembered((way: Way) => JSON.stringify(way));

  for (const flow of flows) {
    const { policy, before, after } = flow;
    const way = getOrCompute(waysFrom(before), after, () => wayOf(before, after));
    if (way !== null)
      getOrCompute(found, policy + describe(way), () => ({ way, own: [] })).own.push(flow);
  }
  return [...found.values()];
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
  const isByLoad =
    part > 0 && after !== null && surplus(before.calm, after.calm).length === 0 && old !== NOWHERE;
  if (loss === undefined && part < (isByLoad ? BY_LOAD_MIN : PART_MIN)) return null;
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
    isByLoad,
    part: roundPart(part),
  };
}

/** The sites that have more in `a` than in `b`, with the difference; the largest first. */
function surplus(a: Spread, b: Spread): readonly (readonly [string, number])[] {
  return Array.from(a.sites, ([site, part]) => [site, part - (b.sites.get(site) ?? 0)] as const)
    .filter(([, part]) => part >= PART_MIN)
    .sort((one, other) => other[1] - one[1]);
}

const roundPart = (part: number): number => Number(part.toPrecision(3));
