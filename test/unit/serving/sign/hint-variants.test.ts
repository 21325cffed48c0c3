// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import { nameFromText, nameToText } from "../../../../src/dns/protocol/names.ts";
import { rdatasFromText } from "../../../../src/dns/protocol/rdata-text.ts";
import { type HintSource, listHintVariants } from "../../../../src/serving/sign/hint-variants.ts";
import { numbered, stateOf, variantTexts } from "./offered.ts";

const state = stateOf(numbered(2, (i) => ({ v6: i === 0 ? "2001:db8::1" : null })));
const sourceOf: HintSource = (target, type) => {
  if (nameToText(target) !== "static.example.") return "policy";
  return type === Type.A ? rdatasFromText(type, ["192.0.2.9", "192.0.2.1"]) : null;
};

function variants(...records: string[]): string[] {
  const rdatas = rdatasFromText(Type.HTTPS, records)!;
  const template = { owner: nameFromText("www.example.")!, type: Type.HTTPS, ttl: 60, rdatas };
  return variantTexts(Type.HTTPS, listHintVariants([state], template, sourceOf)).sort();
}

test("steered hints hold both addresses of an endpoint, one of them, or none", () => {
  assert.deepEqual(variants("1 . ipv4hint=auto ipv6hint=auto"), [
    "1 .",
    "1 . ipv4hint=10.0.0.0",
    "1 . ipv4hint=10.0.0.0 ipv6hint=2001:db8::1",
    "1 . ipv4hint=10.0.0.1",
    "1 . ipv6hint=2001:db8::1",
  ]);
});

test("static hints are whole, and only the first steered target gets any", () => {
  const fixed = "1 static.example. ipv4hint=192.0.2.9,192.0.2.1";
  assert.deepEqual(variants("1 static.example. ipv4hint=auto ipv6hint=auto"), [fixed]);
  assert.deepEqual(variants("1 a.example. ipv6hint=auto", "2 b.example. ipv6hint=auto"), [
    "1 a.example. + 2 b.example.",
    "1 a.example. ipv6hint=2001:db8::1 + 2 b.example.",
  ]);
});
