// SPDX-License-Identifier: Apache-2.0
/**
 * The routes of the PowerDNS API, which the code also calls the dialect. They pass the same
 * authentication and audit log as all other routes. They are not part of OpenAPI and gRPC, so this
 * file is not named routes.ts. Their handlers are loaded by the first request.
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
  handle: async (view, request) =>
    (await import("./operations.ts")).runPowerDnsOperation(operation, view, request),
}));

/**
 * Returns the reply to `/api` for a client of PowerDNS. Returns null for others, such as browsers,
 * which get a page there.
 */
export function discoveryReply(headers: Readonly<Record<string, unknown>>): Reply | null {
  const accept = String(headers["accept"]);
  const wantsJson = headers["x-api-key"] !== undefined || accept.includes("application/json");
  if (!wantsJson || accept.includes("text/html")) return null;
  return { status: 200, media: DIALECT_MEDIA, body: '[{"url":"/api/v1","version":1}]\n' };
}

/**
 * Converts an error reply to the format of PowerDNS if the URL belongs to its API. This includes
 * the errors of authentication.
 */
export function toPowerDnsError(url: string, reply: Reply): Reply {
  if (reply.media !== PROBLEM_MEDIA || !url.startsWith(SERVERS)) return reply;
  const { detail, reasons = [] } = reply.document as Problem;
  const body = `${JSON.stringify({ error: [detail, ...reasons].join(" ") })}\n`;
  return { status: reply.status, media: DIALECT_MEDIA, body, headers: reply.headers ?? {} };
}
