// SPDX-License-Identifier: Apache-2.0
/**
 * The routes of the PowerDNS API. They pass the same gate and audit log as all others, but are no part
 * of OpenAPI and gRPC, so they are not in a routes.ts. Their handlers are loaded by the first request.
 */

import { PROBLEM_MEDIA, type Problem, type Reply } from "../../runtime/http/problem.ts";
import { noQuery, type RouteRow } from "../../runtime/http/route.ts";
import { DIALECT_MEDIA, ROUTES, SERVERS } from "../../runtime/powerdns/protocol.ts";
import { BODY_MAX } from "./body.ts";
import type { Operation } from "./operations.ts";

const table: readonly (readonly [RouteRow["method"], string, Operation, ...unknown[]])[] = [
  ["GET", "/api/v1", "getApi"],
  ["GET", "/api/docs", "getDocs"],
  ...ROUTES,
];

export const dialectRows: readonly RouteRow[] = table.map(([method, path, operation]) => ({
  id: `powerdns.${operation}`,
  service: "powerdns",
  method,
  path,
  doc: "",
  role: method === "GET" ? "read" : "operate",
  rights: "own",
  params: {},
  query: noQuery,
  body: null,
  // Some clients send a body with every request, and some with a wrong media type.
  ...(method === "GET" ? {} : { upload: "JSON", bodyMax: BODY_MAX }),
  replies: [],
  handle: async (view, request) => (await import("./operations.ts")).run(operation, view, request),
}));

/** The reply to a client of PowerDNS that asks for `/api`, where browsers get a page; else null. */
export function discoveryReply(headers: Readonly<Record<string, unknown>>): Reply | null {
  const accept = String(headers["accept"]);
  const wantsJson = headers["x-api-key"] !== undefined || accept.includes("application/json");
  if (!wantsJson || accept.includes("text/html")) return null;
  return { status: 200, media: DIALECT_MEDIA, body: '[{"url":"/api/v1","version":1}]\n' };
}

/** Below the paths of PowerDNS every refusal has its form, also one of the gate. */
export function inDialect(url: string, reply: Reply): Reply {
  if (reply.media !== PROBLEM_MEDIA || !url.startsWith(SERVERS)) return reply;
  const { detail, reasons = [] } = reply.document as Problem;
  const body = `${JSON.stringify({ error: [detail, ...reasons].join(" ") })}\n`;
  return { status: reply.status, media: DIALECT_MEDIA, body, headers: reply.headers ?? {} };
}
