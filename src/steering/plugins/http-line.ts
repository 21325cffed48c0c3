// SPDX-License-Identifier: Apache-2.0
/**
 * HTTP/1.1 requests without a body on one connection, one at a time: for probes and for requests for load.
 *
 * Invariant
 *   own-response  A connection is used again only after the end of a response, and is closed if the server
 *       sends anything in between. So an old response cannot pass for that of the next request.
 */
import type { ProbeTarget } from "../health/types.ts";
import { authorityOf } from "./connect.ts";
import type { RequestHeaders, ReusedConnection } from "./connection-pool.ts";
import type { Settle } from "./probe.ts";

export interface HttpLine extends ReusedConnection {
  send(request: HttpRequest): void;
}

export interface HttpRequest {
  readonly target: ProbeTarget;
  /** Beside those that each request has. Names are in lower case. */
  readonly headers: RequestHeaders;
  readonly settle: Settle;
  /** Called instead of `settle` if the connection ends before there is a response. */
  readonly closed: (error: Error) => void;
  readonly onResponse: OnResponse;
}

export interface ResponseHead {
  readonly status: number;
  /** Names and values in turn. */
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
    const written = headers[i]!;
    if (written.length !== name.length) continue;
    if (written.toLowerCase() === name) values.push(headers[i + 1]!);
  }
  return values;
}

export function isCompressed(head: ResponseHead): boolean {
  return !/^(identity)?$/i.test(findHeaders(head, "content-encoding").join());
}

export const HEAD_SIZE_MAX = 256 * 1024;

export function completeHeaders({ target, headers }: HttpRequest): RequestHeaders {
  return { host: authorityOf(target), "user-agent": "azimuth-probe", ...headers };
}

/** RFC 9112 §9.3. */
export function asksToClose(head: ResponseHead): boolean {
  return findHeaders(head, "connection").some((value) => /\bclose\b/i.test(value));
}
