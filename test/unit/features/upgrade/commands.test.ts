// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { noUpgrade, type UpgradeStatus } from "../../../../src/state/documents/documents.ts";
import { view } from "../../app/api/sample.ts";
import { run as runLine, serveView } from "../../app/cli/fake.ts";

const running: UpgradeStatus = { ...noUpgrade, state: "running", id: "7", from: "0.1.0" };
const asked: unknown[] = [];
/** What the server says one after the other; the last stays. */
let said: UpgradeStatus[] = [];
let warnings: readonly string[] = [];
const v = view({
  ready: () => ({ ok: true, reasons: [], warnings }),
  beginUpgrade: (request) => {
    asked.push(request);
    return said.length === 0 ? null : running;
  },
  upgrade: () => (said.length > 1 ? said.shift()! : said[0]!),
});
let server: Awaited<ReturnType<typeof serveView>>;
before(async () => {
  server = await serveView(v);
});
after(() => server.close());
const run = (line: string) => runLine(line, { controlSocket: async () => server.socketPath });

test("upgrade names its own program, waits for the outcome and prints it", async () => {
  // A new server says nothing of the upgrade before it has taken over.
  said = [running, noUpgrade, { ...running, state: "done", to: "0.2.0" }];
  const done = await run("upgrade --wait 5");
  assert.deepEqual(done, { code: 0, out: "Version 0.2.0 has taken over from 0.1.0.\n", err: "" });
  const program = { program: "/opt/azimuth/bin/azimuth.mjs", node: "/usr/bin/node" };
  assert.deepEqual(asked.pop(), { ...program, waitMs: 5000 });
  assert.equal((JSON.parse((await run("upgrade --json")).out) as UpgradeStatus).to, "0.2.0");
  assert.deepEqual(asked.pop(), { ...program, waitMs: 60_000 });

  warnings = ["the configuration was refused"];
  assert.equal((await run("upgrade")).err, "azimuth: the configuration was refused\n");

  said = [{ ...running, state: "failed", reason: "the new program was not ready within 5 s" }];
  assert.deepEqual(await run("upgrade"), {
    code: 1,
    out: "",
    err: "azimuth: the new program was not ready within 5 s. Version 0.1.0 keeps running.\n",
  });
  said = [];
  assert.equal((await run("upgrade")).err, "azimuth: An upgrade is under way.\n");
  assert.equal((await run("upgrade --wait 0")).code, 2);
});

test("a released server without upgrade support is distinguished from one that refuses", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-old-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const old = createServer((_, reply) => {
    reply.writeHead(404, { "content-type": "application/problem+json" });
    reply.end('{"status":404,"detail":"/api/v1/upgrade does not exist."}');
  });
  t.after(() => old.close());
  const socketPath = join(folder, "control.sock");
  await new Promise<void>((resolve) => old.listen(socketPath, resolve));
  const { code, err } = await runLine("upgrade", { controlSocket: async () => socketPath });
  assert.equal(code, 4);
  assert.match(err, /older version, which cannot hand over\. Restart it/);
});

test("upgrade waits until the new server has found its changes of behaviour", async () => {
  const done: UpgradeStatus = { ...running, state: "done", to: "0.5.0" };
  const names = Array.from({ length: 30 }, (_, i) => `n${i}.test`);
  const lists = { endpoints: ["cdn/one"], endpointCount: 1, names, nameCount: 2000 };
  const differences = [{ since: "0.4.0", change: "clients move", ...lists }];
  warnings = [];

  said = [
    { ...done, isComparing: true },
    { ...done, differences },
  ];
  const { code, err } = await run("upgrade");
  assert.equal(code, 0);
  assert.match(
    err,
    /clients move\. Endpoints: cdn\/one\. Names: n0.* n19\.test and 1980 more\.\n$/,
  );

  said = [{ ...done, from: "0.5.0", differences }];
  assert.equal((await run("upgrade")).err, "", "the same version changes nothing");
});
