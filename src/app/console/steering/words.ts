// SPDX-License-Identifier: Apache-2.0
/** Policies and the states of endpoints in words. */

import type { PolicySummary } from "../../../features/steering/schemas.ts";
import type { EndpointStatus, ForcedStatus } from "../../../state/documents/documents.ts";
import type { EndpointCounts } from "../../../steering/planning/report-shapes.ts";
import { countText, regionText, type Tone, timeText } from "../parts/words.ts";

/** Endpoints that are down matter more than those that somebody drains. */
export function countsOf(counts: EndpointCounts): { readonly tone: Tone; readonly text: string } {
  const { total, up, degraded, draining, down, unknown } = counts;
  if (total === 0) return { tone: "", text: "no endpoints" };
  if (up === total) return { tone: "good", text: `${up} of ${total} up` };
  const others = Object.entries({ down, degraded, draining, "not confirmed": unknown })
    .filter(([, count]) => count > 0)
    .map(([state, count]) => (count === total ? `all ${state}` : `${count} ${state}`));
  const text = [...(up > 0 ? [`${up} of ${total} up`] : []), ...others].join(", ");
  return { tone: up + degraded === 0 && down > 0 ? "bad" : "warn", text };
}

/** From the worst. */
export const RANKS: Readonly<Record<Tone, number>> = { bad: 0, warn: 1, good: 2, "": 3 };

export function loadTone(fullRatio: number | null): Tone {
  if (fullRatio === null || fullRatio < 0.9) return "";
  return fullRatio < 1 ? "warn" : "bad";
}

export function rowTone(counts: EndpointCounts, fullRatio: number | null = null): Tone {
  const tones = [countsOf(counts).tone, loadTone(fullRatio)];
  return tones.includes("bad") ? "bad" : tones.includes("warn") ? "warn" : "";
}

const FORCED_BY: Readonly<Record<ForcedStatus["source"], string>> = {
  verb: "",
  configuration: "the configuration",
  agent: "its agent",
  discovery: "its source",
};

/** `POP fra drained by alice: new disks, until 3 Jan, 14:00:00`; without the subject if it is `own`. */
export function forcedText(forced: ForcedStatus, own: string): string {
  const { subject, state, source, author, reason, until } = forced;
  const by = author || FORCED_BY[source];
  return [
    subject === own ? "" : `${subject.replace(/^pop:/, "POP ").replace(/^pool:/, "pool ")} `,
    state === "draining" ? "drained" : `forced ${state}`,
    by && ` by ${by}`,
    reason && `: ${reason}`,
    until === null ? "" : `, until ${timeText(until)}`,
  ].join("");
}

/** Why an endpoint is not simply up, the most important first. */
export function findingsOf(one: EndpointStatus): readonly string[] {
  const { endpoint, forced, addresses, unresolved, observed = [], downFor = [], load, delay } = one;
  const failing = addresses.filter(({ status }) => status !== "up");
  const end = delay?.until ? `until ${timeText(delay.until)}` : "until it is resumed";
  return [
    forced && forcedText(forced, endpoint),
    unresolved,
    ...(unresolved ? [] : failing).map(({ probe = "probe", address, reason, status }) => {
      const text = reason || (status === "unknown" ? "no result yet" : status);
      return `${probe}${addresses.length > 1 ? ` at ${address}` : ""}: ${text}`;
    }),
    delay?.phase === "failing" && `keeps its clients ${end}`,
    delay?.phase === "waiting" && `healthy again, without clients ${end}`,
    ...observed
      .filter(({ status }) => status === "down")
      .map(({ probe }) => `${probe} (only observes): down`),
    ...downFor.map(({ region, servers, browsers }) => {
      const by = browsers ? "browsers" : servers.join(", ") || "most servers";
      return `down for ${regionText(region)}, seen by ${by}`;
    }),
    load?.doubt && `implausible load: ${load.doubt}`,
  ].filter((text): text is string => Boolean(text));
}

export function answerTexts(one: EndpointStatus): readonly string[] {
  const { v4, v6, host, target, recordTypes, memberOf } = one;
  return [
    v4,
    v6,
    memberOf === undefined && host,
    target && `CNAME ${target}`,
    recordTypes?.join(", "),
  ].filter((text): text is string => Boolean(text));
}

/** Which POPs of a pool a client gets. */
export function orderText({ order, spread, scorer, allocator, strategy }: PolicySummary): string {
  if (order === "weight") return "all endpoints of a pool, by weight";
  const isNearest = strategy === undefined && (scorer ?? "distance") === "distance";
  const best = isNearest ? "nearest" : scorer === "rtt" ? "fastest" : "best";
  return [
    spread > 1 ? `the ${spread} ${best} POPs` : `the ${best} POP`,
    best === "best" ? ` by ${strategy ?? scorer}` : "",
    (allocator ?? "water-fill") === "water-fill" ? "" : `, shared by ${allocator}`,
  ].join("");
}

export function answerText({ picker, answers }: PolicySummary): string {
  const some = countText(answers, "endpoint");
  const words: Readonly<Record<string, string>> = {
    rendezvous: `${some}, the same for a client network`,
    wrr: `${some}, in turn by weight`,
    random: `${some}, at random by weight`,
    independent: "each endpoint independently",
    all: "all endpoints",
    name: `${some} from a fixed subset for each name`,
  };
  return words[picker] ?? picker;
}
