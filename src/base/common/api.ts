// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the requests of commands and console to our API. A request names an operation; its method,
 * path and types come from the rows of routes, by `npm run gen`. No route or schema is loaded.
 */
import { apiPaths } from "./gen/api-paths.ts";
import type { Documents, Operations } from "./gen/api-types.ts";

export type OperationId = keyof Operations;
export type InputOf<Id extends OperationId> = Operations[Id]["input"];
export type QueryOf<Id extends OperationId> = NonNullable<InputOf<Id>["query"]>;
export type BodyOf<Id extends OperationId> = NonNullable<InputOf<Id>["body"]>;
export type ReplyOf<Id extends OperationId> = Operations[Id]["reply"];
/** A document by its name in OpenAPI. */
export type ApiDocument<Name extends keyof Documents> = Documents[Name];

export type Method = (typeof apiPaths)[OperationId][0];

export interface ApiCall<Reply = unknown> {
  readonly method: Method;
  /** Encoded, and with the query. */
  readonly path: string;
  /** Octets are sent as they are, and any other object as JSON. */
  readonly body?: object | undefined;
  /** The change is made only if the resource still has this ETag. */
  readonly ifMatch?: string | undefined;
  /** Never set. It carries the type of the reply to the function that sends the request. */
  readonly reply?: Reply;
}

export const OPENAPI_PATH = "/api/v1/openapi.json";

/** In the address of the console, the secret of a sign-in link follows this. */
export const LINK_FRAGMENT = "#link=";

/** The operation of each action on a forced state. */
export const FORCED_OPERATIONS = {
  drain: "drain",
  undrain: "undrain",
  resume: "resume",
  down: "forceDown",
  up: "forceUp",
  auto: "forceAuto",
} as const;

export type Query = Readonly<Record<string, string | number | boolean | null | undefined>>;

interface Input {
  readonly params?: Readonly<Record<string, string | number>>;
  readonly query?: Query;
  readonly body?: object;
  readonly ifMatch?: string;
}

/** `apiCall("getZone", { params: { zone }, query: { steeredMax: 0 } })`. */
export function apiCall<Id extends OperationId>(
  id: Id,
  ...[input]: object extends InputOf<Id> ? [InputOf<Id>?] : [InputOf<Id>]
): ApiCall<ReplyOf<Id>> {
  const { params = {}, query = {}, body, ifMatch }: Input = input ?? {};
  const [method, pattern] = apiPaths[id];
  const path = pattern.replaceAll(/\{(\w+)\}/g, (_, name) => encodeParameter(name, params[name]!));
  return { method, path: path + queryText(query), body, ifMatch };
}

/** Browsers and proxies remove the segment `.` from a path, so the API takes `@` for the root zone. */
function encodeParameter(name: string, value: string | number): string {
  return encodeURIComponent(name === "zone" && value === "." ? "@" : value);
}

/** A query string such as `?a=1`, without values that are empty or false; "" if none is left. */
export function queryText(query: Query): string {
  const given = Object.entries(query).filter(
    ([, value]) => (value ?? "") !== "" && value !== false,
  );
  const text = new URLSearchParams(
    given.map(([key, value]): [string, string] => [key, String(value)]),
  ).toString();
  return text === "" ? "" : `?${text}`;
}

/** The cursor of the next page, from a header Link; "" on the last page. */
export function readNextCursor(link: string): string {
  const [, query = ""] = /\?([^>]*)>; rel="next"/.exec(link) ?? [];
  return new URLSearchParams(query).get("cursor") ?? "";
}
