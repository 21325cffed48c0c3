// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the texts of impact.tsx, which shows the clients that a drain or a steering change would
 * move.
 */
import type { Impact } from "../../../state/documents/documents.ts";
import { countText, numberText, percentText, regionText, type Tone } from "../parts/words.ts";

export type Move = Impact["moves"][number];
export type Sides = Pick<Impact["pops"][number], "before" | "after">;

/** From this load on, a pool passes clients on to the next one. */
const NEARLY_FULL = 0.9;

export function fullTone(ratio: number | null): Tone {
  if (ratio === null || ratio <= NEARLY_FULL) return "";
  return ratio >= 1 ? "bad" : "warn";
}

/** Formats a rate so that a small one does not look like zero. */
export function amountText(perSecond: number): string {
  if (perSecond > 0 && perSecond < 0.05) return "< 0.1";
  return numberText(perSecond >= 10 ? Math.round(perSecond) : perSecond);
}

/**
 * Describes an amount of traffic: `31 queries/s, 15 % of all`. Without traffic it counts regions
 * instead.
 */
export function sumText(
  { regions, queriesPerSecond }: Impact["moved"],
  totalRate: number | null,
): string {
  if (!totalRate || !queriesPerSecond) return `the clients of ${countText(regions, "region")}`;
  const fraction = queriesPerSecond / totalRate;
  const share = fraction < 0.005 ? "less than 1 %" : percentText(fraction);
  return `${amountText(queriesPerSecond)} queries/s, ${share} of all`;
}

export const isFuller = ({ before, after }: Sides): boolean =>
  after.fullRatio !== null && after.fullRatio > (before.fullRatio ?? 0);

function movedText({ moved, lost, queriesPerSecond: totalRate, endpoints }: Impact): string {
  const pops = [...new Set(endpoints.map(({ pop }) => pop))];
  const withinPops = `between the endpoints of ${pops.length > 3 ? countText(pops.length, "POP") : pops.join(", ")}`;
  if (moved.regions > 0) {
    const isIdle = totalRate !== null && !moved.queriesPerSecond;
    const sum = `${sumText(moved, totalRate)}${isIdle ? ", which send no queries now" : ""}`;
    return pops.length > 0
      ? `Moves clients ${withinPops}. Moves to other places: ${sum}`
      : `Moves ${sum}`;
  }
  if (lost.regions > 0) return `No endpoint in service is left for ${sumText(lost, totalRate)}`;
  return pops.length > 0 ? `Moves clients only ${withinPops}` : "No client moves";
}

export function summaryText(impact: Impact): string {
  const [moved, { pops }] = [movedText(impact), impact];
  const [fullest] = pops.filter(isFuller).sort((a, b) => b.after.fullRatio! - a.after.fullRatio!);
  if (fullest === undefined) return `${moved}.`;
  const full = percentText(fullest.after.fullRatio!);
  return `${moved}; ${fullest.pop} would be at ${full} of its capacity.`;
}

const NAMED_MAX = 4;

export function regionsText({ regions, count }: Move): string {
  const names = regions
    .slice(0, NAMED_MAX)
    .map(({ region }) => (region === "default" ? "unknown locations" : regionText(region)));
  const more = count - names.length;
  // A name such as "United States, OH" has a comma of its own.
  const list = names.join(names.some((name) => name.includes(",")) ? "; " : ", ");
  return more > 0 ? `${list} and ${numberText(more)} more` : list;
}

export function placesText({ from, to }: Move, places: Move["from"]): string {
  const hasPools = new Set([...from, ...to].map(({ pool }) => pool)).size > 1;
  const texts = places.map(({ pop, pool, part }) => {
    const share = part >= 0.995 ? "" : ` ${part < 0.005 ? "< 1 %" : percentText(part)}`;
    return `${pop}${hasPools ? ` (${pool})` : ""}${share}`.replaceAll(" ", "\u00a0");
  });
  return texts.join(", ");
}

export const LEFT_WORDS: Readonly<Record<NonNullable<Move["left"]>, string>> = {
  none: "no endpoint",
  down: "only endpoints that are down",
  draining: "only draining endpoints",
};
