// SPDX-License-Identifier: Apache-2.0
/**
 * Replies of the API, and problem documents for those that are refusals.
 *
 * All errors have the same shape, whether they come from the router, the HTTP parser or a route.
 * `type` is about:blank, because the status gives the kind of problem and `detail` explains what to
 * do; a catalogue of problem URIs would repeat the statuses. A client that must distinguish refusals
 * with the same status reads `code`, never the wording of `detail`.
 *
 * RFC 9457 §3, §4.2.1.
 */

/** Not imported as a module: every export would be made, and one of them loads a whole HTTP client. */
const { STATUS_CODES } = process.getBuiltinModule("node:http");

export const JSON_MEDIA = "application/json; charset=utf-8";
export const PROBLEM_MEDIA = "application/problem+json; charset=utf-8";
export const TEXT_MEDIA = "text/plain; charset=utf-8";

export interface Reply {
  readonly status: number;
  readonly media: string;
  readonly body: string;
  /** In place of `body`: a long text that is made while it is sent. A piece may be empty. */
  readonly pieces?: Iterable<string>;
  /** Called when `pieces` are sent or given up. */
  readonly release?: () => void;
  /** For the audit log, of a route that has read the body by itself: what was asked for. */
  readonly audited?: Readonly<Record<string, unknown>>;
  /** The request has changed nothing and is repeated all the time: no log has it. */
  readonly isRoutine?: true;
  /** The value of `body`, if that is JSON. */
  readonly document?: unknown;
  /** Of a part of a list: the cursor of the next one. */
  readonly next?: string;
  /** Beside those that every reply has. */
  readonly headers?: Readonly<Record<string, string>>;
}

/** Only refusals that a client treats specially have a code. docs/api.md explains each. */
export type ProblemCode =
  | "no-cluster"
  | "already-steered"
  | "place-required"
  | "too-many-records"
  | "has-signatures"
  | "memory-short";

export interface Problem {
  readonly type: "about:blank";
  readonly title: string;
  readonly status: number;
  readonly detail: string;
  readonly code?: ProblemCode;
  /** One sentence per thing that is wrong, where there may be several. */
  readonly reasons?: readonly string[];
  /** The invalid fields of the request, if they are known. */
  readonly errors?: readonly FieldError[];
  /** Of a change of records with `ifTag` that is saved, though not served everywhere. */
  readonly tags?: readonly string[];
  /** With status 401, if browsers can sign in by OpenID Connect: where they begin. */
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

/** A document as JSON, on lines of its own and ended by a line end: people read it with curl. */
export function jsonReply(document: unknown, status = 200, indent = 2): Reply {
  return {
    status,
    media: JSON_MEDIA,
    document,
    // gRPC never needs the text.
    get body() {
      return `${JSON.stringify(document, null, indent)}\n`;
    },
  };
}

export function textReply(body: string, status = 200, media = TEXT_MEDIA): Reply {
  return { status, media, body };
}

/** The same as octets, for a connection on which no request could be read. It ends with them. */
export function rawReply(status: number, detail: string): string {
  const { media, body } = problemReply(status, detail);
  const head = [
    `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? "Error"}`,
    `Content-Type: ${media}`,
    `Content-Length: ${new TextEncoder().encode(body).length}`,
    "Connection: close",
  ];
  return `${head.join("\r\n")}\r\n\r\n${body}`;
}

/** A refusal. `detail` is a sentence for people that names what they sent. */
export function problemReply(
  status: number,
  detail: string,
  reasons?: readonly string[],
  errors?: readonly FieldError[],
  tags?: readonly string[],
): Reply {
  const title = STATUS_CODES[status] ?? "Error";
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
