// SPDX-License-Identifier: Apache-2.0
/** Endpoints as the API and the command line show them. */
import { ELSEWHERE } from "../health/speakers.ts";

/** Where an endpoint is down, and which servers report that. */
export interface DownFor {
  /** Location path; `default` for all regions that no server names. */
  readonly region: string;
  /** Names of servers; none if the majority of all decided. */
  readonly servers: readonly string[];
}

/** `down for EU (seen by ns1, ns2)`; "" if it is the same for all regions. */
export function downForText(downFor: readonly DownFor[]): string {
  const parts = downFor.map(({ region, servers }) => {
    const by = servers.length === 0 ? "most servers" : servers.join(", ");
    return `${regionText(region)} (seen by ${by})`;
  });
  return parts.length === 0 ? "" : `down for ${parts.join(" and ")}`;
}

export function regionText(region: string): string {
  return region === ELSEWHERE ? "regions that no server names" : region;
}
