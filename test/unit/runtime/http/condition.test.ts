// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { routes } from "../../../../src/app/api/routes.ts";
import { digestTag, handleConditionalRequest } from "../../../../src/runtime/http/condition.ts";
import { jsonReply } from "../../../../src/runtime/http/problem.ts";
import { noQuery, type RouteRow, route } from "../../../../src/runtime/http/route.ts";
import { view } from "../../app/api/sample.ts";

const request = {
  query: {},
  params: {},
  accept: "",
  peer: null,
  caller: "",
  role: "read",
} as const;

/** Adds one to a number, at the end of the turn or later. */
function counting(state: { value: number }, tagOf: RouteRow["tagOf"]): RouteRow {
  return route({
    id: "add",
    method: "POST",
    role: "operate",
    path: "/number/add",
    doc: "",
    query: noQuery,
    replies: [],
    ...(tagOf && { tagOf }),
    handle: async () => {
      const before = state.value;
      await new Promise(setImmediate);
      state.value = before + 1;
      return jsonReply({ value: state.value });
    },
  });
}

test("C1: only one of several writers that read the same version succeeds", async () => {
  const state = { value: 7 };
  const row = counting(state, () => `"${state.value}"`);
  const write = (ifMatch?: string) =>
    handleConditionalRequest(row, view(), { ...request, ifMatch });
  const all = await Promise.all([write('"7"'), write('"7"'), write('W/"7"'), write('"6", "7"')]);
  assert.deepEqual(
    all.map(({ status }) => status),
    [200, 412, 412, 412],
  );
  assert.equal(all[0]!.headers?.["etag"], '"8"');
  assert.match(all[1]!.body, /its ETag is \\"8\\" now/);
  assert.equal((await write("*")).headers?.["etag"], '"9"');
  assert.equal((await write()).status, 200);
  assert.equal((await write("seven")).status, 400);
  assert.equal(state.value, 10);
});

test("a condition on a resource without an ETag fails", async () => {
  const state = { value: 7 };
  const ask = (tagOf?: () => null) =>
    handleConditionalRequest(counting(state, tagOf), view(), { ...request, ifMatch: '"7"' });
  assert.deepEqual([(await ask()).status, (await ask(() => null)).status], [412, 412]);
  assert.equal(state.value, 7);
});

test("a resource has the same ETag in the route that changes it and the one that shows it", async () => {
  const at = view();
  const tagged = routes.filter(({ method, tagOf }) => method !== "GET" && tagOf !== undefined);
  assert.ok(tagged.length > 10);
  const list = routes.find(({ id }) => id === "listForced")!;
  const { headers } = await handleConditionalRequest(list, at, request);
  assert.equal(headers?.["etag"], digestTag(at.forced()));
});
