// SPDX-License-Identifier: Apache-2.0
/**
 * Defines what an API route is (`RouteRow`), and provides the functions with which features declare
 * their routes. A route made with them validates its query and body before its handler runs.
 */

import * as z from "zod";
import { isNameText } from "../../dns/protocol/names.ts";
import type { Role } from "../../state/documents/roles.ts";
import { requirementText } from "../../steering/resource/issues.ts";
import { type Path, valueAt } from "../../steering/resource/place.ts";
import type { Rights } from "../../steering/resource/types.ts";
import { type FieldError, problemReply, type Reply } from "./problem.ts";
import type { ReplyMemory } from "./reply-memory.ts";
import type { ShapeName } from "./schemas.ts";
import type { ControlView, ServiceKey } from "./view.ts";

/** What a route gets of a request. */
export interface RouteRequest {
  readonly query: unknown;
  /** The parameters of the path, by name. */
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
  /** SHA-256 of its token, in hexadecimal. */
  readonly tokenHash?: string | undefined;
  readonly role: Role;
  /**
   * Restrictions of the token or certificate. Without them the role alone decides. See rights.ts.
   */
  readonly rights?: Rights | undefined;
  /** The header If-Match, or metadata of that name. */
  readonly ifMatch?: string | undefined;
  /** The header If-None-Match, or metadata of that name. */
  readonly ifNoneMatch?: string | undefined;
  /** Whether the client has closed the connection, so that a long reading can end early. */
  readonly isGone?: (() => boolean) | undefined;
  /** Counts what the reply holds. A request that a follower has passed on has none. */
  readonly memory?: ReplyMemory | undefined;
  /** The parsed JSON body; left out without a body. */
  readonly body?: unknown;
  /** The body of a route that takes a file. */
  readonly upload?: AsyncIterable<Uint8Array> | undefined;
}

/** Describes one possible reply of a route, for OpenAPI. */
export interface ReplyRow {
  readonly status: number;
  readonly doc: string;
  /**
   * `one` names a single document, and `list` the elements of a list. A plain string is the media
   * type of a text.
   */
  readonly body: { readonly one: string } | { readonly list: string } | string;
  /** The schema of the document, if it is not among the common `shapes` of schemas.ts. */
  readonly defines?: NamedShape;
}

/**
 * Kinds of route that the operator may open to anonymous callers. `sign-in` is always open: a browser
 * needs it before it has a session.
 */
export type OpenKind = "health" | "metrics" | "select" | "sign-in";

export interface RouteRow {
  /** Name of the operation in OpenAPI. */
  readonly id: string;
  /** Name of the service that handles it; null for a route of the whole server. */
  readonly service: string | null;
  readonly method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  /** Parameters are written like `:zone`. */
  readonly path: string;
  readonly doc: string;
  /** The least role that a caller needs. A higher role includes the lower ones. */
  readonly role: Role;
  /**
   * Opens the route to callers that are restricted to zones. With `read` or `manage` they need that
   * right for the parameter `zone`. With `own` the handler checks by itself, or shows nothing about
   * zones. A handler that changes records must always call `refuseWrite`.
   */
  readonly rights?: "read" | "manage" | "own" | undefined;
  /**
   * The route needs the agreement of the cluster. So a follower, a server that only copies from the
   * cluster, refuses it and does not offer it.
   */
  readonly needsMember?: true;
  /**
   * A follower forwards the request if it has a token, which the cluster checks
   * (src/app/api/passed-on.ts).
   */
  readonly isPassedOn?: true;
  /** A GET with a strict query and no parameters in its path, which takes src/app/api/short-way.ts. */
  readonly isFrequent?: true;
  /** Set if the operator may open the route to anonymous callers, as one of this kind. */
  readonly openAs?: OpenKind;
  /** Suggests an alternative to a caller that lacks the role. */
  readonly otherwise?: () => string;
  /** Meaning of each parameter of the path. */
  readonly params: Readonly<Record<string, string>>;
  readonly query: z.ZodObject;
  /** The document that a request must have; null if it has no body. */
  readonly body: z.ZodObject | null;
  /** The largest body over REST in octets, if it exceeds the default. */
  readonly bodyMax?: number;
  /** Its body has secrets, so the audit log gets none of it. */
  readonly hasSecrets?: true;
  /**
   * Describes the file that the route takes as its body, of any type and size. Such a route has no
   * `body`.
   */
  readonly upload?: string;
  /**
   * Returns the ETag of the resource that the route shows or changes, or null if that does not
   * exist. With `own` the handler compares it while making the change. Without `tagOf`, no ETag in
   * If-Match matches.
   */
  readonly tagOf?:
    | ((view: ControlView, request: RouteRequest) => string | null)
    | "own"
    | undefined;
  /**
   * The route supports `If-None-Match: *`, which creates the resource only if it does not exist.
   */
  readonly canCreateOnly?: true;
  /** The replies specific to this route. Every route can also reply with 400 and 500. */
  readonly replies: readonly ReplyRow[];
  /** `schema` replaces `query` by a faster form of it. */
  readonly handle: (
    view: ControlView,
    request: RouteRequest,
    schema?: z.ZodObject,
  ) => Reply | Promise<Reply>;
}

/**
 * Ids of frequent routes that decide nothing by themselves. They are left out of the log and the
 * audit log.
 */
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

/** Passed as the body to a route that has none. */
const NOTHING = {} as never;

/**
 * A route as a feature declares it. `S` is the service that its functions get as their first
 * argument.
 */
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
export const route = createRouteMaker((view) => view, null);

/** Returns a function like `route` for a feature, whose handlers get that feature's service. */
export function routeOf<S>(service: ServiceKey<S>) {
  return createRouteMaker((view) => view.get(service), service.name);
}

/**
 * Returns the function that turns a declaration into a `RouteRow`. The row's `handle` validates the
 * query and the body, and then calls the declared handler with the result of `findService`.
 */
function createRouteMaker<S>(findService: (view: ControlView) => S, service: string | null) {
  return <Q extends z.ZodObject, B extends z.ZodObject = z.ZodObject>(
    input: RouteInput<S, Q, B>,
  ): RouteRow => {
    const { params = {}, body = null, tagOf, handle, ...row } = input;
    return {
      ...row,
      service,
      params,
      body,
      tagOf:
        typeof tagOf === "function" ? (view, request) => tagOf(findService(view), request) : tagOf,
      handle: (view, request, schema = row.query) => {
        const query = schema.safeParse(request.query);
        if (!query.success)
          return refuseInvalid("A query parameter is not valid.", query.error, request.query);

        if (body === null)
          return handle(findService(view), query.data as z.infer<Q>, request, NOTHING);
        const parsedBody = body.safeParse(request.body ?? {});
        if (!parsedBody.success)
          return refuseInvalid("The body is not valid.", parsedBody.error, request.body);
        return handle(
          findService(view),
          query.data as z.infer<Q>,
          request,
          parsedBody.data as z.infer<B>,
        );
      },
    };
  };
}

/** The most errors that one reply lists. */
export const ERRORS_MAX = 100;

function refuseInvalid(detail: string, { issues }: z.ZodError, sent: unknown): Reply {
  // One more than the limit, so that `errorsReply` notices that the list is cut.
  const errors = issues
    .slice(0, ERRORS_MAX + 1)
    .flatMap((issue) => issueToFieldErrors(issue, sent));
  return errorsReply(detail, errors);
}

/** Builds an error reply that lists these invalid fields. */
export function errorsReply(detail: string, allErrors: readonly FieldError[], status = 400): Reply {
  const errors = allErrors.slice(0, ERRORS_MAX);
  const reasons = errors.map((error) => `${error.field}: ${error.detail}`);
  const truncationNote =
    allErrors.length > ERRORS_MAX ? ` Only the first ${ERRORS_MAX} errors are listed.` : "";
  return problemReply(status, detail + truncationNote, reasons, errors);
}

/** Zod reports all unknown keys in one issue. Here each becomes a separate error. */
function issueToFieldErrors(issue: z.core.$ZodIssue, sent: unknown): readonly FieldError[] {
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

/** Declares a reply with one document: one of `shapes` by its name, or a shape of the feature. */
export function one(document: ShapeName | NamedShape, doc: string, status = 200): ReplyRow {
  if (typeof document === "string") return { status, doc, body: { one: document } };
  return { status, doc, body: { one: document.name }, defines: document };
}

/** Declares a reply with a list of documents. */
export function list(document: ShapeName | NamedShape, doc: string): ReplyRow {
  if (typeof document === "string") return { status: 200, doc, body: { list: document } };
  return { status: 200, doc, body: { list: document.name }, defines: document };
}

export const CHANGED = one("Problem", "`If-Match` is not the current ETag.", 412);

/** The author of a change, for the list of changes. The prefix sets an unverified name apart from a token. */
export function nameAuthor({ caller, user = "" }: Pick<RouteRequest, "caller" | "user">): string {
  return caller !== "" || user === "" ? caller : `local user ${user}`;
}
