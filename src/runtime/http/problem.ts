// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the replies of the API, and the problem documents of its errors.
 *
 * All errors have the same shape, whether they come from the router, the HTTP parser or a route.
 * `type` is about:blank, because the status gives the kind of problem and `detail` explains what to
 * do; a catalogue of problem URIs would repeat the statuses. A client that must distinguish refusals
 * with the same status reads `code`, never the wording of `detail`.
 *
 * RFC 9457 §3, §4.2.1.
 */

/** A starting server needs no HTTP. An `import` would also evaluate every export, and load a whole client. */
const titleOf = (status: number): string =>
  process.getBuiltinModule("node:http").STATUS_CODES[status] ?? "Error";

export const JSON_MEDIA = "application/json; charset=utf-8";
export const PROBLEM_MEDIA = "application/problem+json; charset=utf-8";
export const TEXT_MEDIA = "text/plain; charset=utf-8";

export interface Reply {
  readonly status: number;
  readonly media: string;
  readonly body: string;
  /** Replaces `body` for a long text that is generated while it is sent. A piece may be empty. */
  readonly pieces?: Iterable<string>;
  /** For a list in `pieces`: its entries, which gRPC reads instead. A null is no entry. */
  readonly entries?: Iterable<unknown>;
  /** The octets that `pieces` keep in memory, unless the route has reserved them (reply-memory.ts). */
  readonly holds?: number;
  /** The request's content for the audit log, from a route that reads the body itself. */
  readonly audited?: Readonly<Record<string, unknown>>;
  /** The request is frequent and has changed nothing, so it is not logged. */
  readonly isRoutine?: true;
  /** The value of `body`, if that is JSON. */
  readonly document?: unknown;
  /** For a page of a list: the cursor of the next page. */
  readonly next?: string;
  /** Added to the headers that every reply has. */
  readonly headers?: Readonly<Record<string, string>>;
}

/** Only refusals that a client treats specially have a code. docs/api.md explains each. */
export type ProblemCode =
  | "no-cluster"
  | "already-steered"
  | "place-required"
  | "too-many-records"
  | "has-signatures"
  | "has-differences"
  | "memory-short";

export interface Problem {
  readonly type: "about:blank";
  readonly title: string;
  readonly status: number;
  readonly detail: string;
  readonly code?: ProblemCode;
  /** One sentence for each fault, if there may be several. */
  readonly reasons?: readonly string[];
  /** The invalid fields of the request, if they are known. */
  readonly errors?: readonly FieldError[];
  /**
   * The new tags, for a change of records with `ifTag` that is saved but not yet served everywhere.
   */
  readonly tags?: readonly string[];
  /** With status 401: where a browser starts to sign in, if OpenID Connect is configured. */
  readonly signInUrl?: string;
}

/** A parameter of the path or of the query that is not valid. */
export interface FieldError {
  readonly field: string;
  readonly detail: string;
  readonly code?: ProblemCode;
  /** If the field is a zone file: the line with the error, counted from 1. */
  readonly line?: number;
}

/** Replies with indented JSON that ends in a newline, because people read it with curl. */
export function jsonReply(document: unknown, status = 200, indent: 0 | 2 = 2): Reply {
  const reply = { status, media: JSON_MEDIA, document };
  return Object.defineProperty(reply, "body", indent === 0 ? COMPACT_BODY : INDENTED_BODY) as Reply;
}

/**
 * The text is made when it is read, because gRPC never needs it. All replies share the getter: one
 * of its own would keep a reply and its request in memory until a full collection.
 */
const describeBody = (indent: number): PropertyDescriptor => ({
  enumerable: true,
  get(this: Reply) {
    return `${JSON.stringify(this.document, null, indent)}\n`;
  },
});
const INDENTED_BODY = describeBody(2);
const COMPACT_BODY = describeBody(0);

export function textReply(body: string, status = 200, media = TEXT_MEDIA): Reply {
  return { status, media, body };
}

export function streamedReply(pieces: Iterable<string>, media: string, status = 200): Reply {
  return { status, media, body: "", pieces };
}

/**
 * Returns a complete HTTP error response as text, for a connection whose request could not be
 * parsed. It announces that the connection closes.
 */
export function rawReply(status: number, detail: string): string {
  const { media, body } = problemReply(status, detail);
  const head = [
    `HTTP/1.1 ${status} ${titleOf(status)}`,
    `Content-Type: ${media}`,
    `Content-Length: ${new TextEncoder().encode(body).length}`,
    "Connection: close",
  ];
  return `${head.join("\r\n")}\r\n\r\n${body}`;
}

/** Builds an error reply. `detail` is a sentence for people that names what they sent. */
export function problemReply(
  status: number,
  detail: string,
  reasons?: readonly string[],
  errors?: readonly FieldError[],
  tags?: readonly string[],
): Reply {
  const title = titleOf(status);
  const problem: Problem = {
    type: "about:blank",
    title,
    status,
    detail,
    ...(reasons === undefined ? {} : { reasons }),
    ...(errors === undefined ? {} : { errors }),
    ...(tags === undefined ? {} : { tags }),
  };
  return { ...jsonReply(problem, status), media: PROBLEM_MEDIA };
}

/** A refusal with a code, which is not about one field. */
export function codeReply(status: number, code: ProblemCode, detail: string): Reply {
  const problem: Problem = { ...(problemReply(status, detail).document as Problem), code };
  return { ...jsonReply(problem, status), media: PROBLEM_MEDIA };
}

/** A refusal of one parameter; `detail` has the reason. */
export function fieldReply(field: string, detail: string, status = 400): Reply {
  return problemReply(status, detail, undefined, [{ field, detail }]);
}
