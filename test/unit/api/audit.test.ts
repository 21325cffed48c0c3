// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { type AuditedRequest, auditEntry } from "../../../src/api/audit.ts";
import { jsonReply, problemReply } from "../../../src/http/problem.ts";

const at = new Date(Date.UTC(2026, 10, 22));
const request: AuditedRequest = {
  operation: "drain",
  params: {},
  query: { subject: "fra", for: "2h" },
  user: undefined,
  caller: { name: "token deploy", role: "operate" },
  peer: "192.0.2.7",
};
const who = (changes: Partial<AuditedRequest>) =>
  auditEntry({ ...request, ...changes }, jsonReply({}), at)?.who;

test("an entry has time, person, origin, change and result", () => {
  assert.deepEqual(auditEntry(request, jsonReply({}), at), {
    at: "2026-11-22T00:00:00.000Z",
    who: "token deploy",
    from: "192.0.2.7",
    operation: "drain",
    parameters: { subject: "fra", for: "2h" },
    status: 200,
    detail: "",
  });
  const refused = auditEntry({ ...request, peer: null }, problemReply(422, "There is none."), at);
  assert.deepEqual(
    [refused?.from, refused?.status, refused?.detail],
    ["control socket", 422, "There is none."],
  );
});

test("a dry run changes nothing", () => {
  const query = { subject: "fra", dryRun: "true" };
  assert.equal(auditEntry({ ...request, query }, jsonReply({}), at), null);
});

test("the name that a client gives itself stands beside what it has proved", () => {
  assert.equal(who({ user: "b%C3%A4r" }), "bär (token deploy)");
  assert.equal(who({ query: { author: "ci" }, user: "root" }), "ci (token deploy)");
  const caller = { name: "", role: "admin" } as const;
  assert.equal(who({ caller, user: "root" }), "root");
  assert.equal(who({ caller }), "");
});

test("text of a client stays on its line and short", () => {
  assert.equal(who({ user: "a%0Ab" }), "? (token deploy)");
  assert.equal(who({ user: "%zz" }), "? (token deploy)");
  const query = { subject: "x".repeat(5000), reason: "a\u202eb" };
  const { parameters } = auditEntry({ ...request, query }, jsonReply({}), at)!;
  assert.deepEqual([parameters["subject"]?.length, parameters["reason"]], [1024, "?"]);
});
