// SPDX-License-Identifier: Apache-2.0
/** The saved result of `npm run bench:http`. */
import type { Top } from "./h2load.ts";
import type { Figures } from "./k6.ts";

/** The ways to ask for a steered name, as the page calls them. */
export const WAYS = { rest: "REST", grpc: "gRPC", doh: "DNS over HTTPS" } as const;
export type Way = keyof typeof WAYS;
export const TRANSPORTS = { ...WAYS, tls: "REST over TLS" } as const;

export interface Step extends Figures {
  readonly way: Way;
  /** Requests per second that were to be sent. */
  readonly rate: number;
  /** Processor time of the server for a request, microseconds. */
  readonly cpuMicros: number;
}

/** The highest rate, in a closed loop. */
export interface TopRate {
  /** A way, or `tls` for REST over TLS. */
  readonly transport: keyof typeof TRANSPORTS;
  readonly ours: TopFigures;
  /** Of a server that does nothing but answer. */
  readonly bare: TopFigures;
}

interface TopFigures extends Top {
  readonly cpuMicros: number;
}

export interface WayResult {
  readonly way: Way;
  readonly steps: readonly Step[];
  /** None without h2load. */
  readonly tops: readonly TopRate[];
}

export interface HttpFigures {
  readonly seconds: number;
  readonly connections: number;
  readonly ways: readonly WayResult[];
}
