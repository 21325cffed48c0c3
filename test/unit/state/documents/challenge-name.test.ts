// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { toChallengeOwner } from "../../../../src/state/documents/challenge-name.ts";

test("a challenge name has the _acme-challenge label once, whichever name is given", () => {
  const name = "_acme-challenge.www.example.org";
  for (const given of ["www.example.org", "*.www.example.org", name]) {
    assert.equal(toChallengeOwner(given), name);
  }
  assert.equal(toChallengeOwner("_ACME-Challenge.a.example."), "_ACME-Challenge.a.example.");
});
