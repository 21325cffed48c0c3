// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { signInReply } from "../../../../src/app/api/sign-in.ts";

test("a browser is prompted until it sends a token with the role, and is shown how to get one", () => {
  const nobody = { name: "", role: "operate" } as const;
  const reader = { name: "token grafana", role: "read" } as const;
  assert.match(signInReply(nobody, undefined).headers?.["www-authenticate"] ?? "", /^Basic /);
  assert.match(signInReply(nobody, "operate").body, /azimuth token add NAME --role operate/);
  assert.equal(signInReply(reader, "admin").status, 401);
  for (const wanted of [undefined, "read", "<b>", ["admin", "x"]])
    assert.deepEqual(signInReply(reader, wanted).headers, { location: "./" });
});
