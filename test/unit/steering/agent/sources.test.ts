// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { readPage, readSource, runShellCommand } from "../../../../src/steering/agent/sources.ts";
import { deadPort, serveHttp } from "../plugins/servers.ts";

const messageOf = (value: number | Error) => (typeof value === "number" ? value : value.message);
const NO_NUMBER = "the text must be a single number, 0 or more";

test("a file must contain a number and nothing else", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-unit-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const file = join(folder, "number");
  const read = async (text: string) => {
    writeFileSync(file, text);
    return messageOf(await readSource({ kind: "file", file }));
  };
  assert.equal(await read(" 12.5\n"), 12.5);
  assert.equal(await read("0"), 0);
  for (const wrong of ["", "many", "-4", "12 requests", "1e999", "NaN", "0x10z"]) {
    assert.equal(await read(wrong), NO_NUMBER, wrong);
  }
  const none = await readSource({ kind: "file", file: join(folder, "none") });
  assert.equal(messageOf(none), "no such file or folder");
});

test("a command must print a number and exit in time", async () => {
  const run = async (command: string) => messageOf(await readSource({ kind: "command", command }));
  assert.equal(await run("echo 3 | tr 3 4"), 4);
  assert.equal(await run("echo 3; exit 2"), "the command exited with 2");
  assert.equal(await run("echo none"), NO_NUMBER);
  await assert.rejects(runShellCommand("exec sleep 30", {}, 50), /took too long/);
  assert.equal(await runShellCommand('printf "$FILE"', { FILE: "a b" }), "a b");
});

test("a metric is the sum of its series", async (t) => {
  const page = 'requests_total{code="200"} 40\nrequests_total{code="500"} 2\nbroken NaN\n';
  const port = await serveHttp(t, ({ url }, response) => {
    response.writeHead(url === "/metrics" ? 200 : 404).end(page);
  });
  const read = async (metric: string, path = "/metrics", at = port) =>
    messageOf(await readSource({ kind: "metric", url: `http://127.0.0.1:${at}${path}`, metric }));
  assert.equal(await read("requests_total"), 42);
  assert.equal(await read('requests_total{code="500"}'), 2);
  assert.equal(await read("none"), "the page has no metric none");
  assert.equal(await read("broken"), "broken is not a positive number");
  assert.equal(await read("requests_total", "/"), "status 404");
  assert.match(String(await read("requests_total", "/", await deadPort())), /ECONNREFUSED/);
  await assert.rejects(readPage(`http://127.0.0.1:${port}/metrics`, 10), /more than 10 bytes/);
});
