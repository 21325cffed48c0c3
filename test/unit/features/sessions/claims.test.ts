// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { readPerson } from "../../../../src/features/sessions/claims.ts";
import { explainNoRole } from "../../../../src/features/sessions/person.ts";
import { CONFIG } from "./sample.ts";

const read = (groupsClaim: string, token: object, userInfo = {}, issuer = CONFIG.issuer) =>
  readPerson({ issuer, groupsClaim }, { sub: "7", ...token }, userInfo);

const BOSS = "boss@example.org";

test("an unverified email address gives no name or group, but can be used to end sessions", () => {
  const claims = { email: BOSS, preferred_username: "Eve" };
  const person = read("email", claims);
  assert.deepEqual([person.name, person.groups, person.aliases], ["Eve", null, ["eve", "7", BOSS]]);
  assert.match(explainNoRole(person), /has not verified the address boss@example\.org/);

  const { name, groups } = read("email", { ...claims, email_verified: true });
  assert.deepEqual([name, groups], [BOSS, [BOSS]]);
});

test("malformed claims give no group, and no name that could forge a line", () => {
  const claims = { preferred_username: "eve\nadmin", groups: [1, { ops: 1 }, "shop"] };
  const person = { subject: "7", name: "7", aliases: ["7"], groups: ["shop"] };
  assert.deepEqual(read("groups", claims), person);
  assert.equal(read("constructor.name", claims).groups, null);
});

test("Google is trusted only for Gmail and Workspace addresses", () => {
  const atGoogle = (claims: object) =>
    read("email", { email_verified: true, ...claims }, {}, "https://accounts.google.com");

  assert.deepEqual(atGoogle({ email: BOSS, hd: "example.org" }).groups, [BOSS]);
  assert.deepEqual(atGoogle({ email: "al@gmail.com" }).groups, ["al@gmail.com"]);

  const person = atGoogle({ email: BOSS });
  assert.deepEqual([person.name, person.groups], ["7", null]);
  assert.match(explainNoRole(person), /Google does not vouch for boss@example\.org/);
});

test("token-first: UserInfo only fills gaps", () => {
  const userInfo = { groups: ["ops"], email: BOSS, email_verified: true };
  const filled = read("groups", { groups: ["support"] }, userInfo);
  assert.deepEqual([filled.name, filled.groups], [BOSS, ["support"]]);
  assert.deepEqual(read("groups", { groups: [] }, userInfo).groups, []);
  assert.deepEqual(read("groups", {}, userInfo).groups, ["ops"]);

  const named = read("groups", { groups: [], preferred_username: "al" }, userInfo);
  assert.deepEqual([named.name, named.aliases], ["al", ["al", "7", BOSS]]);
});

test("one-source: an address is not verified by the claims of another source", () => {
  const own = { email: "eve@example.org", email_verified: true };
  assert.equal(read("email", { email: BOSS }, { email_verified: true }).groups, null);
  assert.equal(read("email", { email_verified: true }, { email: BOSS }).groups, null);
  assert.deepEqual(read("email", own, { email: BOSS }).groups, [own.email]);
  assert.deepEqual(read("email", { email: BOSS }, own).groups, [own.email]);
});

test("dots lead into nested claims, and may be part of a name", () => {
  const url = "https://example.org/roles";
  const claims = {
    [url]: ["a"],
    realm_access: { roles: ["b"] },
    resource_access: { "dns.example": { roles: ["c"] } },
    "both.roles": ["d"],
    both: { roles: ["e"] },
  };
  const paths = [url, "realm_access.roles", "resource_access.dns.example.roles", "both.roles"];
  assert.deepEqual(
    paths.flatMap((path) => read(path, claims).groups),
    ["a", "b", "c", "d"],
  );
});

test("a refusal mentions a group overage and a nested claim", () => {
  const explain = (groupsClaim: string, token: object) => explainNoRole(read(groupsClaim, token));

  assert.match(explain("groups", { _claim_names: { groups: "src1" } }), /too many groups/);
  assert.match(explain("groups", { hasgroups: true }), /too many groups/);
  assert.match(explain("roles", { _claim_names: { groups: "src1" } }), /no claim "roles" in/);
  for (const claim of ["roles", "realm_access"]) {
    const text = explain(claim, { realm_access: { roles: ["ops"] } });
    assert.match(text, /the nested claim "realm_access\.roles"/);
  }
});
