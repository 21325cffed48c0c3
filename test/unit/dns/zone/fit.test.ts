// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { compileZone } from "../../../../src/reconciler/compile/zone.ts";
import { createFolder } from "../../../support/control.ts";
import { zoneText } from "../../../support/daemon.ts";

const WIDE = Array.from({ length: 306 }, (_, i) => `a TXT ${String(i).padStart(200, "0")}`);
const TYPES = Array.from({ length: 300 }, (_, i) => `a TYPE${1000 + i} \\# 1 00`);

test("an oversized RRset is served as far as it fits, and the rest is reported", (t) => {
  const { write } = createFolder(t);
  const compile = (lines: readonly string[], strict = false) => {
    const file = write("zone", zoneText(1, ...lines));
    const job = { apex: "example.org.", file, steered: [], known: null, strict };
    const { built, faults, recordCount } = compileZone(job);
    const found = faults.map(({ key, place, detail }) => `${place.line} ${key} ${detail}`);
    return { built: built !== null, recordCount, found };
  };
  assert.deepEqual(compile(WIDE), { built: true, recordCount: 309, found: [] });
  const addresses = Array.from({ length: 4085 }, (_, i) => `a A 10.0.${i >> 8}.${i & 255}`);
  assert.deepEqual(compile(addresses), { built: true, recordCount: 4088, found: [] });
  const more = ["a TXT zzzz", `a TXT ${"x".repeat(250)}`, ...WIDE, "a A 192.0.2.1"];
  assert.deepEqual(compile(more), {
    built: true,
    recordCount: 312,
    found: ["6 ZONE_RRSET_CUT a.example.org. TXT has 308 records, but only 307 of them fit"],
  });
  // A record that is too large by itself leaves nothing of its RRset.
  const huge = `b TYPE1000 \\# 65500 ${"00".repeat(65_500)}`;
  assert.deepEqual(compile([huge]), {
    built: true,
    recordCount: 3,
    found: ["5 ZONE_RRSET_CUT b.example.org. TYPE1000 has 1 records, but only 0 of them fit"],
  });
  assert.equal(compile(more, true).built, false);
});

test("a name with too many types serves the lowest ones, and always the steered ones", (t) => {
  const { write } = createFolder(t);
  const file = write("zone", zoneText(1, ...TYPES));
  const place = { file: "", line: 0, column: 0 };
  const steered = [{ owner: "a.example.org.", types: ["A", "AAAA"], policy: "p", place }];
  for (const [names, served] of [
    [[], 255],
    [steered, 253],
    [[{ ...steered[0], types: ["AAAA", "MX", "SRV", "TXT"] }], 251],
  ] as const) {
    const job = { apex: "example.org.", file, steered: names, known: null };
    const { built, faults, recordCount } = compileZone(job as never);
    assert.notEqual(built, null);
    assert.equal(recordCount, 3 + served);
    assert.deepEqual(
      faults.map(({ key, detail }) => `${key} ${detail}`),
      [
        `ZONE_TYPES_CUT a.example.org. has 300 types, but only ${served} are served: TYPE${1000 + served} and higher types are left out`,
      ],
    );
  }
});
