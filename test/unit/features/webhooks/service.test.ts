// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createWebhooks } from "../../../../src/features/webhooks/service.ts";
import { createTransitionRing } from "../../../../src/runtime/telemetry/transitions.ts";
import { createFolder } from "../../../support/control.ts";
import { until } from "../../../support/daemon.ts";
import { startReceiver } from "../../../support/receiver.ts";

test("a failing webhook blocks no other, and its request is retried until its secret file is valid", async (t) => {
  const { write } = createFolder(t);
  const secretFile = write("secret", "not base64");
  const lines: object[] = [];
  const log = { warn: (fields: object) => lines.push(fields), error: assert.fail };
  const webhooks = createWebhooks("ns1", log as never, () => 10);
  t.after(() => webhooks.close());
  const sound = await startReceiver(t);
  const shy = await startReceiver(
    t,
    (response, i) => void response.writeHead(i < 2 ? 500 : 200).end(),
  );
  const rest = { ca: "", kinds: ["endpoint"] };
  webhooks.configured([
    { id: "sound", url: sound.url, secretFile: "", ...rest },
    { id: "shy", url: shy.url, secretFile, ...rest },
  ]);
  const ring = createTransitionRing({ onRecord: webhooks.onTransition });
  const about = { atMs: 0, subject: "web/fra1", reason: "status 503" };
  ring.record({ ...about, kind: "endpoint", from: "up", to: "down" });
  ring.record({ ...about, kind: "zone", from: "loaded 1", to: "stale 1" });
  await until("the other has it", () => sound.requests.length === 1);
  await until("the missing secret is in the log", () => lines.length > 0);
  assert.equal(shy.requests.length, 0);
  write("secret", `whsec_${Buffer.alloc(24, 7).toString("base64")}\n`);
  await until("it was taken at last", () => shy.requests.length === 3);
  assert.equal(new Set(shy.requests.map(({ headers }) => headers["webhook-id"])).size, 1);
  assert.deepEqual(JSON.parse(shy.requests[2]!.body.toString()), {
    server: "ns1",
    transitions: [
      {
        sequence: 1,
        at: "1970-01-01T00:00:00.000Z",
        kind: "endpoint",
        subject: "web/fra1",
        from: "up",
        to: "down",
        reason: "status 503",
      },
    ],
  });
  webhooks.configured([]);
  assert.deepEqual(webhooks.metrics(), []);
});

test("a webhook's failure is cleared when its address is no longer configured", async (t) => {
  const webhooks = createWebhooks("ns1", { warn() {}, error() {} }, () => 3_600_000);
  t.after(() => webhooks.close());
  const { url } = await startReceiver(t, (response) => void response.writeHead(404).end());
  const config = { id: "chat", url, secretFile: "", ca: "", kinds: ["pop"] };
  webhooks.configured([config]);
  const ring = createTransitionRing({ onRecord: webhooks.onTransition });
  ring.record({ atMs: 0, kind: "pop", subject: "fra", from: "up", to: "down", reason: "" });
  await until("it fails", () => webhooks.symptoms().length === 1);
  webhooks.configured([config]);
  assert.equal(webhooks.symptoms().length, 1);
  webhooks.configured([{ ...config, url: `${url}/right` }]);
  assert.deepEqual(webhooks.symptoms(), []);
});
