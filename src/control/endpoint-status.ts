// SPDX-License-Identifier: Apache-2.0
/** Endpoints as the API and the command line show them. */
import { ELSEWHERE } from "../health/speakers.ts";
import type { ForcedStatus } from "./documents.ts";

/** Where an endpoint is down, and who says so. */
export interface DownFor {
  /** Location path; `default` for all regions that no server names. */
  readonly region: string;
  /** Names of servers; none if the majority of all says so. */
  readonly servers: readonly string[];
}

export interface EndpointStatus {
  readonly endpoint: string;
  readonly pool: string;
  readonly pop: string;
  readonly status: string;
  /** What the probes say, whatever is forced. */
  readonly probed: string;
  /** The forced state that it goes by; null if it goes by its probes. */
  readonly forced: ForcedStatus | null;
  /** Regions for which it is down, though it serves others. Older versions do not give it. */
  readonly downFor?: readonly DownFor[];
  /**
   * Null if its pool has no delays, or none applies now. failing: down, and its POP keeps its clients until
   * then. waiting: healthy again, and without clients until then; null: until `azimuth resume`.
   */
  readonly delay?: {
    readonly phase: "failing" | "waiting";
    readonly until: string | null;
  } | null;
  /** What it reports; null if it is not asked for its load. */
  readonly load?: {
    /** Null while it is unknown. */
    readonly value: number | null;
    /** What it can take; null while that is unknown. */
    readonly capacity: number | null;
    /** Why the last report was not accepted; "" if it was. A known load may have one. */
    readonly reason: string;
  } | null;
  /** One row per address that is probed. */
  readonly addresses: readonly {
    readonly address: string;
    readonly status: string;
    readonly since: string | null;
    readonly rttMs: number | null;
    readonly reason: string;
    /** End of the certificate that it showed last; null without TLS. */
    readonly certificateExpiresAt: string | null;
  }[];
}

/** How many endpoints there are, by status, and how many of them go by a forced state. */
export interface EndpointCounts {
  readonly total: number;
  readonly up: number;
  readonly degraded: number;
  readonly down: number;
  readonly unknown: number;
  readonly draining: number;
  readonly forced: number;
  /** Healthy again after a failure, and without clients yet. */
  readonly waiting?: number;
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
