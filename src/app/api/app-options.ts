// SPDX-License-Identifier: Apache-2.0
/** The options of the fastify application (app.ts), and its fixed limits. */

import type { TlsOptions } from "node:tls";
import { Breach } from "../../base/common/assert.ts";
import type { SessionService } from "../../features/sessions/service.ts";
import type { BrowserRequest } from "../../runtime/http/browser-request.ts";
import type { OpenKind, RouteRow } from "../../runtime/http/route.ts";
import type { AccessRules, Credentials } from "./access.ts";
import type { Passer } from "./carry-out.ts";

/** Why requests are refused: the labels of `azimuth_api_refused_total`. */
export const refusals = [
  "origin",
  "body",
  "rate",
  "token",
  "credentials",
  "role",
  "rights",
] as const;
export type Refusal = (typeof refusals)[number];

/** The access rights and the encryption of the API over TCP. */
export interface Access extends Credentials {
  /** Returns certificate, key and authorities. It is the same object until one of them changes. */
  tls(): TlsOptions;
  requestsPerSecond(): number;
  /** Whether routes of this kind need no credentials. */
  isOpen(what: OpenKind): boolean;
  rules(): AccessRules;
}

/** A `Passer` has what handlers need, and on a follower passes requests on to the cluster. */
export interface AppOptions extends Passer {
  /** The address that the API listens on, to check the Host header; null on a Unix socket. */
  readonly address: string | null;
  /** The control socket of this server, by which a client may name it. */
  readonly socketPath?: string | null;
  /** Without it, only plain HTTP on a loopback address is served. */
  readonly access?: Access | null;
  readonly sessions?: SessionService | undefined;
  /** The application is created when this has resolved, because routes may use any service. */
  readonly loadServices?: (() => Promise<void>) | undefined;
  readonly onRefused?: (why: Refusal) => void;
  readonly onBrowserRequest?: (request: BrowserRequest) => void;
  /**
   * Gets a breach (a broken invariant) after its request was answered. By default the breach is
   * thrown uncaught in the thread.
   */
  readonly onBreach?: (error: Breach) => void;
}

/** Default limit of a JSON body in octets: some ten thousand records. */
export const JSON_MAX = 1024 * 1024;
export const jsonMaxOf = ({ bodyMax = JSON_MAX }: Partial<RouteRow>): number => bodyMax;
/** Octets of all headers of a request. */
export const HEADERS_MAX = 8192;
/** A whole request must arrive within this time, or its connection is closed. */
export const REQUEST_TIMEOUT_MS = 10_000;
/** An idle connection is kept this long: just longer than a scraper's pause before a retry. */
export const IDLE_TIMEOUT_MS = 5_000;
/** How often the timeouts are checked. Node's default is 30 s. */
export const TIMEOUT_POLL_MS = 1000;
/** Simultaneous connections. Only a faulty client needs more. */
export const CONNECTIONS_MAX = 256;
/** Characters of one parameter of a path: the longest name in text with every octet escaped twice. */
export const PARAM_MAX = 4096;

export function throwLater(error: Breach): void {
  setImmediate(() => {
    throw error;
  });
}
