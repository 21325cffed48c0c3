// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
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
