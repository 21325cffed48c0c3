// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { readOptions, startAgent } from "../../../../src/steering/agent/agent.ts";
import { until } from "../../../support/daemon.ts";
import { serveHttp } from "../plugins/servers.ts";

async function start(t: TestContext, text: string) {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-unit-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const write = (name: string, content: string) => writeFileSync(join(folder, name), content);
  const file = join(folder, "agent.yaml");
  writeFileSync(file, text);
  write("token", "secret\n");
  const said: string[] = [];
  const agent = await startAgent(file, text, (level, message) => said.push(`${level} ${message}`));
  t.after(() => agent.close());
  const ask = async (token = "") => {
    const headers = { authorization: `Bearer ${token}` };
    const reply = await fetch(`http://127.0.0.1:${agent.port()}/load`, { headers });
    return reply.status === 200 ? JSON.parse(await reply.text()) : reply.status;
  };
  return { folder, file, write, agent, ask, said };
}

const LISTEN = "listen: 127.0.0.1:0\nintervalMs: 500\n";

test("a drain and its end show in the next answer", async (t) => {
  const { folder, write, ask } = await start(t, `${LISTEN}number.queue: 5\n`);
  assert.equal((await ask()).load.queue, 5);
  assert.equal((await ask()).draining, false);
  write("drain", "");
  assert.equal((await ask()).draining, true);
  rmSync(join(folder, "drain"));
  assert.equal((await ask()).draining, false);
});

test("A1: a reload applies a configuration completely or not at all", async (t) => {
  const { write, agent, ask } = await start(t, `${LISTEN}number.queue: 5\n`);
  const port = agent.port();
  write("agent.yaml", `${LISTEN}number.queue: 6\nnonsense: 1\n`);
  await assert.rejects(agent.reload(), /agent\.yaml:4: nonsense is unknown/);
  assert.equal((await ask()).load.queue, 5);
  write("agent.yaml", `${LISTEN}number.queue: 6\ntokenFile: token\n`);
  await agent.reload();
  assert.equal(await ask(), 401);
  assert.equal((await ask("secret")).load.queue, 6);
  assert.equal(agent.port(), port);
  // An address that is not of this machine.
  write("agent.yaml", "listen: 192.0.2.1:8080\n");
  await assert.rejects(agent.reload());
  assert.equal((await ask("secret")).load.queue, 6);
});

test("the configuration follows a URL, and a broken one changes nothing", async (t) => {
  const page = { text: "" };
  const port = await serveHttp(t, (_, response) => void response.end(page.text));
  const text = (queue: string) =>
    `${LISTEN}number.queue: ${queue}\nfetch: http://127.0.0.1:${port}/\nfetchIntervalMs: 1000\n`;
  page.text = text("7");
  const { file, ask, said } = await start(t, text("5"));
  await until("the new one is in force", async () => (await ask()).load.queue === 7);
  await until("it is kept", () => readFileSync(file, "utf8") === text("7"));
  page.text = text("seven");
  await until("it is refused", () =>
    said.some((line) => line.includes("the file was not updated")),
  );
  assert.equal((await ask()).load.queue, 7);
  assert.equal(readFileSync(file, "utf8"), text("7"));
});

test("all faults of a configuration are reported", () => {
  assert.throws(
    () => readOptions("/a/b", "x: 1\ny: 2"),
    /^Error: \/a\/b:1: x is .*\n\/a\/b:2: y is/,
  );
});
