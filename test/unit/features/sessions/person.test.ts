// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { findPermission, readPerson } from "../../../../src/features/sessions/person.ts";
import { CONFIG, describeSignIn } from "./sample.ts";

test("the highest role counts, with the rights of its own groups alone", () => {
  const find = (...groups: string[]) =>
    findPermission(CONFIG, describeSignIn("alice", ...groups).person);
  const [shop, blog] = [{ zones: ["shop.example"] }, { zones: ["blog.example"] }];

  assert.equal(find(), null);
  assert.equal(find("OPS", "constructor"), null);
  assert.deepEqual(find("support", "shop"), { role: "operate", rights: [shop] });
  assert.deepEqual(find("blog", "shop"), { role: "operate", rights: [shop, blog] });
  assert.deepEqual(find("shop", "ops"), { role: "operate" });
});

test("an address that is not verified is neither a name nor a group", () => {
  const claims = { sub: "7", email: "boss@example.org", preferred_username: "eve" };
  assert.deepEqual(readPerson(claims, "email"), { subject: "7", name: "eve", groups: null });

  const { name, groups } = readPerson({ ...claims, email_verified: true }, "email");
  assert.deepEqual([name, groups], ["boss@example.org", ["boss@example.org"]]);
});

test("claims of an odd form give no group, and no name that could forge a line", () => {
  const claims = { sub: "7", preferred_username: "eve\nadmin", groups: [1, { ops: 1 }, "shop"] };
  assert.deepEqual(readPerson(claims, "groups"), { subject: "7", name: "7", groups: ["shop"] });
});
