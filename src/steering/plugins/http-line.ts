// SPDX-License-Identifier: Apache-2.0
/**
 * Defines `HttpLine`: one connection that sends HTTP/1.1 requests without a body, one at a time.
 * Probes and requests for load use it. http-direct-line.ts and http-client-line.ts implement it
 * with the helpers here.
 *
 * Invariant
 *   own-response  A connection is reused only after the end of a response, and is closed if the server
 *       sends anything in between. So an old response cannot be mistaken for that of the next request.
 */
import type { ProbeTarget } from "../health/types.ts";
import { buildProbeAuthority } from "./connect.ts";
import type { RequestHeaders, ReusedConnection } from "./connection-pool.ts";
import type { Settle } from "./probe.ts";

export interface HttpLine extends ReusedConnection {
  send(request: HttpRequest): void;
}

export interface HttpRequest {
  readonly target: ProbeTarget;
  /** Headers in addition to Host and User-Agent. Names are in lower case. */
  readonly headers: RequestHeaders;
  readonly settle: Settle;
  /** Called instead of `settle` if the connection ends before there is a response. */
  readonly closed: (error: Error) => void;
  readonly onResponse: OnResponse;
}

export interface ResponseHead {
  readonly status: number;
  /** Names and values alternate. */
  readonly headers: readonly string[];
}

export interface BodyReader {
  data(chunk: Buffer): void;
  end(): void;
}

/** Returns null if the body is of no interest. */
export type OnResponse = (head: ResponseHead) => BodyReader | null;

/** The values of all headers with this lower-case name. */
export function findHeaders({ headers }: ResponseHead, name: string): string[] {
  const values: string[] = [];
  for (let i = 0; i < headers.length; i += 2) {
    const headerName = headers[i]!;
    if (headerName.length !== name.length) continue;
    if (headerName.toLowerCase() === name) values.push(headers[i + 1]!);
  }
  return values;
}

export function isCompressed(head: ResponseHead): boolean {
  return !/^(identity)?$/i.test(findHeaders(head, "content-encoding").join());
}

export const HEAD_SIZE_MAX = 256 * 1024;

export function completeHeaders({ target, headers }: HttpRequest): RequestHeaders {
  return { host: buildProbeAuthority(target), "user-agent": "azimuth-probe", ...headers };
}

/** Whether the response has `Connection: close` (RFC 9112 §9.3). */
export function asksToClose(head: ResponseHead): boolean {
  return findHeaders(head, "connection").some((value) => /\bclose\b/i.test(value));
}
