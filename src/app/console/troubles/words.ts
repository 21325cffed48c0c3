// SPDX-License-Identifier: Apache-2.0
/**
 * Helpers for showing troubles: the page of the console that each one links to, and the texts that
 * sum them up and announce them.
 */
import type { Subject, Trouble } from "../../../features/troubles/schemas.ts";
import { countText, numberText, timeText } from "../parts/words.ts";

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

/**
 * Returns the page on which the user can act on a subject, or null if that must be done on the
 * machine itself. `kind` is the kind of the trouble.
 */
export function findSubjectPage(kind: string, { kind: subjectKind, id }: Subject): Place | null {
  const steeringPlace = (list: string, singular: string, plural: string): Place =>
    id === ""
      ? {
          title: `Open the ${plural}`,
          parts: list === "policies" ? ["steering"] : ["steering", list],
        }
      : { title: `Open the ${singular}`, parts: ["steering", list, id] };

  switch (subjectKind) {
    case "pop":
      return steeringPlace("pops", "POP", "POPs");
    case "pool":
      return steeringPlace("pools", "pool", "pools");
    case "policy":
      return steeringPlace("policies", "policy", "policies");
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

export function summaryText(troubles: readonly Trouble[]): string {
  const nouns = { critical: "critical", warning: "warning", notice: "notice" };
  return Object.entries(nouns)
    .flatMap(([severity, noun]) => {
      const { length } = troubles.filter((trouble) => trouble.severity === severity);
      return length === 0
        ? []
        : countText(length, noun, severity === "critical" ? noun : undefined);
    })
    .join(", ");
}

export function namesText(names: readonly string[], count: number): string {
  const shown = names.slice(0, 2).map((name) => name.replace(/(?<=.)\.$/, ""));
  const rest = count - shown.length;
  return shown.join(", ") + (rest > 0 ? ` and ${numberText(rest)} more` : "");
}

export function withLocalTimes(text: string): string {
  return text.replace(/\b\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z/g, (at) =>
    Number.isNaN(Date.parse(at)) ? at : timeText(at),
  );
}

/** Identifies an announcement. A trouble is announced once, and again if it gets worse. */
export const troubleAnnouncementKey = ({ id, severity }: Trouble): string => `${severity} ${id}`;

/** For a screen reader: the troubles whose `troubleAnnouncementKey` is not among `known`; "" if there are none. */
export function announceNewTroubles(
  troubles: readonly Trouble[],
  known: ReadonlySet<string>,
): string {
  const newTroubles = troubles.filter(
    (trouble) =>
      trouble.severity !== "notice" &&
      !known.has(troubleAnnouncementKey(trouble)) &&
      !known.has(troubleAnnouncementKey({ ...trouble, severity: "critical" })),
  );

  const rest = newTroubles.length > 3 ? [`And ${newTroubles.length - 3} more.`] : [];
  const words = newTroubles
    .slice(0, 3)
    .map(
      (trouble) => `${trouble.severity === "critical" ? "Critical" : "Warning"}: ${trouble.title}.`,
    );
  return [...words, ...rest].join(" ");
}
