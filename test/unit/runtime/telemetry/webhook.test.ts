// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { test } from "node:test";
import { postWebhook } from "../../../../src/runtime/telemetry/webhook.ts";
import { startReceiver } from "../../../support/receiver.ts";

const secret = Buffer.from("0123456789abcdef0123");
const wanted = (url: string) => ({
  url,
  id: "ns1-1",
  body: '{"a":"é"}',
  secret,
  secureContext: null,
});

test("a request is signed over its id, time and body, as Standard Webhooks has it", async (t) => {
  const receiver = await startReceiver(t);
  assert.equal(await postWebhook(wanted(`${receiver.url}/in?a=b`)), null);
  assert.equal(await postWebhook({ ...wanted(receiver.url), secret: null }), null);
  const [signed, bare] = receiver.requests;
  assert.deepEqual([signed!.method, signed!.path], ["POST", "/in?a=b"]);
  assert.equal(signed!.body.toString(), '{"a":"é"}');
  const { headers } = signed!;
  const content = `ns1-1.${headers["webhook-timestamp"]}.{"a":"é"}`;
  const signature = createHmac("sha256", secret).update(content).digest("base64");
  assert.equal(headers["webhook-signature"], `v1,${signature}`);
  assert.ok(Math.abs(Number(headers["webhook-timestamp"]) - Date.now() / 1000) < 60);
  assert.equal(bare!.headers["webhook-signature"], undefined);
});
