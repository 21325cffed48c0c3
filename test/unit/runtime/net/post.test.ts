// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { postJson } from "../../../../src/runtime/net/post.ts";
import { startReceiver } from "../../../support/receiver.ts";

const body = new TextEncoder().encode("{}");
const wanted = (url: string) => ({ url, headers: { "x-a": "b" }, body, secureContext: null });

test("a request carries its own headers beside the usual ones", async (t) => {
  const receiver = await startReceiver(t);
  assert.equal(await postJson(wanted(`${receiver.url}/in`)), null);
  const [{ method, path, headers, body: received }] = receiver.requests as [never];
  assert.deepEqual([method, path, `${received}`], ["POST", "/in", "{}"]);
  assert.equal(headers["x-a"], "b");
  assert.equal(headers["content-type"], "application/json");
});

test("P1, P2: redirects are not followed, and a receiver that hangs is given up", async (t) => {
  const elsewhere = await startReceiver(t);
  const moved = await startReceiver(t, (response) => {
    response.writeHead(307, { location: elsewhere.url }).end();
  });
  assert.equal(await postJson(wanted(moved.url)), "it answered with status 307");
  assert.equal(elsewhere.requests.length, 0);
  const silent = await startReceiver(t, () => {});
  const reason = await postJson({ ...wanted(silent.url), timeoutMs: 50 });
  assert.equal(reason, "no answer within 0.05 seconds");
  // Endless content beside the status is not waited for.
  const endless = await startReceiver(t, (response) => void response.writeHead(200).write("x"));
  assert.equal(await postJson(wanted(endless.url)), null);
});

test("P3: errors do not contain the URL", async (t) => {
  const closed = await startReceiver(t, (response) => void response.destroy());
  const reason = await postJson(wanted(`${closed.url}/hidden-token`));
  assert.match(reason!, /^(ECONNRESET|socket hang up)$/);
});
