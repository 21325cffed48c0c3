// SPDX-License-Identifier: Apache-2.0
/**
 * The audit log entry of a request that may have changed something.
 *
 * The client is identified by the name that it claims, and by its token or certificate. The name
 * can be trusted only as far as the token or certificate.
 */
import type { AuditDocument } from "../documents/documents.ts";
import type { Reply } from "../http/problem.ts";
import { REPORTS } from "../http/route.ts";
import { isPlainText } from "../planning/forced-order.ts";
import type { Caller } from "./access.ts";

export interface AuditedRequest {
  readonly operation: string;
  readonly params: Readonly<Record<string, string>>;
  readonly query: Readonly<Record<string, unknown>>;
  readonly body?: unknown;
  /** The header of that name; undefined without. */
  readonly user: string | undefined;
  readonly caller: Caller;
  /** Address of the client; null over the control socket. */
  readonly peer: string | null;
}

/** Characters of a name that a client gives itself. */
const USER_MAX = 64;
/** Characters of one parameter; names are shorter. */
const VALUE_MAX = 1024;

/** Null for what changed nothing, since nothing was to be changed. */
export function auditEntry(request: AuditedRequest, reply: Reply, at: Date): AuditDocument | null {
  const { operation, params, query, body, caller, peer } = request;
  // Clients of PowerDNS may put their key into the query.
  const { author: _author, dryRun, "api-key": _key, ...rest } = query;
  if (dryRun === "true" || REPORTS.has(operation)) return null;
  const user = readClaimedUser(request);
  const who = caller.name === "" ? user : user === "" ? caller.name : `${user} (${caller.name})`;
  const given = { ...params, ...rest, ...(body as Readonly<Record<string, unknown>> | undefined) };
  const parameters = Object.entries(given).map(([name, value]) => {
    const text = typeof value === "object" ? JSON.stringify(value) : String(value);
    return [plain(name, USER_MAX), plain(text, VALUE_MAX)] as const;
  });
  return {
    at: at.toISOString(),
    who,
    from: peer ?? "control socket",
    operation,
    parameters: Object.fromEntries(parameters),
    status: reply.status,
    detail: reply.status < 400 ? warningsOf(reply) : detailOf(reply),
  };
}

/** The name that the client gives for its user; "" if it gives none. */
export function readClaimedUser({ query, user }: Pick<AuditedRequest, "query" | "user">): string {
  const { author } = query;
  return plain(typeof author === "string" ? author : decoded(user ?? ""), USER_MAX);
}

function plain(text: string, max: number): string {
  return isPlainText(text) ? text.slice(0, max) : "?";
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return "?";
  }
}

function warningsOf({ document }: Reply): string {
  const { warnings = [] } = (document ?? {}) as { readonly warnings?: readonly string[] };
  return warnings.join("; ").slice(0, VALUE_MAX);
}

function detailOf({ body }: Reply): string {
  return (JSON.parse(body) as { readonly detail: string }).detail;
}
