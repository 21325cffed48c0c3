// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadText } from "../../../../support/marked-config.ts";

test("dnstap is off by default, and samples one request in a hundred when it has a receiver", () => {
  const { value } = loadText("zones: {}\nnode: { dnstap: { address: 192.0.2.1:6000 } }");
  assert.equal(loadText("zones: {}").value!.node.dnstap, null);
  assert.deepEqual(value!.node.dnstap, { path: "", host: "192.0.2.1", port: 6000, every: 100 });
});

test("webhooks are listed by name, with absolute paths and default kinds", () => {
  const { value } = loadText(
    "zones: {}\nnode: { webhooks: { ops: { url: 'http://127.0.0.1:1/', secretFile: s } } }",
  );
  const [ops] = value!.node.webhooks!;
  assert.deepEqual(
    [ops!.id, ops!.ca, ops!.kinds],
    ["ops", "", ["endpoint", "pop", "zone", "dnssec"]],
  );
  assert.match(ops!.secretFile, /^\/.*\/s$/);
});

test("an OTLP collector is enabled by its URL, with default settings", () => {
  assert.equal(loadText("zones: {}").value!.node.otlp, null);
  const { value } = loadText("zones: {}\nnode: { otlp: { url: 'http://127.0.0.1:4318' } }");
  assert.deepEqual(value!.node.otlp, {
    ...{ url: "http://127.0.0.1:4318", tokenFile: "", intervalMs: 15_000, every: 0 },
  });
});
