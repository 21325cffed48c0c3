// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { Type, typeText } from "../../../../src/dns/protocol/iana.ts";
import { ROOT_NAME } from "../../../../src/dns/protocol/names.ts";
import { formText, rdataForms } from "../../../../src/dns/protocol/rdata-forms.ts";
import { rdataFromText } from "../../../../src/dns/protocol/rdata-text.ts";

const errorOf = (type: number, text: string): string => {
  const read = rdataFromText(type, text, ROOT_NAME);
  return "error" in read ? read.error : "";
};

test("each example is valid, and is shown when the first or last field is missing", () => {
  for (const [type, [, example]] of rdataForms) {
    assert.equal(errorOf(type, example), "", example);
    const tokens = example.split(" ");
    const partial =
      type === Type.SOA ? [tokens.slice(0, -1)] : [tokens.slice(1), tokens.slice(0, 1)];
    for (const left of partial) {
      const error = errorOf(type, left.join(" "));
      assert.ok(error.endsWith(formText(type)), `${typeText(type)} ${left.join(" ")}: ${error}`);
    }
  }
});

test("an error in a part that is present is reported without the whole syntax", () => {
  assert.doesNotMatch(errorOf(Type.HTTPS, "1 . alpn"), /write/);
  assert.doesNotMatch(errorOf(Type.MX, "10 a..b"), /write/);
  assert.equal(errorOf(Type.A, ""), "an IPv4 address is missing");
});
