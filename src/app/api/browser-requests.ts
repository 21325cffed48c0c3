// SPDX-License-Identifier: Apache-2.0
/**
 * Reports the outcome of the requests by which browsers measure latencies: for the script, the
 * targets and the report. Most failures are refused before they reach a route, and browsers ignore
 * the replies, so only the API can notice that a web server is set up wrongly.
 */

import type { FastifyInstance, FastifyRequest } from "fastify";
import type { BrowserRequest } from "../../runtime/http/browser-request.ts";
import type { Refusal } from "./app-options.ts";
import { plainAddress } from "./pace.ts";

const PARTS: ReadonlyMap<string, BrowserRequest["part"]> = new Map([
  ["GET /beacon.js", "script"],
  ["GET /api/v1/latencies/targets", "targets"],
  ["POST /api/v1/latencies", "report"],
]);
const PATHS: ReadonlySet<string> = new Set(PARTS.keys().map((line) => line.split(" ")[1]!));

/** Longer than each of these methods and paths. */
const LINE_START_SIZE = 64;

export interface BrowserRequests {
  noteRefusal(request: FastifyRequest, why: Refusal): void;
  /** `octets`: the start of a request without TLS, at a port that needs it. */
  notePlain(octets: Buffer, peer: string): void;
}

/** It must be called before any hook is added that refuses requests. */
export function watchBrowserRequests(
  app: FastifyInstance,
  note: (request: BrowserRequest) => void = () => {},
): BrowserRequests {
  const refusals = new WeakMap<FastifyRequest, Refusal>();

  app.addHook("onRequest", (request, { raw: response }, done) => {
    const { url = "" } = request.routeOptions;
    const part = PATHS.has(url) ? PARTS.get(`${request.method} ${url}`) : undefined;
    if (part !== undefined) {
      const { client, policy } = request.query as Readonly<Record<string, unknown>>;
      const facts = {
        part,
        peer: plainAddress(request.raw.socket.remoteAddress ?? ""),
        client: client?.toString(),
        policy: policy?.toString(),
        forwardedFor: request.headers["x-forwarded-for"]?.toString(),
      };
      response.once("finish", () =>
        note({ ...facts, status: response.statusCode, refusal: refusals.get(request) }),
      );
    }
    done();
  });

  return {
    noteRefusal: (request, why) => void refusals.set(request, why),
    notePlain(octets, peer) {
      const [start = ""] = /^\S+ [^\s?]+/.exec(octets.toString("latin1", 0, LINE_START_SIZE)) ?? [];
      const part = PARTS.get(start);
      if (part !== undefined)
        note({ part, status: 400, refusal: "plain", peer: plainAddress(peer) });
    },
  };
}
