// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { chooseConsoleUrl, createLinkTable } from "../../../../src/features/sessions/links.ts";
import { createSessionTable } from "../../../../src/features/sessions/table.ts";
import { CONFIG, describeSignIn } from "./sample.ts";

test("a link works once, and for 15 minutes", () => {
  let nowMs = 0;
  const links = createLinkTable(() => nowMs);
  const [first, second] = ["ada", "bob"].map((name) => links.create(name).fragment.split("=")[1]);

  nowMs = 15 * 60_000 - 1;
  assert.deepEqual([links.take("x"), links.take(first), links.take(first)], [null, "ada", null]);
  nowMs += 1;
  assert.equal(links.take(second), null);
});

test("the session of a link outlasts changes of the provider, but not 8 hours", () => {
  let nowMs = 0;
  const table = createSessionTable(() => nowMs);
  const { secret } = table.startByLink(describeSignIn("ada"));

  for (const config of [CONFIG, null]) table.configure(config);
  assert.equal(table.find(secret)?.permission.role, "admin");
  nowMs = 8 * 3_600_000;
  assert.equal(table.find(secret), null);
});

test("a link names an address that a browser can open", () => {
  const choose = (apiAccess: object, bound: string) => chooseConsoleUrl({ apiAccess }, bound);
  assert.equal(choose({}, "http://127.0.0.1:8443"), "http://127.0.0.1:8443/");
  assert.equal(
    choose({ names: ["ns1.example"] }, "https://[::]:8443"),
    "https://ns1.example:8443/",
  );
  const publicUrl = "https://ops.example/dns/";
  assert.equal(choose({ publicUrl }, "http://127.0.0.1:8443"), publicUrl);
});
