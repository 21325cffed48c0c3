// SPDX-License-Identifier: Apache-2.0
/** The words and addresses of troubles. */
import type { Subject, Trouble } from "../../../features/troubles/schemas.ts";
import { countText, numberText, timeText } from "../parts/words.ts";

/** A view, as the parts and the query of its address. */
export interface Place {
  readonly title: string;
  readonly parts: readonly string[];
  readonly query?: Readonly<Record<string, string>>;
}

const ZONE_STATES: Readonly<Record<string, string>> = {
  "zone-stale": "stale",
  "zone-failed": "failed",
  "zone-expired": "expired",
};

function zonePlace(kind: string, id: string): Place {
  if (id === "")
    return { title: "Open the zones", parts: ["zones"], query: { state: ZONE_STATES[kind] ?? "" } };
  if (/^(sign|ds-)/.test(kind)) return { title: "Open DNSSEC", parts: ["zones", id, "dnssec"] };
  const isTransfer = /^(zone-expired|zone-unrefreshed|secondary-refused)$/.test(kind);
  if (isTransfer) return { title: "Open the transfers", parts: ["zones", id, "transfers"] };
  return { title: "Open the zone", parts: ["zones", id] };
}

function serverPlace(kind: string): Place | null {
  if (/^(server|follower)-/.test(kind)) return { title: "Open the cluster", parts: ["cluster"] };
  if (/^(overload|slow-answers)$/.test(kind))
    return { title: "Open the traffic", parts: ["overview"] };
  if (/^(endpoints-unknown|probes|lookups|load-doubted|browsers)$/.test(kind)) {
    return { title: "Open the endpoints", parts: ["steering", "endpoints"] };
  }
  return /^(catalogs|zones-loading)$/.test(kind) ? zonePlace(kind, "") : null;
}

/** Where one acts on a subject; null if that is on the machine. `kind` is that of its trouble. */
export function placeOf(kind: string, { kind: of, id }: Subject): Place | null {
  const listed = (list: string, one: string, many: string): Place =>
    id === ""
      ? {
          title: `Open the ${many}`,
          parts: list === "policies" ? ["steering"] : ["steering", list],
        }
      : { title: `Open the ${one}`, parts: ["steering", list, id] };
  switch (of) {
    case "pop":
      return listed("pops", "POP", "POPs");
    case "pool":
      return listed("pools", "pool", "pools");
    case "policy":
      return listed("policies", "policy", "policies");
    case "endpoint":
    case "forced":
      return { title: "Open the endpoints", parts: ["steering", "endpoints"], query: { find: id } };
    case "source":
      return { title: "Open the sources", parts: ["steering", "sources"] };
    case "zone":
      return zonePlace(kind, id);
    case "cluster":
      return { title: "Open the cluster", parts: ["cluster"] };
    case "rollout":
      return { title: "Open the rollout", parts: ["cluster", "rollout"] };
    default:
      return serverPlace(kind);
  }
}

/** `1 critical, 2 warnings`. */
export function summaryText(troubles: readonly Trouble[]): string {
  const nouns = { critical: "critical", warning: "warning", notice: "notice" };
  return Object.entries(nouns)
    .flatMap(([severity, noun]) => {
      const { length } = troubles.filter((one) => one.severity === severity);
      return length === 0
        ? []
        : countText(length, noun, severity === "critical" ? noun : undefined);
    })
    .join(", ");
}

/** The first two, and how many more there are. */
export function namesText(names: readonly string[], count: number): string {
  const shown = names.slice(0, 2).map((name) => name.replace(/(?<=.)\.$/, ""));
  const rest = count - shown.length;
  return shown.join(", ") + (rest > 0 ? ` and ${numberText(rest)} more` : "");
}

/** Times in a text of the server, in the time zone of the reader. */
export function withLocalTimes(text: string): string {
  return text.replace(/\b\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z/g, (at) =>
    Number.isNaN(Date.parse(at)) ? at : timeText(at),
  );
}

/** A trouble is news once, and again if it gets worse. */
export const newsKey = ({ id, severity }: Trouble): string => `${severity} ${id}`;

/** For a screen reader: the troubles whose `newsKey` is not among `known`; "" if there are none. */
export function newsText(troubles: readonly Trouble[], known: ReadonlySet<string>): string {
  const news = troubles.filter(
    (one) =>
      one.severity !== "notice" &&
      !known.has(newsKey(one)) &&
      !known.has(newsKey({ ...one, severity: "critical" })),
  );
  const rest = news.length > 3 ? [`And ${news.length - 3} more.`] : [];
  const words = news
    .slice(0, 3)
    .map((one) => `${one.severity === "critical" ? "Critical" : "Warning"}: ${one.title}.`);
  return [...words, ...rest].join(" ");
}
