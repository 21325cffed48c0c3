// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { createFetchedFile } from "../../../../src/steering/agent/fetched.ts";
import { serveHttp } from "../plugins/servers.ts";

async function start(t: TestContext, own: { check?: string; hook?: string } = {}) {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-unit-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const page = { text: "one\n", status: 200 };
  const port = await serveHttp(t, (_, response) => {
    response.writeHead(page.status).end(page.text);
  });
  const file = join(folder, "file");
  const accepted: string[] = [];
  const fetched = createFetchedFile(
    { url: `http://127.0.0.1:${port}/`, file, intervalMs: 1000, check: "", hook: "", ...own },
    async (text) => {
      if (text.startsWith("bad")) throw new Error("line 1 is bad");
      accepted.push(text);
    },
  );
  return { folder, file, page, accepted, fetched };
}

test("F1: a file is replaced when it is accepted; a broken one changes nothing", async (t) => {
  const { file, page, accepted, fetched } = await start(t);
  assert.deepEqual(await fetched.poll(), { hookError: null });
  assert.equal(statSync(file).mode & 0o777, 0o600);
  assert.equal(await fetched.poll(), null);
  page.text = "bad\n";
  await assert.rejects(fetched.poll(), /line 1 is bad/);
  // F2: it is refused again, and not tried again.
  await assert.rejects(fetched.poll(), /line 1 is bad/);
  page.text = "";
  await assert.rejects(fetched.poll(), /the new file is empty/);
  page.status = 500;
  await assert.rejects(fetched.poll(), /status 500/);
  assert.equal(readFileSync(file, "utf8"), "one\n");
  assert.ok(!existsSync(`${file}.new`));
  Object.assign(page, { text: "two\n", status: 200 });
  await fetched.poll();
  assert.deepEqual(accepted, ["one\n", "two\n"]);
});

test("a command may refuse the file, and another is run after a change", async (t) => {
  const own = { check: 'grep -q good "$FILE"', hook: 'cp "$FILE" "$FILE.seen"' };
  const { file, page, fetched } = await start(t, own);
  writeFileSync(file, "good old\n", { mode: 0o640 });
  await assert.rejects(fetched.poll(), /the command exited with 1/);
  assert.equal(readFileSync(file, "utf8"), "good old\n");
  page.text = "good new\n";
  await fetched.poll();
  assert.equal(readFileSync(`${file}.seen`, "utf8"), "good new\n");
  assert.equal(statSync(file).mode & 0o777, 0o640);
});

test("F3: a hook that fails changes nothing, and is reported", async (t) => {
  const { file, fetched } = await start(t, { hook: "exit 4" });
  assert.deepEqual(await fetched.poll(), { hookError: "the command exited with 4" });
  assert.equal(readFileSync(file, "utf8"), "one\n");
  assert.equal(await fetched.poll(), null);
});
