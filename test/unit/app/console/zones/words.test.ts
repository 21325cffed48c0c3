// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import { bareName } from "../../../../../src/app/console/parts/words.ts";
import {
  asciiName,
  briefFinding,
  parseZoneFinding,
  qualifyTypedName,
} from "../../../../../src/app/console/zones/words.ts";

test("names are converted label by label, and odd ones stay", () => {
  assert.deepEqual([" Bücher.Test ", "0/25.ü", "."].map(asciiName), [
    "xn--bcher-kva.Test",
    "0/25.xn--tda",
    ".",
  ]);
  assert.deepEqual(["a.test.", "."].map(bareName), ["a.test", "."]);
  assert.deepEqual(
    ["@", "WWW", "w.a.test", "xa.test", "b.test."].map((typed) =>
      qualifyTypedName("a.test.", typed),
    ),
    ["a.test.", "www.a.test.", "w.a.test.", "xa.test.a.test.", "b.test."],
  );
});

test("a finding has its file and line", () => {
  const fault = "/my zones/a:5:9 error ZONE_RDATA an error IN it";
  assert.deepEqual(parseZoneFinding(fault), {
    file: "/my zones/a",
    line: 5,
    isError: true,
    text: "an error IN it",
  });
  assert.equal(briefFinding(fault), "a, line 5: an error IN it");
  assert.deepEqual(parseZoneFinding("warning ZONE_X y"), {
    file: "",
    line: 0,
    isError: false,
    text: "y",
  });
  assert.equal(briefFinding("the transfer fails"), "the transfer fails");
});
