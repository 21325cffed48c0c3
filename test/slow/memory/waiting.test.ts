// SPDX-License-Identifier: Apache-2.0
/** Requests that fit into 512 MiB do not wait behind slow peers. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { request } from "node:http";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { RECORD_NAME } from "../../../src/base/system/budget/record.ts";
import { until, zoneText } from "../../support/daemon.ts";
import { lacksCgroups } from "../../support/memory/cgroup.ts";
import { startLimitedServer } from "../../support/memory/limited-server.ts";
import { startSimplePrimary } from "../../support/zones/simple-primary.ts";

test("a stalled transfer or upload delays no request that fits", {
  skip: lacksCgroups(),
}, async (t) => {
  const server = await startLimitedServer(t, 512);
  const record = join(dirname(server.site.socket), RECORD_NAME);
  const awaitWork = (kind: string) =>
    until(`${kind} is on record`, async () => readFileSync(record, "latin1").includes(kind));
  const open = (more: object) => {
    const headers = { "content-type": "application/json", ...more };
    return request({
      socketPath: server.site.socket,
      method: "POST",
      path: "/api/v1/zones",
      headers,
    });
  };
  const postInChunks = async (body: string): Promise<number> => {
    const sent = open({ "transfer-encoding": "chunked" });
    sent.write(body.slice(0, 5));
    const [response] = await once(sent.end(body.slice(5)), "response");
    return response.resume().statusCode;
  };

  await t.test("a small body in chunks overtakes a large one", async () => {
    const stalled = open({ "content-length": 4_000_000 }).on("error", () => {});
    let isAnswered = false;
    stalled.on("response", () => (isAnswered = true)).write("{");
    await awaitWork("the request");

    assert.equal(await postInChunks(JSON.stringify({ zone: "a.example", text: zoneText(1) })), 201);
    assert.equal(await postInChunks(""), 400);
    assert.equal(isAnswered, false);
    stalled.destroy();
  });

  await t.test("large bodies overtake a transfer", async () => {
    const data = `"${"x".repeat(250)}" `.repeat(2);
    const lines = () => Array.from({ length: 3000 }, (_, i) => `h${i}.@ 60 TXT ${data}`);
    const primary = await startSimplePrimary(t, { lines, manner: () => "stalls" });
    const settings = { primaries: [`127.0.0.1:${primary.port}`] };
    const created = await server.api("POST", "/zones", { zone: "slow.example", settings });
    assert.equal(created.status, 201, created.text);
    await awaitWork("the transfer of");

    const text = zoneText(1, `; ${"x".repeat(100)}\n`.repeat(15_000));
    assert.equal((await server.api("POST", "/zones", { zone: "b.example", text })).status, 201);
    assert.equal(await postInChunks(JSON.stringify({ zone: "c.example", text })), 201);
    assert.doesNotMatch(server.process.stderr(), /transfer.* failed/);
  });
});
