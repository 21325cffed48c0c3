// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { type AuditedRequest, buildAuditEntry } from "../../../../src/app/api/audit.ts";
import { routes } from "../../../../src/app/api/routes.ts";
import { dialectRows } from "../../../../src/features/powerdns/rows.ts";
import { jsonReply, problemReply } from "../../../../src/runtime/http/problem.ts";
import { errorsReply } from "../../../../src/runtime/http/route.ts";
import {
  boundEntry,
  createLocalEntry,
  ENTRY_SIZE_MAX,
} from "../../../../src/runtime/telemetry/audit-entry.ts";

const at = new Date(Date.UTC(2026, 10, 22));
const rowOf = (id: string) => [...routes, ...dialectRows].find((row) => row.id === id)!;
const request: AuditedRequest = {
  operation: "drain",
  row: rowOf("drain"),
  params: {},
  query: { subject: "fra", for: "2h" },
  user: undefined,
  caller: { name: "token deploy", role: "operate" },
  peer: "192.0.2.7",
};
const who = (changes: Partial<AuditedRequest>) =>
  buildAuditEntry({ ...request, ...changes }, jsonReply({}), at)?.who;

test("an entry has time, person, origin, change and result", () => {
  assert.deepEqual(buildAuditEntry(request, jsonReply({}), at), {
    at: "2026-11-22T00:00:00.000Z",
    who: "token deploy",
    from: "192.0.2.7",
    operation: "drain",
    parameters: { subject: "fra", for: "2h" },
    status: 200,
    detail: "",
  });
  const refused = buildAuditEntry(
    { ...request, peer: null },
    problemReply(422, "There is none."),
    at,
  );
  assert.deepEqual(
    [refused?.from, refused?.status, refused?.detail],
    ["control socket", 422, "There is none."],
  );
});

test("a dry run gets no audit entry", () => {
  const query = { subject: "fra", dryRun: "true" };
  assert.equal(buildAuditEntry({ ...request, query }, jsonReply({}), at), null);
});

test("a refusal is recorded with its causes, unless it only asks for confirmation", () => {
  const detailOf = (operation: string, ...fields: string[]) => {
    const errors = fields.map((field) => ({ field, detail: "is bad" }));
    const sent = { ...request, operation, row: rowOf(operation) };
    return buildAuditEntry(sent, errorsReply("No.", errors, 422), at)?.detail;
  };
  assert.equal(detailOf("changeRecords", "force"), undefined);
  assert.equal(detailOf("changeRecords", "force", "ttl"), "No. force: is bad; ttl: is bad");
  assert.equal(detailOf("createRevision", "force"), "No.");
});

test("the name that a client claims is recorded beside its authenticated name", () => {
  assert.equal(who({ user: "b%C3%A4r" }), "bär (token deploy)");
  assert.equal(who({ query: { author: "ci" }, user: "root" }), "ci (token deploy)");
  const caller = { name: "", role: "admin" } as const;
  assert.equal(who({ caller, user: "root" }), "root");
  assert.equal(who({ caller }), "");
});

function record(operation: string, changes: Partial<AuditedRequest>, reply = jsonReply({})) {
  const sent = { ...request, query: {}, operation, row: rowOf(operation), ...changes };
  return boundEntry(buildAuditEntry(sent, reply, at)!);
}

test("a claimed name neither imitates a token nor blanks the user", () => {
  const caller = { name: "", role: "operate" } as const;
  assert.equal(who({ caller, query: { author: "token admin" } }), '"token admin"');
  assert.equal(who({ caller, user: "token%E3%85%A4admin" }), '"token\\u3164admin"');
  assert.equal(who({ user: 'a" (token admin)' }), '"a\\u0022 (token admin)" (token deploy)');
  assert.equal(who({ query: { author: "" }, user: "root" }), "root (token deploy)");
  assert.match(record("drain", { user: '"'.repeat(5000) }).who, /…" \(token deploy\)$/);
  assert.equal(createLocalEntry("token admin", "stop", {}).who, '"token admin"');
});

test("odd characters are escaped, and the rest of the text stays", () => {
  assert.equal(who({ user: "a%0Ab" }), '"a\\u000ab" (token deploy)');
  assert.equal(who({ user: "%zz" }), '"%zz" (token deploy)');
  const entry = record("drain", { query: { reason: "a\u202eb" } }, problemReply(422, "\u001b[2J"));
  assert.deepEqual([entry.parameters, entry.detail], [{ reason: "a\\u202eb" }, "\\u001b[2J"]);
  assert.equal(entry.shortened, undefined);
});

test("path parameters take precedence, and keys that the route does not know are left out", () => {
  const query = { id: "example.net.", rrsets: "none", dryRun: "true", "api-key": "secret" };
  const params = { id: "example.org." };
  assert.deepEqual(record("powerdns.deleteZone", { params, query }).parameters, params);

  const body = { zone: "example.net", ttl: 60, 0: "x" };
  const { parameters } = record("putRecords", { params: { zone: "example.org" }, body });
  assert.deepEqual(parameters, { zone: "example.org", ttl: "60" });
});

test("a long value cannot hide the other changes of a batch", () => {
  const changes = [
    { data: ["x".repeat(50_000)], name: "a.example.org", type: "TXT" },
    { data: [], name: "www.example.org", type: "A" },
  ];
  const entry = record("changeRecords", { params: { zone: "example.org" }, body: { changes } });
  assert.equal(entry.shortened, true);
  assert.equal(entry.parameters["zone"], "example.org");
  assert.match(
    entry.parameters["changes"]!,
    /^2 items: a.example.org TXT; www.example.org A\..*…$/,
  );
});

test("previews of revisions are recorded, and reports of load are not", () => {
  const body = { files: [{ path: "azimuth.yaml", digest: "ab" }] };
  assert.match(record("previewRevision", { body }).parameters["files"]!, /azimuth.yaml/);
  assert.equal(record("previewPromotion", {}).operation, "previewPromotion");
  assert.equal(buildAuditEntry({ ...request, operation: "reportLoad" }, jsonReply({}), at), null);
});

test("callers with restricted rights or a weak role are marked as limited", () => {
  const isLimited = (caller: AuditedRequest["caller"]) => record("drain", { caller }).limited;
  assert.equal(isLimited({ name: "token a", role: "verdicts" }), true);
  assert.equal(isLimited({ name: "token a", role: "admin", rights: [] }), true);
  assert.equal(isLimited({ name: "token a", role: "operate" }), undefined);
});

test("no entry is longer than the limit, and a second pass changes nothing", () => {
  const unit = fc.constantFrom("x", '"', "\\", "\u0000", "\u202e", "\ud800", "😀", "\u{e0041}");
  const text = fc.tuple(unit, fc.nat(3000)).map(([part, count]) => part.repeat(count));
  const parameters = fc.dictionary(text, text, { maxKeys: 40, size: "max" });
  const texts = { who: text, from: text, follower: text, operation: text, detail: text };
  fc.assert(
    fc.property(fc.record({ ...texts, parameters }), (given) => {
      const whole = { ...given, parameters: { zone: "example.org", ...given.parameters } };
      const entry = boundEntry({ ...whole, at: at.toISOString(), status: 200, limited: true });
      const line = JSON.stringify({ ...entry, id: `0-${"9".repeat(15)}` });
      assert.ok(Buffer.byteLength(line) <= ENTRY_SIZE_MAX);
      assert.equal(entry.parameters["zone"], "example.org");
      assert.deepEqual(boundEntry(entry), entry);
    }),
  );
});
