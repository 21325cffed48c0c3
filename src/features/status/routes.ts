// SPDX-License-Identifier: Apache-2.0
/** Routes for monitoring: metrics, health, readiness and status. */

import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { jsonReply, type Reply, streamedReply, textReply } from "../../runtime/http/problem.ts";
import {
  ANONYMOUS,
  METRICS_MEDIA,
  noQuery,
  one,
  type RouteRequest,
  type RouteRow,
  routeOf,
} from "../../runtime/http/route.ts";
import { generateExposition, measureFamilies } from "../../runtime/telemetry/metrics.ts";
import type { Condition } from "../../state/documents/documents.ts";
import { service } from "./service.ts";

const route = routeOf(service);

export const routes: readonly RouteRow[] = [
  route({
    id: "getMetrics",
    method: "GET",
    role: "read",
    openAs: "metrics",
    path: "/metrics",
    doc: "Metrics in the text format of Prometheus, version 0.0.4.",
    query: deferStrictObject(() => ({
      legacy: z.enum(["true", "false"]).optional().describe("Has no effect."),
    })),
    replies: [{ status: 200, doc: "The metrics.", body: METRICS_MEDIA }],
    handle(server, _, { caller }) {
      const families = server.allMetrics(caller === ANONYMOUS);
      const reply = streamedReply(generateExposition(families), METRICS_MEDIA);
      return { ...reply, holds: measureFamilies(families) };
    },
  }),
  route({
    id: "getHealth",
    method: "GET",
    role: "read",
    openAs: "health",
    path: "/healthz",
    doc: "Whether the process is alive. If it is not, restart it.",
    query: noQuery,
    replies: [
      one("Condition", "The process is alive."),
      one("Condition", "No thread answers queries.", 503),
    ],
    handle: (server, _, request) => conditionReply(server.live(), request),
  }),
  route({
    id: "getReadiness",
    method: "GET",
    role: "read",
    openAs: "health",
    path: "/readyz",
    doc: "Whether the server is ready for traffic. If it is not, withdraw its address.",
    query: noQuery,
    replies: [
      one("Condition", "The server is ready."),
      one("Condition", "The server is not ready.", 503),
    ],
    handle: (server, _, request) => conditionReply(server.ready(), request),
  }),
  route({
    id: "getStatus",
    method: "GET",
    role: "read",
    path: "/api/v1/status",
    doc: "Version, table in force, threads, and errors of the last reload.",
    query: noQuery,
    replies: [one("Status", "The status.")],
    handle: (server) =>
      jsonReply({ ...server.status(), live: server.live(), ready: server.ready() }),
  }),
];

/**
 * JSON, unless the client asks for plain text and not for JSON, as a load balancer does for its log.
 * Reasons name files and zones, so a client without credentials gets only the result.
 */
function conditionReply(fullCondition: Condition, { accept, caller }: RouteRequest): Reply {
  const isAnonymous = caller === ANONYMOUS;
  const condition = isAnonymous ? { ok: fullCondition.ok, reasons: [] } : fullCondition;
  const status = condition.ok ? 200 : 503;

  if (!/\btext\/plain\b/.test(accept) || /\bapplication\/json\b/.test(accept)) {
    return jsonReply(condition, status);
  }
  const lines = condition.ok ? ["ok", ...(condition.warnings ?? [])] : condition.reasons;
  return textReply(lines.map((line) => `${line}\n`).join(""), status);
}
