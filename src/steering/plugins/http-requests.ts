// SPDX-License-Identifier: Apache-2.0
/**
 * Starts a runner of HTTP/1.1 requests with the implementation of `HttpLine` that suits this
 * version of Node.js. Both give the same results.
 *
 * `DirectLine` is cheaper, but needs a private module that Node.js is retiring. Without that
 * module, `ClientLine` is used.
 */
import type { ProbeTarget } from "../health/types.ts";
import type { Connection } from "./connect.ts";
import { type ReusableProtocol, startPooledProbes } from "./connection-pool.ts";
import { ClientLine } from "./http-client-line.ts";
import { DirectLine } from "./http-direct-line.ts";
import type { HttpLine } from "./http-line.ts";
import { hasResponseParser } from "./http-parser.ts";
import type { ProbeRunner, ProbeTools } from "./probe.ts";

export function startHttpRequests(
  ask: ReusableProtocol<HttpLine>["ask"],
  tools: ProbeTools,
): ProbeRunner {
  const Line = hasResponseParser() ? DirectLine : ClientLine;
  const begin = (_: ProbeTarget, connection: Connection): HttpLine => new Line(connection);
  return startPooledProbes({ alpn: "http/1.1", begin, ask }, tools);
}
