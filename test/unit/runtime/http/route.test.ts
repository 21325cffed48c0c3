// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import * as z from "zod";
import { routes } from "../../../../src/app/api/routes.ts";
import { handleConditionalRequest } from "../../../../src/runtime/http/condition.ts";
import { jsonReply } from "../../../../src/runtime/http/problem.ts";
import { noQuery, one, route, routeOf } from "../../../../src/runtime/http/route.ts";
import { view } from "../../app/api/sample.ts";

test("a route sees only valid queries, and an invalid one is refused with the wrong parameter named", async () => {
  const row = route({
    id: "get",
    method: "GET",
    role: "read",
    path: "/x",
    doc: "",
    replies: [],
    query: z.strictObject({ limit: z.coerce.number().max(5).default(3) }),
    handle: (_, { limit }) => jsonReply(limit),
  });
  const ask = async (query: object) => {
    const request = { query, params: {}, accept: "", peer: null, caller: "" };
    const { status, body } = await row.handle(view(), { ...request, role: "read" });
    return [status, JSON.parse(body).errors?.map(({ field }: { field: string }) => field)];
  };
  assert.deepEqual(await ask({}), [200, undefined]);
  assert.deepEqual(await ask({ limit: "9", more: "1" }), [400, ["limit", "more"]]);
});

test("parameter errors use our own wording, not that of the schema library", async () => {
  const row = route({
    id: "get",
    method: "GET",
    role: "read",
    path: "/x",
    doc: "",
    replies: [],
    query: z.strictObject({
      ...{
        span: z.enum(["hour", "day", "week"]).optional(),
        limit: z.coerce.number().int().min(1),
      },
      name: z.string().refine((text) => text !== "b", "is not a name"),
      list: z.union([z.string(), z.array(z.string())]).optional(),
    }),
    handle: () => jsonReply(null),
  });
  const request = { params: {}, accept: "", peer: null, caller: "", role: "read" } as const;
  const query = { span: "month", limit: "0", name: "b", list: 3 };
  const reasonsOf = async (query: object) =>
    JSON.parse((await row.handle(view(), { ...request, query })).body).reasons;
  assert.deepEqual(await reasonsOf(query), [
    "span: must be hour, day or week",
    "limit: must be at least 1",
    "name: is not a name",
    "list: must be a text, or must be a list",
  ]);
  assert.deepEqual(await reasonsOf({ limit: "many" }), [
    "limit: must be a number",
    "name: is missing",
  ]);
});

test("no route answers in words of the schema library", async () => {
  const request = { params: {}, accept: "", peer: null, caller: "", role: "control" } as const;
  for (const row of routes) {
    for (const odd of [undefined, "", "-1", "x", ["x"], {}, null, 1e99]) {
      const fields = (shape: z.ZodObject) =>
        Object.fromEntries(Object.keys(shape.shape).map((key) => [key, odd]));
      const read = row.query.safeParse(fields(row.query));
      const body = row.body?.safeParse(fields(row.body));
      if (read.success && body?.success !== false) continue;
      const sent = { query: fields(row.query), ...(row.body && { body: fields(row.body) }) };
      const said = await row.handle(view(), { ...request, ...sent });
      assert.doesNotMatch(said.body, /Invalid|Too (?:small|big)|expected|received/, row.id);
    }
  }
});

test("the route of a feature gets its service, also for the ETag, and may define a document", async () => {
  const service = { name: "sample", create: () => ({ count: 3 }) };
  const document = { name: "Count", shape: z.looseObject({ count: z.int() }) };
  const row = routeOf(service)({
    id: "getCount",
    method: "GET",
    role: "read",
    path: "/api/v1/count",
    doc: "The count.",
    query: noQuery,
    tagOf: ({ count }) => `"${count}"`,
    replies: [one(document, "The count.")],
    handle: (counter) => jsonReply(counter),
  });
  const server = view({ get: (key) => key.create(null as never) });
  const request = {
    query: {},
    params: {},
    accept: "",
    peer: null,
    caller: "",
    role: "read",
  } as const;
  const { body, headers } = await handleConditionalRequest(row, server, request);
  assert.deepEqual([JSON.parse(body), headers?.["etag"]], [{ count: 3 }, '"3"']);
  assert.deepEqual([row.replies[0]!.body, row.replies[0]!.defines], [{ one: "Count" }, document]);
});
