// SPDX-License-Identifier: Apache-2.0
/** The refusals that routes get for a caller with rights. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import type { Problem, Reply } from "../../../../src/runtime/http/problem.ts";
import {
  createReadTest,
  mayRead,
  refuseManage,
  refuseRead,
  refuseWrite,
} from "../../../../src/runtime/http/rights.ts";

const acme = { caller: "token acme", rights: [{ zones: ["example.org"], types: ["TXT"] }] };
const set = (type: number) => ({ owner: nameFromText("a.example.org")!, type });
const text = (reply: Reply | null) =>
  reply && `${reply.status} ${(reply.document as Problem).detail}`;

test("a refusal names the caller, the zone and the first record that is denied", () => {
  assert.equal(refuseWrite(acme, "EXAMPLE.org.", [set(Type.TXT)]), null);
  assert.equal(
    text(refuseWrite(acme, "example.org", [set(Type.TXT), set(Type.A)])),
    "403 The token acme may not change a.example.org. A in the zone example.org.",
  );
  assert.equal(
    text(refuseManage(acme, "example.org")),
    "403 The token acme may not manage the zone example.org.",
  );
  assert.equal(
    text(refuseRead(acme, "example.net")),
    "403 The token acme has no rights in the zone example.net.",
  );
});

test("an empty change of a foreign zone is refused, and so is an invalid zone name", () => {
  assert.equal(refuseWrite(acme, "example.net", [])?.status, 403);
  assert.equal(mayRead({ ...acme, rights: [{ zones: ["**"] }] }, "a..b"), false);
});

test("a caller without rights has no limits", () => {
  assert.equal(refuseManage({ caller: "" }, "example.net"), null);
});

test("the test for many zones agrees with that for one", () => {
  const zones = [".", "org.", "a.org.", "b.a.org.", "ba.org.", "x\\.a.org.", "0/25.arpa."];
  const patterns = ["A.org", "*.a.org.", "**.a.org", "a.*", "**", ".", "\\097.org", "0/25.arpa"];
  for (const pattern of patterns) {
    const holder = { caller: "", rights: [{ zones: [pattern] }] };
    const wanted = zones.filter((zone) => mayRead(holder, zone));
    assert.ok(wanted.length > 0, pattern);
    assert.deepEqual(zones.filter(createReadTest(holder)), wanted, pattern);
  }
});
