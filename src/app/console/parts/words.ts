// SPDX-License-Identifier: Apache-2.0
/**
 * Text formatting that all views share: numbers, times, region names, the health of POPs, and the
 * reasons of steering. It also defines `Tone`, the colour of a state.
 */
import {
  type AbsentServers,
  describeLate,
  describeUnreachable,
  listUnreachable,
} from "../../../base/common/absent-text.ts";
import { stripProvider } from "../../../base/common/provider-region.ts";
import { isStagedId, plainId } from "../../../base/common/staged-id.ts";
import type { ExplainDocument } from "../../../state/documents/documents.ts";
import type { Destination, EndpointCounts } from "../../../steering/planning/report-shapes.ts";

const plainFormat = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });
const compactFormat = new Intl.NumberFormat("en", {
  notation: "compact",
  maximumFractionDigits: 1,
});

export const numberText = (value: number): string => plainFormat.format(value);

export function rateText(perSecond: number | null): string {
  if (perSecond === null) return "–";
  if (perSecond > 0 && perSecond < 0.05) return "< 0.1/s";
  return `${(perSecond < 10_000 ? plainFormat : compactFormat).format(perSecond)}/s`;
}

const timeFormat = new Intl.DateTimeFormat("en-GB", {
  day: "numeric",
  month: "short",
  hour: "2-digit",
  minute: "2-digit",
  second: "2-digit",
});

/** Formats a time in the browser's time zone. */
export const timeText = (at: string): string => timeFormat.format(new Date(at));

const UNITS = [
  [86_400, "d"],
  [3600, "h"],
  [60, "min"],
] as const;

/** Formats a duration in one unit: `45 s`, `90 min`, `3 d`. Hours and days are used from two on. */
export function durationText(secs: number): string {
  // The largest unit that fits: minutes from 60 s on, and seconds if none does.
  const [size, unit] = UNITS.find(([unitSecs]) => secs >= (unitSecs === 60 ? 1 : 2) * unitSecs) ?? [
    1,
    "s",
  ];
  return `${plainFormat.format(Math.round(secs / size))} ${unit}`;
}

/** Describes a time that is `ms` from now; negative is in the past. */
export function agoText(ms: number): string {
  if (Math.abs(ms) < 5000) return "just now";
  return ms < 0 ? `${durationText(-ms / 1000)} ago` : `in ${durationText(ms / 1000)}`;
}

/** `1 zone`, `2,000 zones`. */
export function countText(count: number, singular: string, plural = `${singular}s`): string {
  return `${plainFormat.format(count)} ${count === 1 ? singular : plural}`;
}

/**
 * Returns sentences about the servers that do not serve a change yet, each with a leading space; ""
 * if all do.
 */
export function absentText(servers: AbsentServers): string {
  const unreachable = describeUnreachable(listUnreachable(servers)).map((text) => `${text}.`);
  return ["", ...unreachable, ...describeLate(servers)].join(" ");
}

export function microsText(micros: number): string {
  return micros < 1000
    ? `${plainFormat.format(micros)} µs`
    : `${plainFormat.format(micros / 1000)} ms`;
}

export const percentText = (part: number): string => `${Math.round(100 * part)} %`;

/** The CSS class that colours a state; "" is neutral. */
export type Tone = "good" | "warn" | "bad" | "";

const TONES: Readonly<Record<string, Tone>> = {
  up: "good",
  loaded: "good",
  degraded: "warn",
  draining: "warn",
  stale: "warn",
  loading: "warn",
  unknown: "warn",
  down: "bad",
  failed: "bad",
  expired: "bad",
};

export const toneOfState = (state: string): Tone => TONES[state] ?? "";

/** The health of a POP. `mark` is a symbol that shows it without relying on colour. */
export interface Health {
  readonly tone: Tone;
  readonly mark: "" | "!" | "–" | "×" | "?";
  readonly text: string;
}

/**
 * Sums up the endpoints of a POP. The mark is "!" if only some are up. If none is, it is "–" if any
 * drains, else "?" if any is not confirmed, else "×".
 */
export function summariseEndpointHealth({
  total,
  up,
  draining,
  down,
  unknown,
}: EndpointCounts): Health {
  if (total === 0) return { tone: "", mark: "", text: "no endpoints" };

  const counts = [
    `${up} of ${total} up`,
    draining > 0 ? `${draining} draining` : "",
    down > 0 ? `${down} down` : "",
  ];
  const text = counts.filter((count) => count !== "").join(", ");

  if (up === total) return { tone: "good", mark: "", text };
  if (up > 0) return { tone: "warn", mark: "!", text };
  if (draining > 0) return { tone: "warn", mark: "–", text };
  if (unknown > 0) return { tone: "warn", mark: "?", text: `${unknown} not confirmed` };
  return { tone: "bad", mark: "×", text };
}

type ExplainedPop = NonNullable<ExplainDocument["steering"]>["sites"][number];

/** Describes the endpoints of a POP in an explanation, such as `3 of 3 draining`. */
export function siteHealthText({
  living,
  endpoints,
  status,
}: Pick<ExplainedPop, "living" | "endpoints" | "status">): string {
  return `${living} of ${endpoints} ${status === "unknown" ? "not confirmed" : (status ?? "up")}`;
}

/** Why a POP may not serve although it has endpoints that are up. */
export function siteNoteText(site: Partial<ExplainedPop>): string {
  const notes = [
    site.leftOut ? "left out by skip" : "",
    site.belowMinUpRatio ? "its pool is below minUpRatio" : "",
    site.downHere ? `down for this region${site.unreached ? " (seen by browsers)" : ""}` : "",
    site.standby ? "standby" : "",
    site.otherRow ? "last resort" : "",
  ];
  return notes.filter((note) => note !== "").join(", ");
}

const CONTINENTS: Readonly<Record<string, string>> = {
  AF: "Africa",
  AN: "Antarctica",
  AS: "Asia",
  EU: "Europe",
  NA: "North America",
  OC: "Oceania",
  SA: "South America",
};
const countries = new Intl.DisplayNames("en", { type: "region", fallback: "code" });

/** Turns the path of a region into a name: `EU/DE/BE` becomes `Germany, BE`. */
export function regionText(region: string): string {
  // A region that is split off for one provider ends in its AS number: `EU/DE AS3320` becomes
  // `Germany, AS3320`.
  const place = stripProvider(region);
  if (place !== region) return `${regionText(place)},${region.slice(place.length)}`;

  const [first = "", second, ...rest] = region.split("/");
  if (first === "default") return "all others";
  if (first === "site") return "resolvers near this server";
  if (first === "net") return `network ${second}`;
  if (first === "asn") return `AS ${second}`;
  if (second === undefined) return CONTINENTS[first] ?? first;
  const country = /^[A-Z]{2}$/.test(second) ? (countries.of(second) ?? second) : second;
  return [country, ...rest].join(", ");
}

/**
 * "wish" means that a scorer, an allocator or a strategy decides; the destination's `detail`
 * completes the words.
 */
const REASON_WORDS: Readonly<Record<Destination["why"], string>> = {
  nearest: "nearest",
  weight: "shared by weight",
  load: "shared by load",
  wish: "shared by",
  failover: "next POP",
  recovering: "a recovered POP gets its clients back gradually",
  "all-down": "",
};

/** Explains in a few words why a region's clients go to their POPs. */
export function whyText({
  why,
  detail,
  causes,
  byShares,
}: Pick<Destination, "why" | "detail" | "causes" | "byShares">): string {
  if (why === "wish") return `${REASON_WORDS.wish} ${detail}`;
  // The `shares` of the policy decide, and `detail` lists them.
  if (byShares) return detail;
  // A failover without a cause skips no POP or pool, as when only drained endpoints are left.
  if (why === "failover" && causes?.length === 0) return detail;
  if (why === "failover" && causes?.[0]?.kind === "pool") return `next pool: ${detail}`;
  return [REASON_WORDS[why], detail].filter((text) => text !== "").join(": ");
}

/** Truncates text to `maxLength` code points, the ellipsis included. */
export function shorten(text: string, maxLength: number): string {
  const characters = [...text];
  return characters.length <= maxLength ? text : `${characters.slice(0, maxLength - 1).join("")}…`;
}

/** Formats the id of a policy, pool or endpoint, marking the version that belongs to a rollout. */
export function idText(id: string): string {
  return isStagedId(id) ? `${plainId(id)} (rollout)` : id;
}

/** Removes the final dot of a domain name, unless it is the root. */
export const bareName = (name: string): string => name.replace(/(.)\.$/s, "$1");

export const capitalised = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/**
 * Makes a sentence of an error about a field. Many of the API's errors continue the name of their
 * field, as "is not a domain name" does. Only known first words are capitalised, so that ids keep
 * their case.
 */
export function fieldErrorToSentence(detail: string): string {
  const text = detail
    .replace(/^(is|has|needs|must|cannot|can|may|does) /, "This $&")
    .replace(/^(the|there|this|an?|no|it|only|give) /, capitalised);
  return /[.?]$/.test(text) ? text : `${text}.`;
}
