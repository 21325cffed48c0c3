// SPDX-License-Identifier: Apache-2.0
/** The destinations of a policy as one list of regions, in the order in which an operator wants them. */
import { stripProvider } from "../../../base/common/provider-region.ts";
import type { Trouble } from "../../../features/troubles/schemas.ts";
import type { LearnedRegion } from "../../../state/documents/schema-learning.ts";
import type { Destination } from "../../../steering/planning/report-shapes.ts";
import { percentText, regionText, type Tone } from "../parts/words.ts";

/** The clients of one region. */
export interface Clients {
  readonly region: string;
  readonly name: string;
  readonly latitude: number | null;
  readonly longitude: number | null;
  readonly rate: number;
  readonly to: Destination;
  /** "" while they go where the policy wants them. */
  readonly tone: Tone;
  /** If its latencies are measured. */
  readonly learned?: LearnedRegion | undefined;
}

const TONES: Partial<Record<Destination["why"], Tone>> = {
  "all-down": "bad",
  failover: "warn",
  load: "warn",
  recovering: "warn",
};

export const movedTone = ({ why }: Pick<Destination, "why">): Tone => TONES[why] ?? "";

const rankOf = ({ tone }: Clients): number => (tone === "bad" ? 2 : tone === "warn" ? 1 : 0);

/** Moved regions first, then by traffic. Without traffic the server's order stays: the largest first. */
export function clientsOf(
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
    .sort((a, b) => rankOf(b) - rankOf(a) || b.rate - a.rate);
}

/** The part of a region's clients that a POP gets; of two address families the larger one. */
export function partAt({ to }: Clients, pop: string): number {
  return Math.max(0, ...to.pops.filter((one) => one.pop === pop).map(({ part }) => part));
}

/** Whether the reason of a destination names a POP. */
export const isCause = (
  { causes = [] }: Pick<Destination, "causes">,
  pop: string | null,
): boolean => causes.some(({ kind, id }) => kind === "pop" && id === pop);

/** Whether some of the clients have gone elsewhere because of a POP. */
export const hasLeft = ({ tone, to }: Clients, pop: string): boolean =>
  tone !== "" && isCause(to, pop);

/** Such as `fra 87 %, lhr 13 %`. */
export function targetText({ pops }: Pick<Destination, "pops">): string {
  const parts = pops.map(({ pop, part, family }) =>
    [family, pop, part === 1 ? null : percentText(part)].filter((one) => one !== null).join(" "),
  );
  return parts.length === 0 ? "nowhere" : parts.join(", ");
}

/**
 * The POPs that a trouble or a reason calls full, so that none of them is green. Troubles come some
 * seconds later than reasons, and of many POPs they name only some.
 */
export function fullPops(
  troubles: readonly Trouble[],
  destinations: readonly Destination[] = [],
): ReadonlySet<string> {
  const full = troubles.filter(({ kind }) => kind === "pop-full" || kind === "pop-overloaded");
  const named = full.flatMap((one) => [one, ...one.examples]).map(({ subject }) => subject.id);
  const left = destinations
    .flatMap(({ causes = [] }) => causes)
    .filter(({ state }) => state === "full")
    .map(({ id }) => id);
  return new Set([...named, ...left]);
}

const fold = (text: string): string => text.normalize("NFD").replace(/\p{M}/gu, "").toLowerCase();

/** By the name of the region, a part of its path such as `BR`, or a POP that it goes to. */
export function findClients(all: readonly Clients[], text: string): readonly Clients[] {
  const wanted = fold(text);
  if (wanted === "") return all;
  return all.filter(
    ({ name, region, to }) =>
      fold(name).includes(wanted) ||
      fold(region) === wanted ||
      `/${fold(stripProvider(region))}/`.includes(`/${wanted}/`) ||
      to.pops.some(({ pop }) => fold(pop) === wanted),
  );
}

/** `BR` of `SA/BR/SP`; "" for other regions. */
export const countryOf = (region: string): string =>
  /^[A-Z]{2}\/([A-Z]{2})(\/|$)/.exec(stripProvider(region))?.[1] ?? "";

/** One town that has moved must not colour its whole country. */
const SHADED_PART = 1 / 3;

function findLatencyShade({ learned }: Clients): string {
  if (learned?.isSlow) return "slow";
  return learned !== undefined && learned.bestPop !== learned.mapPop ? "gain" : "";
}

/**
 * By country: the tone of its moved clients, or else "gain" or "slow" by measurements. With a POP, only of those
 * that it has or has lost; "own" if they have not moved.
 */
export function shadesOf(all: readonly Clients[], pop: string): ReadonlyMap<string, string> {
  const shadeOf = (one: Clients): string => {
    if (pop === "") return one.tone || findLatencyShade(one);
    return hasLeft(one, pop) ? one.tone : partAt(one, pop) > 0 ? one.tone || "own" : "";
  };
  // Without traffic all regions count alike.
  const weightOf = (some: readonly Clients[]) =>
    some.reduce((sum, { rate }) => sum + rate + 1e-6, 0);
  const shades = new Map<string, string>();
  for (const [country, regions] of Map.groupBy(all, ({ region }) => countryOf(region))) {
    const shaded = regions.filter(shadeOf);
    if (country === "" || weightOf(shaded) < SHADED_PART * weightOf(regions)) continue;
    shades.set(country, shadeOf(shaded[0]!));
  }
  return shades;
}
