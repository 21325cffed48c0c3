// SPDX-License-Identifier: Apache-2.0
/** Verbs about endpoints in and out of service, against the real API behind a real socket. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { commands } from "../../../../src/features/drain/commands.ts";
import type { ForcedReply } from "../../../../src/state/documents/documents.ts";
import type { ForcedRequest } from "../../../../src/steering/planning/forced-order.ts";
import { forcedActions } from "../../../../src/steering/planning/forced-order.ts";
import { drained, view } from "../../app/api/sample.ts";
import { run as runLine, runnerFor, serveView } from "../../app/cli/fake.ts";

let asked: ForcedRequest | null = null;
let reply: ForcedReply | null = null;
const sample = view();
const v = view({
  force: (request) => {
    asked = request;
    return reply ?? sample.force(request);
  },
});
let server: Awaited<ReturnType<typeof serveView>>;
before(async () => {
  server = await serveView(v);
});
after(() => server.close());

const run = (line: string) => runLine(line, { controlSocket: async () => server.socketPath });

test("the arguments of a command reach the server, with the user's name", async () => {
  const done = await run("drain pop:fra --for 2h --reason disk&1=é --force");
  assert.deepEqual([done.code, done.err], [0, ""]);
  assert.deepEqual(asked, {
    action: "drain",
    subject: "pop:fra",
    forMs: 7_200_000,
    reason: "disk&1=é",
    author: "ops",
    force: true,
    dryRun: false,
  });
  await run("force up edge/fra1 --dry-run");
  assert.deepEqual(
    [asked!.action, asked!.subject, asked!.forMs, asked!.dryRun],
    ["up", "edge/fra1", null, true],
  );
  const all = await run("force auto --all");
  assert.deepEqual([all.code, asked!.action, asked!.subject], [0, "auto", null]);
  for (const line of ["force auto", "force auto fra --all"]) {
    const { code, err } = await run(line);
    assert.equal(code, 2, line);
    assert.match(err, /needs either a POP, pool, endpoint or address, or --all/);
  }
  const long = await run("drain fra --for 400d");
  assert.equal(long.code, 2);
  assert.match(long.err, /It must be a duration such as 90s, .* at most 366 days\./);
  const document = JSON.parse((await run("drain fra --json")).out);
  assert.equal(document.forced.author, "ops");
});

test("the exit code is 0 only if the requested state applies", async () => {
  const { result } = sample.force({ subject: "fra" } as ForcedRequest) as { result: object };
  const code = async (line: string, changes: object) => {
    reply = { result: { ...result, ...changes } } as ForcedReply;
    const { code } = await run(line);
    reply = null;
    return code;
  };
  const lastLiving = [{ policy: "www", why: "nobody is left" }];
  assert.equal(await code("drain fra", { saved: false }), 1);
  assert.equal(await code("undrain fra", { forced: drained }), 1);
  assert.equal(await code("undrain fra", { forced: null }), 0);
  assert.equal(await code("drain fra --dry-run", { done: false, lastLiving }), 1);
  assert.equal(await code("drain fra --dry-run --force", { done: false, lastLiving }), 0);
  const unknown = await run("drain nowhere");
  const said = "azimuth: there is no POP, pool or endpoint nowhere.\n";
  assert.deepEqual(unknown, { code: 1, out: "", err: said });
});

test("endpoints lists only the given POP or pool, and suggests a fix for an unknown name", async () => {
  const rows = async (line: string) => (await run(line)).out.match(/^(fra|iad)-1 /gm);
  assert.deepEqual(await rows("endpoints fra"), ["fra-1 "]);
  assert.deepEqual(await rows("endpoints pool:web"), ["fra-1 ", "iad-1 "]);
  assert.deepEqual(JSON.parse((await run("endpoints fra --json")).out), [v.endpoints()[0]]);
  const unknown = await run("endpoints fro");
  assert.deepEqual([unknown.code, unknown.out], [1, ""]);
  assert.match(unknown.err, /did you mean fra\?$/m);
});

const forcedVerbs = commands.verbs.filter(({ name }) => name !== "endpoints");

test("there is a command for each action of the API", () => {
  const names: readonly string[] = forcedVerbs.map(({ name }) => name.replace("force ", ""));
  assert.deepEqual(names, forcedActions);
});

test("commands that begin a state take a time and a reason, and those that end one take neither", async () => {
  for (const { name } of forcedVerbs) {
    const ends = ["undrain", "resume", "force auto"].includes(name);
    const { code } = await runLine(`${name} fra --for 2h --reason x`);
    assert.equal(code, ends ? 2 : 3, name);
    assert.equal((await runLine(`${name} fra --force --dry-run`)).code, 3, name);
    assert.equal((await runLine(name)).code, 2, name);
  }
});

test("endpoints prints a summary, a list, or JSON", async (t) => {
  const v = view();
  const run = await runnerFor(t, v);
  assert.match((await run("endpoints")).out, /^fra {2}web {3}1 of 1 up$/m);
  assert.match((await run("endpoints --all")).out, /^fra-1 /m);
  assert.deepEqual(JSON.parse((await run("endpoints --json")).out), v.endpoints());
});
