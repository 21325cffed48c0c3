// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { runProgram } from "../../../../src/app/cli/program.ts";
import type { Screen } from "../../../../src/runtime/terminal/screen.ts";
import { view } from "../../app/api/sample.ts";
import { fakeActions, fakeTerminal, run, serveView } from "../../app/cli/fake.ts";

async function served(t: TestContext, given = view()) {
  const server = await serveView(given);
  let isOpen = true;
  const close = async () => {
    if (isOpen) await server.close();
    isOpen = false;
  };
  t.after(close);
  return { close, controlSocket: async () => server.socketPath };
}

test("without a terminal the overview is printed once", async (t) => {
  const { controlSocket } = await served(t);
  const { code, out, err } = await run("top", { controlSocket });
  assert.deepEqual([code, err], [0, ""]);
  assert.match(out, /^ns1 {2}ready/);
  assert.doesNotMatch(out, /\u001b/);
  const document = JSON.parse((await run("top --json", { controlSocket })).out);
  assert.deepEqual(Object.keys(document), ["status", "pops", "rates", "changes", "busiest"]);
  assert.match(out, /\nbusiest: www\.example\.org\. 9\/s\n/);
});

test("a server that cannot list the busiest names is shown without them", async (t) => {
  const { controlSocket } = await served(t, view({ busiest: undefined }));
  const { code, out, err } = await run("top", { controlSocket });
  assert.deepEqual([code, err, out.includes("busiest")], [0, "", false]);
});

test("a server that is unreachable at the start is an error", async () => {
  const { code, err } = await run("top", { controlSocket: async () => "/nowhere/control.sock" });
  assert.equal(code, 3);
  assert.match(err, /no server answers/);
});

test("on a terminal the overview runs until the user quits, also if the server goes away", async (t) => {
  const { close, controlSocket } = await served(t);
  const drawn: string[] = [];
  let isClosed = false;
  const screen: Screen = {
    size: () => ({ columns: 80, rows: 12 }),
    draw: (text) => void drawn.push(text),
    wait: async () => {
      if (drawn.length === 2) await close();
      return drawn.length < 3;
    },
    close: () => {
      isClosed = true;
    },
  };
  const terminal = fakeTerminal({ outIsTerminal: true, openScreen: () => screen });
  assert.equal(await runProgram(fakeActions({ controlSocket }), ["top"], terminal), 0);
  assert.equal(isClosed, true);
  assert.equal(terminal.output.err, "");
  assert.match(drawn[1]!, /ready[\s\S]*\nq: quit\n$/);
  assert.match(drawn[2]!, /ready[\s\S]*\nazimuth: no server answers .* \(old data; q: quit\)\n$/);
  for (const text of drawn) assert.ok(text.trimEnd().split("\n").length <= 12);
});
