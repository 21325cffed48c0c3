// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { test } from "node:test";
import { startApi } from "../../../../src/app/api/server.ts";
import type { DatabaseRequest } from "../../../../src/features/databases/install.ts";
import type { DatabaseReply, DatabaseStatus } from "../../../../src/state/documents/databases.ts";
import { OPEN_ACCESS } from "../../app/api/open-access.ts";
import { logOf, view } from "../../app/api/sample.ts";
import { run } from "../../app/cli/fake.ts";

const here = { folder: "/here", exists: () => true };
const city: DatabaseStatus = {
  id: "city",
  file: "/d/city.mmdb",
  builtAt: "2026-12-18T00:00:00.000Z",
  state: "updated",
  detail: "1.2 % of the clients move",
  lookedAt: null,
  error: "",
  hasPrevious: true,
} as const;

test("the list has age, last poll and last version of each database", async () => {
  const databases = async () => [
    city,
    { ...city, id: "asn", builtAt: null, error: "status 503", hasPrevious: false },
  ];
  const { code, out } = await run("database list", { databases }, here);
  assert.equal(code, 0);
  assert.match(out, /^city +2026-12-18 +never +kept +updated: 1\.2 % of the clients move$/m);
  assert.match(out, /^asn +missing +never +none +failed: status 503$/m);
  assert.match((await run("database list", {}, here)).out, /has no node\.databases/);
});

test("a command for another version sends the request and prints the outcome", async () => {
  const requests: DatabaseRequest[] = [];
  const go = (line: string, result: "updated" | "refused") =>
    run(
      line,
      {
        changeDatabase: async (_, request) => {
          requests.push(request);
          return { result, detail: "so it is", report: null };
        },
      },
      here,
    );
  const done = await go("database put city new.mmdb --force", "updated");
  assert.deepEqual([done.code, done.out], [0, "city: the new version is in use: so it is\n"]);
  const refused = await go("database update city --dry-run", "refused");
  assert.equal(refused.code, 1);
  assert.match(
    refused.err,
    /^azimuth: city: the new version was refused \(--force uses it anyway\)/,
  );
  await go("database put city -", "updated");
  await go("database rollback city", "updated");
  assert.deepEqual(
    requests.map(({ action, file, force, dryRun }) => [action, file, force, dryRun]),
    [
      ["put", "/here/new.mmdb", true, false],
      ["update", null, false, true],
      ["put", null, false, false],
      ["rollback", null, false, false],
    ],
  );
  const unknown = { changeDatabase: async () => ({ error: "there is no database x" }) };
  assert.equal((await run("database update x", unknown, here)).code, 1);
});

test("a server on another machine is sent the file, and shows what moves", async (t) => {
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
  const asked: object[] = [];
  const answer = async ({ id, ...request }: { id: string }): Promise<DatabaseReply> => {
    asked.push({ ...request, content: undefined });
    return id === "city" ? { result: "new", detail: "25 % move", report } : { result: "unknown" };
  };
  const api = await startApi({
    log: logOf(),
    access: OPEN_ACCESS,
    listen: { host: "127.0.0.1", port: 0 },
    socketPath: null,
    view: view({ putDatabase: answer, changeDatabase: answer }),
  });
  t.after(() => api.close());
  const openRemote = async () => ({ url: api.addresses[0]!, token: null, ca: null, pinned: [] });
  const go = (line: string) => run(`${line} --server ${api.addresses[0]}`, { openRemote }, here);
  const put = await go("database put city new.mmdb --dry-run");
  assert.equal(put.code, 0, put.err);
  assert.match(put.out, /^fra +75\.0 % +100\.0 %$/m);
  assert.match(put.out, /^city: the new version would be used: 25 % move$/m);
  const unknown = await go("database rollback asn");
  assert.deepEqual([unknown.code, unknown.out], [1, ""]);
  assert.match(unknown.err, /there is no database asn/i);
  assert.equal((await go("database update city --force")).code, 0);
  assert.match((await go("database list")).out, /^city +2026-12-18 /m);
  const content = undefined;
  assert.deepEqual(asked, [
    { content, sha256: hash("sha256", "abc"), force: false, dryRun: true },
    { content, action: "rollback", force: false, dryRun: false },
    { content, action: "update", force: true, dryRun: false },
  ]);
});
