// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { signInReply } from "../../../src/api/sign-in.ts";

test("a browser is asked until it has a token with the role, if there are tokens", () => {
  const nobody = { name: "", role: "operate" } as const;
  const reader = { name: "token grafana", role: "read" } as const;
  assert.match(signInReply(nobody, undefined, true).headers?.["www-authenticate"] ?? "", /^Basic /);
  assert.equal(signInReply(nobody, undefined, false).status, 403);
  assert.equal(signInReply(reader, "admin", true).status, 401);
  for (const wanted of [undefined, "read", "<b>", ["admin", "x"]])
    assert.deepEqual(signInReply(reader, wanted, true).headers, { location: "./" });
});
