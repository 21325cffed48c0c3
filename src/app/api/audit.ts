// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the audit log entry of a request that may have changed something.
 *
 * The client is identified by the name that it claims, and by its token or certificate. The name
 * can be trusted only as far as the token or certificate.
 */

import type { Problem, Reply } from "../../runtime/http/problem.ts";
import { REPORTS, type RouteRow } from "../../runtime/http/route.ts";
import { describeWho, fitClaim, VALUE_SIZE_MAX } from "../../runtime/telemetry/audit-entry.ts";
import type { AuditDocument } from "../../state/documents/documents.ts";
import { includesRole } from "../../state/documents/roles.ts";
import type { Caller } from "./access.ts";

type Fields = Readonly<Record<string, unknown>>;

export interface AuditedRequest {
  readonly operation: string;
  /** Only the keys that the route knows are recorded of the query and the body. */
  readonly row?: Pick<RouteRow, "query" | "body" | "hasSecrets" | "role">;
  readonly params: Readonly<Record<string, string>>;
  readonly query: Fields;
  readonly body?: unknown;
  /** The header with the user name that the client claims; undefined if absent. */
  readonly user: string | undefined;
  readonly caller: Caller;
  /** Address of the client; null over the control socket. */
  readonly peer: string | null;
  /** The follower that has passed the request on. */
  readonly follower?: string | undefined;
}

/**
 * Returns null for a dry run, a report or a request for confirmation, which change nothing. The log
 * cuts an entry that is too long.
 */
export function buildAuditEntry(
  request: AuditedRequest,
  reply: Reply,
  at: Date,
): AuditDocument | null {
  const { operation, row, params, caller, peer, follower } = request;
  const { author: _author, dryRun, ...query } = pickKnown(request.query, row?.query);
  if (dryRun === "true" || REPORTS.has(operation)) return null;

  // The refusals of an admin's routes can show the contents of files. So each is recorded, like a
  // preview of a revision, but without its reasons.
  const isConfidential = row?.role === "admin" || row?.hasSecrets === true;
  const problem = reply.status < 400 ? null : (JSON.parse(reply.body) as Problem);
  if (problem !== null && !isConfidential && asksForConfirmation(problem)) return null;

  // The first source that has a name wins, so no query or body can replace a part of the path.
  const body = row?.hasSecrets ? {} : { ...pickKnown(request.body, row?.body), ...reply.audited };
  const parameters: Record<string, string> = {};
  for (const source of [params, body, query]) {
    for (const [name, value] of Object.entries(source)) parameters[name] ??= describeValue(value);
  }

  const isLimited = caller.rights !== undefined || !includesRole(caller.role, "operate");
  return {
    at: at.toISOString(),
    who: describeWho(readClaimedUser(request), caller.name),
    from: peer ?? "control socket",
    ...(follower !== undefined && { follower }),
    ...(isLimited && { limited: true }),
    operation,
    parameters,
    status: reply.status,
    detail: problem === null ? joinWarnings(reply) : describeProblem(problem, isConfidential),
  };
}

/** The name that the client gives for its user; "" if it gives none. */
export function readClaimedUser({ query, user }: Pick<AuditedRequest, "query" | "user">): string {
  const { author } = query;
  return fitClaim(
    typeof author === "string" && author !== "" ? author : decodeLeniently(user ?? ""),
  );
}

/** Other keys are refused or ignored. In an entry they would look like a part of the change. */
function pickKnown(sent: unknown, schema: RouteRow["body"] = null): Fields {
  if (schema === null || typeof sent !== "object" || sent === null) return {};

  const names = Object.keys(schema.shape).filter((name) => Object.hasOwn(sent, name));
  return Object.fromEntries(names.map((name) => [name, (sent as Fields)[name]]));
}

/** A long list begins with an outline, so that the data of its first item cannot hide the others. */
function describeValue(value: unknown): string {
  if (typeof value !== "object") return String(value);

  const text = JSON.stringify(value);
  if (!Array.isArray(value) || Buffer.byteLength(JSON.stringify(text)) <= VALUE_SIZE_MAX)
    return text;

  // No more items can fit.
  const outline = value.slice(0, VALUE_SIZE_MAX).map(outlineItem).join("; ");
  return `${value.length} items: ${outline}. In full: ${text}`;
}

/** The keys by which the routes name the items of their lists. */
const NAMING_KEYS = ["name", "type", "kind", "parent", "id", "subject", "state", "path"];

function outlineItem(item: unknown): string {
  const isText = (value: unknown) => typeof value === "string" && value !== "";
  const names = NAMING_KEYS.map((key) => (item as Fields | null)?.[key]).filter(isText);
  return names.length > 0 ? names.join(" ") : JSON.stringify(item);
}

function decodeLeniently(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

function joinWarnings({ document }: Reply): string {
  const { warnings = [] } = (document ?? {}) as { readonly warnings?: readonly string[] };
  return warnings.join("; ");
}

/** Commands and the console ask the user, and then repeat the request with `force`. */
function asksForConfirmation({ status, errors = [] }: Problem): boolean {
  return status === 422 && errors.length > 0 && errors.every(({ field }) => field === "force");
}

/** Many causes have the same `detail`, and differ only in their reasons. */
function describeProblem({ detail, reasons = [] }: Problem, isConfidential: boolean): string {
  const causes = isConfidential ? [] : reasons.filter((reason) => !detail.includes(reason));
  return [detail, causes.join("; ")].join(" ").trim();
}
