// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadText } from "../../../support/marked-config.ts";

const SECRET = "c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0";

const detailsOf = (text: string): string =>
  loadText(text.replaceAll("SECRET", SECRET))
    .faults.map(({ detail }) => detail)
    .join("\n");

test("no typing error puts a secret into a fault", () => {
  for (const text of [
    "keys: { k: { algorithm: hmac-sha256, secret SECRET } }",
    "keys: { k: { algorithm: hmac-sha256, secret:SECRET } }",
    "keys: { k: { algorithm: hmac-sha256, secret=SECRET } }",
    "keys: { k: { algorithm: hmac-sha256, SECRET } }",
    "keys: { k: { algorithm: hmac-sha256 SECRET } }",
    "keys: { k: { secrte: SECRET } }",
    "keys: { k: SECRET }",
    "keys: { k SECRET }",
    "keys: k SECRET",
    "keys:\n  k:\n    secret SECRET",
    "node: { cookies: { secrets SECRET } }",
    "node: { cookies: SECRET }",
    "node: { apiAccess: { tokens: { a: SECRET } } }",
    "node: { apiAccess: { tokens: { a: { role: read, sha256: SECRET } } } }",
    'node: { webhooks: { chat: { url: "htps://hooks.example.org/SECRET" } } }',
    'node: { webhooks: { chat: "https://hooks.example.org/SECRET" } }',
    "node: { webhooks: { chat: { url https://hooks.example.org/SECRET } } }",
  ]) {
    const details = detailsOf(text);
    assert.ok(details !== "" && !details.includes(SECRET.slice(0, 8)), `${text}\n${details}`);
  }
});

test("short words and other sections are still quoted", () => {
  assert.match(detailsOf("keys: { k: { secret SECRET } }"), /secret \(not shown\)" is unknown/);
  assert.match(detailsOf("keys: { k: { algorithm: hmac-sha224 } }"), /is "hmac-sha224"/);
  assert.match(detailsOf("node: { api: nowhere-at-all-in-the-world }"), /nowhere-at-all/);
});
