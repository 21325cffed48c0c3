// SPDX-License-Identifier: Apache-2.0
/**
 * Starts HTTP requests on the kind of line that suits this version of Node.js. Both kinds give the same results.
 *
 * The direct line needs a private module, which Node.js is retiring. It can go when no supported version has that.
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
