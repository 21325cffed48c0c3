// SPDX-License-Identifier: Apache-2.0
/**
 * Describes the regional outages of endpoints for the API, the command line and the log, and
 * selects the changes of status that are not worth logging.
 */
import { ELSEWHERE } from "./speakers.ts";
import { browsersRegion, type EndpointVerdict } from "./verdict.ts";

/** Where an endpoint is down, and which servers report that. */
export interface DownFor {
  /** Location path; `default` for all regions that no server names. */
  readonly region: string;
  /** Names of servers; none if the majority of all decided. */
  readonly servers: readonly string[];
  /** Browsers report it, not servers. `region` is then the name of one region of a map. */
  readonly browsers?: boolean | undefined;
}

/** `down for EU (seen by ns1, ns2)`; "" if it is the same for all regions. */
export function downForText(downFor: readonly DownFor[]): string {
  const parts = downFor.map(({ region, servers, browsers }) => {
    const by = browsers ? "browsers" : servers.join(", ") || "most servers";
    return `${regionText(region)} (seen by ${by})`;
  });
  return parts.length === 0 ? "" : `down for ${parts.join(" and ")}`;
}

export function regionText(region: string): string {
  return region === ELSEWHERE ? "regions that no server names" : region;
}

/**
 * Lists the regions in which an endpoint is down although it serves others. `default` comes last.
 */
export function listRegionalOutages({
  downFor = {},
}: Pick<EndpointVerdict, "downFor">): readonly DownFor[] {
  return Object.entries(downFor)
    .filter(([, { families }]) => families !== 0)
    .map(([place, { servers }]): DownFor => {
      const region = browsersRegion(place);
      return region === null ? { region: place, servers } : { region, servers, browsers: true };
    })
    .sort((a, b) => orderOf(a) - orderOf(b) || (a.region < b.region ? -1 : 1));
}

function orderOf({ region }: DownFor): number {
  return region === ELSEWHERE ? 1 : 0;
}

/**
 * Whether a change of a discovered endpoint is routine: it starts, or its source begins or ends a
 * drain.
 */
export function isRoutineChange(before: EndpointVerdict, after: EndpointVerdict): boolean {
  if (before.status === "unknown" && after.status === "up") return true;
  if (after.phase === "starting" || (before.phase === "starting" && after.status === "up"))
    return true;
  return [before, after].some(({ forced }) => forced?.source === "discovery");
}
