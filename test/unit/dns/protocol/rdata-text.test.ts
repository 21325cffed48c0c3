// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import {
  rdataFromText,
  rdatasFromText,
  tokensFromText,
} from "../../../../src/dns/protocol/rdata-text.ts";

const origin = nameFromText("t.")!;

test("a record is read as in a zone file, comment included", () => {
  const read = rdataFromText(Type.MX, "10 a ; first", origin);
  assert.deepEqual(read, { rdata: Uint8Array.of(0, 10, 1, 0x61, 1, 0x74, 0) });
});

test("an error is reported with its token", () => {
  assert.deepEqual(rdataFromText(Type.MX, "10", origin), {
    error: "a name is missing; write preference and name, such as `10 mail.example.org.`",
    token: 1,
  });
  assert.deepEqual(rdataFromText(Type.TXT, '"a', origin), {
    ...{ error: "unbalanced quotes or parentheses", token: 0 },
  });
  const odd = rdataFromText(Type.MX, "\\# 1 00", origin);
  assert.ok("error" in odd && odd.error.includes("not valid for MX"));
  assert.equal(tokensFromText("a\nb"), null, "two lines are two entries");
});

test("several records are returned only if all are valid", () => {
  assert.equal(rdatasFromText(Type.TXT, ["a", "b"])?.length, 2);
  assert.equal(rdatasFromText(Type.MX, ["10 a.", "b"]), null);
});
