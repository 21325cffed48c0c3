// SPDX-License-Identifier: Apache-2.0
/** Databases over a real listener: the file that is sent, and what the replies say. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { createApp } from "../../../../src/app/api/app.ts";
import { shapes } from "../../../../src/runtime/http/schemas.ts";
import type { DatabaseOffer, DatabaseReply } from "../../../../src/state/documents/databases.ts";
import { OPEN_ACCESS } from "../../app/api/open-access.ts";
import { ask, logOf, view } from "../../app/api/sample.ts";

const sha256 = "0a".repeat(32);
const got: (Omit<DatabaseOffer, "content"> & { readonly text: string })[] = [];
let reply: DatabaseReply = { result: "busy" };
const app = createApp({
  log: logOf(),
  address: "127.0.0.1",
  access: OPEN_ACCESS,
  view: view({
    async putDatabase({ content, ...offer }) {
      const parts: Uint8Array[] = [];
      for await (const part of content) parts.push(part);
      got.push({ ...offer, text: String(Buffer.concat(parts)) });
      return reply;
    },
  }),
});
let base = "";
before(async () => {
  base = await app.listen({ host: "127.0.0.1", port: 0 });
});
after(() => app.close());

const put = (query: string, body: string, headers: Record<string, string> = {}) =>
  ask(base, `/api/v1/databases/city?${query}`, { method: "PUT", headers, body });

test("a file of any size and type arrives as it was sent", async () => {
  const report = {
    clients: "networks",
    skippedLines: 0,
    gone: [],
    added: [],
    cases: [
      {
        names: ["www.example.org."],
        policies: ["www", "www"],
        moved: 0.25,
        scopeBits: [20, 21],
        moves: [],
        moreMoves: 0,
        pops: [{ pop: "fra", before: 0.75, after: 1, filled: null }],
      },
    ],
  } as const;
  reply = { result: "updated", detail: "25 % move", report };
  const large = "x".repeat(3_000_000);
  const done = await put(`sha256=${sha256.toUpperCase()}`, large);
  assert.equal(done.status, 200);
  assert.deepEqual(shapes.DatabaseChange.parse(done.json()), {
    result: "updated",
    detail: "25 % move",
    cases: [
      {
        names: ["www.example.org."],
        policy: "www",
        moved: 0.25,
        moves: [],
        moreMoves: 0,
        pops: [{ pop: "fra", before: 0.75, after: 1 }],
      },
    ],
  });
  await put(`sha256=${sha256}&force=true&dryRun=true`, "{}", {
    "content-type": "application/json",
  });
  await put(`sha256=${sha256}`, "");
  assert.deepEqual(got.splice(0), [
    { id: "city", sha256, force: false, dryRun: false, text: large },
    { id: "city", sha256, force: true, dryRun: true, text: "{}" },
    { id: "city", sha256, force: false, dryRun: false, text: "" },
  ]);
});

test("a version that is not put into use gives an error, except in a dry run", async () => {
  const go = async (said: DatabaseReply, query = "") => {
    reply = said;
    const { status, headers, body } = await put(`sha256=${sha256}${query}`, "x");
    return [status, headers["retry-after"], /"(?:detail|result)": "(.*)"/.exec(body)![1]];
  };
  const refused = { result: "refused", detail: "all move", report: null } as const;
  const why = "The new version was refused (force=true uses it anyway): all move.";
  assert.deepEqual(await go(refused), [422, undefined, why]);
  assert.deepEqual(await go(refused, "&dryRun=true"), [200, undefined, "refused"]);
  const failed = { result: "failed", detail: "it is damaged", report: null } as const;
  assert.deepEqual(await go(failed), [
    422,
    undefined,
    "The database was not changed: it is damaged.",
  ]);
  const busy = "The server is busy with another update. Try again later.";
  assert.deepEqual(await go({ result: "busy" }), [503, "30", busy]);
  const unknown = "There is no database city in node.databases.";
  assert.deepEqual(await go({ result: "unknown" }), [404, undefined, unknown]);
  got.length = 0;
  assert.equal((await put("sha256=abc", "x")).status, 400);
  assert.equal((await put("", "x")).status, 400);
  assert.equal(got.length, 0);
});
