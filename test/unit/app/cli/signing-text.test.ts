// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { formatSigningReport } from "../../../../src/app/cli/signing-text.ts";

const small = {
  zone: "small.example.",
  cost: { signatures: 5, bytes: 900, seconds: 0.0002 },
  steeredSignatures: 0,
  largestTerms: [],
  bundledPolicies: [],
};

test("the largest zones are listed first with their cost breakdown, and the others are summed up", () => {
  const large = {
    zone: "large.example.",
    cost: { signatures: 90_000, bytes: 7_000_000, seconds: 3.6 },
    steeredSignatures: 47_000,
    largestTerms: [{ policy: "web", type: "A", names: 1000, variants: 46, signatures: 47_000 }],
    bundledPolicies: ["web"],
  };
  const lines = formatSigningReport({
    variantsMax: 50_000,
    zones: [...Array(21).fill(small), large],
  }).split("\n");
  assert.deepEqual(lines.slice(0, 4), [
    "Signing:",
    "  large.example. 90000 signatures, 6.7 MiB, about 4 s to sign",
    "    47000 for policy web, A: 1000 names with 46 variants each",
    "  small.example. 5 signatures, 1 KiB, about 1 ms to sign",
  ]);
  assert.deepEqual(lines.slice(-4), [
    "  2 more, which --json lists: 10 signatures, 2 KiB, about 1 ms to sign",
    "  Bundled policies, whose answers stay within a bundle: web.",
    "  Steered names need 47000 signatures; variantsMax is 50000.",
    "",
  ]);
});
