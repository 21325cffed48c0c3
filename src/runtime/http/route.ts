// SPDX-License-Identifier: Apache-2.0
/** The type of a route, and the common check of queries and bodies. */

import * as z from "zod";
import { isNameText } from "../../dns/protocol/names.ts";
import type { Role } from "../../state/documents/roles.ts";
import { requirementText } from "../../steering/resource/issues.ts";
import { type Path, valueAt } from "../../steering/resource/place.ts";
import type { Rights } from "../../steering/resource/types.ts";
import { type FieldError, problemReply, type Reply } from "./problem.ts";
import type { ShapeName } from "./schemas.ts";
import type { ControlView, ServiceKey } from "./view.ts";

/** What a route gets of a request. */
export interface RouteRequest {
  readonly query: unknown;
  readonly params: Readonly<Record<string, string>>;
  /** The header Accept; "" if there is none. */
  readonly accept: string;
  /** Address of the client; null over the control socket. */
  readonly peer: string | null;
  /** Name of its token, certificate or signed-in user; "" if it has none. */
  readonly caller: string;
  /** The name that the client gives for its user, unverified. Commands send that of the local user. */
  readonly user?: string | undefined;
  /** Id of the session of a signed-in user. */
  readonly session?: string | undefined;
  readonly role: Role;
  /** Of the token or certificate; not given: all that the role allows. See rights.ts. */
  readonly rights?: Rights | undefined;
  /** The header If-Match, or metadata of that name. */
  readonly ifMatch?: string | undefined;
  /** The header If-None-Match, or metadata of that name. */
  readonly ifNoneMatch?: string | undefined;
  /** The header Prefer, or metadata of that name. */
  readonly prefer?: string | undefined;
  /** Whether the client has closed the connection, so that a long reading can end early. */
  readonly isGone?: () => boolean;
  /** The parsed JSON body; left out without a body. */
  readonly body?: unknown;
  /** The body of a route that takes a file. */
  readonly upload?: AsyncIterable<Uint8Array>;
}

export interface ReplyRow {
  readonly status: number;
  readonly doc: string;
  /** The name of a document, that of the elements of a list, or the media type of a text. */
  readonly body: { readonly one: string } | { readonly list: string } | string;
  /** The document, if `shapes` does not have it. */
  readonly defines?: NamedShape;
}

/** Routes that the operator may open to all. `sign-in`: what a browser needs before it has a session. */
export type OpenKind = "health" | "metrics" | "sign-in";

export interface RouteRow {
  /** Name of the operation in OpenAPI. */
  readonly id: string;
  /** Name of the service that handles it; null for a route of the whole server. */
  readonly service: string | null;
  readonly method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  /** A parameter is `:zone`. */
  readonly path: string;
  readonly doc: string;
  /** The role that is needed; each role includes those before it. */
  readonly role: Role;
  /**
   * Opens the route to callers with rights. `read`, `manage`: they need that right for the parameter
   * `zone`. `own`: the handler asks by itself, or shows nothing about zones. A handler that changes
   * records must call `refuseWrite` in any case.
   */
  readonly rights?: "read" | "manage" | "own" | undefined;
  /** It needs the agreement of the cluster, so a follower refuses it, and does not offer it. */
  readonly needsMember?: true;
  /** A follower passes it on if it has a token, which the cluster checks (src/app/api/passed-on.ts). */
  readonly isPassedOn?: true;
  readonly openAs?: OpenKind;
  /** A sentence with an alternative, for a caller without that role. */
  readonly otherwise?: () => string;
  /** Meaning of each parameter of the path. */
  readonly params: Readonly<Record<string, string>>;
  readonly query: z.ZodObject;
  /** The document that a request must have; null if it has no body. */
  readonly body: z.ZodObject | null;
  /** Octets that its body may have over REST, if that is more than other routes take. */
  readonly bodyMax?: number;
  /** Its body has secrets, so the audit log gets none of it. */
  readonly hasSecrets?: true;
  /** What the file is that a request has as its body, of any type and size; such a route has no `body`. */
  readonly upload?: string;
  /**
   * The ETag of what the route shows or changes; null if that does not exist. `own`: it compares by itself,
   * where the change is made. Without it, If-Match holds for nothing.
   */
  readonly tagOf?:
    | ((view: ControlView, request: RouteRequest) => string | null)
    | "own"
    | undefined;
  /** It makes its change with `If-None-Match: *` only if the thing does not exist yet. */
  readonly canCreateOnly?: true;
  /** Replies of its own; 400 and 500 come with every route. */
  readonly replies: readonly ReplyRow[];
  readonly handle: (view: ControlView, request: RouteRequest) => Reply | Promise<Reply>;
}

/** What comes all the time, and decides nothing by itself: neither the log nor the audit log has it. */
export const REPORTS: ReadonlySet<string> = new Set([
  "reportLoad",
  "reportLatencies",
  "reportAnycast",
  "putFile",
  "exportFiles",
  "parseResource",
]);

/** Name of a caller without credentials, on a route that is open to all. */
export const ANONYMOUS = "anybody";

export const METRICS_MEDIA = "text/plain; version=0.0.4; charset=utf-8";

export const PLAIN_MEDIA = "text/plain";

/** An escape of a master file writes each of 255 octets with four characters. */
const NAME_TEXT_MAX = 1020;

/** A query parameter with the name that a client asks for. */
export const questionName = z
  .string()
  .max(NAME_TEXT_MAX)
  .refine(isNameText, "is not a domain name")
  .describe("Domain name; the final dot may be left out.");

export const noQuery = z.strictObject({});

/** The body of a request that has none. */
const NOTHING = {} as never;

/** A route as it is written. `S` is the first argument of its functions. */
type RouteInput<S, Q extends z.ZodObject, B extends z.ZodObject> = Omit<
  RouteRow,
  "query" | "body" | "handle" | "params" | "tagOf" | "service"
> & {
  readonly query: Q;
  readonly body?: B;
  readonly params?: Readonly<Record<string, string>>;
  readonly tagOf?: ((service: S, request: RouteRequest) => string | null) | "own";
  readonly handle: (
    service: S,
    query: z.infer<Q>,
    request: RouteRequest,
    body: z.infer<B>,
  ) => Reply | Promise<Reply>;
};

/** Makes a route of the whole server. Its query and body are checked before `handle` gets them. */
export const route = routeMaker((view) => view, null);

/** The same for the routes of a feature, which get its service. */
export function routeOf<S>(service: ServiceKey<S>) {
  return routeMaker((view) => view.get(service), service.name);
}

function routeMaker<S>(find: (view: ControlView) => S, service: string | null) {
  return <Q extends z.ZodObject, B extends z.ZodObject = z.ZodObject>(
    input: RouteInput<S, Q, B>,
  ): RouteRow => {
    const { params = {}, body = null, tagOf, handle, ...row } = input;
    return {
      ...row,
      service,
      params,
      body,
      tagOf: typeof tagOf === "function" ? (view, request) => tagOf(find(view), request) : tagOf,
      handle: (view, request) => {
        const query = row.query.safeParse(request.query);
        if (!query.success)
          return refuse("A query parameter is not valid.", query.error, request.query);
        if (body === null) return handle(find(view), query.data as z.infer<Q>, request, NOTHING);
        const read = body.safeParse(request.body ?? {});
        if (!read.success) return refuse("The body is not valid.", read.error, request.body);
        return handle(find(view), query.data as z.infer<Q>, request, read.data as z.infer<B>);
      },
    };
  };
}

/** Errors that one refusal names. */
export const ERRORS_MAX = 100;

function refuse(detail: string, { issues }: z.ZodError, sent: unknown): Reply {
  const errors = issues.slice(0, ERRORS_MAX + 1).flatMap((issue) => errorsOf(issue, sent));
  return errorsReply(detail, errors);
}

/** The refusal of a request with these errors. */
export function errorsReply(detail: string, all: readonly FieldError[], status = 400): Reply {
  const errors = all.slice(0, ERRORS_MAX);
  const reasons = errors.map((each) => `${each.field}: ${each.detail}`);
  const more = all.length > ERRORS_MAX ? ` Only the first ${ERRORS_MAX} errors are listed.` : "";
  return problemReply(status, detail + more, reasons, errors);
}

/** Keys that are unknown are one issue for zod, and no field of it. */
function errorsOf(issue: z.core.$ZodIssue, sent: unknown): readonly FieldError[] {
  const path = issue.path.map(String);
  if (issue.code !== "unrecognized_keys") {
    const detail = requirementText(issue, valueAt(sent, issue.path as Path));
    return [{ field: path.join("."), detail }];
  }
  return issue.keys.map((key) => {
    return { field: [...path, key].join("."), detail: "there is no such parameter" };
  });
}

/** A document that only one feature has, with its name in OpenAPI and gRPC. */
export interface NamedShape {
  readonly name: string;
  readonly shape: z.ZodType;
}

/** A reply with one document: one of `shapes` by its name, or one of the feature. */
export function one(document: ShapeName | NamedShape, doc: string, status = 200): ReplyRow {
  if (typeof document === "string") return { status, doc, body: { one: document } };
  return { status, doc, body: { one: document.name }, defines: document };
}

/** A reply with a list of documents. */
export function list(document: ShapeName | NamedShape, doc: string): ReplyRow {
  if (typeof document === "string") return { status: 200, doc, body: { list: document } };
  return { status: 200, doc, body: { list: document.name }, defines: document };
}

export const CHANGED = one("Problem", "`If-Match` is not the current ETag.", 412);

/** The author of a change, for the list of changes. The prefix sets an unverified name apart from a token. */
export function nameAuthor({ caller, user = "" }: Pick<RouteRequest, "caller" | "user">): string {
  return caller !== "" || user === "" ? caller : `local user ${user}`;
}
