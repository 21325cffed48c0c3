// SPDX-License-Identifier: Apache-2.0
/**
 * The OpenAPI document of the routes: served by every server, and checked in as
 * docs/reference/gen/openapi.json, so that clients can be generated without one.
 *
 * Its version is that of the API and not of the program, so two versions of the program with the
 * same API have the same document.
 *
 * OpenAPI 3.1, whose schemas are those of JSON Schema 2020-12, which zod writes.
 */

import * as z from "zod";
import { PROBLEM_MEDIA } from "../../runtime/http/problem.ts";
import { PLAIN_MEDIA, type ReplyRow, type RouteRow } from "../../runtime/http/route.ts";
import { documentShapes, routes } from "./routes.ts";

/** The second part rises with every addition. The first part is the version in the paths. */
const API_VERSION = "1.7";

type Json = Readonly<Record<string, unknown>>;

const HOST = { host: { default: "localhost" } } as const;
const SCHEMES = {
  token: { type: "http", scheme: "bearer" },
  certificate: { type: "mutualTLS" },
} as const;

/** The whole document, as plain data in a fixed order. */
export function openApiDocument(): Json {
  const paths: Record<string, Record<string, Json>> = {};
  for (const row of routes) {
    const path = row.path.replaceAll(/:(\w+)/g, "{$1}");
    paths[path] = { ...paths[path], [row.method.toLowerCase()]: describeOperation(row) };
  }
  return {
    openapi: "3.1.1",
    info: {
      title: "Azimuth",
      version: API_VERSION,
      description: "State and control of an Azimuth name server.",
      license: { name: "Apache-2.0", identifier: "Apache-2.0" },
    },
    servers: [{ url: "http://127.0.0.1:8443" }, { url: "https://{host}:8443", variables: HOST }],
    paths,
    components: { schemas: componentSchemas(), securitySchemes: SCHEMES },
  };
}

function describeOperation(row: RouteRow): Json {
  // A route that can answer 412 (Precondition Failed) takes If-Match.
  const ifMatch = row.replies.some(({ status }) => status === 412) ? [IF_MATCH] : [];
  const ifNoneMatch = row.canCreateOnly ? [IF_NONE_MATCH] : [];
  const parameters = [
    ...listPathParameters(row),
    ...listQueryParameters(row),
    ...ifMatch,
    ...ifNoneMatch,
  ];

  const problems: readonly ReplyRow[] = [
    { status: 400, doc: "The request is not valid.", body: { one: "Problem" } },
    {
      status: 401,
      doc: "A valid token or client certificate is needed.",
      body: { one: "Problem" },
    },
    { status: 403, doc: `The role \`${row.role}\` is needed.`, body: { one: "Problem" } },
    { status: 429, doc: "Too many requests or wrong tokens.", body: { one: "Problem" } },
  ];

  const rows = [...row.replies, ...problems];
  return {
    operationId: row.id,
    summary: row.doc,
    tags: [row.service ?? "server"],
    // Each list names the role that is needed. The empty object means no credentials.
    security: [
      ...(row.openAs === undefined ? [] : [{}]),
      { token: [row.role] },
      { certificate: [row.role] },
    ],
    ...(parameters.length === 0 ? {} : { parameters }),
    ...(row.body === null ? {} : { requestBody: describeRequestBody(row.body) }),
    ...(row.upload === undefined ? {} : { requestBody: describeFileBody(row.upload) }),
    responses: {
      ...Object.fromEntries(rows.map((reply) => [String(reply.status), describeResponse(reply)])),
      default: describeResponse({ status: 0, doc: "Any other error.", body: { one: "Problem" } }),
    },
  };
}

const IF_MATCH: Json = {
  name: "If-Match",
  in: "header",
  required: false,
  schema: { type: "string" },
  description: "ETag of a GET: the change is made only if nothing has changed since.",
};

const IF_NONE_MATCH: Json = {
  name: "If-None-Match",
  in: "header",
  required: false,
  schema: { type: "string" },
  description: "`*`: the change is made only if none of its sets exists yet.",
};

function describeRequestBody(body: z.ZodObject): Json {
  const { $schema: _, ...schema } = z.toJSONSchema(body, { io: "input" });
  // The body may be left out if an empty object is valid.
  const required = !body.safeParse({}).success;
  return { required, content: { "application/json": { schema } } };
}

function describeFileBody(description: string): Json {
  return { description, required: true, content: { "application/octet-stream": {} } };
}

function listPathParameters(row: RouteRow): readonly Json[] {
  return Object.entries(row.params).map(([name, description]) => ({
    name,
    in: "path",
    required: true,
    description,
    schema: { type: "string" },
  }));
}

function listQueryParameters(row: RouteRow): readonly Json[] {
  const { properties = {}, required = [] } = z.toJSONSchema(row.query, { io: "input" });
  return Object.entries(properties).map(([name, property]) => {
    const { description, ...schema } = property as Json;
    return { name, in: "query", required: required.includes(name), description, schema };
  });
}

/** A body is a media type for text, or names a schema: `one` document of it, or a `list`. */
function describeResponse(row: ReplyRow): Json {
  const { body, doc } = row;
  if (typeof body === "string") {
    return { description: doc, content: { [body]: { schema: { type: "string" } } } };
  }

  const schema =
    "one" in body
      ? schemaReference(body.one)
      : { type: "array", items: schemaReference(body.list) };
  const media = "one" in body && body.one === "Problem" ? PROBLEM_MEDIA : "application/json";
  const content: Record<string, Json> = { [media.split(";")[0]!]: { schema } };
  // A condition, such as the result of a health check, is also offered as plain text.
  if ("one" in body && body.one === "Condition" && row.status !== 422) {
    content[PLAIN_MEDIA] = { schema: { type: "string" } };
  }
  return { description: doc, content };
}

const schemaReference = (name: string): Json => ({ $ref: `#/components/schemas/${name}` });

function componentSchemas(): Json {
  return Object.fromEntries(
    Object.entries(documentShapes).map(([name, shape]) => {
      const { $schema: _, ...schema } = z.toJSONSchema(shape, { io: "output" });
      return [name, schema];
    }),
  );
}
