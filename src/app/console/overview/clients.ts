// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the client regions of a policy for the overview, each with the POPs that it is steered to,
 * and has helpers to search and colour them. A region is "moved" if failure, load or recovery keeps
 * it from its usual POP.
 */
import { stripProvider } from "../../../base/common/provider-region.ts";
import type { Trouble } from "../../../features/troubles/schemas.ts";
import type { LearnedRegion } from "../../../state/documents/schema-learning.ts";
import type { Destination } from "../../../steering/planning/report-shapes.ts";
import { percentText, regionText, type Tone } from "../parts/words.ts";

/** The clients of one region. */
export interface Clients {
  /** The path of the region, such as `SA/BR/SP`. `name` is its text for display. */
  readonly region: string;
  readonly name: string;
  readonly latitude: number | null;
  readonly longitude: number | null;
  /** Queries per second. */
  readonly rate: number;
  /** The POPs that the region is steered to, and why. */
  readonly to: Destination;
  /** "" unless the region is moved. */
  readonly tone: Tone;
  /** Present if the region's latencies are measured. */
  readonly learned?: LearnedRegion | undefined;
}

const MOVED_TONES: Partial<Record<Destination["why"], Tone>> = {
  "all-down": "bad",
  failover: "warn",
  load: "warn",
  recovering: "warn",
};

export const movedTone = ({ why }: Pick<Destination, "why">): Tone => MOVED_TONES[why] ?? "";

const urgency = ({ tone }: Clients): number => (tone === "bad" ? 2 : tone === "warn" ? 1 : 0);

/**
 * Lists the regions, moved ones first and then by traffic. Without traffic they keep the server's
 * order, largest first.
 */
export function listClientRegions(
  destinations: readonly Destination[],
  measured: readonly LearnedRegion[] = [],
): readonly Clients[] {
  const byRegion = new Map(measured.map((learned) => [learned.region, learned]));
  return destinations
    .flatMap((to) =>
      to.regions.map(({ region, latitude, longitude, queriesPerSecond }) => {
        const rate = queriesPerSecond ?? 0;
        const name = regionText(region);
        const learned = byRegion.get(region);
        const place = { region, name, latitude, longitude };
        return { ...place, rate, to, tone: movedTone(to), ...(learned && { learned }) };
      }),
    )
    .sort((a, b) => urgency(b) - urgency(a) || b.rate - a.rate);
}

/**
 * Returns the share of a region's clients that a POP gets. If the address families differ, it is
 * the larger share.
 */
export function shareAtPop({ to }: Clients, pop: string): number {
  return Math.max(0, ...to.pops.filter((target) => target.pop === pop).map(({ part }) => part));
}

/**
 * Whether `pop` is among the causes of a destination: the POPs and pools because of which its
 * clients have moved.
 */
export const isCause = (
  { causes = [] }: Pick<Destination, "causes">,
  pop: string | null,
): boolean => causes.some(({ kind, id }) => kind === "pop" && id === pop);

/** Whether some of the clients have gone elsewhere because of a POP. */
export const hasLeft = ({ tone, to }: Clients, pop: string): boolean =>
  tone !== "" && isCause(to, pop);

/** Lists the POPs of a destination, such as `fra 87 %, lhr 13 %`. */
export function targetText({ pops }: Pick<Destination, "pops">): string {
  const parts = pops.map(({ pop, part, family }) =>
    [family, pop, part === 1 ? null : percentText(part)].filter((word) => word !== null).join(" "),
  );
  return parts.length === 0 ? "nowhere" : parts.join(", ");
}

/**
 * Returns the POPs that a trouble or the cause of a destination reports as full, so that none of
 * them is shown green. Both sources are used, because troubles come some seconds later and name
 * only some of many POPs.
 */
export function findFullPops(
  troubles: readonly Trouble[],
  destinations: readonly Destination[] = [],
): ReadonlySet<string> {
  const fullTroubles = troubles.filter(
    ({ kind }) => kind === "pop-full" || kind === "pop-overloaded",
  );
  const fromTroubles = fullTroubles
    .flatMap((trouble) => [trouble, ...trouble.examples])
    .map(({ subject }) => subject.id);
  const fromCauses = destinations
    .flatMap(({ causes = [] }) => causes)
    .filter(({ state }) => state === "full")
    .map(({ id }) => id);
  return new Set([...fromTroubles, ...fromCauses]);
}

/** Removes accents and case, for searching. */
const foldText = (text: string): string =>
  text.normalize("NFD").replace(/\p{M}/gu, "").toLowerCase();

/**
 * Filters regions by their name, by a part of their path such as `BR`, or by a POP that they go to.
 */
export function findClients(all: readonly Clients[], text: string): readonly Clients[] {
  const wanted = foldText(text);
  if (wanted === "") return all;
  // The slashes in the third test make it compare whole parts of the path, so that `BR` finds
  // `SA/BR/SP`.
  return all.filter(
    ({ name, region, to }) =>
      foldText(name).includes(wanted) ||
      foldText(region) === wanted ||
      `/${foldText(stripProvider(region))}/`.includes(`/${wanted}/`) ||
      to.pops.some(({ pop }) => foldText(pop) === wanted),
  );
}

/** Returns the country code of a region: `BR` for `SA/BR/SP`. "" if it has none. */
export const countryOf = (region: string): string =>
  /^[A-Z]{2}\/([A-Z]{2})(\/|$)/.exec(stripProvider(region))?.[1] ?? "";

/**
 * A country is shaded only if this share of its traffic is affected, so that one moved town does
 * not colour all of it.
 */
const SHADED_PART = 1 / 3;

/**
 * Returns "slow" if the region is slow from every POP, "gain" if measurements found a faster POP
 * than the map's, and otherwise "".
 */
function findLatencyShade({ learned }: Clients): string {
  if (learned?.isSlow) return "slow";
  return learned !== undefined && learned.bestPop !== learned.mapPop ? "gain" : "";
}

/**
 * Returns the shade of each country on the map: the tone of its moved regions, or else "gain" or
 * "slow" from latency measurements. If `pop` is given, only regions that it serves or has lost
 * count, and those that have not moved are "own".
 */
export function shadeCountries(all: readonly Clients[], pop: string): ReadonlyMap<string, string> {
  const shadeOf = (clients: Clients): string => {
    if (pop === "") return clients.tone || findLatencyShade(clients);
    if (hasLeft(clients, pop)) return clients.tone;
    return shareAtPop(clients, pop) > 0 ? clients.tone || "own" : "";
  };
  // The tiny constant makes all regions count alike when there is no traffic.
  const sumTraffic = (regions: readonly Clients[]) =>
    regions.reduce((sum, { rate }) => sum + rate + 1e-6, 0);

  const shades = new Map<string, string>();
  for (const [country, regions] of Map.groupBy(all, ({ region }) => countryOf(region))) {
    const shaded = regions.filter(shadeOf);
    if (country === "" || sumTraffic(shaded) < SHADED_PART * sumTraffic(regions)) continue;
    // The first shaded region decides. In the order of `listClientRegions` it is the most urgent
    // one.
    shades.set(country, shadeOf(shaded[0]!));
  }
  return shades;
}
