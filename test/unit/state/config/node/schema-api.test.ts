// SPDX-License-Identifier: Apache-2.0
import { test } from "node:test";
import { expectMarked } from "../../../../support/marked-config.ts";

const hash = "a".repeat(64);

test("each value of the access to the API is checked at its place", () => {
  const access = (text: string) => expectMarked(`node: { apiAccess: { ${text} } }`);
  access(`tokens: { a: { role: read, sha256: ${hash} }, b: { role: report, file: b.token } }`);
  access(`tokens: { a: { role: <CONFIG_VALUE>root, sha256: ${hash} } }`);
  access("tokens: { a: { role: read, sha256: <CONFIG_VALUE>secret } }");
  access(`tokens: { a: <CONFIG_KEY_MISSING>{ sha256: ${hash} } }`);
  access("clientCa: ca.pem, clients: { ops.example.org: <CONFIG_VALUE>some }");
  access("requestsPerSecond: <CONFIG_RANGE>0");
});
