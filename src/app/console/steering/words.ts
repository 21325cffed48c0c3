// SPDX-License-Identifier: Apache-2.0
/**
 * Texts and colours for the view Steering: the health and load of endpoints, forced states, and
 * what a policy does.
 */

import type { PolicySummary } from "../../../features/steering/schemas.ts";
import type { EndpointStatus, ForcedStatus } from "../../../state/documents/documents.ts";
import type { EndpointCounts } from "../../../steering/planning/report-shapes.ts";
import { countText, regionText, type Tone, timeText } from "../parts/words.ts";

/**
 * Sums up endpoint counts as text and a colour. It is "bad" only if none serves and some are down,
 * not if all are merely drained.
 */
export function describeEndpointCounts(counts: EndpointCounts): {
  readonly tone: Tone;
  readonly text: string;
} {
  const { total, up, degraded, draining, down, unknown } = counts;
  if (total === 0) return { tone: "", text: "no endpoints" };
  if (up === total) return { tone: "good", text: `${up} of ${total} up` };

  const others = Object.entries({ down, degraded, draining, "not confirmed": unknown })
    .filter(([, count]) => count > 0)
    .map(([state, count]) => (count === total ? `all ${state}` : `${count} ${state}`));
  const text = [...(up > 0 ? [`${up} of ${total} up`] : []), ...others].join(", ");
  return { tone: up + degraded === 0 && down > 0 ? "bad" : "warn", text };
}

export const TONE_RANKS: Readonly<Record<Tone, number>> = { bad: 0, warn: 1, good: 2, "": 3 };

/** `fullRatio` is the load divided by the capacity; null if it is not known. */
export function loadTone(fullRatio: number | null): Tone {
  if (fullRatio === null || fullRatio < 0.9) return "";
  return fullRatio < 1 ? "warn" : "bad";
}

export function rowTone(counts: EndpointCounts, fullRatio: number | null = null): Tone {
  const tones = [describeEndpointCounts(counts).tone, loadTone(fullRatio)];
  return tones.includes("bad") ? "bad" : tones.includes("warn") ? "warn" : "";
}

/** Who has forced a state that has no author. "verb" is a command of an operator. */
const FORCED_BY: Readonly<Record<ForcedStatus["source"], string>> = {
  verb: "",
  configuration: "the configuration",
  agent: "its agent",
  discovery: "its source",
};

/**
 * Describes a forced state: `POP fra drained by alice: new disks, until 3 Jan, 14:00:00`. The
 * subject is left out if it is `ownSubject`.
 */
export function forcedText(forced: ForcedStatus, ownSubject: string): string {
  const { subject, state, source, author, reason, until } = forced;
  const by = author || FORCED_BY[source];
  return [
    subject === ownSubject ? "" : `${subject.replace(/^pop:/, "POP ").replace(/^pool:/, "pool ")} `,
    state === "draining" ? "drained" : `forced ${state}`,
    by && ` by ${by}`,
    reason && `: ${reason}`,
    until === null ? "" : `, until ${timeText(until)}`,
  ].join("");
}

/** Lists the reasons why an endpoint is not simply up, the most important first. */
export function listEndpointFindings(endpointStatus: EndpointStatus): readonly string[] {
  // `addresses` has the result of each probe at each address, and `observed` those of probes that
  // do not affect the status. `unresolved` is why a host name has no address, and replaces the
  // probe results. `delay` is a running failover or failback delay. `downFor` lists regions for
  // which alone the endpoint is down.
  const {
    endpoint,
    forced,
    addresses,
    unresolved,
    observed = [],
    downFor = [],
    load,
    delay,
  } = endpointStatus;
  const failing = addresses.filter(({ status }) => status !== "up");
  const delayEnd = delay?.until ? `until ${timeText(delay.until)}` : "until it is resumed";
  return [
    forced && forcedText(forced, endpoint),
    unresolved,
    ...(unresolved ? [] : failing).map(({ probe = "probe", address, reason, status }) => {
      const text = reason || (status === "unknown" ? "no result yet" : status);
      return `${probe}${addresses.length > 1 ? ` at ${address}` : ""}: ${text}`;
    }),
    delay?.phase === "failing" && `keeps its clients ${delayEnd}`,
    delay?.phase === "waiting" && `healthy again, without clients ${delayEnd}`,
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

/**
 * Lists what an endpoint answers with. The host name is left out for a member (`memberOf`), which
 * is one address of that name.
 */
export function answerTexts(endpoint: EndpointStatus): readonly string[] {
  const { v4, v6, host, target, recordTypes, memberOf } = endpoint;
  return [
    v4,
    v6,
    memberOf === undefined && host,
    target && `CNAME ${target}`,
    recordTypes?.join(", "),
  ].filter((text): text is string => Boolean(text));
}

/**
 * Describes which POPs of a pool the policy gives to a client. A `strategy` or `scorer` ranks the
 * POPs, by default by distance. `spread` is how many of the best are used, and `allocator` shares
 * the clients among them; the default "water-fill" is not mentioned.
 */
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
  const endpoints = countText(answers, "endpoint");
  const words: Readonly<Record<string, string>> = {
    rendezvous: `${endpoints}, the same for a client network`,
    wrr: `${endpoints}, in turn by weight`,
    random: `${endpoints}, at random by weight`,
    independent: "each endpoint independently",
    all: "all endpoints",
    name: `${endpoints} from a fixed subset for each name`,
  };
  return words[picker] ?? picker;
}
